"""A user's job gives the result of a sequential run, or says why it gives none."""

import io
import json
import os
import re
import subprocess
import sys
import tracemalloc
from pathlib import Path
from random import Random

import pytest
from accordant_runtime.mapreduce import runs, tasks
from accordant_runtime.mapreduce.errors import BadInput, JobFailed
from accordant_runtime.mapreduce.inputs import Input, divide
from accordant_runtime.mapreduce.job import Job
from accordant_runtime.mapreduce.texts import read

from examples import mapreduce
from examples.batch import words
from tests.manual import block, session, shell_in

CONCATENATE = """
def map(name, text):
    for word in text.split():
        yield word, name

def reduce(key, values):
    return "+".join(values)
"""


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])
    Path("in").mkdir()
    for number in range(6):
        Path(f"in/{number}").write_text(f"all {'odd' if number % 2 else 'even'}")
    Path("job.py").write_text(CONCATENATE)


def run(*options, job=None):
    if job is not None:
        Path("job.py").write_text(job)
    return mapreduce.main(["job.py", "in", "--output", "out", "--workers", "2", *options])


def output():
    return [json.loads(line) for line in Path("out").read_text("utf-8").splitlines()]


EXPECTED = [
    ["all", "in/0+in/1+in/2+in/3+in/4+in/5"],
    ["even", "in/0+in/2+in/4"],
    ["odd", "in/1+in/3+in/5"],
]

# --- on a cluster ---


@pytest.mark.ci
def test_the_result_is_sequential_although_functions_fail_and_workers_die():
    Path("trouble.py").write_text(
        """
import os, signal
def once(what):
    try:
        open(what + ".happened", "x").close()
    except FileExistsError:
        return
    if what.startswith("raise"):
        raise ConnectionError
    os.kill(os.getpid(), signal.SIGKILL)
"""
    )
    Path("job.py").write_text(
        """
from trouble import once
def map(name, text):
    for word in text.split():
        yield word, name
        if name == "in/1": once("die in map")
        if name == "in/4": once("raise in map")
def reduce(key, values):
    if key == "odd": once("die in reduce")
    if key == "even": once("raise in reduce")
    return "+".join(values)
"""
    )
    Path("in/2").write_bytes("all even".encode("utf-8-sig"))
    command = ["accordant", "example", "mapreduce", "job.py", "in", "--output", "out"]
    done = subprocess.run(
        [sys.executable, "-m", *command, "--workers", "2", "--splits", "3"],
        capture_output=True,
        text=True,
        timeout=300,
    )
    assert (done.returncode, done.stdout) == (0, "out: 3 keys from 6 files\n"), done.stderr
    assert output() == EXPECTED
    assert len(list(Path().glob("*.happened"))) == 4
    assert re.search(r"map .* 3/3 .*\nreduce .* 2/2 ", done.stderr)


@pytest.mark.slow
def test_a_function_that_always_raises_ends_the_job_and_keeps_the_output(capsys):
    Path("out").write_text("earlier")
    before = sorted(os.listdir())
    assert run(job=CONCATENATE.replace("word, name", "word, 1 // (name != 'in/3')")) == 1
    printed = capsys.readouterr().err
    assert re.search(r'last\):\n  File ".*job.py", line 4, in map\n', printed)
    assert "ZeroDivisionError" in printed
    assert printed.endswith("`map` failed on in/3, in the last of 3 attempts\n")
    assert (Path("out").read_text(), sorted(os.listdir())) == ("earlier", before)


@pytest.mark.slow
def test_a_function_that_always_kills_its_worker_ends_the_job(capsys):
    job = CONCATENATE.replace("word, name", "word, name != 'in/3' or __import__('os')._exit(7)")
    assert run(job=job) == 1
    message = "10 workers have died in `map` on in/3, the last with the exit code 7"
    assert message in capsys.readouterr().err
    assert not Path("out").exists()


@pytest.mark.slow
def test_a_long_task_runs_once_while_other_workers_are_idle():
    slow = "    if name == 'in/0': print(file=open('ran', 'a')); __import__('time').sleep(3)\n"
    assert run(job=CONCATENATE.replace("    for word", f"{slow}    for word")) == 0
    assert (output(), Path("ran").read_text()) == (EXPECTED, "\n")


@pytest.mark.slow
def test_the_manual(tmp_path):
    with shell_in(tmp_path) as shell:
        shell.write("lengths.py", block("docs/products/mapreduce.md", "python", "def map"))
        for command, shown in session(block("docs/products/mapreduce.md", "console", "lengths.py")):
            printed = shell.run(command)
            assert [line for line in shown if line != "…" and line not in printed] == []


# --- the tasks, in this process ---


def in_tasks(job, splits, partitions=3):
    places = [Path(f"map{number}") for number in range(len(splits))]
    for place, texts in zip(places, splits, strict=True):
        place.mkdir()
        tasks.map_task(job, texts, partitions, place)
    results = []
    for partition in range(partitions):
        place = Path(f"reduce{partition}")
        place.mkdir()
        tasks.reduce_task(job, partition, places, place)
        results.append(place / tasks.RESULT)
    return (json.loads(line) for _, _, [line] in runs.merged(results, Path()))


