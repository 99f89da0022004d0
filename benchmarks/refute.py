"""How long plain `verify` takes to refute a broken spec, and `explore` with the best `--size`.

    python -m benchmarks.refute [NAME …]
    python -m benchmarks.refute --flawed [NAME …]

The best size is the smallest instance that has a violation: with one element less of any sort there
is none. Each command starts with an empty cache. The aim for `verify` is five times as long as that
search, or ten seconds. CPU time includes all processes and the C compiler.

With `--flawed`, plain `verify` gets each spec of specs/flawed without its scenarios, and with three
seeds the textbook Raft that commits entries of older terms. The aim is 30 seconds for each.
"""

from __future__ import annotations

import argparse
import json
import os
import re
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
    "leasedur_broken": "Elector=2,Version=3,tick=1,int=1",
    "raft_membership_broken": "Server=4,Term=4,Index=2",
    "raft_membership_broken_plain": "Server=4,Term=4,Index=2",
}
TIMES, SECONDS = 5, 10.0

SPECS = Path(__file__).parents[1] / "specs"
TEXTBOOK, SEEDS, FLAWED_SECONDS = "textbook_raft", 3, 30.0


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


def without_scenarios(text: str) -> str:
    """Return a spec without its scenarios."""
    return re.sub(r"^scenario .*\n(?:[ \t].*\n?|\n)*", "", text, flags=re.MULTILINE)


def flawed_specs() -> dict[str, str]:
    """Return the texts for `--flawed`, by name."""
    found = {path.stem: path.read_text("utf-8") for path in sorted(SPECS.glob("flawed/*.accord"))}
    textbook = (SPECS / "tutorial" / f"{TEXTBOOK}.accord").read_text("utf-8")
    before, after = textbook.split(" and log[index].term = current_term")
    found[TEXTBOOK] = before + after
    return {name: without_scenarios(text) for name, text in found.items()}


def run_flawed(specs: dict[str, str]) -> bool:
    """Print a row for each spec and seed; return whether all are refuted."""
    print(f"{'seconds (CPU seconds)':42}{'seed':>4}{'verify':>16}")
    refuted = True
    with tempfile.TemporaryDirectory() as folder:
        for name, text in specs.items():
            path = Path(folder) / f"{name}.accord"
            path.write_text(text, "utf-8")
            for seed in range(SEEDS if name == TEXTBOOK else 1):
                one = run("verify", str(path), "--seed", str(seed))
                note = "" if one.wall <= FLAWED_SECONDS else "  slower than the aim"
                if one.status != "refuted":
                    refuted, note = False, f"  {one.status}"
                print(f"{name:42}{seed:4}{f'{one.wall:.1f} ({one.cpu:.1f})':>16}{note}", flush=True)
    return refuted


def main() -> int:
    """Print a row for each spec; fail if one is not refuted."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("names", nargs="*", metavar="NAME", help=", ".join(BEST))
    parser.add_argument("--flawed", action="store_true", help="run the specs of specs/flawed")
    arguments = parser.parse_args()
    known = flawed_specs() if arguments.flawed else BEST
    names = arguments.names or [*known]
    if unknown := [name for name in names if name not in known]:
        parser.error(f"unknown spec {unknown[0]}; there are {', '.join(known)}")
    if arguments.flawed:
        return 0 if run_flawed({name: known[name] for name in names}) else 1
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
