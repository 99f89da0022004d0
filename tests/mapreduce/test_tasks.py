"""The output does not depend on how the work is divided into tasks and batches."""

import json
import subprocess
import sys
from pathlib import Path
from random import Random
from tempfile import mkdtemp

import pytest
from accordant_runtime.mapreduce import JobFailed, tasks
from accordant_runtime.mapreduce.job import Job

from tests.mapreduce.jobs import sequential

TEXTS = [(str(number), "") for number in range(6)]


def in_tasks(job, per_split=2, partitions=3, texts=TEXTS):
    mapped = []
    for start in range(0, len(texts), per_split):
        mapped.append(Path(mkdtemp(dir=".")))
        tasks.map_task(job, texts[start : start + per_split], partitions, mapped[-1])
    results = []
    for partition in range(partitions):
        place = Path(mkdtemp(dir="."))
        tasks.reduce_task(job, partition, mapped, place)
        results.append(place / tasks.RESULT)
    return b"".join(tasks.output_lines(results, Path()))


def floats(name, _):
    random = Random(name)
    return [(random.randrange(5), random.random() * 10 ** random.randrange(9)) for _ in range(1500)]


def added(_, values):
    total = 0.0
    for value in values:  # `sum` compensates for rounding
        total += value
    return total


@pytest.mark.parametrize("combine", [None, added], ids=["plain", "combined"])
def test_sums_of_floats_are_those_of_a_sequential_run(combine):
    expected = sequential(floats, added, TEXTS, combine)
    assert expected != sequential(floats, added, TEXTS[::-1], combine)
    for per_split, partitions in ((1, 1), (4, 3), (6, 2)):
        assert in_tasks(Job(floats, added, combine), per_split, partitions) == expected


def test_a_large_call_is_combined_in_batches_that_do_not_depend_on_the_tasks(monkeypatch):
    monkeypatch.setattr(tasks, "BUFFER_BYTES", 20_000)
    job = Job(floats, lambda _, sizes: sizes, lambda _, values: len(values))
    result = in_tasks(job, 1, 1)
    assert in_tasks(job, 5, 2) == result
    sizes = [json.loads(line)[1] for line in result.splitlines()]
    assert min(map(len, sizes)) > len(TEXTS)
    assert sum(map(sum, sizes)) == 1500 * len(TEXTS)


@pytest.mark.parametrize("combine", [None, lambda _, values: values[0]], ids=["plain", "combined"])
def test_a_value_is_copied_when_it_is_yielded(combine):
    def reusing(name, _):
        row = [name]
        yield "a", row
        yield "b", row
        row[0] = b"changed"
        yield "c", bytes(2)

    def emptying(key, values):
        return len(values[0]) if key == "c" else values[0].pop()

    assert in_tasks(Job(reusing, emptying, combine), 6, 1) == b'["a", "0"]\n["b", "0"]\n["c", 2]\n'


@pytest.mark.parametrize("keys", [(1, 1.0, True), (True, 1, 1.0), (1.0, True, 1), (-0.0, 0, False)])
def test_equal_keys_are_one_key_in_its_first_spelling(keys):
    job = Job(lambda name, _: [(keys[int(name) % 3], name)], lambda _, v: v, lambda _, v: v[0])
    line = json.dumps([keys[0], list("012345")])
    assert in_tasks(job, 1, 7) == in_tasks(job, 6, 1) == f"{line}\n".encode()


def test_partitions_do_not_depend_on_the_hash_seed():
    program = (
        "from accordant_runtime.mapreduce.keys import *\n"
        "print([digest(rank_of(key)) for key in ('tea', None, 2.5, ('a', None, (1, 'b')))])"
    )
    printed = {
        subprocess.check_output([sys.executable, "-c", program], env={"PYTHONHASHSEED": seed})
        for seed in "12"
    }
    assert len(printed) == 1


def test_an_exception_in_combine_has_its_line_key_and_file():
    job = Job(lambda *_: [("k", 0)], added, lambda _, values: 1 / values[0])
    with pytest.raises(JobFailed) as failed:
        in_tasks(job)
    assert str(failed.value).splitlines()[1].startswith(f'  File "{__file__}", line ')
    assert str(failed.value).endswith("`combine` failed on the key 'k' of 0")


def test_a_lost_result_of_a_map_task_is_not_taken_for_an_empty_one():
    with pytest.raises(FileNotFoundError):
        tasks.reduce_task(Job(floats, added), 0, [Path("gone")], Path())
