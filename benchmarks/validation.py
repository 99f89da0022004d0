"""The CPU time of translation validation, against that of the spec's proof.

    python -m benchmarks.validation [SPEC ...]

For each spec (default: all bundled ones), without the cache and with one solver process. The proof
is all that `build` verifies except an upgrade, so it includes the model checking of liveness
properties and scenarios. Compiling the spec counts for neither. The exit code is 1 if a spec is not
proved or its module is not validated.
"""

import argparse
import os
import sys
from collections.abc import Callable, Sequence
from pathlib import Path

from accordant import library
from accordant.api.calls import calling
from accordant.emit import emit
from accordant.frontend import compile_file
from accordant.options.settings import VerifySettings
from accordant.pipeline.checks.validator_run import validated
from accordant.pipeline.verify import report_on
from accordant.prove.obligations.observer import Observer

_SECONDS = 3600.0


def timed[Result](work: Callable[[], Result]) -> tuple[Result, float]:
    """Return a result and its CPU time, including that of the subprocesses that have ended."""
    before = sum(os.times()[:4])
    return work(), sum(os.times()[:4]) - before


def measure(spec: Path) -> tuple[float, float, str]:
    """Return the CPU times of the proof and of validation, and what went wrong."""
    one = compile_file(spec)
    source = emit(one.protocol, spec_path=spec.name, proved=False)
    settings = VerifySettings(timeout=_SECONDS, jobs=1, cache=False)
    with calling(None) as call:
        report, proof = timed(
            lambda: report_on(one, settings, None, Observer(call.advance), search=False)
        )
        found, validation = timed(lambda: validated(source, one, _SECONDS, False, call))
    problems = [] if report.status == "proved" else [f"the spec: {report.status}"]
    problems += [f"{c.title}: {c.status}" for c in found.checks if c.status != "validated"]
    return proof, validation, ", ".join(problems)


def row(name: str, proof: float, validation: float, note: str = "") -> str:
    """Return a line of the table."""
    ratio = validation / max(proof, 0.01)
    return f"{name:<26} {proof:>7.2f} s {validation:>8.2f} s {ratio:>6.2f}  {note}".rstrip()


def main(arguments: Sequence[str] | None = None) -> int:
    """Print the table."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.validation")
    parser.add_argument("specs", nargs="*", type=library.spec, metavar="SPEC")
    specs = parser.parse_args(arguments).specs or sorted((library.ROOT / "specs").glob("*.accord"))
    measure(library.spec("pn_counter"))  # imports the solver, the prover and the validator
    print(f"{'spec':<26} {'proof':>9} {'validation':>10} {'ratio':>6}")
    results = []
    for spec in specs:
        results.append(measure(spec))
        print(row(spec.stem, *results[-1]), flush=True)
    proofs, validations, problems = zip(*results, strict=True)
    print(row("all", sum(proofs), sum(validations)))
    return 1 if any(problems) else 0


if __name__ == "__main__":
    sys.exit(main())
