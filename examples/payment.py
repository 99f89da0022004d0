"""Finds a double charge in payment.accord, proves the fix, and runs the generated code.

    accordant example payment

It works in a temporary directory, and leaves nothing behind but cached proofs.
"""

import argparse
import sys
from contextlib import chdir
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import accordant

FIX: Final = "        if order in charged: return\n"


def announce(purpose: str, command: str) -> None:
    """Print what comes next, with the command that does the same."""
    print(f"\n== {purpose}\n$ accordant {command}", flush=True)


def show(result: accordant.Result, expected: str) -> None:
    """Print a report, and stop unless it has the expected status."""
    print(result.text.rstrip(), flush=True)
    if result.status != expected:
        sys.exit(f"the result is `{result.status}`, but it should be `{expected}`")


def main() -> None:
    """Verify the spec without and with its fix, and then build and simulate it."""
    argparse.ArgumentParser(description=__doc__.partition("\n")[0]).parse_args()
    correct = Path(__file__).with_suffix(".accord").read_text("utf-8")
    with TemporaryDirectory(ignore_cleanup_errors=True) as directory, chdir(directory):
        spec = Path("payment.accord")

        announce("The bug: a shop retries a payment that has timed out.", f"verify {spec}")
        spec.write_text(correct.replace(FIX, ""), "utf-8")
        show(accordant.verify(spec, jobs=1), "refuted")

        announce(f"The fix: an idempotency key, `{FIX.strip()}`.", f"verify {spec}")
        spec.write_text(correct, "utf-8")
        show(accordant.verify(spec, jobs=1), "proved")

        announce("Compile the fixed spec to Python.", f"build {spec}")
        show(accordant.build(spec, jobs=1), "written")

        module = "generated/payment.py"
        announce("Run that code under simulated faults.", f"simulate {module} --seeds 10")
        show(accordant.simulate(module, seeds=10, jobs=1), "no violation")


if __name__ == "__main__":
    main()
