"""The Flask shop: its documented command, and gunicorn with kills and a restart."""

import json
import os
import shlex
import signal
import sqlite3
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from http.client import HTTPConnection, HTTPException
from itertools import count

import psycopg
import pytest

from benchmarks.ports import free_port
from examples.shop import checkout
from examples.shop.payments import LIMIT, Payments
from tests.command.running import run
from tests.manual import ROOT, read
from tests.processes import children
from tests.servers import postgresql
from tests.servers.postgresql import wait_until

pytestmark = pytest.mark.slow

EXAMPLE = ROOT / "examples" / "shop"


def ask(port, method, path):
    with closing(HTTPConnection("127.0.0.1", port, timeout=120)) as connection:
        connection.request(method, path)
        response = connection.getresponse()
        body = response.read()
        return response.status, json.loads(body) if response.status < 300 else None


def is_healthy(port):
    with suppress(OSError, HTTPException):
        return ask(port, "GET", "/health")[0] == 200
    return False


@contextmanager
def serving(arguments, port, directory, **variables):
    environment = os.environ | {"PYTHONPATH": str(ROOT), **variables}
    with (directory / "log").open("w") as log:
        server = subprocess.Popen(
            [sys.executable, "-m", *arguments],
            cwd=directory,
            env=environment,
            stderr=log,
            start_new_session=True,
        )
    try:
        wait_until(lambda: server.poll() is not None or is_healthy(port))
        assert server.poll() is None, (directory / "log").read_text()
        yield server
    finally:
        with suppress(ProcessLookupError):
            os.killpg(server.pid, signal.SIGKILL)
        server.wait()


def test_the_module_is_current():
    spec = EXAMPLE / "checkout.accord"
    assert run("build", spec, "--output", EXAMPLE, "--dry-run", "--jobs", "1").code == 0


def test_the_adapter_behaves_as_declared(accordant_adapter, tmp_path):
    accordant_adapter(
        checkout, "Payments", lambda node: Payments(str(tmp_path / "payments.db")), rounds=10
    )


def test_the_documented_command(tmp_path):
    command = "flask --app examples.shop.app run --port 8001"
    assert command in read("docs/backend/web-applications.md")
    port = free_port()
    with serving(shlex.split(command.replace("8001", str(port))), port, tmp_path) as server:
        assert ask(port, "PUT", "/orders/17?item=tea&cents=450")[0] == 201
        assert ask(port, "PUT", "/orders/17?item=tea&cents=450")[0] == 200
        assert ask(port, "PUT", "/orders/18?item=caviar&cents=450")[0] == 409
        assert ask(port, "PUT", f"/orders/19?item=tea&cents={LIMIT + 1}")[0] == 201
        wait_until(lambda: ask(port, "GET", "/orders/17")[1]["payment"] == "Paid")
        wait_until(lambda: ask(port, "GET", "/orders/19")[1]["payment"] == "Refused")
        assert ask(port, "GET", "/orders/18")[0] == 404
        server.terminate()
        server.wait(120)
    assert Payments(str(tmp_path / "payments.db")).recorded_outputs() == [checkout.Charged("17")]


@pytest.mark.parametrize("preload", [False, True], ids=["forked first", "preloaded"])
def test_gunicorn_with_rollbacks_kills_and_a_restart(preload, tmp_path):
    url = postgresql.shared().database()
    port = free_port()
    arguments = ["gunicorn", "examples.shop.app:app", "--workers", "4", "--threads", "4"]
    arguments += ["--bind", f"127.0.0.1:{port}", "--timeout", "120"]
    if preload:
        arguments.append("--preload")
    numbers = count()
    acknowledged = set()
    statuses = []
    cut_off = []
    finished = threading.Event()

    def sql(text):
        with psycopg.connect(url) as connection:
            return connection.execute(text).fetchall()

    def client():
        while not finished.is_set():
            number = next(numbers)
            item = "caviar" if number % 3 == 0 else "tea"
            try:
                status, _ = ask(port, "PUT", f"/orders/{number}?item={item}&cents={number + 1}")
                assert status == (409 if item == "caviar" else 201)
                if status == 201:
                    acknowledged.add(str(number))
                statuses.append(ask(port, "GET", "/orders/popular")[0])
            except OSError, HTTPException:
                cut_off.append(number)

    def work_for(reads):
        goal = len(statuses) + reads
        wait_until(lambda: len(statuses) >= goal or any(one.done() for one in clients))

    def claimed():
        return {id for (id,) in sql("SELECT id FROM checkout__shop__requests WHERE claim <> ''")}

    with serving(arguments, port, tmp_path, DATABASE=url) as server, ThreadPoolExecutor(8) as pool:
        assert ask(port, "PUT", "/orders/popular?item=tea&cents=1")[0] == 201
        clients = [pool.submit(client) for _ in range(8)]
        try:
            work_for(100)
            old = set(children(server.pid))
            server.send_signal(signal.SIGHUP)
            wait_until(lambda: old.isdisjoint(children(server.pid)))
            work_for(100)
            assert not cut_off
            for victims in (4, 2):
                # The provider hangs, so that the kills hit payments that are under way.
                with closing(sqlite3.connect(tmp_path / "payments.db", timeout=120)) as provider:
                    provider.execute("BEGIN IMMEDIATE")
                    before = claimed()
                    wait_until(lambda before=before: len(claimed() - before) >= 8)
                    for pid in list(children(server.pid))[:victims]:
                        os.kill(pid, signal.SIGKILL)
                work_for(100)
        finally:
            finished.set()
        for one in clients:
            one.result()
        wait_until(lambda: not sql("SELECT 1 FROM checkout__shop__requests"))
        orders = dict(sql("SELECT id, cents FROM orders"))
        assert all(ask(port, "GET", f"/orders/{id}")[1]["payment"] == "Paid" for id in orders)
        server.terminate()
        assert server.wait(120) == 0
    with closing(sqlite3.connect(tmp_path / "payments.db")) as provider:
        charges = provider.execute("SELECT key, cents FROM charges WHERE paid").fetchall()
    assert sorted(charges) == sorted(orders.items())
    assert acknowledged <= orders.keys()
    assert not any(int(id) % 3 == 0 for id in orders.keys() - {"popular"})
    assert set(statuses) == {200}
    assert len(cut_off) <= 2 * len(clients)  # only what a killed worker had accepted
