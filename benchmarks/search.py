"""The work that novelty search needs for many bugs, as one geometric mean, and its speed.

    python -m benchmarks.search [--seeds N] [--work UNITS] [--edits N] [SPEC …]

The bugs are those of benchmarks/broken, and edits that `coverage` makes of proved specs. Many edits
violate no claim, so one counts only if a further seed soon finds a violation. A miss counts as
twice the work. Compiling is left out, and work is counted, so only the steps per
second depend on the machine. Judge a change of the search by the mean.
"""

import argparse
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from random import Random
from statistics import geometric_mean, median

from accordant.deadline import allowance, meter
from accordant.diagnostics import Diagnostics, SpecError
from accordant.frontend import compile_file, compile_source
from accordant.model.system import Model
from accordant.modelcheck.bugs.search import NoveltySearch
from accordant.modelcheck.instances.needs import claim_needs
from accordant.mutation.edits import units
from accordant.native.build import using_cores
from accordant.syntax.parser import parse

from benchmarks.refute import LIVENESS

ROOT = Path(__file__).parents[1]
PROVED = (
    *(f"specs/{name}" for name in ("multi_paxos", "tutorial/textbook_raft", "chain_replication")),
    *(f"benchmarks/rounds/{name}" for name in ("percolator", "hotel", "billing", "citus")),
)


def edited(count: int) -> Iterator[tuple[str, Model]]:
    """Yield so many edits of each proved spec."""
    for name in PROVED:
        one = compile_file(ROOT / f"{name}.accord")
        written = parse(one.source, Diagnostics())
        assert written is not None
        edits = [edit for unit in units(written, one.protocol, frozenset()) for edit in unit.edits]
        for edit in Random(0).sample(edits, min(count, len(edits))):
            with suppress(SpecError):
                yield f"{Path(name).name}:{edit.span.line}", compile_source(edit.applied()).model


def searched(model: Model, seed: int, work: float) -> tuple[float | None, float]:
    """Return the work up to a violation in C, if there is one, and the steps per CPU second."""
    search, deadline = NoveltySearch(model, seed=seed), allowance(float("inf"))
    names = [name for name in claim_needs(model) if name not in search.invariants]
    search._compile(names, deadline, beside=0.0)
    begun, done = time.process_time(), meter().done
    while (found := search._turn(names, deadline)) is True and meter().done - done < work:
        pass
    rate = search.steps / (time.process_time() - begun)
    return None if isinstance(found, bool) else meter().done - done, rate


def main() -> None:
    """Print a row for each bug."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("specs", nargs="*", type=Path, metavar="SPEC")
    parser.add_argument("--seeds", type=int, default=3)
    parser.add_argument("--work", type=float, default=10.0, help="of each search")
    parser.add_argument("--edits", type=int, default=20, help="of each proved spec")
    given = parser.parse_args()
    broken = (p for p in ROOT.glob("benchmarks/broken/*") if not p.name.startswith(LIVENESS))
    bugs = [(path.stem, compile_file(path).model) for path in given.specs or sorted(broken)]
    with using_cores(1):
        edits = edited(0 if given.specs else given.edits)
        bugs += (one for one in edits if searched(one[1], 0, 0.5)[0])
        works, rates = list[float](), list[float]()
        for name, model in bugs:
            found = [searched(model, seed, given.work) for seed in range(1, given.seeds + 1)]
            works += (work or 2 * given.work for work, _ in found)
            rates.append(max(found, key=lambda one: one[0] or given.work)[1])
            shown = "".join("  missed" if work is None else f"{work:8.2f}" for work, _ in found)
            print(f"{name:42}{shown}{rates[-1]:12,.0f} steps/s", flush=True)
    print(f"geometric mean: {geometric_mean(works):.3f}; median: {median(rates):,.0f} steps/s")


if __name__ == "__main__":
    main()
