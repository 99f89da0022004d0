"""Which context variables the user's code sees, and how an adapter's exception reaches it."""

import asyncio
import decimal
import pickle
import threading
import traceback
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from contextvars import ContextVar
from functools import cache
from pathlib import Path
from sqlite3 import connect
from types import SimpleNamespace

import pytest
from accordant.pipeline.files.modules import module_of
from accordant_runtime import HostOptions, TaskEnded, replicated, start
from accordant_runtime.host.application import NoApplication
from accordant_runtime.host.config import ConfigError
from accordant_runtime.host.host import Host
from accordant_runtime.host.membership.without_cluster import alone
from accordant_runtime.services.connection import ServiceError

from benchmarks.ports import free_port
from tests.compiling import compile_text
from tests.embedding.tallies import PATIENCE, front, tally, until

pytestmark = pytest.mark.ci

TENANT = ContextVar("tenant", default=None)
NAMES = [f"tenant {number}" for number in range(8)]
SECRET = "hunter2"


@cache
def tenants():
    return module_of(compile_text(Path(__file__).with_name("tenants.accord").read_text()).protocol)


class Plain:
    """Records the tenant that each piece of code sees, and then sets another."""

    def __init__(self, failing=()):
        self.seen = set()
        self.failing = set(failing)

    def see(self, place, key):
        self.seen.add((place, key, TENANT.get()))
        TENANT.set("left behind")
        return True

    def add(self, key):
        self.see("adapter", key)
        if key in self.failing:
            self.failing.remove(key)
            raise ConnectionError
        return True

    def node(self, place=None, **options):
        return start(
            tenants(),
            role="Front",
            services={"Store": place or self},
            answers={"allowed": lambda question: self.see("ask", question.key)},
            options=HostOptions(**options),
            log_level="critical",
        )

    def call(self, node, name, queue=False):
        def where(done):
            return self.see("where", name) and done.key == name

        TENANT.set(name)
        return node.call(
            tenants().Go(name), tenants().Done, where=where, queue=queue, timeout=PATIENCE
        )


class Async(Plain):
    async def add(self, key):
        return super().add(key)


OWN = {(place, name, name) for place in ("adapter", "ask", "where") for name in NAMES}


@pytest.mark.parametrize("kind", [Plain, Async])
def test_a_task_sees_its_callers_context(kind):
    store = kind(failing=NAMES)

    async def main():
        async with store.node() as node:

            async def view(name):
                await store.call(node, name, queue=True)

            await asyncio.gather(*map(view, NAMES + NAMES))

    asyncio.run(main())
    assert store.seen == OWN


@pytest.mark.parametrize("kind", [Plain, Async])
def test_a_task_sees_the_context_of_the_calling_thread(kind):
    store = kind()
    with store.node() as node, ThreadPoolExecutor(len(NAMES)) as pool:
        list(pool.map(lambda name: store.call(node, name), NAMES))
    assert store.seen == OWN


def test_work_without_a_caller_sees_no_request(tmp_path):
    store = Async()
    in_factory = []

    @contextmanager
    def factory(name):
        in_factory.append((TENANT.get(), asyncio.current_task()))
        yield store
        in_factory.append((TENANT.get(), asyncio.current_task()))

    async def main():
        TENANT.set("the request that starts the node")
        async with store.node(factory, submissions=f"sqlite:///{tmp_path}/s.db") as node:
            await node.call(tenants().Later("timer"), tenants().Done, timeout=PATIENCE)
            with connect(tmp_path / "s.db") as connection:
                node.submit(tenants().Go("submitted"), connection)
            connection.close()
            await until(lambda: len(store.seen) >= 4)
        assert in_factory == [(None, asyncio.current_task())] * 2

    asyncio.run(main())
    assert store.seen == {
        (place, key, None) for place in ("adapter", "ask") for key in ("timer", "submitted")
    }


RELAYS = """protocol Relays
opaque Key
request Pass(key: Key)
message Passed(key: Key)
ask allowed(key: Key): bool
service Store:
    operation add(key: Key): bool = true
role Front:
    durable last: option Key
    on request Pass(key):
        last := some key
        send Passed(key) to self
    async on Passed(key) by key:
        if ask allowed(key): await Store.add(key)
    async on recover:
        if last is some key:
            if ask allowed(key): await Store.add(key)
"""


def test_the_tasks_of_a_message_and_of_recovery_see_no_request(tmp_path):
    spec = module_of(compile_text(RELAYS).protocol)
    cluster = tmp_path / "cluster.toml"
    cluster.write_text(
        f'protocol = "Relays"\n[nodes.n]\nrole = "Front"\naddress = "127.0.0.1:{free_port()}"\n'
    )

    async def seen_after(*requests):
        TENANT.set("the request that starts the node and sends the message")
        store = Async()
        answers = {"allowed": lambda question: store.see("ask", question.key)}
        async with start(
            spec, "n", cluster, tmp_path / "n", services={"Store": store}, answers=answers
        ) as node:
            for request in requests:
                await node.request(request)
            await until(lambda: len(store.seen) >= 2)
            node.host.kill()
        return store.seen

    expected = {("ask", "k", None), ("adapter", "k", None)}
    assert asyncio.run(seen_after(spec.Pass("k"))) == expected
    assert asyncio.run(seen_after()) == expected


