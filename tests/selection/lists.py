"""The files that say which guards run for every commit, and how long they may take."""

import tomllib
from collections import defaultdict
from collections.abc import Iterable
from pathlib import Path

from tests.faults.seeding import faults

BUDGETS = Path(__file__).parents[1] / "budgets.toml"
KEPT = Path(__file__).with_name("kept.toml")
MOVED = Path(__file__).with_name("moved.txt")
"""It lists what leaves the guards, so that a new or renamed test runs more often, never less."""

_HEADER = "# These tests run in the shards. Written by: python -m tests.selection choose\n"
_INDENT = "    "


def budgets() -> dict[str, float]:
    return tomllib.loads(BUDGETS.read_text("utf-8"))


def folder_of(test: str) -> str:
    """Return the name of a test's budget."""
    parts = test.partition("::")[0].split("/")
    return parts[1] if len(parts) > 2 else "top_level"


def required() -> set[str]:
    """Return the functions and cases that must run for every commit, whatever they cost."""
    kept = {
        f"{file}::{name}"
        for file, reasons in tomllib.loads(KEPT.read_text("utf-8")).items()
        for names in reasons.values()
        for name in names
    }
    return kept | {fault.caught_by for fault in faults().values()}


def names_of(test: str) -> set[str]:
    """Return the names under which `required` may have a test."""
    return {test, test.partition("[")[0]}


def over_budget(
    guards: dict[str, float], limits: dict[str, float], needed: set[str]
) -> dict[str, float]:
    """Return the seconds of each folder that has too many, unless all its guards are needed."""
    spent = defaultdict(float)
    for test, seconds in guards.items():
        spent[folder_of(test)] += seconds
    optional = {folder_of(test) for test in guards if not names_of(test) & needed}
    spent = {folder: round(spent[folder], 2) for folder in sorted(optional)}
    return {folder: total for folder, total in spent.items() if total > limits.get(folder, 0)}


def moved(path: Path = MOVED) -> set[str]:
    tests = set()
    file = ""
    for line in path.read_text("utf-8").splitlines():
        if line.startswith(_INDENT):
            tests.add(f"{file}::{line.removeprefix(_INDENT)}")
        else:
            file = line
    return tests


def write_moved(tests: Iterable[str], path: Path = MOVED) -> None:
    lines = defaultdict(str)
    for test in sorted(tests):
        file, _, name = test.partition("::")
        lines[file] += f"{_INDENT}{name}\n"
    path.write_text(_HEADER + "".join(f"{file}\n{text}" for file, text in lines.items()), "utf-8")
