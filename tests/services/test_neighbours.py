"""A node neither holds up the other clients of PostgreSQL, nor fills its log or its statistics."""

import asyncio
import re
import time
from contextlib import AsyncExitStack, asynccontextmanager, closing, suppress

import pytest
from accordant_runtime.services.connection import ServiceError, Unknown
from accordant_runtime.services.engines import overlaps, postgresql
from accordant_runtime.services.engines.postgresql_script import CHECK
from accordant_runtime.services.sql.transaction import Conflict

from tests.servers.postgresql import PgBouncer, PostgreSQL, shared, wait_until
from tests.services.test_databases import (
    Gate,
    call,
    created,
    of_text,
    opened,
    released,
    sql,
)
from tests.services.test_indexes import identity_of
from tests.services.test_overlaps import HOUR, QUEUE, overtaken, workers
from tests.services.test_postgresql import settings_at_commit

pytestmark = pytest.mark.ci

KEYS = """protocol Keys
opaque Key
request Go(key: Key)
service Store:
    keys: set Key
    operation add(key: Key): keys += key
    operation has(key: Key): bool = key in keys
role Client:
    async on request Go(key):
        await Store.add(key)
        await Store.has(key)
"""


@asynccontextmanager
async def pausing_relay(port, armed, paused, before=rb"COMMIT\b"):
    """Yield a port that leads to another.

    Once `armed`, a client pauses `before` the bytes that match a pattern, or its group.
    """

    async def forward(reader, writer, *, may_pause):
        with suppress(ConnectionError):
            while data := await reader.read(1 << 20):
                if may_pause and armed.is_set() and (rest := re.search(before, data)):
                    writer.write(data[: rest.start(rest.lastindex or 0)])
                    paused.set()
                    return
                writer.write(data)

    async def serve(reader, writer):
        answers, server = await asyncio.open_connection("127.0.0.1", port)
        try:
            await asyncio.gather(
                forward(reader, server, may_pause=True), forward(answers, writer, may_pause=False)
            )
        finally:
            server.close()
            writer.close()

    async with await asyncio.start_server(serve, "127.0.0.1", 0) as relay:
        yield relay.sockets[0].getsockname()[1]


def test_a_client_that_pauses_in_the_middle_of_a_commit_loses_its_locks():
    server = shared()
    url = server.database()
    hasty = "?options=-c%20idle_in_transaction_session_timeout%3D1000"

    async def main():
        armed = asyncio.Event()
        paused = asyncio.Event()
        async with pausing_relay(server.port, armed, paused) as port:
            relayed = server.url(url.rpartition("/")[2], port=port) + hasty
            async with opened(of_text(), relayed) as one, opened(of_text(), url) as other:
                assert await one.call("add", ()) == 1
                armed.set()
                added = asyncio.ensure_future(one.call("add", ()))
                await paused.wait()
                with pytest.raises(Unknown, match=r"idle-in-transaction|closed"):
                    await added
                assert await other.call("add", ()) == 2

    asyncio.run(main())


@pytest.mark.slow
@pytest.mark.parametrize("pooled", [False, True], ids=["direct", "pooled"])
@pytest.mark.parametrize("operation", ["has", "add"], ids=["read", "commit"])
def test_so_does_one_that_pauses_in_the_middle_of_a_large_value(pooled, operation):
    """A key is read by its hash, so only many keys make a read large."""
    url = shared().database()
    hasty = "?options=-c%20idle_in_transaction_session_timeout%3D1000"
    keys = ["x" * 100_000] if operation == "add" else [f"{number:060}" for number in range(120)]

    async def main(target):
        armed = asyncio.Event()
        paused = asyncio.Event()
        middle = b"x{100}" if operation == "add" else rb'(?<=\\" ",)"\\"0{57}100'
        async with pausing_relay(target, armed, paused, middle) as port:
            relayed = shared().url(url.rpartition("/")[2], port=port) + hasty
            async with opened(of_text(KEYS), relayed) as one:
                await one.call(operation, ("first",))
                gate = Gate(one)  # so that the calls share a transaction
                first = asyncio.ensure_future(one.call("add", ("other",)))
                await gate.wait()
                calls = asyncio.gather(*(one.call(operation, (key,)) for key in keys))
                await asyncio.sleep(0)
                armed.set()
                gate.open.set()
                await first
                await paused.wait()
                armed.clear()
                with suppress(Unknown):
                    await calls

    before = ended_sessions()
    with PgBouncer(shared(), ignore_startup_parameters="options") as pooler:
        asyncio.run(main(pooler.port if pooled else shared().port))
    assert ended_sessions() > before


