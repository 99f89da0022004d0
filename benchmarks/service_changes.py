"""What the proof of a change to a service costs: `python -m benchmarks.service_changes [CHANGE…]`.

A row has the CPU time of `accordant verify` with one job: for the new version alone, for its
upgrade in the mode that the change allows, and for that upgrade where the old version has been
verified before. Each begins with an empty cache. The ratios to the first are in parentheses.
"""

import argparse
import os
import resource
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.services import changes, checkout

CHANGES = {
    "orders-member": (changes.ORDERS, changes.UNUSED_MEMBER, "rolling"),
    "orders-stored-member": (changes.ORDERS, changes.MEMBER, "stop"),
    "orders-field": (changes.ORDERS, changes.UNUSED_FIELD, "rolling"),
    "orders-operation": (changes.ORDERS, changes.OTHER_FEE, "rolling"),
    "checkout-member": (checkout.FIRST, checkout.SHIPPING, "stop"),
    "checkout-field": (checkout.SHIPPING, checkout.POSTAGE, "stop"),
    "checkout-operation": (checkout.FIRST, checkout.FIRST.replace("15 * 60", "5 * 60"), "rolling"),
}


def _seconds(folder: Path, cache: str, *arguments: str) -> float:
    """Return the CPU seconds of a `verify` that has to succeed."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run(
        [sys.executable, "-m", "accordant", "verify", *arguments, "--jobs", "1"],
        cwd=folder,
        env={**os.environ, "ACCORDANT_CACHE": str(folder / cache)},
        capture_output=True,
        check=True,
    )
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def _row(name: str, folder: Path) -> str:
    old, new, mode = CHANGES[name]
    (folder / "old.accord").write_text(old, encoding="utf-8")
    (folder / "new.accord").write_text(new, encoding="utf-8")
    upgrade = "new.accord", "--from", "old.accord", "--mode", mode
    alone = _seconds(folder, "alone", "new.accord")
    cold = _seconds(folder, "cold", *upgrade)
    _seconds(folder, "warm", "old.accord")
    warm = _seconds(folder, "warm", *upgrade)
    times = f"{cold:.1f} ({cold / alone:.1f}) | {warm:.1f} ({warm / alone:.1f})"
    return f"| {name} | {mode} | {alone:.1f} | {times} |"


def main() -> None:
    """Print a row for each change."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("changes", nargs="*", metavar="CHANGE", help=", ".join(CHANGES))
    options = parser.parse_args()
    if not set(options.changes) <= set(CHANGES):
        parser.error(f"the changes are {', '.join(CHANGES)}")
    print("| change | mode | new version alone | upgrade | upgrade, old version cached |")
    print("| --- " * 5 + "|")
    for name in options.changes or CHANGES:
        with TemporaryDirectory() as folder:
            print(_row(name, Path(folder)), flush=True)


if __name__ == "__main__":
    main()
