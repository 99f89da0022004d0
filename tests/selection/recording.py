"""A pytest plugin that records the branches of each test, in a checkout that has probes."""

import builtins
import mmap
import os
import time
import zlib
from pathlib import Path

import msgspec
import pytest

from tests.selection.probes import MAP_SIZE, MAP_VARIABLE

_DIGITS = bytes.maketrans(b"\0\1", b"01")


class Run(msgspec.Struct):
    """What a test did. `reached` is the compressed map."""

    test: str
    passed: bool
    seconds: float
    reached: bytes

    def branches(self) -> int:
        """Return the probes that were passed, as the bits of a number."""
        return int(zlib.decompress(self.reached).translate(_DIGITS)[::-1], 2)


def runs(folder: Path) -> dict[str, Run]:
    """Return the last run of each test."""
    decoder = msgspec.json.Decoder(Run)
    files = sorted(folder.glob("*.runs"), key=os.path.getmtime)
    return {run.test: run for file in files for run in decoder.decode_lines(file.read_bytes())}


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--branches", type=Path, help="the folder for the records")


def pytest_configure(config: pytest.Config) -> None:
    config.pluginmanager.register(Recorder(config.getoption("branches") / str(os.getpid())))


class Recorder:
    """Each process of pytest has its own map, which the processes that it starts inherit."""

    def __init__(self, stem: Path) -> None:
        self.log = stem.with_suffix(".runs")
        self.passed = True
        with stem.with_suffix(".map").open("w+b") as file:
            file.truncate(MAP_SIZE)
            self.reached = builtins.__reached__ = mmap.mmap(file.fileno(), MAP_SIZE)
            os.environ[MAP_VARIABLE] = file.name

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self.passed = self.passed and report.passed

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item):
        self.reached[:] = bytes(MAP_SIZE)
        self.passed = True
        began = time.monotonic()
        result = yield
        took = time.monotonic() - began
        run = Run(item.nodeid, self.passed, took, zlib.compress(self.reached[:], 1))
        with self.log.open("ab") as file:
            file.write(msgspec.json.encode(run) + b"\n")
        return result
