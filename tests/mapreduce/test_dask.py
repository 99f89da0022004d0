"""A job gives the same bytes on a real Dask cluster, whose processes are on this machine."""

import json
import os
import runpy
import signal
import socket
import subprocess
import sys
from contextlib import ExitStack, contextmanager
from pathlib import Path
from random import Random

import pytest
from accordant_runtime import mapreduce
from accordant_runtime.mapreduce import on_dask
from distributed import Client, LocalCluster

from tests.manual import block, shell_in
from tests.mapreduce.jobs import (
    COMMAND,
    STUCK,
    WORDS,
    command,
    have_ended,
    sequential,
    stuck_processes,
    wait_until,
)
from tests.processes import started

ORDERED = """
def map(name, text):
    for line in text.splitlines():
        key, number = line.split()
        yield key, float(number)

def combine(key, values):
    return sum(values)

def reduce(key, values):
    return [sum(values), values]
"""

WITH_A_SET = """
def reduce(key, values):
    print(key)
    return sum(values), list({str(value) for value in values})
"""

KILLING = """
import os, psutil, time

plain_reduce = reduce

def reduce(key, values):
    try:
        record = open("killed", "x")
    except FileExistsError:
        return plain_reduce(key, values)
    worker = psutil.Process().parent().parent()
    print(worker.pid, os.getpid(), file=record, flush=True)
    worker.kill()
    time.sleep(600)
"""


@contextmanager
def real_cluster(workers, directory):
    """Start a scheduler in this process, and workers that nothing restarts."""
    options = {"host": "127.0.0.1", "dashboard_address": "127.0.0.1:0", "silence_logs": 50}
    with LocalCluster(n_workers=0, **options) as cluster, ExitStack() as stack:
        start = [sys.executable, "-m", "distributed.cli.dask_worker", cluster.scheduler_address]
        start += ["--no-nanny", "--no-dashboard", "--nthreads", "1", "--host", "127.0.0.1"]
        start += ["--dashboard-address", "127.0.0.1:0", "--local-directory", str(directory)]
        processes = [
            stack.enter_context(started(start, cwd=directory, stderr=subprocess.DEVNULL))
            for _ in range(workers)
        ]
        with Client(cluster, set_as_default=False) as client:
            client.wait_for_workers(workers, timeout=120)
        yield cluster.scheduler_address.replace("tcp:", "dask:"), processes


@pytest.fixture(scope="module")
def address(tmp_path_factory):
    with real_cluster(2, tmp_path_factory.mktemp("dask")) as (found, _):
        yield found


def write_numbers():
    random = Random(1)
    for name in "abcd":
        lines = (f"k{random.randrange(6)} {10 ** random.uniform(0, 12)}\n" for _ in range(200))
        Path("in", name).write_text("".join(lines))


@pytest.mark.ci
def test_a_killed_worker_does_not_change_the_output(tmp_path):
    write_numbers()
    Path("job.py").write_text(ORDERED)
    job = runpy.run_path("job.py")
    texts = [(str(path), path.read_text()) for path in sorted(Path("in").iterdir())]
    with real_cluster(2, tmp_path) as (address, workers):
        assert command("--workers", address, job=ORDERED + KILLING) == 0
        killed, its_job = map(int, Path("killed").read_text().split())
        ends = {worker.pid == killed: worker.poll() for worker in workers}
        assert ends == {True: -signal.SIGKILL, False: None}
    expected = sequential(job["map"], job["reduce"], texts, job["combine"])
    assert Path("out").read_bytes() == expected
    with pytest.raises(ProcessLookupError):
        os.kill(its_job, 0)


RANDOM = """
import random

def map(name, text):
    for line in text.splitlines():
        yield random.randrange(64), int(line)

def reduce(key, values):
    return values
"""


@pytest.mark.regression
@pytest.mark.ci
def test_all_partitions_use_one_attempt_of_a_random_map_task(address, monkeypatch, capsys):
    def with_a_lost_result(client, plan, splits):
        """As after a death, the last partition gets its shares from map tasks that ran again."""
        *remarks, results = submit(client, plan, splits)
        if not runs:
            results[-1] = submit(client, plan, splits)[-1][-1]
        runs.append(plan)
        return *remarks, results

    submit = on_dask._submit
    runs = []
    monkeypatch.setattr(on_dask, "_submit", with_a_lost_result)
    Path("in/a").write_text("".join(f"{number}\n" for number in range(200)))
    assert command("--workers", address, "--partitions", "2", "--splits", "1", job=RANDOM) == 0
    lines = [
        number for line in Path("out").read_text().splitlines() for number in json.loads(line)[1]
    ]
    assert sorted(lines) == [*range(200)]
    assert "that run is discarded" in capsys.readouterr().err


