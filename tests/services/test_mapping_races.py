"""Mapped services beside each other, and beside the application's own transactions."""

import asyncio
import json
import os
import subprocess
import sys
from contextlib import AsyncExitStack, closing
from itertools import count, product

import pytest
from accordant_runtime.services.connection import Unknown
from accordant_runtime.services.engines import postgresql
from accordant_runtime.services.mapping import connection as mapped
from accordant_runtime.services.mapping.contention import Contention
from accordant_runtime.services.sql.transaction import Failure
from accordant_runtime.services.state_rows import rows_in

from tests.servers.postgresql import shared, wait_until
from tests.servers.proxy import Proxy, Rule
from tests.services.mapped.support import ROOT, application, module_file, opened, service_in, sql
from tests.services.mapped.with_sqlalchemy import created_stock, stock_tables

pytestmark = pytest.mark.ci

CALLS = [
    ("reserve", ("lamp", "o2", 2)),
    ("reserve", ("lamp", "o3", 2)),
    ("confirm", ("o1",)),
    ("release", ("o1",)),
    ("restock", ("desk", "d1", 5)),
    ("level", ("lamp",)),
]
RESET = (
    "DELETE FROM stock; DELETE FROM holds; DELETE FROM shipments; "
    "DELETE FROM stock__store__deliveries; "
    "INSERT INTO stock VALUES ('lamp', 3); INSERT INTO holds VALUES ('o1', 'lamp', 1, 'held')"
)


@pytest.fixture
def service():
    return service_in(module_file("stock"))


@pytest.fixture
def url():
    return shared().database()


def serial(service, *calls):
    module = service.module
    hold = module.Hold("lamp", 1, module.Status.HELD)
    code = service.code([module.Write("stock", ("lamp",), 3), module.Write("holds", ("o1",), hold)])
    answers = [service.run(code, *call).result for call in calls]
    return answers, rows_in(service, code, service.variables)


async def state_of(service, connection):
    return rows_in(service, (await connection.state()).code, service.variables)


class Interrupter:
    """Calls a function in a connection's thread, before one of its round trips."""

    def __init__(self, connection):
        self._inner = connection._inner
        self._run = self._inner._database.run
        self._inner._database.run = self._interrupted
        self.at(None, None)

    def at(self, position, function):
        """Without habits, each read has a round trip. Without past conflicts, nothing locks."""
        self._inner._habits = {}
        self._inner._contention = Contention()
        self._trips = count()
        self._position = position
        self._function = function
        self.has_interrupted = False

    def _interrupted(self, statements):
        if next(self._trips) == self._position:
            self.has_interrupted = True
            self._function(statements)
        return self._run(statements)


async def wrong_schedules(service, url):
    """Interrupt each call at each round trip by each other. Return how many of how many fail."""
    tables = created_stock(url)
    loop = asyncio.get_running_loop()
    wrong = 0
    tried = 0
    async with opened(service, tables) as one, opened(service, tables) as other:
        first = Interrupter(one)
        second = Interrupter(other)
        with closing(application(url)) as admin:
            for a, b in product(CALLS, repeat=2):
                answers, state = serial(service, b, a)
                allowed = [serial(service, a, b), (answers[::-1], state)]
                for position in count(1):
                    admin.execute(RESET)
                    of_b = []

                    def run_b(_, b=b, of_b=of_b):
                        of_b.append(asyncio.run_coroutine_threadsafe(other.call(*b), loop).result())

                    first.at(position, run_b)
                    second.at(None, None)
                    of_a = await one.call(*a)
                    if not first.has_interrupted:
                        break
                    tried += 1
                    wrong += ([of_a, *of_b], await state_of(service, other)) not in allowed
    return wrong, tried


def test_every_interleaving_is_serializable(service, url):
    wrong, tried = asyncio.run(wrong_schedules(service, url))
    assert wrong == 0
    assert tried > 100


def test_some_interleavings_are_wrong_at_read_committed(service, url, monkeypatch):
    monkeypatch.setitem(postgresql._SQL, "begin", "BEGIN ISOLATION LEVEL READ COMMITTED")
    wrong, _ = asyncio.run(wrong_schedules(service, url))
    assert wrong > 5


