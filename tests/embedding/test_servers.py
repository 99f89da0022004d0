"""Nodes inside real servers, which fork or replace threads by greenlets."""

import asyncio
import os
import signal
import socket
import sqlite3
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from http.client import HTTPConnection
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest
from accordant_runtime import AccordantError, replicated, start

from benchmarks.ports import free_port
from generated import job_queue as jobs
from tests.embedding.shops import cluster_file
from tests.embedding.tallies import Store, front
from tests.manual import ROOT, block
from tests.servers.postgresql import wait_until

TABLE = "job_queue__front__requests"
SERVED = "tests.embedding.served"
PATCH = "from gevent import monkey; monkey.patch_all()\n"


def sql(directory, text, rows=None):
    with closing(sqlite3.connect(directory / "app.db", timeout=60)) as connection, connection:
        cursor = connection.execute(text) if rows is None else connection.executemany(text, rows)
        return cursor.fetchall()


def add_backlog(directory):
    rows = [(f'{{"job": {number}}}',) for number in range(100)]
    sql(directory, f"INSERT INTO {TABLE} (request, fields) VALUES ('Enqueue', ?)", rows)


def wait_for_backlog(directory):
    wait_until(lambda: not sql(directory, f"SELECT 1 FROM {TABLE} LIMIT 1"))


@pytest.fixture
def deployed(tmp_path):
    """A directory whose database has requests that wait, as after a deployment."""
    with start(jobs, role="Front", services={"Database": f"sqlite:///{tmp_path}/app.db"}):
        pass
    add_backlog(tmp_path)
    return tmp_path


@pytest.fixture
def listener():
    with socket.create_server(("127.0.0.1", 0)) as listening:
        yield listening


@contextmanager
def running(command, directory, *inherited):
    variables = {"PYTHONPATH": f"{directory}{os.pathsep}{ROOT}"}
    variables |= dict.fromkeys(("HOME", "XDG_RUNTIME_DIR"), str(directory))
    with (directory / "log").open("w") as log:
        server = subprocess.Popen(
            command,
            cwd=directory,
            env=os.environ | variables,
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            pass_fds=inherited,
            start_new_session=True,
        )
    try:
        yield server
    finally:
        with suppress(ProcessLookupError):
            os.killpg(server.pid, signal.SIGKILL)
        server.wait()
        print((directory / "log").read_text())


def ask(listener, count):
    """Make concurrent requests, and return the processes that have answered."""

    def get(number):
        with closing(HTTPConnection(*listener.getsockname(), timeout=120)) as connection:
            connection.request("GET", f"/{number}")
            response = connection.getresponse()
            assert response.status == 200
            return int(response.read())

    with ThreadPoolExecutor(8) as pool:
        return set(pool.map(get, range(count)))


def stop(server, directory):
    """End a server, and return how many nodes have not stopped gracefully."""
    server.terminate()
    assert server.wait(120) == 0
    log = (directory / "log").read_text()
    assert "Traceback" not in log
    return log.count('"event": "started"') - log.count('"event": "stopped"')


@pytest.mark.slow
@pytest.mark.parametrize(
    ("first_line", "options"),
    [("", []), ("", ["--preload"]), (PATCH, ["--preload"])],
    ids=["patched by the worker", "patched after the fork", "patched before the fork"],
)
def test_gunicorn_with_gevent(first_line, options, deployed, listener):
    (deployed / "app.py").write_text(f"{first_line}from {SERVED} import application")
    command = [sys.executable, "-m", "gunicorn", "app", "-k", "gevent", "--timeout", "120"]
    command += ["--bind", f"fd://{listener.fileno()}", *options]
    with running(command, deployed, listener.fileno()) as server:
        ask(listener, 40)
        wait_for_backlog(deployed)
        assert stop(server, deployed) == 0


def uwsgi(listener, module, *options):
    command = [Path(sys.executable).with_name("pyuwsgi"), "--module", module, "--need-app"]
    return [*command, "--http-socket", f"fd://{listener.fileno()}", "--die-on-term", *options]


@pytest.mark.regression
@pytest.mark.ci
def test_uwsgi_forks_while_no_node_runs(deployed, listener):
    with running(uwsgi(listener, SERVED, "--master"), deployed, listener.fileno()) as server:
        master = psutil.Process(server.pid)
        wait_until(master.children)
        add_backlog(deployed)
        wait_for_backlog(deployed)  # without any traffic
        assert master.num_threads() == 1
        assert not [file for file in master.open_files() if "app.db" in file.path]
        [worker] = ask(listener, 8)
        wait_for_backlog(deployed)
        os.kill(worker, signal.SIGKILL)
        wait_until(lambda: not psutil.pid_exists(worker))
        assert worker not in ask(listener, 8)
        assert stop(server, deployed) == 1


@pytest.mark.slow
@pytest.mark.parametrize(
    "options",
    [
        "--processes 2",
        "--master --processes 2 --threads 4",
        "--master --lazy-apps",
        "--master --py-call-uwsgi-fork-hooks",
    ],
)
def test_uwsgi_in_other_modes(options, deployed, listener):
    with running(uwsgi(listener, SERVED, *options.split()), deployed, listener.fileno()):
        ask(listener, 16)
        wait_for_backlog(deployed)


