"""Show that the tests of every CI run catch each seeded fault.

    python -m tests.faults [--no-control] [NAME ...]

Each fault is put into a temporary copy of the checkout, where the test that it names must fail.
As a control, these tests must then pass without the faults. A NAME is that of a fault or of a file
in this folder, and may have wildcards. The exit code is 1 unless every fault is caught.
"""

import argparse
import sys
import tempfile
from fnmatch import fnmatchcase
from pathlib import Path

from tests.copies import copy_checkout
from tests.faults.seeding import Fault, faults
from tests.faults.trial import Outcome, run_tests, try_fault


def named(pattern: str) -> dict[str, Fault]:
    if pattern.endswith(".toml"):
        pattern = Path(pattern).stem
    return {
        name: fault
        for name, fault in faults().items()
        if any(fnmatchcase(part, pattern) for part in (name, *name.split("/")))
    }


def main() -> int:
    parser = argparse.ArgumentParser("python -m tests.faults", description=__doc__.split("\n")[0])
    parser.add_argument("names", nargs="*", default=["*"], metavar="NAME")
    parser.add_argument("--no-control", action="store_true", help="do not run the unchanged code")
    options = parser.parse_args()
    chosen = {}
    try:
        for pattern in options.names:
            chosen |= named(pattern) or parser.error(f"no fault is called {pattern}")
    except ValueError as error:
        parser.error(str(error))
    caught = []
    with tempfile.TemporaryDirectory() as folder:
        copy = copy_checkout(Path(folder))
        for name, fault in chosen.items():
            trial = try_fault(fault, copy)
            print(f"{name:56} {trial.outcome:9} {trial.details}", flush=True)
            if trial.outcome is Outcome.CAUGHT:
                caught.append(fault.caught_by)
        if caught and not options.no_control:
            code, output = run_tests(copy, *sorted(set(caught)))
            if code:
                print(f"{output}\nerror: these tests also fail without a fault")
                return 1
    print(f"{len(caught)} of {len(chosen)} faults are caught")
    return int(len(caught) < len(chosen))


if __name__ == "__main__":
    sys.exit(main())
