"""The time and the memory of `accordant example mapreduce`, at one size and at ten times that.

    python -m benchmarks.mapreduce [--files 100] [--workers 2]

The job yields each word of random texts with a 1, so all of the input goes through the disk. The
vocabulary grows with the input. Memory is the most that a worker had in any sample.
"""

from __future__ import annotations

import argparse
import subprocess
import sys
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from time import perf_counter

from examples import mapreduce

_JOB = """
import os, psutil

def note():
    with open(f"memory-{os.getpid()}", "a") as file:
        print(psutil.Process().memory_info().rss, file=file)

def map(name, text):
    note()
    return ((word, 1) for word in text.split())

def reduce(key, values):
    if key.endswith("000"):
        note()
    return sum(values)
"""
_FILE_BYTES = 100_000
_WORD_BYTES = 10


def measure(files: int, workers: int) -> tuple[float, float]:
    """Return the seconds and a worker's megabytes."""
    random = Random(1)
    with TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "job.py").write_text(_JOB)
        (folder / "in").mkdir()
        for number in range(files):
            numbers = random.choices(range(files * 1000), k=_FILE_BYTES // _WORD_BYTES)
            (folder / "in" / str(number)).write_text("".join(f"{n:09} " for n in numbers))
        command = [sys.executable, mapreduce.__file__, "job.py", "in", "--output", "out"]
        began = perf_counter()
        subprocess.run([*command, f"--workers={workers}"], cwd=folder, check=True, stdout=2)
        seconds = perf_counter() - began
        samples = (int(n) for path in folder.glob("memory-*") for n in path.read_text().split())
        return seconds, max(samples) / 1e6


def main() -> None:
    """Print a table."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--files", type=int, default=100)
    parser.add_argument("--workers", type=int, default=2)
    options = parser.parse_args()
    sizes = (options.files, 10 * options.files)
    results = [measure(size, options.workers) for size in sizes]
    print("| input | seconds | a worker's memory |\n| --- | --- | --- |")
    for size, (seconds, memory) in zip(sizes, results, strict=True):
        print(f"| {size * _FILE_BYTES / 1e6:g} MB | {seconds:.1f} | {memory:.0f} MB |")
    (short, small), (long, large) = results
    print(f"| ratio | {long / short:.1f} | {large / small:.2f} |")


if __name__ == "__main__":
    main()
