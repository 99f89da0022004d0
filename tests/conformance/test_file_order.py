"""Logs whose names leave their order open, and valid files that look invalid."""

import json
import os
from pathlib import Path

import accordant
import pytest

from tests.conformance.test_rotation import DONE, PLACE, check, folder, write

__all__ = ["folder"]

LINES = (PLACE, DONE, PLACE.replace('"a"', '"b"'))
LOG4J = "shop.log.1 shop.log.2.gz shop.log"


def rotate(names, seconds, stamp=""):
    """Write a conforming log, oldest first. `seconds` lie between the modification times."""
    for n, (name, line) in enumerate(zip(names.split(), LINES, strict=True)):
        path = write(name, stamp.format(n) + line)
        os.utime(path, (10**9 + seconds * n,) * 2)


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    ("names", "seconds", "stamp", "warns"),
    [
        (LOG4J, 1000, "", True),
        (LOG4J, -1000, "2026-03-03 09:00:00,00{} INFO ", True),
        ("shop.log.2 shop.log.1 shop.log", -1000, "2026-03-03T09:00:0{}Z ", False),
        ("shop.log.2 shop.log.1 shop.log", -0.001, "", False),
        ("shop__2026-03-03_00-00-00.log shop__2026-03-04_00-00-00.log shop.log", 0, "", False),
    ],
)
def test_the_files_are_read_oldest_first(names, seconds, stamp, warns):
    rotate(names, seconds, stamp)
    result = check()
    assert (result.status, bool(result.warnings)) == ("conforms", warns)
    assert "missing" not in result.warnings
    assert "oldest part" not in check([f"logs/{name}" for name in names.split()]).warnings


@pytest.mark.parametrize(
    "fields",
    [
        [f'"ts": {n}' for n in (50, 3, 70)],  # an uptime
        [f'"due": "2026-03-0{n}T09:00:00"' for n in (5, 1, 3)],
    ],
)
def test_other_numbers_and_dates_do_not_reverse_the_files(fields):
    for n, name in enumerate(["shop.log.2", "shop.log.1", "shop.log"]):
        path = write(name, LINES[n].replace("{", f"{{{fields[n]}, ", 1))
        os.utime(path, (10**9 + 1000 * n,) * 2)
    assert check().status == "conforms"


@pytest.mark.regression
@pytest.mark.ci
def test_a_deviation_names_an_order_that_no_time_confirms():
    rotate(LOG4J, 0)
    result = check()
    assert result.status == "deviates"
    assert "their times do not confirm that order" in result.warnings


def test_indented_json_is_not_called_invalid():
    write("shop.log", json.dumps([json.loads(PLACE)], indent=2))
    with pytest.raises(accordant.UsageError, match=r"shop.log:4: .* on one line; .* `jq -c"):
        check()


def test_zstd_with_a_long_window():
    header = b"\x28\xb5\x2f\xfd\x00\x90"  # a window of 2^28 bytes; one raw block follows
    block = (len(PLACE) << 3 | 1).to_bytes(3, "little") + PLACE.encode()
    Path("logs/shop.log.zst").write_bytes(header + block)
    assert check().status == "conforms"


def test_1_is_not_taken_for_true():
    write("shop.log", PLACE.replace('"a"', "1") + DONE.replace('"a"', "true"))
    with pytest.raises(accordant.UsageError, match="cannot be both 1 and true"):
        check()


def test_a_warning_has_no_control_codes():
    write("shop.log", PLACE + DONE.replace("Done", "Don\\u001b"))
    assert "no event `Don\\x1b`" in check().warnings