@pytest.mark.regression
@pytest.mark.ci
def test_each_task_checks_the_build_of_its_worker(address, monkeypatch, capsys):
    """The comparison on connecting passes, as it does before a worker joins."""
    monkeypatch.setattr(on_dask, "_BUILD", "another build")
    Path("in/a").write_text("tea")
    assert command("--workers", address, job=WORDS) == 2
    assert "has a different accordant" in capsys.readouterr().err
    assert not Path("out").exists()


@pytest.mark.slow
@pytest.mark.parametrize("combine", ["", "del combine\n"], ids=["combined", "plain"])
def test_the_bytes_are_those_of_a_local_run(address, combine, capsys):
    write_numbers()
    Path("job.py").write_text(ORDERED + combine + WITH_A_SET)
    mapreduce.run("job.py", "in", "here", workers=1, split_size=1000)
    capsys.readouterr()
    mapreduce.run("job.py", "in", "there", workers=address, split_size=1000, partitions=3)
    assert Path("there").read_bytes() == Path("here").read_bytes() != b""
    assert sorted(capsys.readouterr().err.split()) == [f"k{number}" for number in range(6)]


@pytest.mark.ci
@pytest.mark.parametrize(
    ("job", "code", "message"),
    [
        ("import only_here\n" + WORDS, 2, "No module named 'only_here'\ncannot load the job "),
        ("import os; os.remove('in/a')\n" + WORDS, 2, "cannot read in/a: No such file"),
        ("open('in/a', 'w').write('pot')\n" + WORDS, 2, "in/a differs from the file with which"),
        ("open(__file__, 'a').write('#')\n" + WORDS, 2, "job.py differs from the one with which"),
        (WORDS.replace("word, 1", "word, 1 / 0"), 1, 'job.py", line 4, in map\n'),
    ],
    ids=["import", "missing input", "other input", "other job", "exception"],
)
def test_a_failure_names_its_worker_and_keeps_the_output(address, job, code, message, capsys):
    Path("in/a").write_text("tea")
    Path("out").write_text("earlier")
    assert command("--workers", address, job=job) == code
    printed = capsys.readouterr().err
    assert message in printed
    assert "on the Dask worker tcp://127.0.0.1:" in printed
    assert Path("out").read_text() == "earlier"


@pytest.mark.slow
@pytest.mark.parametrize("name", ["SIGINT", "SIGKILL"])
def test_no_process_of_the_job_outlives_the_command(address, name):
    Path("in/a").touch()
    Path("job.py").write_text(STUCK)
    with started([*COMMAND, "--workers", address], stderr=subprocess.PIPE) as process:
        processes = stuck_processes()
        process.send_signal(signal.Signals[name])
        assert b"Traceback" not in process.communicate(timeout=120)[1]
    wait_until(lambda: have_ended(processes))
    assert not Path("out").exists()


@pytest.mark.slow
def test_the_job_ends_when_the_last_worker_has_died(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(on_dask, "NO_WORKERS_SECONDS", 1)
    Path("in/a").write_text("tea")
    with real_cluster(1, tmp_path) as (address, _):
        assert command("--workers", address, job=WORDS + KILLING) == 1
    assert "the Dask cluster has had no workers for 1 s\n" in capsys.readouterr().err
    assert not Path("out").exists()


@pytest.mark.slow
def test_the_job_ends_with_its_scheduler(tmp_path):
    Path("in/a").touch()
    Path("job.py").write_text(STUCK)
    with ExitStack() as stack:
        with real_cluster(1, tmp_path) as (address, _):
            words = [*COMMAND, "--workers", address]
            process = stack.enter_context(started(words, stderr=subprocess.PIPE, text=True))
            processes = stuck_processes()
        printed = process.communicate(timeout=120)[1]
    assert process.returncode == 1
    assert "the connection to the Dask scheduler was lost" in printed
    assert "Traceback" not in printed
    wait_until(lambda: have_ended(processes))


def test_a_port_without_a_scheduler_is_refused(capsys):
    Path("in/a").touch()
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        place = f"127.0.0.1:{reserved.getsockname()[1]}"
        assert command("--workers", f"dask://{place}", job=WORDS) == 2
    assert f"there is no Dask scheduler at {place}" in capsys.readouterr().err


@pytest.mark.slow
def test_the_manual(address, tmp_path):
    Path("texts").mkdir()
    Path("texts/a.txt").write_text("tea for two")
    with shell_in(tmp_path) as shell:
        page = "docs/products/mapreduce.md"
        shell.write(
            "lengths.py", block(page, "python", "def map") + block(page, "python", "def combine")
        )
        shell.run(block(page, "sh", "dask://").replace("dask://HOST:PORT", address))
        assert Path("lengths.jsonl").read_text() == "[3, 3]\n"
        shell.write("program.py", block(page, "python", "mapreduce.run"))
        assert shell.run("python program.py") == "1\n"