def test_a_lost_reply_to_the_commit_is_unknown_and_not_repeated(service, url):
    async def main():
        async with opened(service, created_stock(url)) as connection:
            sql(url, RESET)
            database = connection._inner._database
            run = database.run

            def losing(statements):
                results = run(statements)
                if any(text.startswith("UPDATE") for text, _ in statements):
                    commits.append(statements)
                    raise Failure("the reply was lost")
                return results

            database.run = losing
            with pytest.raises(Unknown, match="reply was lost"):
                await connection.call("reserve", ("lamp", "o2", 2))

    commits = []
    asyncio.run(main())
    assert len(commits) == 1
    assert sql(url, "SELECT quantity FROM stock") == [(1,)]


@pytest.mark.slow
def test_eight_callers_keep_exact_totals_while_replies_to_commits_are_lost(service, url):
    """A caller repeats a call until it is answered. 80 orders compete for 50 old units."""
    created_stock(url)
    sql(url, "INSERT INTO stock VALUES ('lamp', 30), ('desk', 20), ('shelf', 7)")
    sql(url, "INSERT INTO holds VALUES ('old', 'lamp', 4, 'sold')")
    unknown = []

    async def answered(node, *call):
        while True:
            try:
                return await node.call(*call)
            except Unknown:
                unknown.append(call)

    async def caller(node, number):
        reserved = []
        for turn in range(10):
            order = f"order {number} {turn}"
            await answered(node, "restock", ("shelf", order, 3))
            if await answered(node, "reserve", (("lamp", "desk")[turn % 2], order, 1)):
                assert await answered(node, "confirm", (order,))
                reserved.append(order)
        return reserved

    async def main(proxy):
        tables = stock_tables(shared().url(url.rpartition("/")[2], port=proxy.port))
        async with AsyncExitStack() as stack:
            nodes = [await stack.enter_async_context(opened(service, tables)) for _ in range(4)]
            proxy.rules.append(Rule("drop", rb"(?s)DO \$commit\$.*COMMIT", share=0.25))
            callers = (caller(nodes[number % 4], number) for number in range(8))
            results = await asyncio.wait_for(asyncio.gather(*callers), 600)
        return sorted(order for orders in results for order in orders)

    with Proxy(shared().port) as proxy:
        reserved = asyncio.run(main(proxy))
    assert len(unknown) >= proxy.counts["dropped"] >= 10
    assert len(reserved) == 50
    assert dict(sql(url, "SELECT * FROM stock")) == {"lamp": 0, "desk": 0, "shelf": 7 + 80 * 3}
    sold = dict(sql(url, "SELECT id, quantity FROM holds WHERE status = 'sold'"))
    assert sold == {"old": 4} | dict.fromkeys(reserved, 1)
    assert sql(url, "SELECT count(*) FROM holds") == [(51,)]
    assert dict(sql(url, "SELECT * FROM shipments")) == dict.fromkeys(reserved, 1)


def test_a_key_that_other_code_inserts_meanwhile_is_no_violation(service, url):
    def insert(statements):
        assert any(text.startswith("INSERT") for text, _ in statements)
        sql(url, "INSERT INTO holds VALUES ('o2', 'lamp', 1, 'released')")

    async def main():
        async with opened(service, created_stock(url)) as connection:
            sql(url, RESET)
            Interrupter(connection).at(3, insert)
            return await connection.call("reserve", ("lamp", "o2", 2))

    assert asyncio.run(main()) is False
    assert sql(url, "SELECT quantity FROM stock") == [(3,)]


def test_a_race_with_a_serializable_writer_loses_no_update(service, url):
    def correct(statements):
        assert any(text.startswith("UPDATE") for text, _ in statements)
        sql(url, "BEGIN ISOLATION LEVEL SERIALIZABLE; UPDATE stock SET quantity = 10; COMMIT")

    async def main():
        async with opened(service, created_stock(url)) as connection:
            sql(url, RESET)
            Interrupter(connection).at(3, correct)
            return await connection.call("reserve", ("lamp", "o2", 2))

    assert asyncio.run(main()) is True
    assert sql(url, "SELECT quantity FROM stock") == [(8,)]


