"""Nodes without a name and a disk, in synchronous programs, and after a fork."""

import asyncio
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from accordant.emit.interface.open_roles import anonymous_roles
from accordant.pipeline.files.modules import module_of
from accordant_runtime import (
    ConfigError,
    HostError,
    HostOptions,
    RequestError,
    ServiceError,
    Unavailable,
    start,
)
from accordant_runtime.calls import node_roles
from accordant_runtime.embedding import blocking_node
from accordant_runtime.node_command.main import main as node_main

from tests.command.running import run
from tests.compiling import ROOT, compile_text
from tests.embedding.tallies import PATIENCE, SPEC, Store, tally


class Echo:
    def add(self, key, amount):
        return amount


@pytest.mark.ci
def test_threads_share_a_node_that_leaves_no_file(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    module = tally()
    with start(module, role="Front", services={"Store": Echo()}) as front:

        def add(amount):
            return front.call(module.Add("k", amount), module.Added, queue=True, timeout=60).total

        with ThreadPoolExecutor(8) as threads:
            assert list(threads.map(add, range(80))) == list(range(80))
        large = b"x" * 3_000_000
        assert front.call(module.Add(large), module.Added, timeout=60).key == large
        other = start(module, role="Front", services={"Store": Echo()}).open()
        assert other.id != front.id
        other.close()
        other.close()
    assert not list(tmp_path.iterdir())
    assert front.health().problems == ("the node has stopped",)
    with pytest.raises(RequestError, match="not open"):
        add(1)


def test_failures_reach_the_program():
    with pytest.raises(ServiceError, match="needs a method"):
        start(tally(), role="Front", services={"Store": object()}).open()
    with pytest.raises(ConfigError, match="say where Store runs"):
        start(tally(), role="Front").open()
    node = start(tally(), role="Front", services={"Store": Echo()}, log_level="critical")
    with pytest.raises(HostError, match="broken"), node as front:
        front.do(lambda: node.host.fail(ValueError("broken")))
    with pytest.raises(HostError, match="started already"):
        node.open()


@pytest.mark.ci
def test_a_timeout_bounds_the_wait_for_a_start(monkeypatch):
    monkeypatch.setattr(blocking_node, "_HEALTH_PATIENCE", 0.01)
    module = tally()
    is_up = threading.Event()
    given_up = threading.Event()

    async def factory(node):
        try:
            while not is_up.is_set():
                await asyncio.sleep(0.002)
        except asyncio.CancelledError:
            given_up.set()
            raise
        return Echo()

    with pytest.raises(Unavailable, match=r"has not started within 0\.5 s"):
        start(module, role="Front", services={"Store": factory}).open(timeout=0.5)
    assert given_up.wait(PATIENCE)

    is_up.set()
    with start(module, role="Front", services={"Store": factory}) as front:
        is_up.clear()
        parent = front._thread
        parent.process = 0  # as in the child of a fork
        for use in (
            lambda: front.call(module.Add("lost"), module.Added, timeout=0.01),
            lambda: front.request(module.Add("lost"), timeout=0.01),
            lambda: front.outputs(timeout=0.01),
        ):
            with pytest.raises(Unavailable, match="has not started"):
                use()
        assert front.health().problems == ("the node is still starting",)
        is_up.set()
        assert front.call(module.Add("k", 2), module.Added, timeout=PATIENCE).total == 2
        parent.close()
        parent.ended.result(PATIENCE)


def test_an_infinite_float_is_a_payload():
    module = tally()
    with start(module, role="Front", services={"Store": Echo()}) as front:
        for key in (float("inf"), (1, float("-inf"))):
            assert front.call(module.Add(key), module.Added, timeout=PATIENCE).key == key


def test_a_database_in_memory_is_refused():
    services = {"Store": "sqlite:///file:memorydb_default?mode=memory&cache=shared"}  # Django's
    with pytest.raises(ServiceError, match="give a test database a file"):
        start(tally(), role="Front", services=services).open()


@pytest.mark.regression
@pytest.mark.ci
def test_a_queued_call_whose_event_loop_ends_may_have_run():
    module = tally()
    store = Store()
    options = HostOptions(stop_timeout=0)
    node = start(module, role="Front", services={"Store": store}, options=options)
    with asyncio.Runner() as runner, ThreadPoolExecutor(1) as thread:

        async def begin():
            await node.__aenter__()
            call = thread.submit(node.blocking.call, module.Add("k"), module.Added, queue=True)
            await store.next()
            return call

        error = runner.run(begin()).exception(PATIENCE)
        runner.run(node.__aexit__())
    assert type(error) is HostError


ROLES = """\
protocol Roles
request Go
message Hello
service Store:
    operation ping(): bool = true
role Plain:
    const weight: int
    count: int
    async on request Go: await Store.ping()
role Durable:
    durable seen: set int
    on request Go: seen += 1
role Phased:
    durable state
    state Idle (initial):
        on request Go: become Done
    state Done:
        on request Go: become Idle
role Steady never crashes:
    on request Go: pass
role Mortal stops:
    on request Go: pass
role Talker:
    on request Go: broadcast Hello to Talker
    on Hello: pass
"""


@pytest.mark.ci
def test_build_and_start_agree_on_the_roles_that_need_no_data():
    protocol = compile_text(ROLES).protocol
    module = module_of(protocol)
    refusals = {}
    for role in node_roles(module):
        try:
            start(module, role=role, constants={"weight": 1} if role == "Plain" else {})
        except ConfigError as error:
            refusals[role] = str(error)
    assert anonymous_roles(protocol) == ["Plain"]
    assert refusals.keys() == set(node_roles(module)) - {"Plain"}
    assert "its variable `seen` is durable" in refusals["Durable"]


@pytest.mark.slow
def test_build_names_those_roles(tmp_path):
    result = run("build", SPEC, "--unproved", "--output", tmp_path)
    assert "roles that start without a name or a data directory: Front, Sweeper\n" in result.out


@pytest.mark.ci
@pytest.mark.slow(only=["arguments2-say where Database runs"])
@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--id", "w1"], "give both --id and --data"),
        (["--init"], "--init needs --id and --data"),
        (["--role", "Front"], "say where Database runs"),
        (["--role", "Front", "--stop-timeout", "-1"], "stop_timeout"),
    ],
)
def test_mistakes_on_the_command_line(arguments, message, capsys):
    assert node_main([str(ROOT / "generated" / "job_queue.py"), *arguments]) == 2
    assert message in capsys.readouterr().err


