"""What operators see of tasks, and how a node stops."""

import asyncio
import json
import signal
import sqlite3
import subprocess
import sys
from contextlib import closing
from http.client import HTTPConnection

import pytest
from accordant_runtime import Unavailable
from accordant_runtime.host.calls import service_calls

from benchmarks.ports import free_port
from tests.compiling import ROOT
from tests.embedding.tallies import PATIENCE, Store, front, line_of, logged, tally, until


@pytest.mark.parametrize("show_keys", [False, True])
def test_logs_and_metrics_have_the_task_its_line_and_its_age(show_keys, capsys):
    line = f":{line_of('until answered')}"

    async def main():
        store = Store()
        async with front(store, log_level="warning", show_keys=show_keys) as node:
            await node.request(tally().Insist("secret"))
            called = await store.next()
            await until(lambda: node.health().tasks[0].age > 0.01)
            called.answer.set_exception(OSError())
            called = await store.next()
            [entry] = logged(capsys, "unknown outcome")
            assert (entry["task"], entry["line"].endswith(line)) == ("Front.Insist", True)
            assert entry["age"] > 0.01
            [task] = node.health().tasks
            assert (task.line, task.key) == (entry["line"], None)
            assert task.age >= entry["age"]
            assert node.health(keys=True).tasks[0].key == "'secret'"
            [metric] = (m for m in node.metrics().split("\n") if m.startswith("accordant_oldest_t"))
            assert f'{line}",task="Front.Insist"' in metric
            assert ("secret" in json.dumps(entry)) == ("secret" in metric) == show_keys
            called.answer.set_result(1)
            await until(lambda: not node.health().tasks)

    asyncio.run(main())


def test_a_service_that_never_answers_is_a_problem(monkeypatch):
    monkeypatch.setattr(service_calls, "_FAILING_AFTER", 0.01)

    async def main():
        store = Store()
        async with front(store) as node:
            await node.request(tally().Insist("k"))
            called = await store.next()
            while node.health():
                called.answer.set_exception(OSError())
                called = await store.next()
            assert node.health().problems == ("no call to Store is answered",)
            called.answer.set_result(1)
            await until(node.health)

    asyncio.run(main())


def test_a_stopping_node_starts_no_task_and_lets_the_running_ones_end():
    module = tally()

    async def main():
        store = Store()
        async with front(store, stop_timeout=PATIENCE) as node:
            running = asyncio.create_task(node.call(module.Add("k"), module.Added, queue=True))
            called = await store.next()
            stopping = asyncio.create_task(node.stop())
            await until(lambda: node.health().problems == ("the node is stopping",))
            for request in (module.Add("other"), module.Pack(module.Item("other", 1))):
                with pytest.raises(Unavailable, match="has not run"):
                    await node.request(request)
            assert await node.request(module.Open())
            called.answer.set_result(5)
            assert (await running).total == 5
            await stopping
        assert store.calls.empty()

    asyncio.run(main())


def test_a_stopping_node_fires_no_periodic_task():
    async def main():
        store = Store()
        async with front(store, role="Sweeper", stop_timeout=PATIENCE) as node:
            called = await store.next()
            assert [task.task for task in node.health().tasks] == ["Sweeper.every"]
            node.host.turns.close()
            called.answer.set_result(0)
            await until(lambda: not node.health().tasks)
            await asyncio.sleep(0.05)
            assert store.calls.empty()

    asyncio.run(main())


def test_the_time_for_tasks_to_end_is_limited(capsys):
    async def main():
        store = Store()
        async with front(store, stop_timeout=0.01, log_level="warning") as node:
            await node.request(tally().Add("k"))
            await store.next()

    asyncio.run(main())
    assert [entry["task"] for entry in logged(capsys, "tasks have not ended")] == ["Front.Add"]


ADAPTER = """
import sys

class Table:
    def __init__(self, node=None): pass
    def enqueue(self, job):
        print("called", flush=True)
        sys.stdin.readline()
    def lookup(self, job): pass
    def __getattr__(self, name):
        if name == "recorded_outputs": raise AttributeError(name)
        return lambda *arguments: None
"""
PROGRAMS = {
    "synchronous": """
front = start(jobs, **options).open()
front.request(jobs.Enqueue("k"))
threading.Event().wait()
""",
    "asynchronous": """
async def main():
    async with start(jobs, **options) as front:
        await front.request(jobs.Enqueue("k"))
        await asyncio.Event().wait()
asyncio.run(main())
""",
}
HEAD = """
import asyncio, threading
from accordant_runtime import HostOptions, start
from generated import job_queue as jobs
limits = HostOptions(stop_timeout=60, call_timeout=60)
options = {"role": "Front", "services": {"Database": Table()}, "options": limits}
"""
PIPES = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE) | {"text": True}


def terminate_during_a_call(process, meanwhile=lambda: None):
    """Return the events that are logged after the call has been allowed to end."""
    assert process.stdout.readline() == "called\n"
    process.terminate()
    assert any("waiting for tasks" in line for line in process.stderr)
    meanwhile()
    _, log = process.communicate("\n", timeout=PATIENCE)
    return [json.loads(line)["event"] for line in log.splitlines()]


@pytest.mark.slow
@pytest.mark.parametrize("kind", PROGRAMS)
def test_sigterm_in_a_program_without_a_handler(kind):
    command = [sys.executable, "-c", ADAPTER + HEAD + PROGRAMS[kind]]
    with subprocess.Popen(command, cwd=ROOT, **PIPES) as process:
        try:
            assert terminate_during_a_call(process) == ["stopped"]
        finally:
            process.kill()
    assert process.returncode == -signal.SIGTERM


@pytest.mark.slow
def test_the_command_has_a_health_check_and_lets_tasks_end(tmp_path):
    (tmp_path / "table.py").write_text(ADAPTER)
    port = free_port()
    command = [sys.executable, "-m", "accordant", "node", "job_queue", "--role", "Front"]
    command += ["--service", "Database=python:table:Table", "--submissions", "sqlite:///app.db"]
    command += ["--metrics", f"127.0.0.1:{port}", "--stop-timeout", "60", "--call-timeout", "60"]
    answers = []

    def check_health():
        with closing(HTTPConnection("127.0.0.1", port, timeout=PATIENCE)) as connection:
            connection.request("GET", "/health")
            response = connection.getresponse()
            found = json.load(response)
            answers.append((response.status, [task["task"] for task in found["tasks"]]))

    with subprocess.Popen(command, cwd=tmp_path, **PIPES) as process:
        try:
            assert any('"started"' in line for line in process.stderr)
            check_health()
            with closing(sqlite3.connect(tmp_path / "app.db", timeout=PATIENCE)) as database:
                table = "job_queue__front__requests"
                with database:
                    insert = f"INSERT INTO {table} (request, fields) VALUES (?, ?)"
                    database.execute(insert, ("Enqueue", '{"job": "k"}'))
                assert terminate_during_a_call(process, check_health) == ["stopped"]
                assert not database.execute(f"SELECT * FROM {table}").fetchall()
        finally:
            process.kill()
    assert (process.returncode, answers) == (0, [(200, []), (503, ["Front.Enqueue"])])
