"""The time and the memory of `accordant mapreduce`, beside `multiprocessing.Pool` and `dask.bag`.

    python -m benchmarks.mapreduce [--megabytes 20 200] [--workers 2] [--programs NAME ...]

Each program counts the words in files of 1 MB, which are drawn by Zipf's law from 50,000. All call
the same `map`, which yields a pair for each word, and all must write the same bytes. `accordant`
and `pool` combine the pairs of each file, `dask.bag` does so with `foldby`, and `uncombined` is
Accordant without `combine`.

The CPU time is that of all processes, from start to exit. Memory is sampled five times a second:
the most that any process had, and the most that all had together (on Linux, shared pages once).
"""

import argparse
import resource
import subprocess
import sys
from contextlib import suppress
from itertools import accumulate
from pathlib import Path
from random import Random
from string import ascii_lowercase
from tempfile import TemporaryDirectory
from time import perf_counter
from typing import NamedTuple

import psutil

_UNCOMBINED = """
def map(name, text):
    for word in text.split():
        yield word, 1

def reduce(key, values):
    return sum(values)
"""
_JOB = _UNCOMBINED + "\ncombine = reduce\n"
_POOL = """
import json, multiprocessing, sys
from collections import defaultdict
from pathlib import Path
import job

def work(path):
    groups = defaultdict(list)
    for key, value in job.map(str(path), path.read_text("utf-8")):
        groups[key].append(value)
    return {key: job.combine(key, values) for key, values in groups.items()}

if __name__ == "__main__":
    groups = defaultdict(list)
    with multiprocessing.get_context("fork").Pool(int(sys.argv[1])) as pool:
        for part in pool.imap(work, sorted(Path("in").iterdir())):
            for key, value in part.items():
                groups[key].append(value)
    with open("out", "w") as out:
        for key in sorted(groups):
            out.write(json.dumps([key, job.reduce(key, groups[key])]) + "\\n")
"""
_BAG = """
import json, operator, sys
from pathlib import Path
import dask.bag, job

def pairs(path):
    return job.map(str(path), path.read_text("utf-8"))

def add(total, pair):
    return total + pair[1]

if __name__ == "__main__":
    bag = dask.bag.from_sequence(sorted(Path("in").iterdir())).map(pairs).flatten()
    counts = bag.foldby(operator.itemgetter(0), add, 0, operator.add, 0)
    with open("out", "w") as out:
        for pair in sorted(counts.compute(num_workers=int(sys.argv[1]))):
            out.write(json.dumps(pair) + "\\n")
"""
_SOURCES = {"job.py": _JOB, "uncombined.py": _UNCOMBINED, "pool.py": _POOL, "bag.py": _BAG}
_OURS = ["-m", "accordant", "mapreduce"]
_PROGRAMS = {
    "pool": ["pool.py"],
    "accordant": [*_OURS, "job.py", "in", "--output", "out", "--workers"],
    "uncombined": [*_OURS, "uncombined.py", "in", "--output", "out", "--workers"],
    "dask.bag": ["bag.py"],
}
"""The arguments of Python, up to the number of workers."""
_FILE_BYTES = 1_000_000
_VOCABULARY = 50_000
_SAMPLE_SECONDS = 0.2


class Cost(NamedTuple):
    """Seconds and bytes."""

    cpu: float
    elapsed: float
    largest: int
    together: int


def write_texts(folder: Path, files: int) -> None:
    """Write files of random words, twelve to a line."""
    random = Random(1)
    words = [
        "".join(random.choices(ascii_lowercase, k=random.randint(2, 9))) for _ in range(_VOCABULARY)
    ]
    weights = list(accumulate(1 / rank for rank in range(1, _VOCABULARY + 1)))
    # Drawing each word anew would take longer than counting it.
    lines = [" ".join(random.choices(words, cum_weights=weights, k=12)) for _ in range(100_000)]
    per_file = _FILE_BYTES * len(lines) // sum(len(line) + 1 for line in lines)
    folder.mkdir()
    for number in range(files):
        (folder / f"{number:05}").write_text("\n".join(random.sample(lines, per_file)) + "\n")


def measure(command: list[str], folder: Path) -> Cost:
    """Run a program, which must wait for all of its processes."""
    before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    began = perf_counter()
    largest = 0
    together = 0
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.DEVNULL) as process:
        root = psutil.Process(process.pid)
        while process.returncode is None:
            with suppress(psutil.Error):
                samples = [one.memory_full_info() for one in (root, *root.children(recursive=True))]
                largest = max(largest, *(one.rss for one in samples))
                together = max(together, sum(getattr(one, "pss", one.rss) for one in samples))
            with suppress(subprocess.TimeoutExpired):
                process.wait(_SAMPLE_SECONDS)
    if process.returncode:
        raise subprocess.CalledProcessError(process.returncode, command)
    cpu = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before
    return Cost(cpu, perf_counter() - began, largest, together)


def compare(megabytes: int, programs: list[str], workers: int) -> None:
    """Print a row for each program. The ratios are to the first."""
    with TemporaryDirectory() as name:
        folder = Path(name)
        for file, source in _SOURCES.items():
            (folder / file).write_text(source)
        write_texts(folder / "in", megabytes)
        costs = []
        outputs = set()
        for program in programs:
            cost = measure([sys.executable, *_PROGRAMS[program], str(workers)], folder)
            costs.append(cost)
            outputs.add((folder / "out").read_bytes())
            (folder / "out").unlink()
            if len(outputs) > 1:
                sys.exit(f"{program} has another result than {programs[0]}")
            print(
                f"| {megabytes} MB | {program} | {cost.cpu:.1f} | {cost.cpu / costs[0].cpu:.2f} | "
                f"{cost.elapsed:.1f} | {cost.largest / 1e6:.0f} MB | "
                f"{cost.together / 1e6:.0f} MB |",
                flush=True,
            )


def main() -> None:
    """Print a table."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--megabytes", type=int, nargs="+", default=[20, 200])
    parser.add_argument("--workers", type=int, default=2)
    parser.add_argument("--programs", nargs="+", choices=_PROGRAMS, default=[*_PROGRAMS])
    options = parser.parse_args()
    print("| input | program | CPU seconds | ratio | elapsed | largest process | all processes |")
    print("| --- | --- | --- | --- | --- | --- | --- |")
    for megabytes in options.megabytes:
        compare(megabytes, options.programs, options.workers)


if __name__ == "__main__":
    main()
