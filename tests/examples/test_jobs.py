"""The job queue example as processes on each database, and its adapter on its payment server."""

import http.client
import importlib.util
import json
import os
import sqlite3
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest

from benchmarks.kv.systems import ROOT
from benchmarks.ports import free_ports
from examples.jobs.payments import HttpPayments
from examples.jobs.stand_in import payment_server
from generated import job_queue
from tests.examples.test_web import until
from tests.servers import postgresql


@pytest.mark.slow
def test_the_adapter_is_right_unless_its_key_has_the_workers_name(accordant_adapter, tmp_path):
    class PerWorker(HttpPayments):
        def __init__(self, node):
            super().__init__(url)
            self.node = node

        def _send(self, method, body, headers):
            return super()._send(method, body, {k: self.node + v for k, v in headers.items()})

    with payment_server(tmp_path / "bank.db") as url:
        result = accordant_adapter(
            job_queue, "Payments", lambda _: HttpPayments(url), rounds=4, relay=url, stall=0.01
        )
        assert result.outputs_compared
        with pytest.raises(pytest.fail.Exception, match="violation: "):
            accordant_adapter(job_queue, "Payments", PerWorker, rounds=2)


@pytest.mark.slow
@pytest.mark.skipif(importlib.util.find_spec("fastapi") is None, reason="needs the extra `web`")
@pytest.mark.parametrize("database", ["sqlite", "postgresql"])
def test_each_job_is_charged_once_while_a_process_is_killed(database, tmp_path: Path) -> None:
    web, given = dict(zip(("a", "b"), free_ports(2), strict=True)), {"DATA": str(tmp_path / "data")}
    if database == "postgresql":
        given["DATABASE"] = postgresql.shared().database()

    def start(node: str) -> subprocess.Popen[bytes]:
        command = [sys.executable, "-m", "uvicorn", "examples.jobs.app:app", f"--port={web[node]}"]
        with (tmp_path / f"{node}.log").open("ab") as log:
            environment = os.environ | given
            return subprocess.Popen(command, cwd=ROOT, env=environment, stdout=log, stderr=log)

    def ask(node: str, method: str, job: str, route: str = "/jobs/"):
        with closing(http.client.HTTPConnection("127.0.0.1", web[node], timeout=30)) as connection:
            connection.request(method, f"{route}{job}")
            response = connection.getresponse()
            return response.status, json.load(response)

    expected = {f"order-{number}": "Paid" for number in range(15)} | {"bad-card": "Refused"}
    processes = {node: start(node) for node in web}
    try:
        for node in web:
            answer = until(lambda node=node: ask(node, "GET", "order-0"))
            assert answer == (200, {"job": "order-0", "outcome": None})
        puts = [(node, "PUT", job) for job in expected for node in "aab"]
        with ThreadPoolExecutor(6) as pool:
            assert {status for status, _ in pool.map(lambda put: ask(*put), puts)} == {202}
        processes["a"].kill()
        processes["a"].wait()
        processes["a"] = start("a")
        for job, outcome in expected.items():
            assert until(lambda job=job: ask("a", "GET", job)[1].get("outcome")) == outcome
        assert ask("b", "POST", "bad-card/retry", "/dead/") == (202, {"job": "bad-card"})
        assert ask("b", "GET", "", "/dead") == (200, [])
        for node, process in processes.items():
            process.terminate()
            process.wait(60)
            log = (tmp_path / f"{node}.log").read_text("utf-8")
            assert "Application shutdown complete" in log
            assert postgresql.PASSWORD not in log
    finally:
        for process in processes.values():
            process.kill()
            process.wait()
    with closing(sqlite3.connect(tmp_path / "data/bank.db")) as bank:
        assert sorted(name for (name,) in bank.execute("SELECT name FROM charges")) == sorted(
            expected
        )
    assert (tmp_path / "data/jobs.db").exists() == (database == "sqlite")
