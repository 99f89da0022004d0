"""Choose the guards that run for every commit, by the branches that they add.

    python -m tests.selection record FOLDER    run the quick tests and all candidates with probes
    python -m tests.selection choose FOLDER    fill the budgets, and write moved.txt
    python -m tests.selection report FOLDER    print each folder's seconds, and the branch coverage
    python -m tests.selection reach FOLDER FILE:LINE    list the tests that may run a line

FOLDER holds the recording, with a copy of the checkout, and must be outside the checkout. The
candidates are the guards and the tests in moved.txt. To record them takes about an hour on two
cores; the same command continues an interrupted recording. `choose` moves no guard that is newer.
"""

import argparse
import subprocess
import sys
from collections import Counter
from contextlib import redirect_stdout
from io import StringIO
from pathlib import Path

import msgspec
import pytest

from tests import stages
from tests.copies import copy_checkout, pytest_in
from tests.packages import ROOT, ROOTS
from tests.selection import lists
from tests.selection.choosing import Guard, choose, union
from tests.selection.probes import Probes, instrument
from tests.selection.recording import runs


def record(folder: Path) -> int:
    copy = folder / "checkout"
    if not copy.exists():
        copy_checkout(copy)
        lists.write_moved([], copy / lists.MOVED.relative_to(ROOT))
        files = sorted(path for top in (*ROOTS, "examples") for path in (copy / top).rglob("*.py"))
        (folder / "probes.json").write_bytes(msgspec.json.encode(instrument(copy, files)))
    command = pytest_in(copy, "-n3", "--stage=tests", "--stage=guards")
    command += ["-opythonpath=.", "-ptests.selection.recording", f"--branches={folder}"]
    command += [f"--resume={folder / 'passed'}", "-k", "not keep_to_its_budget"]
    return subprocess.run(command, check=False).returncode


def probes_in(folder: Path) -> dict[str, Probes]:
    return msgspec.json.decode((folder / "probes.json").read_bytes(), type=dict[str, Probes])


def current_stages() -> dict[str, str | None]:
    found = {}

    class Listener:
        def pytest_collection_finish(self, session: pytest.Session) -> None:
            collected = session.config.stash[stages.COLLECTED]
            found.update((item.nodeid, stage) for item, stage in collected.items())

    with redirect_stdout(StringIO()) as output:
        code = pytest.main(["--collect-only", "-q", "--assert=plain"], plugins=[Listener()])
    if code:
        sys.exit(output.getvalue())
    return found


def candidates(folder: Path) -> tuple[list[Guard], int]:
    """Return the tests that could be guards, and the branches of the quick tests."""
    recorded = {test: run.branches() for test, run in runs(folder).items()}
    seconds = stages.durations()
    required = lists.required()
    moved = lists.moved()
    guards = []
    quick = 0
    for test, stage in current_stages().items():
        branches = recorded.get(test, 0)
        if stage == "tests":
            quick |= branches
        elif stage == "guards" or test in moved:
            # Branches say nothing about a test that is new, or that runs none of the source.
            is_unknown = stage == "guards" and not branches
            is_required = is_unknown or bool(lists.names_of(test) & required)
            guards.append(Guard(test, seconds.get(test, stages.UNLISTED), branches, is_required))
    return guards, quick


def report(guards: list[Guard], quick: int, total: int) -> None:
    moved = lists.moved()
    chosen = [guard for guard in guards if guard.test not in moved]
    spent = Counter()
    for guard in chosen:
        spent[lists.folder_of(guard.test)] += guard.seconds
    for name, budget in lists.budgets().items():
        print(f"{name:12} {spent[name]:6.1f} of {budget} s")
    for title, some in (("candidates", guards), ("guards", chosen)):
        branches = union(guard.branches for guard in some)
        print(
            f"{len(some)} {title}: {sum(guard.seconds for guard in some):.0f} s, "
            f"{branches.bit_count()} of {total} branches, "
            f"{(branches | quick).bit_count()} with the quick tests"
        )


def reaching(folder: Path, file: str, lines: range) -> list[str]:
    """Return the tests that may run one of some lines, the shortest first."""
    probes = probes_in(folder)[file]
    numbers = {probes.lines[line] for line in lines if line in probes.lines}
    mask = union(1 << number for number in numbers or range(probes.first, probes.end))
    found = [run for run in runs(folder).values() if run.branches() & mask]
    return [run.test for run in sorted(found, key=lambda run: run.seconds)]


def main() -> int:
    parser = argparse.ArgumentParser(
        "python -m tests.selection",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("command", choices=["record", "choose", "report", "reach"])
    parser.add_argument("folder", type=Path, metavar="FOLDER")
    parser.add_argument("place", nargs="?", default="", metavar="FILE:LINE")
    options = parser.parse_args()
    folder = options.folder.resolve()
    if folder.is_relative_to(ROOT):
        parser.error("FOLDER must be outside the checkout")
    if options.command == "record":
        return record(folder)
    if not (folder / "probes.json").exists():
        parser.error(f"{folder} has no recording; make one with `record`")
    if options.command == "reach":
        file, _, line = options.place.partition(":")
        if file not in probes_in(folder) or not line.isdecimal():
            parser.error("name a line of the recorded source, as in compiler/accordant/errors.py:9")
        print(*reaching(folder, file, range(int(line), int(line) + 1)), sep="\n")
        return 0
    guards, quick = candidates(folder)
    if options.command == "choose":
        lists.write_moved({guard.test for guard in guards} - choose(guards, quick, lists.budgets()))
    report(guards, quick, max(probes.end for probes in probes_in(folder).values()))
    return 0


if __name__ == "__main__":
    sys.exit(main())
