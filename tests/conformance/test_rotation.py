"""Rotated, compressed and wrapped logs are read in order, and every other file is named."""

import bz2
import gzip
import json
import logging
import lzma
import os
from compression import zstd
from logging.handlers import RotatingFileHandler, TimedRotatingFileHandler
from pathlib import Path

import accordant
import pytest
from accordant.conformance.logs.rotation import listing

from benchmarks.logs import ORDERS
from tests.command.running import run

PACKERS = {".gz": gzip, ".bz2": bz2, ".xz": lzma, ".zst": zstd}
SHIPPED = '{"node": "depot", "event": "Shipped", "order": "a"}\n'
PLACE, DONE = (f'{{"node": "shop", "event": "{e}", "order": "a"}}\n' for e in ("Place", "Done"))


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("logs").mkdir()


def write(name: str, text: str) -> Path:
    path = Path("logs", name)
    path.parent.mkdir(exist_ok=True)
    packer = PACKERS.get(path.suffix)
    path.write_bytes(text.encode() if packer is None else packer.compress(text.encode()))
    return path


def check(logs="logs", **options):
    return accordant.check_log(logs, spec=ORDERS, **options)


ROTATIONS = [
    # What logrotate 3.21 writes with various options, oldest first.
    "a.log.10 a.log.2 a.log.1 a.log",
    "a.log.1.gz a.log.0 a.log",
    "a.2.log.gz a.1.log.gz a.log",
    "a..2log a..1log a.log",
    "a.log.2.old a.log.1.old a.log",
    "a.log-20251231 a.log-20260101 a.log",
    "a.log-20260303 a.log-2026030309 a.log-2026030317",
    "a.log-2026-12-26-1798306881.xz a.log-2026-12-26-1798306882.xz a.log",
    "a.2026-12-26T094124.log.zst a.2026-12-26T174125.log.zst a.log",
    "a.log-1798306886.bz2 a.log-1800000000.bz2 a.log",
    "a.log_2026-W09 a.log_2026-W52 a.log",
    "a.-20261226log a.log",
    "old/a.log.2 old/a.log.1 a.log",
    "a.log.20260303 a.log.20260304",
    "a.log-20260303 a.log.2026-03-04 a.log-20260305",
    "a.log.2026-03-03_09-59 a.log.2026-03-03_10-00 a.log",
    "a-2026-03-03.2.log a-2026-03-03.10.log a-2026-03-04.1.log a.log",
    "f3-json.log.2.gz f3-json.log.1 f3-json.log",
    "a.1.json a.log",
    "a.out.1 a.out",
    "a.2 a.1 a",
    "a.1.log.1 a.1.log a.2.log.1 a.2.log",
    "a.1.log a.2.log a.10.log",
    "a-1.log a-2.log a.log",
    "first/a.log.1 first/a.log second/a.log.1 second/a.log",
]


@pytest.mark.parametrize("names", ROTATIONS)
def test_the_order_of_files(names: str) -> None:
    paths = [write(name, "") for name in names.split()]
    found = listing([Path("logs")])
    assert ([file.path for file in found.files], found.left_out) == (paths, {})


@pytest.mark.regression(but=[".gz"])
@pytest.mark.slow(only=[".gz"])
@pytest.mark.ci
@pytest.mark.parametrize("suffix", ["", *PACKERS])
def test_a_rotated_file_is_read(suffix: str) -> None:
    write(f"shop.log-20260303{suffix}", PLACE)
    write("shop.log", DONE)
    assert (check().status, check().steps) == ("conforms", 2)
    write(f"depot.log.1{suffix}", SHIPPED)
    write("depot.log", SHIPPED)
    assert check().line == ("logs/depot.log", 1)


@pytest.mark.parametrize("when", ["size", "S", "M", "H", "midnight"])
def test_pythons_handlers(when: str) -> None:
    if when == "size":
        handler = RotatingFileHandler("logs/shop.log", backupCount=20)
    else:
        handler = TimedRotatingFileHandler("logs/shop.log", when)
    for index in range(12):
        line = (DONE if index % 2 else PLACE).replace('"a"', f'"o{index // 2}"')
        handler.handle(logging.makeLogRecord({"msg": line.strip()}))
        handler.rolloverAt = 1_772_496_000 + index * 90_000
        handler.doRollover()
    handler.close()
    result = check()
    assert (result.status, result.steps, result.warnings) == ("conforms", 12, "")


def docker(text: str, stream: str = "stdout") -> str:
    return json.dumps({"log": text, "stream": stream, "time": "2026-03-03T09:14:02.1Z"}) + "\n"


@pytest.mark.regression
@pytest.mark.ci
def test_docker_splits_a_line_across_records_and_files() -> None:
    long = SHIPPED.replace("{", '{"padding": "' + "x" * 16_360 + '", ')
    write("c-json.log.1.gz", docker(SHIPPED) + docker(long[:16_384]))
    write("c-json.log", docker("noise\n", "stderr") + docker(long[16_384:]))
    assert check().line == ("logs/c-json.log.1.gz", 2)
    assert check(map=lambda line: json.loads(line) if "{" in line else None).status == "deviates"


@pytest.mark.slow
def test_a_map_function_may_unwrap_dockers_records_itself() -> None:
    write("c-json.log", docker(SHIPPED) * 2)
    assert check(map=lambda line: json.loads(json.loads(line)["log"])).status == "deviates"


@pytest.mark.slow
def test_a_map_function_gets_one_path_for_all_rotations() -> None:
    write("depot.log.1.gz", "a\n")
    write("depot.log", "a\n")
    result = check(map=lambda line, path: {"node": path.stem, "event": "Shipped", "order": line})
    assert (result.status, result.data["nodes"]["Warehouse"]) == ("deviates", ["depot"])


