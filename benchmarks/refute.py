"""How long plain `verify` takes to refute a broken spec, and `explore` with the best `--size`.

    python -m benchmarks.refute [NAME …]

The best size is the smallest instance that has a violation: with one element less of any sort there
is none. Each command starts with an empty cache. The aim for `verify` is five times as long as that
search, or ten seconds. CPU time includes all processes and the C compiler.
"""

from __future__ import annotations

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

FOLDER = Path(__file__).parent / "broken"
BEST = {
    "limiter_broken": "Front=1,Call=2,Count=2",
    "table_broken": "Writer=1,File=2",
    "kafka_broken": "Replica=2,Record=1,Epoch=3,Offset=2",
    "readindex_broken": "Server=2,Term=3,Index=3,ReadId=2",
    "pods_broken": "Api=1,Kubelet=2,Revision=5",
    "terms_broken": "Server=2,Command=2,Term=2,Index=2",
    "raft_membership_broken": "Server=4,Term=4,Index=2",
    "raft_membership_broken_plain": "Server=4,Term=4,Index=2",
}
TIMES, SECONDS = 5, 10.0


class Run(NamedTuple):
    """What a command said, and its elapsed and CPU seconds."""

    status: str
    wall: float
    cpu: float


def run(*arguments: str) -> Run:
    """Run a command of Accordant with an empty cache."""
    with tempfile.TemporaryDirectory() as cache:
        begun, used = time.perf_counter(), sum(os.times()[2:4])
        done = subprocess.run(
            [sys.executable, "-m", "accordant", *arguments, "--json"],
            env={**os.environ, "ACCORDANT_CACHE": cache},
            capture_output=True,
            text=True,
            check=False,
        )
        wall, cpu = time.perf_counter() - begun, sum(os.times()[2:4]) - used
    report = json.loads(done.stdout or '{"status": "no report"}')
    return Run((report[0] if isinstance(report, list) else report)["status"], wall, cpu)


def main() -> int:
    """Print a row for each spec; fail if one is not refuted."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("names", nargs="*", metavar="NAME", help=", ".join(BEST))
    names = parser.parse_args().names or [*BEST]
    if unknown := [name for name in names if name not in BEST]:
        parser.error(f"unknown spec {unknown[0]}; there are {', '.join(BEST)}")
    print(f"{'seconds (CPU seconds)':30}{'best --size':>16}{'verify':>16}{'ratio':>7}")
    refuted = True
    for name in names:
        path = str(FOLDER / f"{name}.accord")
        best, plain = run("explore", path, "--size", BEST[name]), run("verify", path)
        note = "" if plain.wall <= max(SECONDS, TIMES * best.wall) else "  slower than the aim"
        if {best.status, plain.status} != {"refuted"}:
            refuted, note = False, f"  explore: {best.status}, verify: {plain.status}"
        times = "".join(f"{f'{one.wall:.1f} ({one.cpu:.1f})':>16}" for one in (best, plain))
        print(f"{name:30}{times}{plain.wall / best.wall:7.1f}{note}", flush=True)
    return 0 if refuted else 1


if __name__ == "__main__":
    sys.exit(main())