def ended_sessions():
    return (shared().directory / "log").read_text().count("idle-in-transaction timeout")


@pytest.mark.slow
@pytest.mark.parametrize("pooled", [False, True], ids=["direct", "pooled"])
def test_a_node_that_waits_ends_a_session_that_has_stopped_inside_a_pipeline(pooled):
    """No timeout of the server applies before a pipeline's last message, `Sync`."""
    server = shared()
    url = server.database()
    hasty = "?options=-c%20idle_in_transaction_session_timeout%3D1000%20-c%20lock_timeout%3D300"

    async def main(target):
        armed = asyncio.Event()
        paused = asyncio.Event()
        async with pausing_relay(target, armed, paused, rb"(?s)LOCK .*(S\0\0\0\x04)\Z") as port:
            relayed = server.url(url.rpartition("/")[2], port=port)
            async with opened(of_text(), relayed) as one, opened(of_text(), url + hasty) as other:
                other._way = lambda *_, **__: overlaps.Way.ALONE
                armed.set()
                added = asyncio.ensure_future(one.call("add", ()))
                await paused.wait()
                armed.clear()
                await asyncio.to_thread(wait_until, lambda: sql(url, HOLDERS))
                assert await other.call("add", ()) == 1
                assert await added == 2

    with PgBouncer(server) as pooler:
        asyncio.run(main(pooler.port if pooled else server.port))


HOLDERS = "SELECT 1 FROM pg_locks WHERE relation = 'tally__store'::regclass"


@pytest.fixture(scope="module")
def observed():
    """A server that keeps statistics of all statements, also of those inside a block."""
    settings = {"shared_preload_libraries": "pg_stat_statements", "pg_stat_statements.track": "all"}
    with PostgreSQL(**settings) as server:
        yield server


@pytest.mark.slow(but=["pooled"])
@pytest.mark.parametrize("pooled", [False, True], ids=["direct", "pooled"])
def test_statistics_and_prepared_statements_have_no_values(observed, pooled):
    direct = observed.database()
    sql(direct, "CREATE EXTENSION pg_stat_statements")

    def texts():
        return {text for (text,) in sql(direct, "SELECT query FROM pg_stat_statements")}

    async def work(connection, first):
        for job in range(first, first + 5):
            await connection.call("add", (0, job, -job))
            await asyncio.gather(
                connection.call("add", (0, job + 10, -job)), connection.call("claim", (0, HOUR))
            )
            await connection.call("overdue", (0,))
            await connection.call("finish", (0, job))

    async def main(url):
        async with opened(of_text(QUEUE), url) as connection:
            await work(connection, 7_654_321_000)
            before = texts()
            await work(connection, 7_654_321_100)
            after = texts()
            assert len(after - before) < 10  # a few statements are sent only now and then
            query = "SELECT statement FROM pg_prepared_statements"
            [prepared] = await connection._ask(lambda: connection._database.run([(query, ())]))
            assert bool(prepared) != pooled
            assert not [text for text in (*after, *prepared) if "7654321" in str(text)]

    with PgBouncer(observed) as pooler:
        asyncio.run(main(pooler.url(direct) if pooled else direct))


