"""The command and the function, with real processes on this machine."""

import asyncio
import gzip
import os
import signal
import subprocess
from pathlib import Path

import pytest
from accordant_runtime import mapreduce

from examples import mapreduce as example
from tests.mapreduce.jobs import (
    COMMAND,
    STUCK,
    WORDS,
    command,
    have_ended,
    output,
    stuck_processes,
    wait_until,
)
from tests.processes import started

PLAIN = """
import asyncio, multiprocessing, threading

journal = open("journal", "a")

def shout(word):
    return word.upper()

async def words(text):
    return text.split()

def map(name, text):
    assert threading.active_count() == 1
    print("seen", name, end="")
    journal.write("flushed at exit")
    for method in ("fork", "spawn"):
        with multiprocessing.get_context(method).Pool(1) as pool:
            yield from ((word, 1) for word in pool.map(shout, asyncio.run(words(text))))

def reduce(key, values):
    return sum(values)
"""


def write_hidden():
    Path("in/a.gz").write_bytes(gzip.compress(b"tea"))
    Path("in/_SUCCESS").write_text("done")
    Path("job.py").write_text(WORDS)


@pytest.mark.ci
def test_a_job_can_do_what_a_script_can(capsys):
    write_hidden()
    assert command("--workers", "1", "--data", "kept", job=PLAIN) == 0
    assert output() == [["TEA", 2]]
    printed = capsys.readouterr()
    assert printed.out == "out: 1 keys from 1 files\n"
    assert "note: skipped in/_SUCCESS; --include-hidden reads such names\n" in printed.err
    assert "seen in/a.gz\n" in printed.err
    assert Path("kept/w1.log").read_text() == "seen in/a.gz"
    assert Path("journal").read_text() == "flushed at exit"


@pytest.mark.slow
def test_hidden_names_are_read_on_request(capsys):
    write_hidden()
    assert command("--workers", "1", "--include-hidden") == 0
    assert output() == [["done", 1], ["tea", 1]]
    assert "_SUCCESS" not in capsys.readouterr().err


@pytest.mark.slow
def test_the_earlier_spelling_reads_hidden_names_and_does_not_combine(capsys):
    write_hidden()
    Path("in/.DS_Store").write_bytes(b"\0\0\0\1Bud1")
    Path("job.py").write_text(WORDS + "def combine(one, other):\n    return one + other\n")
    assert example.main(["job.py", "--out", "out", "in", "--workers", "1", "--split", "1"]) == 0
    assert output() == [["done", 1], ["tea", 1]]
    printed = capsys.readouterr().err
    assert "warning: reading in/.DS_Store, in/_SUCCESS; `accordant mapreduce` skips" in printed
    assert "warning: skipped the binary files in/.DS_Store\n" in printed
    assert "note: only the command `mapreduce` uses `combine`" in printed


@pytest.mark.slow
def test_the_function_splits_a_file_also_within_an_event_loop():
    Path("in/log").write_bytes("tea for two\r\n".encode("utf-16-le") * 1000)
    Path("job.py").write_text(WORDS + "combine = reduce\n")
    shown = []

    async def notebook():
        return mapreduce.run(
            "job.py",
            "in",
            "out",
            workers=2,
            split_size=1000,
            encoding="utf-16-le",
            kills=2,
            progress=shown.append,
        )

    summary = asyncio.run(notebook())
    assert (summary.keys, summary.files) == (3, 1)
    assert summary.killed.startswith("killed 2: ")
    assert output() == [["for", 1000], ["tea", 1000], ["two", 1000]]
    assert shown[-1] == (8, 8, 2, 2)


@pytest.mark.slow
def test_an_archive_that_ends_early_leaves_no_output(capsys):
    Path("in/a.gz").write_bytes(gzip.compress(b"tea for two\n" * 100_000)[:-20])
    assert command("--workers", "1", "--split-size", "100K", job=WORDS) == 2
    assert capsys.readouterr().err.endswith("cannot unpack in/a.gz: it is truncated\n")
    assert sorted(os.listdir()) == ["in", "job.py"]


@pytest.mark.ci
@pytest.mark.slow(but=["SIGKILL"])
@pytest.mark.parametrize("name", ["SIGINT", "SIGTERM", "SIGKILL"])
def test_no_process_of_the_job_outlives_the_command(name, tmp_path):
    Path("in/a").touch()
    Path("job.py").write_text(STUCK)
    Path("tmp").mkdir()
    environment = os.environ | {"TMPDIR": str(tmp_path / "tmp")}
    with started([*COMMAND, "--workers", "1"], env=environment, stderr=subprocess.PIPE) as process:
        processes = stuck_processes()
        process.send_signal(signal.Signals[name])
        printed = process.communicate(timeout=120)[1]
    wait_until(lambda: have_ended(processes))
    assert not Path("out").exists()
    if name != "SIGKILL":
        assert (process.returncode, printed.splitlines()[-1]) == (130, b"interrupted")
        assert os.listdir("tmp") == []


@pytest.mark.slow
@pytest.mark.parametrize("victim", [0, 1], ids=["process", "guard"])
def test_the_processes_of_a_killed_attempt_end_with_it(victim):
    Path("in/a").touch()
    Path("job.py").write_text(
        STUCK.replace("    prog", "    if os.path.exists('pids'): return\n    prog")
    )
    with started([*COMMAND, "--workers", "1"]) as process:
        processes = stuck_processes()
        processes[victim].kill()
        assert process.wait(120) == 0
    assert have_ended(processes)


@pytest.mark.parametrize(
    ("options", "job", "message"),
    [
        (["--split-size", "0"], WORDS, "`0` is not a size of at least one byte"),
        (["--workers", "tcp://a:1"], WORDS, "is not of the form dask://HOST:PORT"),
        (["--workers", "dask://127.0.0.1:1", "--kills", "1"], WORDS, "cannot be used with Dask"),
        (["--data", "in"], WORDS, "--data: in is there already"),
        ([], WORDS + "combine = 1", "job.py must have `def combine(key, values):`"),
        (
            [],
            "from accordant_runtime.mapreduce import run\nrun(__file__, 'in', 'out')",
            'a job that starts itself must do so under `if __name__ == "__main__":`',
        ),
    ],
    ids=["size", "address", "kills", "data", "combine", "recursion"],
)
def test_bad_arguments_are_refused(options, job, message, capsys):
    Path("in/a").touch()
    assert command(*options, job=job) == 2
    assert message in capsys.readouterr().err


@pytest.mark.parametrize("option", [{"workers": 0}, {"split_size": "8M"}, {"kills": -1}])
def test_the_function_checks_its_numbers(option):
    with pytest.raises(mapreduce.BadInput, match=f"{next(iter(option))} must be a whole"):
        mapreduce.run("job.py", "in", "out", **option)