FORKS = """
import asyncio, os, sqlite3, sys, threading
from accordant_runtime import RequestError, start
from generated import job_queue as jobs

file = sys.argv[1] + "/app.db"
options = {"role": "Front", "services": {"Database": f"sqlite:///{file}"}}
front = start(jobs, **options).open()
named = start(jobs, "f1", data=sys.argv[1] + "/f1", **options).open()
later = start(jobs, **options)
names = {front.id, later.id}

def keep_busy():
    while True:
        front.call(jobs.Enqueue("busy"), jobs.Queued, queue=True, timeout=60)

async def use_later():
    async with later:
        await later.call(jobs.Query("busy"), jobs.Status, queue=True, timeout=60)

def child():
    if os.path.isdir("/proc/self/fd"):
        paths = [os.path.realpath(f"/proc/self/fd/{fd}") for fd in os.listdir("/proc/self/fd")]
        assert file not in paths, "an SQLite connection was inherited"
    connection = sqlite3.connect(file, timeout=60)
    with connection:
        connection.execute("BEGIN IMMEDIATE")  # which a starting node has to wait for
        front.submit(jobs.Enqueue("submitted"), connection)
    front.call(jobs.Enqueue("called"), jobs.Queued, queue=True, timeout=60)
    asyncio.run(use_later())
    assert len(names | {front.id, later.id}) == 4
    try:
        named.request(jobs.Query("busy"))
    except RequestError as error:
        assert "after the fork" in str(error)
    else:
        raise AssertionError("a named node was used in a child")

threading.Thread(target=keep_busy, daemon=True).start()
children = []
for _ in range(3):
    if (pid := os.fork()) == 0:
        child()
        sys.exit()
    children.append(pid)
assert [os.waitpid(pid, 0)[1] for pid in children] == [0, 0, 0]
front.call(jobs.Query("called"), jobs.Status, queue=True, timeout=60)
print("done")
"""


@pytest.mark.slow
def test_each_child_of_a_fork_gets_its_own_node(tmp_path):
    command = [sys.executable, "-c", FORKS, str(tmp_path.resolve())]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=300)
    assert (done.returncode, done.stdout) == (0, "done\n"), done.stderr


INHERITED = """
import os, signal, sys, threading, time
from accordant_runtime import start
from accordant_runtime.host.monitoring.logger import node_logger
from generated import job_queue as jobs

class SlowStream:
    lock = threading.Lock()
    def write(self, line):
        with self.lock:
            writing.set()
            time.sleep(0.2)
    def flush(self): pass

os.chdir(sys.argv[1])
os.mkdir("elsewhere")
options = {"role": "Front", "services": {"Database": "sqlite:///app.db"}}
front = start(jobs, **options).open()
later = start(jobs, **options)
inherited_name = later.id
writing = threading.Event()
threading.Thread(target=node_logger("n", stream=SlowStream()).info, args=["line"]).start()
writing.wait()
if (pid := os.fork()) == 0:
    assert not SlowStream.lock.locked(), "the log's stream is locked"
    assert signal.getsignal(signal.SIGTERM) == signal.SIG_DFL
    os.chdir("elsewhere")
    front.open()
    assert not os.listdir(), "the child has another database"
    with later as opened:
        assert opened.id == opened.host.id != inherited_name
    sys.exit()
sys.exit(os.waitpid(pid, 0)[1] != 0)
"""


@pytest.mark.regression
@pytest.mark.ci
def test_a_child_keeps_the_database_but_no_lock_and_no_signal_handler(tmp_path):
    command = [sys.executable, "-c", INHERITED, str(tmp_path)]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, done.stderr
