"""The CPU time of `coverage`, as a multiple of that of `verify`.

    python -m benchmarks.coverage [SPEC …]

Each command has one job and an empty cache. The aim for a service of 200 lines is twice `verify`.
The second run of `coverage` finds all its results in the cache.
"""

import json
import os
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Sequence
from pathlib import Path

SPECS = [str(Path(__file__).parent / "rounds" / f"{name}.accord") for name in ("billing", "hotel")]


def timed(command: str, spec: str, cache: str) -> tuple[float, str]:
    """Return the CPU seconds of a command and what it prints."""
    before = sum(os.times()[2:4])
    arguments = [command, spec, "--jobs", "1", "--cache", cache, "--json"]
    done = subprocess.run(
        [sys.executable, "-m", "accordant", *arguments], capture_output=True, text=True, check=True
    )
    return sum(os.times()[2:4]) - before, done.stdout


def main(specs: Sequence[str]) -> None:
    """Print a line for each spec."""
    for spec in specs or SPECS:
        with tempfile.TemporaryDirectory() as first, tempfile.TemporaryDirectory() as second:
            verify, _ = timed("verify", spec, first)
            coverage, report = timed("coverage", spec, second)
            again, _ = timed("coverage", spec, second)
        outcomes = Counter(edit["outcome"] for edit in json.loads(report)["edits"])
        print(
            f"{Path(spec).stem}: verify {verify:.1f} s, coverage {coverage:.1f} s "
            f"({coverage / verify:.1f} times), again {again:.1f} s; {dict(outcomes)}",
            flush=True,
        )


if __name__ == "__main__":
    main(sys.argv[1:])
