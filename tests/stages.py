"""The stage of `.ci/run` in which each test runs, and the table of durations that decides it.

A test without a marker belongs to `tests`, the README's command. The markers `build` and `ci` put
it into `build` and `guards`, which also run for every commit. The tests marked `slow` are divided
among the shards. Only a test marked `soak` is in no stage; it names the test that it repeats.

Two kinds of cases go to `guards` by their recorded durations: those that are too heavy for `tests`,
and slow ones that cost too little to leave out. Each folder's guards have a budget, and those that
do not fit it count as slow: `selection/moved.txt` lists them.
"""

import os
from collections import Counter, defaultdict
from collections.abc import Container
from fnmatch import fnmatchcase
from functools import cache
from pathlib import Path
from statistics import median

import pytest

from tests.selection import lists

SHARD_COUNT = 32
SHARDS = tuple(f"shard-{number}" for number in range(1, SHARD_COUNT + 1))
STAGES = ("build", "tests", "guards", *SHARDS)

TABLE = Path(__file__).with_name("durations.tsv")
HEADER = "# Seconds per test. Add rows with: ACCORDANT_RECORD_DURATIONS=new .ci/pytest FILES\n"
UNLISTED = 0.3
"""The seconds assumed for a test that the table lacks."""
HEAVY = 0.2
"""A test without a marker that has taken so many seconds gets the marker `ci`."""
CHEAP = 1.0
"""A slow test that has taken fewer seconds runs for every commit."""
LONG = 20
"""A test that takes so many seconds starts early, so that no process ends long after the others."""
REFERENCES = 5
"""So many heavy tests with a row must run, to compare a machine's speed with the table's."""

COLLECTED = pytest.StashKey[dict[pytest.Item, str | None]]()
"""Every collected test, selected or not, with its stage."""


def durations(table: Path = TABLE) -> dict[str, float]:
    rows = (line.split("\t", 1) for line in table.read_text("utf-8").splitlines()[1:])
    return {test: float(seconds) for seconds, test in rows}


def assign(
    markers: dict[str, set[str]], seconds: dict[str, float], moved: Container[str] = ()
) -> dict[str, str]:
    """Return each test's stage. Slow tests go, longest first, to the shard that has least."""
    stages = {}
    batches = defaultdict(list)
    for test in sorted(markers):
        if "soak" in markers[test]:
            continue
        if "build" in markers[test]:
            stages[test] = "build"
        elif test in moved:
            # A file's short tests stay together, or every shard would pay for their fixtures.
            is_short = seconds.get(test, UNLISTED) < LONG
            batches[test.partition("::")[0] if is_short else test].append(test)
        elif "slow" in markers[test] and seconds.get(test, CHEAP) < CHEAP:
            stages[test] = "guards"
        elif "slow" in markers[test]:
            batches[test].append(test)
        else:
            stages[test] = "guards" if "ci" in markers[test] else "tests"

    def length(batch: list[str]) -> float:
        return sum(seconds.get(test, UNLISTED) for test in batch)

    filled = dict.fromkeys(SHARDS, 0.0)
    for batch in sorted(batches.values(), key=length, reverse=True):
        shard = min(filled, key=filled.__getitem__)
        filled[shard] += length(batch)
        stages |= dict.fromkeys(batch, shard)
    return stages


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--stage",
        choices=STAGES,
        action="append",
        help="run the tests of a stage of .ci/run; may be repeated",
    )


def pytest_configure(config: pytest.Config) -> None:
    if config.getoption("stage"):
        config.option.markexpr = ""
    # A run that a test starts neither records nor inherits this.
    if which := os.environ.pop("ACCORDANT_RECORD_DURATIONS", None):
        config.pluginmanager.register(Recorder(only_new=which == "new"))


@pytest.hookimpl(wrapper=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]):
    seconds = durations()
    _mark_cases(config, items)  # before `-m` selects
    _mark_heavy(items, seconds)
    moved = lists.moved()
    for item in items:
        if item.nodeid in moved:
            item.add_marker(pytest.mark.slow)
    markers = {item.nodeid: {one.name for one in item.iter_markers()} for item in items}
    assigned = assign(markers, seconds, moved)
    stages = config.stash[COLLECTED] = {item: assigned.get(item.nodeid) for item in items}
    if chosen := config.getoption("stage"):
        config.hook.pytest_deselected(items=[i for i in items if stages[i] not in chosen])
        items[:] = [item for item in items if stages[item] in chosen]
    yield
    if hasattr(config, "workerinput"):
        items[:] = long_first(items, seconds, config.workerinput["workercount"])