@pytest.mark.regression
@pytest.mark.ci
def test_a_left_out_file_is_named_in_each_format() -> None:
    write("depot.log", SHIPPED)
    write("notes.txt", "nothing\n")
    result = check()
    assert (result.ok, list(result.data["left_out"])) == (True, ["logs/notes.txt"])
    for report in (result.text, result.junit(), result.sarif(), result.html()):
        assert "logs/notes.txt" in report
    assert "::warning" in run("check-trace", "logs", "--spec", ORDERS, "--annotations").err


@pytest.mark.parametrize("name", ["depot.log.bak", "depot.log.03-03-2026.gz", "depot.log.gz"])
def test_a_left_out_file_with_events_prevents_a_pass(name: str) -> None:
    write("depot.log", PLACE)
    write(name, SHIPPED)
    result = check()
    assert (result.status, result.exit_code) == ("unknown", 3)
    assert f"logs/{name} may have events" in result.detail


def test_a_file_that_is_being_compressed_is_read_once() -> None:
    write("depot.log.1", SHIPPED)
    write("depot.log.1.gz", SHIPPED)
    result = check()
    assert (result.ok, list(result.data["left_out"])) == (True, ["logs/depot.log.1.gz"])


def test_modification_times_order_ambiguous_names() -> None:
    for old, new in (("shop.2.log", "shop.1.log"), ("shop.log-20260303", "shop.log.1")):
        paths = write(old, PLACE), write(new, DONE)
        os.utime(paths[0], (0, 0))
        result = check()
        assert result.ok
        assert "the names do not determine the order" in result.warnings
        for path in paths:
            path.unlink()


@pytest.mark.slow
def test_what_may_be_missing_gets_a_warning() -> None:
    write("shop.log.3", PLACE)
    cut = write("shop.log.1.xz", DONE)
    cut.write_bytes(cut.read_bytes()[:-8])
    write("depot.log", json.dumps({"MESSAGE": SHIPPED}) + "\n")
    warnings = check().warnings
    assert "missing between logs/shop.log.3 and logs/shop.log.1.xz" in warnings
    assert "logs/shop.log.1.xz: the compressed data ends early" in warnings
    assert "logs/depot.log: no line of this file is an event" in warnings
    assert "logs/depot.log:1: this `Shipped` is not under the key" in warnings
    assert "logs/shop.log.3 looks like the oldest" in check([cut, "logs/shop.log.3"]).warnings


@pytest.mark.regression
@pytest.mark.ci
def test_the_newest_rotation_may_be_the_missing_one() -> None:
    write("shop.log.2", DONE)
    write("shop.log", PLACE)
    write("depot.log", SHIPPED + SHIPPED)
    result = check()
    assert "missing between logs/shop.log.2 and logs/shop.log" in result.warnings
    assert "rotation deleted a file before logs/shop.log.2" in " ".join(str(result).split())


@pytest.mark.regression
@pytest.mark.ci
def test_a_log_with_a_gap_does_not_pass() -> None:
    write("shop.log", PLACE)
    write("depot.log", "idle\n")
    older = write("depot.log.2", SHIPPED)
    cut = write("depot.log.1.gz", "idle\n")
    assert check().ok
    cut.write_bytes(cut.read_bytes()[:-8])
    assert check().status == "unknown"
    assert check(["logs/shop.log", older]).ok


@pytest.mark.regression
@pytest.mark.ci
def test_a_line_that_rotation_split_is_read() -> None:
    write("shop.log", PLACE)
    write("depot.log.1", SHIPPED + SHIPPED[:20])
    write("depot.log", SHIPPED[20:])
    assert check().status == "deviates"


@pytest.mark.regression
@pytest.mark.ci
def test_a_left_out_file_that_is_named_after_a_log_is_searched_whole() -> None:
    write("shop.log", PLACE)
    write("depot.log", SHIPPED)
    write("depot.log.old", f"{'idle' * 1000}\n" * 1100 + SHIPPED)
    assert check().status == "unknown"


def test_a_log_with_a_skipped_event_does_not_pass() -> None:
    write("shop.log", PLACE)
    write("depot.log", SHIPPED)
    assert check().ok
    write("depot.log", SHIPPED + f'{{"level": "warn", "message": {SHIPPED.strip()}}}\n')
    assert check().status == "unknown"


@pytest.mark.regression
@pytest.mark.ci
def test_text_after_compressed_data_is_read() -> None:
    path = write("depot.log.gz", SHIPPED)
    path.write_bytes(path.read_bytes() + SHIPPED.encode())
    assert check().status == "deviates"


def test_linked_directories_are_read_once() -> None:
    write("../elsewhere/depot.log", SHIPPED)
    Path("logs/depot").symlink_to("../elsewhere")
    Path("logs/loop").symlink_to(".")
    assert check().data["files"] == ["logs/depot/depot.log"]


@pytest.mark.parametrize(
    ("name", "content", "message"),
    [
        ("a.log.1.lz4", b"\x04\x22\x4d\x18", "the lz4 format is not supported"),
        ("a.log.1.xz", b"\xfd7zXZ\0" + b"wrong" * 9, "damaged xz data"),
        ("a.log", b"", "none of the log's 0 lines"),
        ("a.txt", SHIPPED.encode(), "left out logs/a.txt"),
    ],
    ids=["lz4", "damaged", "empty", "no log"],
)
def test_a_directory_that_cannot_be_checked(name: str, content: bytes, message: str) -> None:
    Path("logs", name).write_bytes(content)
    result = run("check-trace", "logs", "--spec", ORDERS)
    assert result.code == 2
    assert message in result.err