def test_a_row_that_the_caller_has_locked_holds_up_no_other_call(service, url, monkeypatch):
    async def main():
        async with opened(service, created_stock(url)) as connection:
            sql(url, RESET)
            with closing(application(url)) as caller, caller.transaction():
                caller.execute("UPDATE stock SET quantity = 10")
                monkeypatch.setattr(mapped, "LOCK_PATIENCE", 0)
                with pytest.raises(Unknown, match=r"locked.*ATOMIC_REQUESTS"):
                    await connection.call("reserve", ("lamp", "o2", 2))
                monkeypatch.setattr(mapped, "LOCK_PATIENCE", 600)
                waiting = asyncio.create_task(connection.call("reserve", ("lamp", "o2", 2)))
                await asyncio.sleep(0)
                assert await connection.call("confirm", ("o1",))
                assert not waiting.done()
            assert await waiting

    asyncio.run(main())
    assert sql(url, "SELECT quantity FROM stock") == [(8,)]


def test_many_calls_for_a_locked_row_wait_for_it_only_once(service, url, monkeypatch):
    async def main():
        async with opened(service, created_stock(url)) as connection:
            sql(url, RESET)
            database = connection._inner._database
            run = database.run

            def noting(statements):
                waits.extend(text for text, _ in statements if "'50ms'" in text)
                return run(statements)

            database.run = noting
            with closing(application(url)) as caller, caller.transaction():
                caller.execute("UPDATE stock SET quantity = 10")
                calls = (connection.call("restock", ("lamp", f"d{n}", 1)) for n in range(20))
                waiting = asyncio.gather(*calls)
                await asyncio.sleep(0)
                assert await connection.call("confirm", ("o1",))
            await waiting

    waits = []
    monkeypatch.setattr(mapped, "LOCK_PATIENCE", 600)
    monkeypatch.setattr(mapped, "_IMPATIENCE", 600)
    asyncio.run(main())
    assert len(waits) == 1
    assert sql(url, "SELECT quantity FROM stock") == [(30,)]


def test_a_deadlock_with_the_application_does_not_end_its_transaction(service, url, monkeypatch):
    """`release` writes the hold and then the stock, and the application does the opposite."""

    def other_order(other):
        wait_until(lambda: sql(url, "SELECT 1 FROM pg_locks WHERE NOT granted"))
        other.execute("UPDATE holds SET quantity = 2")

    async def main():
        async with opened(service, created_stock(url)) as connection:
            sql(url, RESET)
            with closing(application(url)) as other, other.transaction():
                other.execute("SET LOCAL deadlock_timeout = '5s'")
                other.execute("UPDATE stock SET quantity = 10")
                release = asyncio.create_task(connection.call("release", ("o1",)))
                await asyncio.to_thread(other_order, other)
            assert await release

    # Only the application looks for the deadlock, so the server would end its transaction.
    sql(url, f"ALTER DATABASE {url.rpartition('/')[2]} SET deadlock_timeout = '600s'")
    monkeypatch.setattr(mapped, "LOCK_PATIENCE", 600)
    asyncio.run(main())
    assert sql(url, "SELECT quantity FROM stock") == [(12,)]


def check_adapter(url, rounds, **environment):
    created_stock(url)
    sql(url, "INSERT INTO shipments VALUES ('old', 4)")
    place = "tables:tests.services.mapped.stock_place:store"
    command = [sys.executable, "-m", "accordant", "check-adapter", module_file("stock"), "Store"]
    done = subprocess.run(
        [*command, place, "--rounds", str(rounds), "--stall", "0.01", "--json"],
        env=os.environ | {"STOCK_URL": url} | environment,
        cwd=ROOT,
        capture_output=True,
        text=True,
        timeout=900,
    )
    assert done.stdout, done.stderr
    return json.loads(done.stdout)


@pytest.mark.slow
def test_check_adapter_passes_a_mapped_service_with_all_its_techniques(url):
    report = check_adapter(url, 6)
    assert (report["status"], report["processes"]) == ("no violation", 2), report
    assert min(report["held"], report["cut"]) > 10
    assert sorted(report["compared"]) == ["deliveries", "holds", "shipments", "stock"]
    assert not report["untried"].keys() & {"faults", "processes", "state"}


@pytest.mark.slow
def test_check_adapter_passes_a_mapped_service_on_sqlite(tmp_path):
    report = check_adapter(f"sqlite:///{tmp_path}/app.db", 6)
    assert (report["status"], report["processes"]) == ("no violation", 2), report


@pytest.mark.slow
def test_check_adapter_fails_a_mapped_service_at_read_committed(url):
    assert check_adapter(url, 20, LOWERED="yes")["status"] == "violation"