@pytest.mark.slow
@pytest.mark.parametrize("pooled", [False, True], ids=["direct", "pooled"])
def test_a_commit_that_fails_logs_no_value(pooled):
    direct = shared().database()
    refuse = """CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql
        AS $$ BEGIN RAISE 'the disk is full'; END $$;
        CREATE TRIGGER refuse BEFORE INSERT ON keys__store__keys EXECUTE FUNCTION refuse()"""

    async def main(url):
        async with opened(of_text(KEYS), url) as connection:
            sql(direct, refuse)
            with pytest.raises(Unknown, match="the disk is full"):
                await connection.call("add", ("confidential",))

    with PgBouncer(shared()) as pooler:
        asyncio.run(main(pooler.url(direct) if pooled else direct))
    assert "the disk is full" in errors_in_log()[-1]
    assert "confidential" not in (shared().directory / "log").read_text()


def errors_in_log():
    lines = (shared().directory / "log").read_text().splitlines()
    return [line for line in lines if " ERROR: " in line]


def as_user(name, password):
    """Return the URL of a new database, for a new superuser."""
    server = shared()
    server.sql(f"CREATE ROLE {name} LOGIN SUPERUSER PASSWORD '{password}'")
    return server.url(server.database().rpartition("/")[2], user=name, password=password)


@pytest.mark.slow
@pytest.mark.parametrize("password", ["accordant", "transaction"])
def test_an_overlap_and_a_missed_turn_are_repeated_without_an_error(password):
    url = as_user(f"knows_{password}", password)
    before = errors_in_log()

    async def main():
        async with workers(url=url) as (one, other):
            for connection in (one, other):  # as after a conflict
                connection._turns.next(again=False, changing={"claim"})
                connection._turns.next(again=True, changing={"claim"})
            return await overtaken(one, ("claim", (0, HOUR)), other.call("claim", (0, HOUR)))

    assert asyncio.run(main()) == (2, 1, True)
    assert errors_in_log() == before


@pytest.mark.slow
@pytest.mark.parametrize("earlier", [False, True])
def test_nor_does_a_write_to_a_row_that_has_changed_log_an_error(earlier):
    url = created(of_text(), earlier=earlier)
    before = errors_in_log()

    async def main():
        async with opened(of_text(), url) as one, opened(of_text(), url) as other:
            return await overtaken(one, ("add", ()), other.call("add", ()))

    assert asyncio.run(main()) == (2, 1, True)
    assert errors_in_log() == before


@pytest.mark.slow
@pytest.mark.parametrize("pooled", [False, True], ids=["direct", "pooled"])
def test_a_service_without_indexes_and_now_logs_no_conflict(pooled):
    """At SERIALIZABLE, whether these calls log an error depends on their timing."""
    direct = shared().database()
    before = errors_in_log()

    async def work(connection):
        operations = ("add", "go_left", "go_right") * 5
        return [await connection.call(name, ()) for name in operations]

    async def main(url):
        async with AsyncExitStack() as stack:
            nodes = [await stack.enter_async_context(opened(of_text(), url)) for _ in range(4)]
            assert await settings_at_commit(nodes[0], "transaction_isolation") == ["read committed"]
            await overtaken(nodes[0], ("go_left", ()), nodes[1].call("go_right", ()))
            results = await asyncio.gather(*map(work, nodes))
            assert sorted(n for some in results for n in some[::3]) == list(range(2, 22))
            state = (await nodes[0].state()).code
            assert (state.left, state.right) == (False, True)

    with PgBouncer(shared()) as pooler:
        asyncio.run(main(pooler.url(direct) if pooled else direct))
    assert errors_in_log() == before


def compares(url):
    return "indexes" in identity_of(url, "tally__store")


@pytest.mark.slow
def test_the_first_node_that_opens_an_earlier_database_turns_the_comparison_on():
    url = created(of_text(), earlier=True)
    assert not compares(url)
    assert call(of_text(), url, "add") == 1
    assert compares(url)


