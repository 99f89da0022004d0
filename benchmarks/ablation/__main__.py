"""Verify a spec with and without one search, source of lemmas or prover attempt.

    python -m benchmarks.ablation [PART …] [--spec FILE]

A part is *needed* if without it a verdict changes, or takes more than twice the CPU time. Each part
gets the spec that its docstring names, unless `--spec` gives another. The exit code is 1 if some
part is not needed: then find a spec that needs it, or delete it.

With `--spec`, a part may also be one row of `prove/attempts.py`, in the words of
`python -m benchmarks.prover --attempts`. That command shows which rows prove anything of a spec.

Each run has a new process, an empty cache and one job. CPU time includes the C compiler.
"""

from __future__ import annotations

import argparse
import sys
import time
from collections.abc import Sequence
from pathlib import Path

from accordant.diagnostics import SpecError
from accordant.diagnostics.render import render
from accordant.frontend import compile_file

from benchmarks.ablation.parts import PARTS, Spec, part_named, spec_needing
from benchmarks.ablation.runs import run

_SLOWER = 2
"""A verdict that takes more than so many times as long counts as lost."""

_PATIENCE = 3
"""The run without a part is stopped after so many times the elapsed time of the run with it."""


def compare(name: str, spec: Spec) -> bool:
    """Print the line of a part; return whether the spec needs it."""
    start = time.monotonic()
    on = run(spec)
    assert on is not None
    off = run(spec, name, _PATIENCE * (time.monotonic() - start))
    is_needed = off is None or off.status != on.status or off.seconds > _SLOWER * on.seconds
    title = spec.constant or Path(spec.path).stem
    verdict = "needed" if is_needed else "NOT NEEDED"
    print(f"{name:21} {title:26} {on!s:18} {off or 'stopped'!s:22} {verdict}", flush=True)
    return is_needed


def main(arguments: Sequence[str] | None = None) -> int:
    """Print the table; return 1 if some part is not needed."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.ablation")
    parser.add_argument("parts", nargs="*", metavar="PART", help=", ".join(PARTS))
    parser.add_argument("--spec", type=Path, metavar="FILE")
    options = parser.parse_args(arguments)
    if options.spec is not None:
        try:
            compile_file(options.spec)
        except SpecError as error:
            parser.exit(2, render(error.diagnostics, color=False))
    specs = {}
    for name in options.parts or PARTS:
        if (part := part_named(name)) is None:
            parser.error(f"unknown part `{name}`; the parts are {', '.join(PARTS)}")
        spec = Spec(str(options.spec.resolve())) if options.spec else spec_needing(part)
        if spec is None:
            parser.error(f"no docstring names a spec for `{name}`; give one with --spec")
        specs[name] = spec
    print(f"{'part':21} {'spec':26} {'with':18} without")
    needed = [compare(name, spec) for name, spec in specs.items()]
    return 0 if all(needed) else 1


if __name__ == "__main__":
    sys.exit(main())
