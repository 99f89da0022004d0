"""The stage of `.ci/run` in which each test runs. Its markers decide; see CONTRIBUTING.md."""

import os
from collections import Counter
from fnmatch import fnmatchcase
from hashlib import sha256

import pytest

SHARD_COUNT = 32
SHARDS = tuple(f"shard-{number}" for number in range(1, SHARD_COUNT + 1))
STAGES = ("build", "tests", "ci", *SHARDS)

COLLECTED = pytest.StashKey[dict[pytest.Item, str | None]]()
"""Every collected test, selected or not, with its stage."""


def stage_of(test: str, markers: set[str]) -> str | None:
    if "soak" in markers:
        return None
    if "build" in markers:
        return "build"
    if "slow" in markers:
        return SHARDS[int.from_bytes(sha256(test.encode()).digest()) % SHARD_COUNT]
    return "ci" if "ci" in markers else "tests"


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


@pytest.hookimpl(tryfirst=True)  # before `-m` selects
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    unused = _limit_markers_to_their_cases(items)
    lacks_cases = config.getoption("lf", False) or any("[" in name for name in config.args)
    if unused and not lacks_cases:
        raise pytest.UsageError(f"these patterns match no case: {unused}")
    stages = config.stash[COLLECTED] = {
        item: stage_of(item.nodeid, {mark.name for mark in item.iter_markers()}) for item in items
    }
    if chosen := config.getoption("stage"):
        config.hook.pytest_deselected(items=[item for item in items if stages[item] not in chosen])
        items[:] = [item for item in items if stages[item] in chosen]


def _limit_markers_to_their_cases(items: list[pytest.Item]) -> list[tuple[str, str]]:
    """Remove a marker from the cases that its `only` or `but` excludes. Return unused patterns."""
    uses = Counter()
    for item in items:
        for mark in [
            mark for mark in item.own_markers if mark.name in ("ci", "slow", "regression")
        ]:
            if not (mark.args or mark.kwargs):
                continue
            patterns = mark.kwargs.get("only", mark.kwargs.get("but"))
            if not (isinstance(patterns, list) and hasattr(item, "callspec")):
                raise pytest.UsageError(
                    f"{item.nodeid}: `{mark.name}` takes only=[...] or but=[...], "
                    "with the ids of a parametrized test's cases"
                )
            matches = {pattern: fnmatchcase(item.callspec.id, pattern) for pattern in patterns}
            for pattern, is_match in matches.items():
                uses[item.nodeid.partition("[")[0], pattern] += is_match
            if any(matches.values()) != ("only" in mark.kwargs):
                item.own_markers.remove(mark)
    return [key for key, count in uses.items() if not count]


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
