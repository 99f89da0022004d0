"""`accordant queue`, on real databases."""

import asyncio
import json
import shlex
import socket
import sqlite3
import subprocess
import sys
import time
from contextlib import asynccontextmanager, closing
from types import SimpleNamespace
from uuid import UUID

import psycopg
import pytest
from accordant_runtime.job_queue import changes, rows
from accordant_runtime.load import load
from accordant_runtime.payloads import pack
from accordant_runtime.services import places
from accordant_runtime.services.connection import Caller, Unknown
from accordant_runtime.services.snapshots import Reading
from accordant_runtime.services.sql.database import DatabaseConnection

from generated import job_queue
from tests.command.running import run
from tests.job_queue.test_running import PAID, PATIENCE, opened
from tests.job_queue.versions import first_queue, second_queue
from tests.manual import block, blocks, session
from tests.servers.postgresql import PASSWORD, shared
from tests.servers.raft import RaftServers, in_thread

HOUR = 3_600_000
SLOW = [pytest.param(name, marks=pytest.mark.slow) for name in ("postgresql", "raft")]


@pytest.fixture(params=["sqlite", *SLOW])
def url(request, tmp_path):
    if request.param == "raft":
        with in_thread(RaftServers("job_queue", "Database", tmp_path / "raft", 1)) as servers:
            yield servers.url
    else:
        yield shared().database() if request.param == "postgresql" else f"sqlite:///{tmp_path}/q.db"


@pytest.fixture
def file(tmp_path):
    return f"sqlite:///{tmp_path}/q.db"


@asynccontextmanager
async def database(url, module=job_queue):
    """Yields the function that calls an operation, as nodes would."""
    declaration = Reading(module, "Database").provisional
    logger = SimpleNamespace(info=print, warning=print)
    connection = await places.connect(declaration, url, Caller("test", logger))
    try:
        yield lambda operation, *arguments: connection.call(operation, arguments)
    finally:
        await connection.close()


def bury(url, *jobs, module=job_queue):
    """Make dead letters of some jobs."""

    async def main():
        async with database(url, module) as call:
            await asyncio.gather(*(call("enqueue", job) for job in jobs))
            while not await call("dead_letters") >= set(jobs):
                await call("claim_alone" if module is job_queue else "claim", 1, 1)

    asyncio.run(main())


def queue(*words, code=0):
    result = run("queue", *words, "--json")
    assert result.code == code, result
    return json.loads(result.out)


def dead(url, *more):
    return [one["job"] for one in queue("list", url, *more)]


@pytest.mark.ci
def test_each_job_is_counted_in_its_state(url, monkeypatch):
    async def fill():
        async with database(url) as call:
            for job in ("running", "failed", "failed too", "done"):
                await call("enqueue", job)
                assert await call("claim_alone", HOUR, 9) == job
            await call("report_failure", "failed")
            await call("report_failure", "failed too")
            await call("record", "done", PAID)
            for job in ("m oldest", "a", "z"):
                await call("enqueue", job)
                await asyncio.sleep(0.005)

    monkeypatch.setattr(rows, "PAGE", 2)
    bury(url, "d1", "d2", "d3", "d4")
    asyncio.run(fill())
    status = queue("status", url)
    oldest = status.pop("oldest_waiting")
    has_clock = not url.startswith("raft:")
    assert status.pop("has_clock") is has_clock
    assert status == {"waiting": 3, "running": 1, "delayed": 2, "dead": 4, "finished": 1}
    assert (oldest["job"], oldest["attempts"]) == ("m oldest", 0)
    assert 0 < oldest["age_seconds"] < 3600 if has_clock else oldest["age_seconds"] is None
    shown = "m oldest, due for 0:" if has_clock else "m oldest\nthis place shows no clock"
    assert f"oldest waiting job: {shown}" in run("queue", "status", url).out
    assert dead(url) == ["d1", "d2", "d3", "d4"]
    assert dead(url, "--limit", "3") == ["d1", "d2", "d3"]


