"""How long plain `verify` takes to refute a broken spec, beside the compiled search alone.

    python -m benchmarks.refute [--seeds N] [--jobs N] [--timeout SECONDS] [NAME …]
    python -m benchmarks.refute --flawed [NAME …]
    python -m benchmarks.refute --reported [NAME …]

Times are CPU seconds of all processes. As after an edit, the cache has only the search's
hand-written C. The search alone has the first seed, and shortens what it finds; it does not look
for bugs in liveness. The last line is the geometric mean of the ratios for that seed. A bug that
`verify` leaves open is marked as missed, and the benchmark fails only if a broken spec passes.

The specs are those of benchmarks/broken. `--flawed` takes those of specs/flawed without their
scenarios, and the textbook Raft that commits entries of older terms. `--reported` takes those of
benchmarks/reported, which were written from public bug reports; no search was tuned on them.
"""

import argparse
import gc
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Mapping
from math import inf
from pathlib import Path
from statistics import geometric_mean
from typing import NamedTuple

from accordant.deadline import budget
from accordant.frontend import compile_file
from accordant.modelcheck.bugs.bug_search import ViolationSearch, claim_names
from accordant.native.build import using_cores

FOLDER = Path(__file__).parent
SPECS, TEXTBOOK = FOLDER.parent / "specs", "textbook_raft"

LIVENESS = ("dead_", "dequeued_", "latch_", "prevote_", "snapshot_")
"""These broken specs violate no safety claim."""

_MISSED = ("unknown", "not inductive")


class Run(NamedTuple):
    """What a process has printed, and its CPU seconds."""

    output: str
    cpu: float


def run(template: Path, *arguments: str) -> Run:
    """Run a module with a copy of a cache."""
    with tempfile.TemporaryDirectory() as cache:
        shutil.copytree(template, cache, dirs_exist_ok=True)
        environment, used = {**os.environ, "ACCORDANT_CACHE": cache}, sum(os.times()[2:4])
        command = [sys.executable, "-m", *arguments]
        done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
        return Run(done.stdout, sum(os.times()[2:4]) - used)


def search_alone(path: Path, seconds: float) -> None:
    """Print the number of steps of a counterexample, if the search finds one."""
    gc.set_threshold(200_000)  # as in a command
    search = ViolationSearch(model := compile_file(path).model)
    names = [name for name in claim_names(model) if name not in search.novelty.invariants]
    with using_cores(1), budget(seconds):
        if found := search.find(names or claim_names(model), inf):
            print(len(search.novelty.shown(found).trace.steps))


def without_scenarios(text: str) -> str:
    """Return a spec without its scenarios."""
    return re.sub(r"^scenario .*\n(?:[ \t].*\n?|\n)*", "", text, flags=re.MULTILINE)


def flawed_specs() -> dict[str, str]:
    """Return the texts for `--flawed`, by name."""
    found = {path.stem: path.read_text("utf-8") for path in sorted(SPECS.glob("flawed/*.accord"))}
    textbook = (SPECS / "tutorial" / f"{TEXTBOOK}.accord").read_text("utf-8")
    before, after = textbook.split(" and log[index].term = current_term")
    found[TEXTBOOK] = before + after
    return {name: without_scenarios(text) for name, text in found.items()}


def report(specs: Mapping[str, str], given: argparse.Namespace, folder: Path) -> bool:
    """Print a row for each spec; return whether none has passed."""
    (template := folder / "cache").mkdir()
    alone = ("benchmarks.refute", "--timeout", given.timeout, "--alone")
    first = [sys.executable, "-m", *alone, str(SPECS / "paxos.accord"), "--timeout", "1"]
    subprocess.run(
        first, env={**os.environ, "ACCORDANT_CACHE": str(template)}, capture_output=True, check=True
    )
    options = (
        "--json",
        "--timeout",
        given.timeout,
        *(("--jobs", given.jobs) if given.jobs else ()),
    )
    print(f"{'CPU seconds':42}{'alone':>8}  verify, for each seed")
    ratios, is_right = list[float](), True
    for name, text in specs.items():
        (path := folder / f"{name}.accord").write_text(text, "utf-8")
        search = Run("", 0.0) if name.startswith(LIVENESS) else run(template, *alone, str(path))
        verify = ("accordant", "verify", str(path), *options, "--seed")
        runs = [run(template, *verify, str(seed)) for seed in range(given.seeds)]
        statuses = [
            json.loads(one.output)[0]["status"] if one.output else "no report" for one in runs
        ]
        is_right &= {*statuses} <= {"refuted", *_MISSED}
        if search.output and statuses[0] == "refuted":
            ratios.append(runs[0].cpu / search.cpu)
        row = f"{name:42}{f'{search.cpu:.1f}' if search.output else '-':>8}"
        row += "".join(f"{one.cpu:8.1f}" for one in runs)
        print(row if {*statuses} == {"refuted"} else f"{row}  {', '.join(statuses)}", flush=True)
    if ratios:
        print(f"verify takes {geometric_mean(ratios):.2f} times as long as the search alone")
    return is_right


def main() -> int:
    """Print a row for each spec; fail if one has the wrong verdict."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("names", nargs="*", metavar="NAME")
    which = parser.add_mutually_exclusive_group()
    which.add_argument("--flawed", action="store_true", help="run the specs of specs/flawed")
    which.add_argument("--reported", action="store_true", help="run the reported bugs")
    which.add_argument("--alone", type=Path, metavar="SPEC", help="only run the search on a spec")
    parser.add_argument("--seeds", type=int, default=3, help="runs of `verify` for each spec")
    parser.add_argument("--jobs", help="the processes of `verify`")
    parser.add_argument("--timeout", default="300", help="the seconds of each command")
    given = parser.parse_args()
    if given.alone:
        search_alone(given.alone, float(given.timeout))
        return 0
    if given.seeds < 1:
        parser.error("--seeds is at least 1")
    paths = sorted((FOLDER / ("reported" if given.reported else "broken")).glob("*.accord"))
    known = flawed_specs() if given.flawed else {p.stem: p.read_text("utf-8") for p in paths}
    if unknown := [name for name in given.names if name not in known]:
        parser.error(f"unknown spec {unknown[0]}; there are {', '.join(known)}")
    with tempfile.TemporaryDirectory() as folder:
        chosen = {name: known[name] for name in given.names or known}
        return 0 if report(chosen, given, Path(folder)) else 1


if __name__ == "__main__":
    sys.exit(main())