def _mark_cases(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Turn `default_cases`, `ci_cases` and `slow_cases` into a marker on each case."""
    used = Counter()
    for item in items:
        named = {}
        for kind in ("default_cases", "ci_cases", "slow_cases"):
            for pattern in (pattern for one in item.iter_markers(kind) for pattern in one.args):
                matches = fnmatchcase(item.callspec.id, pattern)
                used[item.nodeid.partition("[")[0], pattern] += matches
                named[kind] = named.get(kind, False) or matches
        if named.get("default_cases"):
            continue
        if named.get("slow_cases") or not named.get("ci_cases", True):
            item.add_marker(pytest.mark.slow)
        elif named.keys() - {"slow_cases"}:
            item.add_marker(pytest.mark.ci)
    stale = [key for key, count in used.items() if not count]
    partial = config.getoption("lf", False) or any("[" in argument for argument in config.args)
    if stale and not partial:
        raise pytest.UsageError(f"these patterns match no case: {stale}")


def _mark_heavy(items: list[pytest.Item], seconds: dict[str, float]) -> None:
    for item in items:
        if seconds.get(item.nodeid, 0) >= HEAVY and not item.get_closest_marker("quick"):
            item.add_marker(pytest.mark.ci)


def long_first(items: list, seconds: dict[str, float], workers: int) -> list:
    """Put the long tests at the start of the equal blocks that xdist first hands out."""
    long = [item for item in items if seconds.get(item.nodeid, 0) >= LONG]
    rest = [item for item in items if seconds.get(item.nodeid, 0) < LONG]
    long.sort(key=lambda item: -seconds[item.nodeid])
    ordered = []
    for worker in range(workers):
        own = long[worker::workers]
        count = max((len(items) - len(ordered)) // (workers - worker) - len(own), 0)
        ordered += own + rest[:count]
        del rest[:count]
    return ordered + rest


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport():
    """In CI, a test that would be skipped fails: everything that tests need is installed there."""
    report = yield
    if report.skipped and os.environ.get("ACCORDANT_NO_SKIPS"):
        report.outcome, report.longrepr = "failed", f"not run: {report.longrepr}"
    return report


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report():
    """So does a whole file that would be skipped."""
    return (yield from pytest_runtest_makereport())


class Recorder:
    """Updates the rows of the tests that ran, and drops those of tests that were deleted.

    The seconds are scaled to those of the table, so that a budget means the same on every machine.
    """

    def __init__(self, table: Path = TABLE, *, only_new: bool = False) -> None:
        self.table = table
        self.only_new = only_new
        self.measured = Counter()
        self.scale = None

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self.measured[report.nodeid] += report.duration

    def pytest_sessionfinish(self) -> None:
        listed = durations(self.table)
        ratios = [
            listed[test] / took
            for test, took in self.measured.items()
            if took and listed.get(test, 0) >= HEAVY
        ]
        if len(ratios) >= REFERENCES:
            self.scale = median(ratios)
        scaled = {test: took * (self.scale or 1) for test, took in self.measured.items()}
        rows = sorted((scaled | listed if self.only_new else listed | scaled).items())
        kept = (f"{took:.2f}\t{test}\n" for test, took in rows if _defined(test))
        self.table.write_text(HEADER + "".join(kept), "utf-8")

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        if self.scale:
            terminalreporter.line(f"the recorded durations are {self.scale:.2f} times these")
        else:
            terminalreporter.line(
                "warning: the durations are not scaled to the table's machine; restore "
                f"{self.table.name}, and also run {REFERENCES} guards that it lists"
            )


def _defined(test: str) -> bool:
    path, *_, name = test.partition("[")[0].split("::")
    return name in _source(path)


@cache
def _source(path: str) -> str:
    file = TABLE.parents[1] / path
    return file.read_text("utf-8") if file.exists() else ""
