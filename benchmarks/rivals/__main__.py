"""The time and memory of Accordant, TLC and SPIN on the same models, with equal state counts.

    python -m benchmarks.rivals [MODEL …] [--size small|middle|large] [--tlc JAR] [--spin]

Accordant always runs, and each rival if it is asked for. The figures cover all processes of a
tool, from the source text to the verdict, with compilation. No tool uses symmetry, and all have the
same processors. A ratio is the rival's figure divided by Accordant's. The exit code is 1 if a tool
fails or counts other states than the instance has. It needs Linux.
"""

import argparse
import shutil
import sys
import tempfile
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path

from accordant_common.cpus import usable_cpus

from benchmarks.rivals import tools
from benchmarks.rivals.models import MODELS, SIZES, Instance
from benchmarks.rivals.usage import Usage, measure

Checker = Callable[[Instance, Path], int | str]


def compare(instance: Instance, checkers: Mapping[str, Checker], workers: int) -> bool:
    """Print a line for each checker, with ratios to Accordant; return whether all counted right."""
    right: dict[str, Usage] = {}
    for name, checker in checkers.items():
        with tempfile.TemporaryDirectory() as directory:
            states, used = measure(partial(checker, instance, Path(directory)), workers)
        if states != instance.states:
            print(f"  {name:20}FAILED: expected {instance.states} states, got {states}", flush=True)
            continue
        line = f"  {name:20}{used.wall:8.2f} s{used.cpu:8.2f} s CPU{used.memory / 1e6:7,.0f} MB"
        if ours := right.get("Accordant"):
            line += (
                f"   ratios: time {used.wall / ours.wall:.2f}, CPU {used.cpu / ours.cpu:.2f}, "
                f"memory {used.memory / ours.memory:.2f}"
            )
        print(line, flush=True)
        right[name] = used
    return len(right) == len(checkers)


def main() -> int:
    """Compare the checkers on each model."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").split("\n")[0])
    parser.add_argument("models", nargs="*", metavar="MODEL", help=f"of {', '.join(MODELS)}")
    parser.add_argument("--size", choices=SIZES, default="small")
    parser.add_argument("--tlc", type=Path, metavar="JAR", help="also run this tla2tools.jar")
    parser.add_argument("--spin", action="store_true", help="also run SPIN, in two modes")
    parser.add_argument("--workers", type=int, default=min(2, usable_cpus()))
    options = parser.parse_args()
    if unknown := sorted({*options.models} - {*MODELS}):
        parser.error(f"no model {unknown[0]}; there are {', '.join(MODELS)}")
    if not 1 <= options.workers <= usable_cpus():
        parser.error(f"--workers must be from 1 to {usable_cpus()}, the number of processors")
    checkers: dict[str, Checker] = {"Accordant": tools.accordant}
    if options.tlc:
        if not (options.tlc.is_file() and shutil.which("java")):
            parser.error(f"--tlc needs `java` on the PATH, and the file {options.tlc}")
        checkers["TLC"] = partial(tools.tlc, jar=options.tlc, workers=options.workers)
    if options.spin:
        if not (shutil.which("spin") and shutil.which("cc")):
            parser.error("--spin needs `spin` and `cc` on the PATH")
        checkers["SPIN, exact, serial"] = tools.spin
        checkers["SPIN, hashes"] = partial(tools.spin, workers=options.workers)
    agreed = []
    for name in options.models or MODELS:
        instance = MODELS[name][SIZES.index(options.size)]
        print(f"{name} {instance.size}: {instance.states:,} states, workers: {options.workers}")
        agreed.append(compare(instance, checkers, options.workers))
    return int(not all(agreed))


if __name__ == "__main__":
    sys.exit(main())