NAMED = """
from accordant_runtime import start
from generated import job_queue as jobs
start(jobs, "f1", data="f1", role="Front").open()
"""


@pytest.mark.ci
def test_uwsgi_cannot_fork_a_node_with_a_name(tmp_path, listener):
    (tmp_path / "app.py").write_text(NAMED)
    with running(uwsgi(listener, "app", "--master"), tmp_path, listener.fileno()) as server:
        assert server.wait(120) != 0
    assert "--lazy-apps" in (tmp_path / "log").read_text()


CELERY = f"""
from pathlib import Path
from celery import Celery
from celery.signals import worker_ready
from {SERVED} import front, work

app = Celery(broker="memory://", broker_transport_options={{"polling_interval": 0.05}})

@app.task
def task(job):
    Path(f"done {{job}}").write_text(str(work(job)))

@worker_ready.connect
def send(**_):
    for job in "abc":
        task.delay(job)
"""


@pytest.mark.slow
def test_celery_with_a_new_child_for_each_task(deployed):
    hooks = block("docs/backend/web-applications.md", "python", "celery")
    (deployed / "app.py").write_text(CELERY + hooks)
    command = [sys.executable, "-m", "celery", "--app", "app", "worker", "--pool", "prefork"]
    command += ["--concurrency", "2", "--max-tasks-per-child", "1", "--prefetch-multiplier", "0"]
    with running(command, deployed) as server:
        wait_until(lambda: len(list(deployed.glob("done *"))) == 3)
        wait_for_backlog(deployed)
        stop(server, deployed)
    assert len({path.read_text() for path in deployed.glob("done *")}) == 3


class Counter:
    n = 0


def test_eventlet_is_refused_once_it_has_patched_threads(tmp_path, monkeypatch):
    patched = {"socket"}
    patcher = SimpleNamespace(is_monkey_patched=patched.__contains__)
    monkeypatch.setitem(sys.modules, "eventlet.patcher", patcher)

    def new():
        return front(Store())

    async def in_asyncio():
        async with new():
            pass

    new().open().close()
    patched.add("thread")
    replica = replicated.start(Counter, "r1", {"r1": "127.0.0.1:0"}, tmp_path)
    for begin in (new().open, lambda: asyncio.run(in_asyncio()), replica.__enter__):
        with pytest.raises(AccordantError, match="eventlet is not supported"):
            begin()


GREENLETS = """
import asyncio, os, signal, socket, sys, time
from pathlib import Path
import gevent, gevent.event
from accordant_runtime import HostOptions, connect_blocking, replicated, start
from tests.embedding.shops import ORDERS, node
from tests.embedding.tallies import tally

module = tally()
ours, theirs = socket.socketpair()
called = gevent.event.Event()
parent = os.getpid()

class Store:
    def add(self, key, amount):
        assert asyncio._get_running_loop() is None  # or Django's ORM would refuse
        called.set()
        answer = ours.recv(1)[0]
        if os.getpid() != parent:
            os._exit(1)
        return answer

options = HostOptions(call_timeout=60)
front = start(module, role="Front", services={"Store": Store()}, options=options).open()
call = gevent.spawn(front.request, module.Add("k"), timeout=60)
called.wait(60)
assert call.get() and front.health().ok
if (pid := os.fork()) == 0:
    theirs.send(b"\\7\\7")  # enough for a copy of the adapter's call too
    time.sleep(0.2)
    os._exit(0)
assert os.waitpid(pid, 0)[1] == 0
assert next(front.outputs(timeout=60)).total == 7

file = Path("cluster.toml").absolute()
with node(file, "w1"), node(file, "s1"), connect_blocking(ORDERS, "s1", file) as shop:
    orders = [bytes([n]) * size for n, size in enumerate((1, 1, 2_000_000))]
    calls = [gevent.spawn(shop.call, ORDERS.Place(x), ORDERS.Done, timeout=60) for x in orders]
    assert [call.get().order for call in calls] == orders

class Counter:
    n = 0
    def add(self):
        self.n += 1
        return self.n

nodes = {"r1": f"127.0.0.1:{sys.argv[1]}"}
with replicated.start(Counter, "r1", nodes, "r1") as counter:
    assert sorted(call.get() for call in [gevent.spawn(counter.add) for _ in "abc"]) == [1, 2, 3]

print("done", flush=True)
os.kill(parent, signal.SIGTERM)
time.sleep(120)
"""


@pytest.mark.slow
def test_adapters_clients_and_replicas_among_greenlets(tmp_path):
    cluster_file(tmp_path)
    (tmp_path / "app.py").write_text(PATCH + GREENLETS)
    with running([sys.executable, "app.py", str(free_port())], tmp_path) as program:
        assert program.wait(300) == -signal.SIGTERM
    log = (tmp_path / "log").read_text()
    assert '"event": "stopped"' in log.partition("done\n")[2]
    assert "Traceback" not in log
