"""How the cost of a checked step changes during a long simulation.

    python -m benchmarks.long_runs [--steps N] [--seeds N] [SPEC ...]

The ratio is the CPU time of checking the last quarter of the steps, over that of the first quarter.
A first run is left out, in which the claims are compiled.
"""

import argparse
from pathlib import Path
from time import thread_time
from typing import Any

from accordant.conformance import Monitor
from accordant_runtime.membership import make_cluster
from accordant_runtime.simulation.simulator import simulate

from tests.runtime.building import SPECS, model_of, module_of

USUAL = ("raft_election", "raft", "paxos", "prepared_commit", "vector_clocks")


class Timed(Monitor):
    """A monitor that notes the `seconds` of each step."""

    seconds: list[float]

    def after(self, *step: Any) -> bool:
        """Check a step."""
        started = thread_time()
        failed = super().after(*step)
        self.seconds.append(thread_time() - started)
        return failed


def main() -> None:
    """Measure and print a table."""
    parser = argparse.ArgumentParser(description="Compare late steps of a run with early ones.")
    parser.add_argument("specs", nargs="*", type=Path, metavar="SPEC")
    parser.add_argument("--steps", type=int, default=4000, metavar="N")
    parser.add_argument("--seeds", type=int, default=3, metavar="N")
    options = parser.parse_args()
    print("| spec | first quarter, µs | last quarter | ratio |\n" + "| --- " * 4 + "|")
    for spec in options.specs or [SPECS / f"{name}.accord" for name in USUAL]:
        module, monitor = module_of(spec.resolve(), ()), Timed(model_of(spec.resolve()))
        early, late = [], []
        for seed in range(options.seeds + 1):
            monitor.seconds = []
            cluster = make_cluster(module, None)
            simulate(module, cluster, seed, steps=options.steps, observer=monitor)
            if seed and (quarter := len(monitor.seconds) // 4):
                early += monitor.seconds[:quarter]
                late += monitor.seconds[-quarter:]
        first, last = (1e6 * sum(part) / len(part) for part in (early, late))
        print(f"| {spec.stem} | {first:.0f} | {last:.0f} | {last / first:.1f} |", flush=True)


if __name__ == "__main__":
    main()
