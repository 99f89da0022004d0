"""The speed of checked simulation, against an earlier commit in the same run.

    python -m benchmarks.checking [--baseline COMMIT] [--rounds N] [--seeds N] [PROTOCOL ...]

Each tree runs its own `accordant simulate` on its own module, in turn. Times are the CPU time of
the command with its workers, and the least of all rounds counts. The rate leaves out what the
command takes with a single step: imports, compiling the spec, and starting workers.

A command whose seeds take over ten seconds of wall time spends a tenth of that on a model search.
On a busy machine the baseline may get there, which raises the ratios by up to a tenth.
"""

import argparse
import json
import math
import os
import resource
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

ROOT: Final = Path(__file__).parents[1]
NODES: Final = {
    "paxos": "Acceptor=5,Proposer=2,Learner=2",
    "flexible_paxos": "q1=2,q2=2",
    "reliable_broadcast": "Node=4,f=1",
}


@dataclass(slots=True)
class Measured:
    """The least times of one tree so far, and what its runs did."""

    tree: Path
    whole: float = math.inf
    startup: float = math.inf
    steps: int = 0
    outcome: object = None

    @property
    def rate(self) -> float:
        """Checked steps per second of CPU time, after startup."""
        return self.steps / max(self.whole - self.startup, 0.001)

    def measure(self, protocol: str, seeds: int) -> None:
        """Take one more round."""
        seconds, _ = simulate(self.tree, protocol, "--seeds", str(seeds), "--steps", "1")
        self.startup = min(self.startup, seconds)
        seconds, result = simulate(self.tree, protocol, "--seeds", str(seeds))
        self.whole, self.steps = min(self.whole, seconds), result["steps"]
        self.outcome = [result[field] for field in ("steps", "ignored", "outputs", "faults")]


def simulate(tree: Path, protocol: str, *options: str) -> tuple[float, Any]:
    """Return the CPU time and the result of the command in a source tree."""
    words = ["simulate", f"generated/{protocol}.py", "--json", *options]
    words += ["--nodes", NODES[protocol]] if protocol in NODES else []
    # An older tree has neither the flag nor stable phases.
    if any("--safety-only" in page.read_text("utf-8") for page in tree.glob("docs/**/*.md")):
        words.append("--safety-only")
    path = os.pathsep.join(str(tree / part) for part in ("compiler", "runtime"))
    environment = {**os.environ, "PYTHONPATH": path, "PYTHONDONTWRITEBYTECODE": ""}
    before = _children()
    done = subprocess.run(
        [sys.executable, "-m", "accordant", *words],
        cwd=tree,
        env=environment,
        capture_output=True,
        text=True,
        check=False,
    )
    if done.returncode not in (0, 3, 4):  # in a single step, no timer or handler may run
        raise SystemExit(
            f"accordant {' '.join(words)} failed in {tree}:\n{done.stdout}{done.stderr}"
        )
    return _children() - before, json.loads(done.stdout)


def _children() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def source_tree(baseline: str, folder: Path) -> Path:
    """Return the directory of that name, or else that commit unpacked into `folder`."""
    if Path(baseline).is_dir():
        return Path(baseline).resolve()
    archive = subprocess.run(
        ["git", "archive", baseline], cwd=ROOT, capture_output=True, check=False
    )
    if archive.returncode:
        raise SystemExit(f"{baseline} is neither a directory nor a commit of this checkout")
    subprocess.run(["tar", "-x"], input=archive.stdout, cwd=folder, check=True)
    return folder


def main() -> int:
    """Measure and print a table."""
    parser = argparse.ArgumentParser(description="Measure checked simulation against a commit.")
    parser.add_argument("protocols", nargs="*", default=["paxos"], metavar="PROTOCOL")
    parser.add_argument("--baseline", default="4bbd483", help="a commit or a source tree")
    parser.add_argument("--rounds", type=int, default=3, metavar="N")
    parser.add_argument("--seeds", type=int, default=100, metavar="N")
    options = parser.parse_args()
    with TemporaryDirectory(prefix="accordant-baseline-") as folder:
        baseline = source_tree(options.baseline, Path(folder))
        print("| protocol | steps/s | baseline | ratio | command, s | baseline | ratio | alike |")
        print("| --- " * 8 + "|")
        for protocol in options.protocols:
            new, old = Measured(ROOT), Measured(baseline)
            for one in (new, old):
                simulate(one.tree, protocol, "--seeds", "1")  # writes the bytecode
            for _ in range(max(1, options.rounds)):
                new.measure(protocol, options.seeds)
                old.measure(protocol, options.seeds)
            print(
                f"| {protocol} | {new.rate:,.0f} | {old.rate:,.0f} | {new.rate / old.rate:.1f} "
                f"| {new.whole:.1f} | {old.whole:.1f} | {old.whole / new.whole:.1f} "
                f"| {'yes' if new.outcome == old.outcome else 'no'} |",
                flush=True,
            )
    return 0


if __name__ == "__main__":
    sys.exit(main())
