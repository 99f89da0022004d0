"""Word count and an inverted index over a directory of text by MapReduce, while workers are killed.

It runs the job batch/words.py on local workers, and compares the result with a sequential run.

    python examples/wordcount.py docs --kills 4 --output words.json
    python examples/wordcount.py docs --repeat 50 --plot speedup.svg
"""

import importlib.util
import json
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Annotated, Any, Final

# A checkout will do in place of an installed Accordant.
sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from examples.common import ROOT, Help, Points, finish, parse, provided, start

# isort: split
from accordant_runtime.mapreduce.errors import BadInput, JobFailed
from accordant_runtime.mapreduce.inputs import Input, is_hidden, listed
from accordant_runtime.mapreduce.messages import say
from accordant_runtime.mapreduce.output import check_output, write_output
from accordant_runtime.mapreduce.plan import Plan
from accordant_runtime.mapreduce.running import APPLICATION, POINTS, Settings, run_job
from accordant_runtime.mapreduce.texts import check_encoding, is_binary, read, surveyed

from examples.batch import words

PLOTS: Final = (".pdf", ".png", ".svg")
"""How the name of a plot may end."""

type Result = dict[str, dict[str, Any]]
"""The `count` and the `index`, by word."""


@dataclass(frozen=True, slots=True)
class Options:
    """What to count, and how."""

    text: Annotated[Path, Help("a directory of text", alone=True)] = ROOT / "docs"
    suffix: Annotated[str, Help("of the files to take; by default all are taken")] = ""
    repeat: Annotated[int, Help("take each file so many times", 1)] = 1
    workers: Annotated[int, Help("how many workers", 1)] = 3
    splits: Annotated[int, Help("how many map tasks", 1)] = 12
    partitions: Annotated[int, Help("how many reduce tasks", 1)] = 3
    kills: Annotated[int, Help("how many processes to kill")] = 4
    seed: Annotated[int, Help("of what is drawn")] = 1
    data: Annotated[Path | None, Help("a new directory, to keep all data in")] = None
    plot: Annotated[Path | None, Help("draw the speed-up for 1 worker and more")] = None
    output: Annotated[Path | None, Help("write all counts and the index there, as JSON")] = None
    encoding: Annotated[str, Help("of all files; by default UTF-8")] = ""


@dataclass(frozen=True, slots=True)
class Outcome:
    """What a run came to; times in seconds. The cluster's is from `Run` to the last result."""

    files: int
    result: Result
    equal: bool
    killed: str
    sequential: float
    cluster: float


def files(options: Options, warn: Callable[[str], object] = lambda _: None) -> list[Input]:
    """Return the texts. Binary files, such as the manual's pictures, are left out."""
    encoding = options.encoding or None
    paths = sorted(p for p in options.text.rglob(f"*{options.suffix}") if p.is_file())
    found = [Input(str(path.relative_to(options.text)), str(path.resolve())) for path in paths]
    binary = {one.name for one in found if is_binary(one, encoding)}
    texts = [surveyed(one, encoding) for one in found if one.name not in binary]
    if binary:
        warn(f"note: skipped the binary files {listed(sorted(binary))}")
    if hidden := [one.name for one in texts if any(map(is_hidden, Path(one.name).parts))]:
        warn(f"warning: reading the hidden files {listed(hidden)}")
    return [one._replace(name=f"{n}/{one.name}") for n in range(options.repeat) for one in texts]


def as_result(pairs: Iterable[tuple[str, dict[str, Any]]]) -> Result:
    """Return the job's output in two tables."""
    by_word = dict(pairs)
    return {
        table: {word: both[table] for word, both in by_word.items()} for table in ("count", "index")
    }


def sequential(texts: list[Input], encoding: str | None) -> Result:
    """Return the job's result, made in the plainest way."""
    groups: dict[str, list[Any]] = {}
    for one in texts:
        text = read(one, encoding)
        for word, value in words.map(one.name, text):
            groups.setdefault(word, []).append(value)
    return as_result((word, words.reduce(word, values)) for word, values in groups.items())