@pytest.mark.slow
def test_an_application_gets_outputs_in_no_requests_context():
    store = Async()

    class Application(NoApplication):
        def output(self, output):
            store.see("output", output.key)

    async def main():
        config = alone(tally(), "n", "Front", {})
        options = HostOptions(services={"Store": SimpleNamespace(add=max)})
        async with Host(tally(), "n", config, None, Application(), options=options) as host:
            await host.request(tally().Open())
            TENANT.set("first")
            await asyncio.gather(*(host.request(tally().Enter(name)) for name in NAMES))

    asyncio.run(main())
    assert store.seen == {("output", name, None) for name in NAMES}


class Observer:
    def look(self):
        seen = TENANT.get()
        TENANT.set("left behind")
        return seen

    @replicated.read
    def peek(self):
        return self.look()

    def round(self, amount):
        return amount.quantize(1)


def test_a_replicated_method_sees_no_request(tmp_path):
    async def main():
        TENANT.set("the request that starts the node")
        cluster = {"n": f"127.0.0.1:{free_port()}"}
        async with replicated.start(Observer, "n", cluster, tmp_path, timeout=PATIENCE) as observer:
            for method in observer.look, observer.peek:
                assert await asyncio.gather(method(), method()) == [None, None]

    asyncio.run(main())


def test_a_replicated_method_rounds_as_the_program_has_chosen(tmp_path):
    async def main():
        decimal.setcontext(decimal.Context(rounding=decimal.ROUND_HALF_UP))
        cluster = {"n": f"127.0.0.1:{free_port()}"}
        async with replicated.start(Observer, "n", cluster, tmp_path, timeout=PATIENCE) as observer:
            decimal.getcontext().rounding = decimal.ROUND_DOWN  # as a later request may
            assert await observer.round(decimal.Decimal("2.5")) == 3

    asyncio.run(main())


@pytest.mark.slow
def test_on_loss_sees_the_context_that_has_acquired_the_lock(tmp_path):
    seen = []

    async def main():
        TENANT.set("starts the node")
        cluster = {"n": f"127.0.0.1:{free_port()}"}
        async with replicated.start(Observer, "n", cluster, tmp_path, timeout=PATIENCE) as observer:
            lock = replicated.Lock(observer, "l", on_loss=lambda: seen.append(TENANT.get()))
            TENANT.set("acquires")
            await lock.acquire()
            TENANT.set("stops the node")
        await until(lambda: seen)

    asyncio.run(main())
    assert seen == ["acquires"]


def failing(key, amount):
    raise ValueError(SECRET, key)


async def failing_later(key, amount):
    failing(key, amount)


def assert_discreet(error):
    """The adapter's exception is neither printed, nor sent on by a pool of processes."""
    assert SECRET not in "".join(traceback.format_exception(error))
    copy = pickle.loads(pickle.dumps(error))
    assert isinstance(error, type(copy))
    assert (copy.args, copy.adapter_error) == (error.args, None)


@pytest.mark.parametrize("add", [failing, failing_later])
def test_the_caller_and_the_hook_get_the_exception_and_logs_do_not(add, capsys):
    tracked = {}

    def hook(error):
        tracked[TENANT.get()] = error
        raise error

    async def view(node, name):
        TENANT.set(name)
        with pytest.raises(TaskEnded) as raised:
            await node.call(tally().Add(name), tally().Added, queue=True)
        assert raised.value.adapter_error is tracked[name]
        assert tracked[name].args == (SECRET, name)
        assert_discreet(raised.value)

    async def main():
        async with front(
            SimpleNamespace(add=add), log_level="debug", on_adapter_error=hook
        ) as node:
            await asyncio.gather(*(view(node, name) for name in NAMES[:3]))

    asyncio.run(main())
    log = capsys.readouterr().err
    assert "on_adapter_error failed" in log
    assert SECRET not in log


def test_the_caller_gets_a_stop_iteration_as_it_is():
    store = SimpleNamespace(add=lambda *given: next(iter([])))
    with front(store) as node, pytest.raises(TaskEnded) as raised:
        node.call(tally().Add("k"), tally().Added, queue=True)
    assert type(raised.value.adapter_error) is StopIteration


def test_the_hook_gets_an_exception_that_comes_after_the_timeout():
    tracked = []
    timed_out = threading.Event()
    store = SimpleNamespace(add=lambda *given: timed_out.wait(PATIENCE) and failing(*given))
    with front(store, call_timeout=0.2, on_adapter_error=tracked.append) as node:
        node.call(tally().Try("k"), tally().Doubted)
        timed_out.set()
        asyncio.run(until(lambda: tracked))
    assert [error.args for error in tracked] == [(SECRET, "k")]


def test_a_caller_that_times_out_during_retries_gets_the_exception():
    spec = tally()
    tracked = []

    async def main():
        async with front(
            SimpleNamespace(add=failing_later), on_adapter_error=tracked.append
        ) as node:
            await node.request(spec.Insist("k"))
            await until(lambda: tracked)
            with pytest.raises(TimeoutError) as raised:
                await node.call(spec.Insist("k"), spec.Added, wait_if_ignored=True, timeout=0.01)
            assert raised.value.adapter_error in tracked
            assert_discreet(raised.value)

    asyncio.run(main())


def test_the_exception_of_a_factory_is_reachable():
    tracked = []
    with pytest.raises(ServiceError) as raised:
        front(lambda name: failing("k", 1), on_adapter_error=tracked.append).open()
    assert tracked == [raised.value.adapter_error]
    assert_discreet(raised.value)


def test_an_async_hook_is_refused():
    with pytest.raises(ConfigError, match="plain `def`"):
        front(Plain(), on_adapter_error=failing_later)
