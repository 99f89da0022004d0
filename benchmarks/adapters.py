"""How long `check-adapter` takes, as a multiple of the time of an earlier commit.

    python -m benchmarks.adapters [--baseline COMMIT] [--rounds 3] [ADAPTER …]

The adapters are those of tests/services/checked/stock_sql.py, on a PostgreSQL that is started here.
The times are those of the whole command, and medians of runs that take turns.
"""

import argparse
import os
import subprocess
import sys
from importlib import import_module
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from time import perf_counter
from typing import Final

from tests.servers.postgresql import PostgreSQL

ROOT: Final = Path(__file__).parents[1]

BASELINE: Final = "f86c117b"
"""The last commit whose check made only random calls, in one process."""

ADAPTERS: Final = (
    "Right",
    "NoForUpdate",
    "ConfirmWithoutLock",
    "NoTransaction",
    "ProcessLock",
    "NotIdempotentAfterLostReply",
    "SwallowedError",
    "UnseenEffect",
    "RetryInside",
    "ProcessCache",
)

VERDICTS: Final = {0: "passed", 1: "caught", 3: "unknown"}


def check(tree: Path, module: Path, adapter: str, seed: int, url: str) -> tuple[float, str]:
    """Return the seconds and the verdict of the check in some source tree."""
    path = os.pathsep.join(map(str, (tree / "compiler", tree / "runtime", module.parent, ROOT)))
    place = f"python:tests.services.checked.stock_sql:{adapter}"
    command = sys.executable, "-m", "accordant", "check-adapter", str(module), "Store", place
    began = perf_counter()
    done = subprocess.run(
        [*command, "--seed", str(seed)],
        env=os.environ | {"PYTHONPATH": path, "DATABASE_URL": url},
        capture_output=True,
        text=True,
    )
    if done.returncode not in VERDICTS or not done.stdout:
        raise SystemExit(done.stderr)
    return perf_counter() - began, VERDICTS[done.returncode]


def extract(commit: str, folder: Path) -> None:
    """Put the packages of a commit into a folder."""
    archive = subprocess.check_output(["git", "archive", commit, "compiler", "runtime"], cwd=ROOT)
    subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)


def main() -> None:
    """Print a row for each adapter."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--baseline", default=BASELINE, help="a commit or a checkout")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("adapters", nargs="*", default=ADAPTERS)
    options = parser.parse_args()
    checked = import_module("tests.services.checked")
    schema = (checked.HERE / "stock.sql").read_text()
    with TemporaryDirectory() as name, PostgreSQL() as server:
        earlier = Path(options.baseline).resolve()
        if not earlier.is_dir():
            earlier = Path(name)
            extract(options.baseline, earlier)
        module = checked.write_module("stock", Path(name))

        def run(tree: Path, adapter: str, seed: int) -> tuple[float, str]:
            server.sql(schema)
            return check(tree, module, adapter, seed, server.url())

        run(earlier, "Right", 0)  # which compiles its modules
        print("| adapter | seconds | ratio | verdicts |\n| --- | --- | --- | --- |")
        for adapter in options.adapters:
            pairs = [
                (run(earlier, "Right", seed)[0], run(ROOT, adapter, seed))
                for seed in range(options.rounds)
            ]
            seconds = median(now[0] for _, now in pairs)
            ratio = median(now[0] / before for before, now in pairs)
            verdicts = ", ".join(sorted({now[1] for _, now in pairs}))
            print(f"| `{adapter}` | {seconds:.1f} | {ratio:.1f} | {verdicts} |", flush=True)


if __name__ == "__main__":
    main()