@pytest.mark.ci
def test_a_job_whose_lease_has_ended_is_waiting(file):
    async def fill():
        async with database(file) as call:
            await call("enqueue", "a")
            await call("claim_alone", 1, 9)
            while not await call("any_due"):
                await asyncio.sleep(0.001)

    asyncio.run(fill())
    status = queue("status", file)
    assert (status["waiting"], status["running"], status["oldest_waiting"]["attempts"]) == (1, 0, 1)


@pytest.mark.ci
def test_only_the_named_dead_letters_change(url, monkeypatch):
    monkeypatch.setattr(rows, "PAGE", 2)
    monkeypatch.setattr(changes, "BATCH", 2)
    bury(url, *"abcde")
    assert queue("retry", url, "b", "b", "x", code=1) == {"retried": 1, "not_dead": ["x"]}
    purged = queue("purge", url, "b", "c", "--outcome", "paid", code=1)
    assert purged == {"purged": 1, "not_dead": ["b"]}
    assert dead(url) == ["a", "d", "e"]
    assert queue("purge", url, "--all", "--outcome", "refused")["purged"] == 3

    async def outcomes():
        async with database(url) as call:
            return [getattr(await call("lookup", job), "value", None) for job in "abcde"]

    assert asyncio.run(outcomes()) == ["Refused", None, "Paid", "Refused", "Refused"]
    assert queue("status", url)["oldest_waiting"]["job"] == "b"


@pytest.mark.slow
def test_old_finished_jobs_are_pruned(url, monkeypatch):
    monkeypatch.setattr(changes, "BATCH", 2)
    bury(url, *"abcde")
    queue("purge", url, *"abcd", "--outcome", "refused")
    assert queue("prune", url, "--retention", "3600") == {"deleted": 0}
    deleted = 0
    deadline = time.monotonic() + PATIENCE
    while deleted < 4 and time.monotonic() < deadline:
        time.sleep(0.5)
        deleted += queue("prune", url, "--retention", "1")["deleted"]
    assert (deleted, queue("status", url)["finished"], dead(url)) == (4, 0, ["e"])


@pytest.mark.slow
def test_any_job_can_be_named_as_it_is_listed(file):
    jobs = 7, "7", "8", "-x", "", "a\nb", "é " * 50, ("user", 1), pack(UUID(int=5))
    bury(file, *jobs)
    names = [line.partition("\t")[0] for line in run("queue", "list", file).out.splitlines()]
    assert len(set(names)) == len(jobs)
    assert queue("retry", file, "8")["retried"] == 1  # which is listed with quotes
    names.remove('"8"')
    for name in names:
        assert queue("retry", file, name)["retried"] == 1
    assert dead(file) == []


@pytest.mark.parametrize("url", ["sqlite", SLOW[0]], indirect=True)
def test_a_mistyped_url_creates_nothing(url, tmp_path):
    for words in (["status"], ["retry", "--all"], ["prune", "--retention", "9"]):
        result = run("queue", words[0], url, *words[1:])
        assert (result.code, "leads to no state" in result.err) == (2, True)
    assert list(tmp_path.iterdir()) == []
    if url.startswith("postgresql"):
        with psycopg.connect(url) as connection:
            assert not connection.execute("SELECT FROM pg_stat_user_tables").fetchall()
        for wrong in (f"{url}x", url.replace("postgresql", "postgrsql"), f"{url}?colour=red"):
            result = run("queue", "status", wrong)
            assert (result.code, PASSWORD in result.err) == (2, False)


@pytest.mark.ci
def test_an_earlier_version_is_not_upgraded(file):
    bury(file, "a", "b", module=load(second_queue()))
    assert "belongs to version" in run("queue", "retry", file, "--all").err
    old = "--module", second_queue()
    assert queue("retry", file, "a", *old)["retried"] == 1
    assert (queue("status", file, *old)["waiting"], dead(file, *old)) == (1, ["b"])
    assert "has no set `dead`" in run("queue", "status", file, "--module", first_queue()).err


