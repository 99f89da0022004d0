"""How many states a second are visited, and how many TLC visits of the same model.

    python -m benchmarks.explore [--threads N] [--tlc tla2tools.jar benchmarks/tlc/TwoPhase.tla]

Each instance is visited twice: every state one by one, and those that differ in more than names.
TLC runs with two workers on a module that has its configuration beside it. `benchmarks.rivals`
compares whole commands, with compilation and memory.
"""

import argparse
import time
from collections.abc import Mapping
from pathlib import Path

from accordant.frontend import compile_file
from accordant.native.engine import Engine, Limits, Stop
from accordant.native.source import write
from accordant.native.symmetry import symmetric_sorts

from benchmarks.rivals.tools import run_tlc
from benchmarks.sample_instance import instance

ROOT = Path(__file__).parents[1]
INSTANCES: tuple[tuple[str, Mapping[str, int]], ...] = (
    ("tests/native/two_phase_tla.accord", {"RM": 8}),
    ("specs/two_phase_commit.accord", {}),
    ("specs/paxos.accord", {"Acceptor": 3, "Learner": 1, "Ballot": 3}),
    ("specs/primary_backup.accord", {"Value": 1}),
)
SECONDS = 600.0


def visit(path: Path, sizes: Mapping[str, int], threads: int, symmetric: bool) -> str:
    """Visit an instance; return how many states it has and how long that took."""
    model = compile_file(path).model
    start = instance(model, sizes)
    sorts = symmetric_sorts(model, start) if symmetric else ()
    begun = time.perf_counter()
    with Engine(write(model, start, symmetric=sorts), Limits(threads=threads)) as engine:
        compiled, worked = time.perf_counter(), time.process_time()
        stop = engine.run(SECONDS)
        seconds, worked = time.perf_counter() - compiled, time.process_time() - worked
        states = engine.progress.states
    ending = "" if stop is Stop.DONE else f" ({stop.name.lower()})"
    return (
        f"{states:>10,} states{ending} in {seconds:6.2f} s ({worked:.2f} s of processors), "
        f"{states / seconds:>10,.0f} a second; compiled in {compiled - begun:.2f} s"
    )


def tlc(jar: Path, module: Path) -> str:
    """Return the same of TLC."""
    begun = time.perf_counter()
    states = run_tlc(jar, module, "-workers", "2")
    seconds = time.perf_counter() - begun
    if isinstance(states, str):
        return f"TLC did not finish: {states}"
    return f"{states:>10,} states in {seconds:6.2f} s, {states / seconds:>10,.0f} a second"


def main() -> None:
    """Print a line for each visit."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").split("\n")[0])
    parser.add_argument("--threads", type=int, default=2)
    parser.add_argument("--tlc", nargs=2, type=Path, metavar=("JAR", "MODULE"))
    options = parser.parse_args()
    for name, sizes in INSTANCES:
        shown = ", ".join(f"{size} {sort}" for sort, size in sizes.items())
        print(f"{Path(name).stem} {shown}")
        for symmetric in (False, True):
            words = "up to symmetry" if symmetric else "one by one"
            found = visit(ROOT / name, sizes, options.threads, symmetric)
            print(f"  {words:14}{found}", flush=True)
    if options.tlc:
        print(f"TLC, {options.tlc[1].stem}\n  {'two workers':14}{tlc(*options.tlc)}")


if __name__ == "__main__":
    main()
