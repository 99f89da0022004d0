"""Runs tests in a copy of the checkout, with or without a fault."""

import os
import re
import shutil
import signal
import subprocess
import tempfile
from contextlib import suppress
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path

import pytest

from tests.copies import pytest_in
from tests.faults.seeding import Fault, Stale, seeded

HANG_SECONDS = 600
_BROKEN_EDIT = ("SyntaxError", "IndentationError", "NameError", "ImportError", "ModuleNotFound")
"""With these errors, any test would fail: the edit no longer fits the code around it."""


class Outcome(StrEnum):
    CAUGHT = "caught"
    SURVIVED = "SURVIVED"
    STALE = "STALE"
    NO_RESULT = "NO RESULT"


@dataclass(frozen=True)
class Trial:
    outcome: Outcome
    details: str = ""


def run_tests(copy: Path, *arguments: str) -> tuple[int, str]:
    """Return pytest's exit code and output. No proof of an earlier run is reused."""
    shutil.rmtree(copy / ".venv/proofs", ignore_errors=True)
    shutil.rmtree(copy / ".hypothesis", ignore_errors=True)
    command = pytest_in(copy, "--tb=short", f"-ofaulthandler_timeout={HANG_SECONDS}", *arguments)
    environment = {name: value for name, value in os.environ.items() if not _is_of_this_run(name)}
    with tempfile.TemporaryFile("w+", errors="replace") as output:
        process = subprocess.Popen(
            command,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            process_group=0,
        )
        try:
            process.wait()
        finally:
            with suppress(ProcessLookupError):  # faulty code may leave processes behind
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()
        output.seek(0)
        return process.returncode, output.read()


def _is_of_this_run(variable: str) -> bool:
    return variable.startswith(("PYTEST_", "ACCORDANT_UPDATE_"))


def try_fault(fault: Fault, copy: Path) -> Trial:
    """A fault is caught if its test fails. A test that hangs or is not found shows nothing."""
    if not fault.caught_by:
        return Trial(Outcome.NO_RESULT, "name a test in `caught_by`")
    try:
        with seeded(fault, copy):
            code, output = run_tests(copy, "-x", fault.caught_by)
    except Stale as stale:
        return Trial(Outcome.STALE, str(stale))
    if code == pytest.ExitCode.OK:
        return Trial(Outcome.SURVIVED, fault.caught_by)
    if code != pytest.ExitCode.TESTS_FAILED or not has_failed(fault.caught_by, output):
        return Trial(Outcome.NO_RESULT, output[-2000:])
    errors = re.findall(r"(?m)^E +(.{1,120})", output)
    if broken := [error for error in errors if error.startswith(_BROKEN_EDIT)]:
        return Trial(Outcome.STALE, broken[0])
    return Trial(Outcome.CAUGHT, errors[0] if errors else "")


def has_failed(test: str, output: str) -> bool:
    return bool(re.search(rf"(?m)^(FAILED|ERROR) {re.escape(test)}( |\[|$)", output))