async def run(options: Options, application: str = APPLICATION, points: Points = POINTS) -> Outcome:
    """Run it on a cluster and in this process; raises like `run_job`, and `OSError`."""
    texts = files(options)
    plan = Plan(Path(words.__file__), options.partitions, options.encoding or None)
    began = time.monotonic()
    expected = sequential(texts, plan.encoding)
    alone = time.monotonic() - began
    settings = Settings(
        plan,
        options.workers,
        options.splits,
        options.kills,
        options.seed,
        trace=options.data is not None,
        application=application,
        points=points,
    )
    with provided(options.data) as directory:
        finished = await run_job(settings, texts, directory)
        result = as_result(map(json.loads, finished.lines))
    return Outcome(len(texts), result, result == expected, finished.killed, alone, finished.seconds)


def check_plot(path: Path) -> str | None:
    """Return why no plot can be written there, if so: it is to be known before a long run."""
    if importlib.util.find_spec("matplotlib") is None:
        return "--plot needs matplotlib: pip install matplotlib"
    if path.suffix not in PLOTS:
        return f"--plot: {path} should end in {', '.join(PLOTS)}"
    try:
        path.open("ab").close()
    except OSError as error:
        return f"--plot: cannot write {path}: {error.strerror}"
    return None


def plot(path: Path, outcomes: list[Outcome]) -> None:
    """Draw the speed-up against the number of workers, from 1 on."""
    from matplotlib.figure import Figure

    workers = range(1, len(outcomes) + 1)
    alone = sum(outcome.sequential for outcome in outcomes) / len(outcomes)
    axes = (figure := Figure(figsize=(5, 4), layout="constrained")).subplots()
    axes.plot(workers, [alone / outcome.cluster for outcome in outcomes], "o-", label="measured")
    axes.plot(workers, workers, ":", color="gray", label="one for each worker")
    axes.set(xlabel="workers", ylabel="speed-up over the sequential run", xticks=workers, ylim=0)
    axes.legend()
    figure.savefig(path)


def main(arguments: list[str] | None = None) -> int:
    """Run what the command line says; return the exit code."""
    try:
        return count(parse(Options, __doc__, arguments))
    except BadInput as error:
        print(error, file=sys.stderr)
        return 2
    except JobFailed as error:
        print(error, file=sys.stderr)
        return 1


def count(options: Options) -> int:
    """Count and report; return the exit code."""
    if options.encoding:
        check_encoding(options.encoding)
    if not files(options, say):
        raise BadInput(f"there are no such files in {options.text}")
    if options.output is not None:
        check_output(options.output)
    runs = [options]
    if options.plot is not None:
        if (problem := check_plot(options.plot)) is not None:
            raise BadInput(problem)
        numbers = range(1, options.workers + 1)
        runs = [replace(options, workers=number, kills=0, data=None) for number in numbers]
    outcomes = []
    for each in runs:
        outcome = finish(run(each))
        outcomes.append(outcome)
        print(
            f"{outcome.files} files, {each.workers} workers: {outcome.cluster:.2f} s, "
            f"sequential {outcome.sequential:.2f} s; {outcome.killed}"
        )
    if options.plot is not None:
        plot(options.plot, outcomes)
    counts = Counter(outcomes[-1].result["count"]).most_common(5)
    print("most frequent: " + ", ".join(f"{word} {number}" for word, number in counts))
    if options.output is None:
        print("--output FILE writes all counts and the index")
    else:
        text = json.dumps(outcomes[-1].result, ensure_ascii=False, indent=1, sort_keys=True)
        write_output(options.output, [f"{text}\n".encode("utf-8", "backslashreplace")])
    equal = all(outcome.equal for outcome in outcomes)
    print(f"count and index are {'those' if equal else 'WRONG: not those'} of a sequential run")
    return 0 if equal else 1


if __name__ == "__main__":
    start(main)