@pytest.mark.ci
def test_jobs_and_options_come_in_any_order(file):
    bury(file, "a", "b", "-c", 42, -7)
    assert queue("purge", file, "--outcome", "refused", "42", "-7")["purged"] == 2
    assert queue("retry", file, "a", "--timeout", "9", "b")["retried"] == 2
    assert "unrecognized arguments: -c\n" in run("queue", "retry", file, "--json", "a", "-c").err
    result = run("queue", "--json", "retry", file, "--timeout", "9", "--", "-c")
    assert json.loads(result.out)["retried"] == 1


def test_errors_are_json_too(file):
    assert queue("status", file, code=2)["error"] == "UsageError"
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        down = f"postgresql://app:{PASSWORD}@127.0.0.1:{closed.getsockname()[1]}/jobs"
        failure = queue("status", down, code=3)
    assert (failure["error"], PASSWORD in failure["message"]) == ("Unavailable", False)


@pytest.mark.ci
@pytest.mark.parametrize("flags", [[], ["--accept-unclear"]])
def test_a_queue_has_nothing_to_be_detached_from(file, tmp_path, flags):
    bury(file, "a")
    before = (tmp_path / "q.db").read_bytes()
    result = run("copies", "detach", "job_queue", f"--service=Database={file}", *flags)
    assert (result.code, result.out) == (0, "nothing to detach\n")
    assert "still repeat the original's pending work" in result.err
    assert (tmp_path / "q.db").read_bytes() == before


@pytest.mark.ci
def test_mistakes_change_nothing(file, tmp_path):
    bury(file, "a")
    for words, message in {
        "retry": "either some jobs or --all",
        "retry a --all": "either some jobs or --all",
        "purge a": "required: --outcome",
        "purge a --outcome lost": "Refused",
        "prune --retention 0.5": "from 1 to",
    }.items():
        command, *more = words.split()
        result = run("queue", command, file, *more)
        assert (result.code, message in result.err) == (2, True), result
    assert dead(file) == ["a"]
    with closing(sqlite3.connect(tmp_path / "q.db")) as connection, connection:
        connection.execute("UPDATE job_queue__database__leased SET value = 'soon'")
    assert "a row of the queue is damaged" in run("queue", "list", file).err


@pytest.mark.ci
def test_a_call_is_repeated_until_the_time_is_up(file, monkeypatch):
    async def call(self, operation, arguments):
        if failures:
            raise Unknown(failures.pop())
        return await real(self, operation, arguments)

    bury(file, "a", "b")
    real = DatabaseConnection.call
    monkeypatch.setattr(DatabaseConnection, "call", call)
    monkeypatch.setattr(changes, "_PAUSE", 0.01)
    failures = ["lost"]
    assert queue("retry", file, "a")["retried"] == 1
    failures = ["lost"] * 100_000
    result = run("queue", "retry", file, "b", "--timeout", "0.2")
    assert (result.code, result.err.startswith("unknown: "), dead(file)) == (3, True, ["b"])


@pytest.mark.slow
def test_running_workers_take_the_retried_jobs(url, tmp_path):
    jobs = [f"job-{number}" for number in range(20)]

    async def main():
        async with opened(url, tmp_path) as running:
            running.payments.failing.update(jobs)
            await running.node("Worker", "w1", lease=100, max_attempts=1)
            await running.enqueue(*jobs)
            while len(await running.dead()) < len(jobs):
                await asyncio.sleep(0.05)
            running.payments.failing.clear()
            command = sys.executable, "-m", "accordant", "queue", "retry", url, "--all"
            printed = await asyncio.to_thread(subprocess.check_output, command, text=True)
            assert printed == "dead letters retried: 20\n"
            await running.finished(*jobs)

    asyncio.run(main())


@pytest.mark.slow
def test_the_manuals_session(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    program = block("docs/products/job-queue.md", "python", "ListDead")
    subprocess.run(
        [sys.executable, "-c", program], check=True, capture_output=True, timeout=PATIENCE
    )
    for text in blocks("docs/products/job-queue.md", "console"):
        for command, shown in session(text):
            assert run(*shlex.split(command)[1:]).out.splitlines() == shown