def test_running_nodes_stay_serializable_while_another_turns_the_comparison_on():
    url = created(of_text(), earlier=True)
    waiting = "SELECT 1 FROM pg_locks WHERE NOT granted"

    async def main():
        async with AsyncExitStack() as stack:
            with released(earlier=True):
                one = await stack.enter_async_context(opened(of_text(), url))
                other = await stack.enter_async_context(opened(of_text(), url))
            gate = Gate(one)
            first = asyncio.ensure_future(one.call("add", ()))
            await gate.wait()
            changed = asyncio.ensure_future(stack.enter_async_context(opened(of_text(), url)))
            await asyncio.to_thread(wait_until, lambda: sql(url, waiting))
            gate.open.set()
            await asyncio.gather(first, changed)
            assert compares(url)
            before = errors_in_log()
            await one.call("add", ())  # `other` still expects the earlier format
            *_, repeated = await overtaken(one, ("go_left", ()), other.call("go_right", ()))
            state = (await one.state()).code
            assert (state.total, state.left, state.right, repeated) == (2, False, True, True)
            assert errors_in_log() == before

    asyncio.run(main())


@pytest.mark.parametrize("earlier", ["SELECT n FROM t FOR UPDATE", "INSERT INTO t VALUES (2)"])
def test_a_conflict_leaves_no_write_of_any_round_trip(earlier):
    url = shared().database()
    sql(url, "CREATE TABLE t AS SELECT 1 AS n")
    before = errors_in_log()
    with closing(postgresql.open_database(url, ["t"])) as database:
        database.run([("BEGIN", ()), (earlier, ())])
        with pytest.raises(Conflict, match="overlapped"):
            database.run([("INSERT INTO t VALUES (3)", ()), (f"{CHECK} true", ()), ("COMMIT", ())])
        database.rollback()
    assert sql(url, "SELECT n FROM t") == [(1,)]
    assert (errors_in_log() == before) == earlier.startswith("SELECT")


def test_a_message_does_not_show_where_the_password_occurs_in_it():
    url = as_user("weak", "shop").rpartition("/")[0] + "/shop_typo"
    with pytest.raises(ServiceError, match='database "shop_typo" does not exist'):
        call(of_text(), url, "add")


@pytest.mark.slow
@pytest.mark.parametrize("pooled", [False, True], ids=["direct", "pooled"])
def test_no_value_is_taken_for_sql(pooled):
    keys = ["$q0$", "$q0", "$q0$; SELECT 1 / 0; --", "$1", "$schema", "$literal", "'", "\\'"]

    async def main(url):
        async with opened(of_text(KEYS), url) as connection:
            for key in keys:
                await connection.call("add", (key,))
                assert await connection.call("has", (key,))
            assert sql(url, "SELECT count(*) FROM keys__store__keys") == [(len(keys),)]

    with PgBouncer(shared()) as pooler:
        url = shared().database()
        asyncio.run(main(pooler.url(url) if pooled else url))


@pytest.mark.slow
def test_a_slow_operation_that_has_conflicted_locks_the_service_while_it_is_slow(monkeypatch):
    monkeypatch.setattr(overlaps, "_SLOW", 0.01)
    service = of_text(QUEUE)
    run = service.run

    def slowly(code, operation, *arguments, **options):
        time.sleep(0.02 if operation == "overdue" else 0)
        return run(code, operation, *arguments, **options)

    monkeypatch.setattr(service, "run", slowly)

    async def main():
        async with workers() as (one, other):
            begin = one._begin
            ways = []

            def noting(reads, own, way, **options):
                ways.append(way)
                return begin(reads, own, way, **options)

            one._begin = noting
            await overtaken(one, ("overdue", (0,)), other.call("finish", (0, 1)))
            assert await one.call("overdue", (0,)) == 2
            monkeypatch.setattr(overlaps, "_SLOW", 1000)
            await one.call("overdue", (0,))
            await one.call("overdue", (0,))
            return [way is overlaps.Way.ALONE for way in ways]

    assert asyncio.run(main()) == [False, True, True, True, False]