def test_keys_and_the_order_of_values_survive_spills_and_merges(monkeypatch):
    monkeypatch.setattr(tasks, "BUFFER_BYTES", 2000)
    monkeypatch.setattr(runs, "OPEN_AT_ONCE", 3)
    keys = [
        1,
        1.0,
        True,
        -1,
        2.5,
        2**70,
        None,
        "",
        "1",
        "\udce9",
        (),
        (1, "a"),
        (1.0, "a"),
        (None,),
    ]
    random = Random(1)
    texts = {str(n): [(random.choice(keys), (n, i)) for i in range(20)] for n in range(8)}
    groups = {}
    for pairs in texts.values():
        for key, value in pairs:
            groups.setdefault(key, []).append(value)
    job = Job(lambda name, _: texts[name], lambda _, values: values)
    splits = [[(name, "") for name in part] for part in ("012", "3", "4567")]
    assert sorted(map(json.dumps, in_tasks(job, splits))) == sorted(map(json.dumps, groups.items()))


@pytest.mark.ci
def test_the_memory_of_tasks_does_not_grow_with_the_input(monkeypatch):
    monkeypatch.setattr(tasks, "BUFFER_BYTES", 100_000)
    monkeypatch.setattr(runs, "OPEN_AT_ONCE", 4)
    job = Job(lambda name, _: (((name, n), "x" * 1000) for n in range(100)), lambda _, xs: xs)

    def peak(files):
        Path(str(files)).mkdir()
        monkeypatch.chdir(str(files))
        tracemalloc.start()
        try:
            lines = in_tasks(job, [((str(n), "") for n in range(files))], partitions=1)
            assert sum(1 for _ in lines) == 100 * files
            return tracemalloc.get_traced_memory()[1]
        finally:
            tracemalloc.stop()

    # The input has 5 MB. A small run is no yardstick, since it opens fewer runs at once.
    of_files = (runs.OPEN_AT_ONCE + 2) * io.DEFAULT_BUFFER_SIZE
    assert peak(50) < 5 * tasks.BUFFER_BYTES + of_files


@pytest.mark.parametrize(
    ("pairs", "result", "message"),
    [
        (["ab"], 0, "must yield pairs of key and value, not 'ab'\n`map` failed on a.txt"),
        ([([], 1)], 0, "a key is a string, a finite number, None or a tuple of these, not []"),
        ([(float("nan"), 1)], 0, "not nan"),
        ([("k", (n for n in ()))], 0, "cannot pickle 'generator' object\n`map` failed on a.txt"),
        ({"k": 1}, {1}, "not JSON serializable\n`reduce` failed on the key 'k'"),
    ],
)
def test_unfit_results_are_blamed_on_their_input(pairs, result, message):
    with pytest.raises(JobFailed, match=re.escape(message)) as failed:
        in_tasks(Job(lambda *_: pairs, lambda *_: result), [[("a.txt", "")]])
    assert "Traceback" not in str(failed.value)


def test_splits_keep_the_order_and_are_even():
    inputs = [Input(str(n), f"in/{n}") for n in range(6)]
    assert divide(inputs, 3) == [inputs[:2], inputs[2:4], inputs[4:]]
    assert divide(inputs, 100) == [[one] for one in inputs]


# --- texts ---

CAFE = "caf\u00e9"
HELLO = "\u043f\u0440\u0438\u0432\u0435\u0442"


@pytest.mark.parametrize(
    ("data", "encoding", "text"),
    [
        (f"{CAFE}\r\n".encode("utf-8-sig"), None, f"{CAFE}\n"),
        (f"{CAFE}\r".encode("utf-8-sig"), "utf-8", f"{CAFE}\n"),
        (CAFE.encode("utf-16"), "utf-16", CAFE),
        (HELLO.encode("koi8-r"), "koi8-r", HELLO),
    ],
    ids=["mark", "mark and option", "utf-16", "koi8-r"],
)
def test_a_file_is_read_in_its_encoding(data, encoding, text):
    Path("a.txt").write_bytes(data)
    assert read(Input("a.txt", "a.txt"), encoding) == text


def test_no_encoding_is_guessed_and_no_byte_replaced():
    stray = f"{CAFE} {CAFE} ".encode() + b"\xe9"
    for data in stray, CAFE.encode("cp1252"), CAFE.encode("utf-16"), b"\0t\0e\0a":
        Path("a.txt").write_bytes(data)
        with pytest.raises(BadInput, match=r"a\.txt is .* --encoding"):
            read(Input("a.txt", "a.txt"), None)


def test_a_combining_mark_is_part_of_its_word():
    hindi = "\u0939\u093f\u0928\u094d\u0926\u0940"
    text = f"Cafe\u0301, {CAFE} q\u0307x 4_\u0301 {hindi}"
    assert words.words(text) == [CAFE, CAFE, "q\u0307x", hindi]


# --- bad input ---


@pytest.mark.parametrize(
    ("job", "options", "message"),
    [
        ("def map(:", [], 'job.py", line 1'),
        ("import nothing_like_this", [], "cannot load the job job.py"),
        ("raise SystemExit(0)", [], "cannot load the job job.py"),
        ("def reduce(k, v): ...", [], "job.py must have `def map(name, text):`"),
        ("def map(n, t): ...\ndef reduce(v): ...", [], "must have `def reduce(key, values):`"),
        (None, ["missing"], "cannot read missing: No such file"),
        (None, [os.devnull], "is not a regular file"),
        (None, ["--encoding", "hex"], "'hex' is not an encoding"),
        (None, ["--output", "in"], "in is not a regular file"),
        (None, ["--output", "no/out"], "cannot write no/out: No such file"),
        (None, ["--output", "job.py"], "job.py is the job"),
        (None, ["in/0", "--output", "in/0"], "in/0 is also an input"),
    ],
)
def test_bad_input_is_refused_before_the_run(job, options, message, capsys):
    assert run(*options, job=job) == 2
    printed = capsys.readouterr().err
    assert message in printed
    assert "batch" not in printed
    assert sorted(os.listdir()) == ["in", "job.py"]
