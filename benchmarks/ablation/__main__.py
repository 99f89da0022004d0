"""Verify a spec with and without one search, source of lemmas or prover attempt.

    python -m benchmarks.ablation [PART …] [--spec FILE]

A part is *needed* if without it a verdict changes, or takes more than twice the CPU time. Each part
gets the spec that its docstring names, unless `--spec` gives another. The exit code is 1 if some
part is not needed: then find a spec that needs it, or delete it.

With `--spec`, a part may also be one row of `prove/solvers/attempts.py`, in the words of
`python -m benchmarks.ablation.rows`. That command measures all rows on single obligations.

Each run has a new process, an empty cache and one job. CPU time includes the C compiler.
"""

import argparse
import sys
from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks.ablation.parts import PARTS, part_named, spec_needing
from benchmarks.ablation.runs import SLOWER, run
from benchmarks.ablation.specs import Spec, spec_file

_PATIENCE = 1.25 * SLOWER
"""The run without a part is stopped after so many times the CPU time of the run with it."""


def compare(spec: Spec, names: Sequence[str]) -> bool:
    """Print the line of each of some parts; return whether the spec needs them all."""
    needed = []
    with TemporaryDirectory() as folder:
        file = spec.file(Path(folder))
        on = run(spec, file)
        for name in names:
            off = run(spec, file, name, _PATIENCE * on.seconds)
            needed.append(off.is_worse_than(on))
            verdict = "needed" if needed[-1] else "NOT NEEDED"
            print(f"{name:21} {spec.title:26} {on!s:18} {off!s:22} {verdict}", flush=True)
    return all(needed)


def main(arguments: Sequence[str] | None = None) -> int:
    """Print the table; return 1 if some part is not needed."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.ablation")
    parser.add_argument("parts", nargs="*", metavar="PART", help=", ".join(PARTS))
    parser.add_argument("--spec", type=spec_file, metavar="FILE")
    options = parser.parse_args(arguments)
    parts_of: dict[Spec, list[str]] = {}
    for name in options.parts or PARTS:
        if (part := part_named(name)) is None:
            parser.error(f"unknown part `{name}`; the parts are {', '.join(PARTS)}")
        spec = options.spec or spec_needing(part)
        if spec is None:
            parser.error(f"no docstring names a spec for `{name}`; give one with --spec")
        parts_of.setdefault(spec, []).append(name)
    print(f"{'part':21} {'spec':26} {'with':18} without")
    needed = [compare(spec, names) for spec, names in parts_of.items()]
    return 0 if all(needed) else 1


if __name__ == "__main__":
    sys.exit(main())
