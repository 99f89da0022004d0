"""Requests that are submitted in the application's transaction."""

import asyncio
import json
import sqlite3
import subprocess
import sys
from contextlib import asynccontextmanager, closing, contextmanager, suppress
from decimal import Decimal

import psycopg
import pytest
from accordant_runtime import ConfigError, HostError, RequestError, ServiceError, start
from accordant_runtime.host.calls import submissions
from accordant_runtime.services.sql.submission_table import Release, Round, SubmissionTable
from accordant_runtime.services.sql.transaction import Failure

from tests.compiling import ROOT
from tests.embedding.tallies import PATIENCE, Store, front, line_of, logged, tally, until
from tests.manual import block, blocks
from tests.servers import postgresql

TABLE = "tally__front__requests"
KINDS = ["sqlite", pytest.param("postgresql", marks=pytest.mark.ci)]


class Database:
    def __init__(self, kind, directory):
        self.kind = kind
        self.path = directory / "app.db"
        self.url = f"sqlite:///{self.path}"
        if kind == "postgresql":
            self.url = postgresql.shared().database()

    @contextmanager
    def transaction(self):
        if self.kind == "postgresql":
            with psycopg.connect(self.url) as connection:
                yield connection
        else:
            with closing(sqlite3.connect(self.path, timeout=PATIENCE)) as connection, connection:
                yield connection

    def sql(self, text):
        with self.transaction() as connection:
            cursor = connection.execute(text)
            return cursor.fetchall() if cursor.description else []

    def rows(self, columns="id"):
        return self.sql(f"SELECT {columns} FROM {TABLE} ORDER BY id")

    def submit(self, node, *requests):
        with self.transaction() as connection:
            for request in requests:
                node.submit(request, connection)

    def front(self, store, **options):
        return front(store, **{"submissions": self.url, "submission_delay": 0, **options})


@pytest.fixture(autouse=True)
def _quick_polls(monkeypatch):
    monkeypatch.setattr(submissions, "POLL", 0.01)


@pytest.fixture(params=KINDS)
def database(request, tmp_path):
    return Database(request.param, tmp_path)


@pytest.fixture
def sqlite(tmp_path):
    return Database("sqlite", tmp_path)


def test_only_a_committed_request_runs_and_its_row_stays_until_its_task_ends(database):
    module = tally()

    async def main():
        store = Store()
        async with database.front(store) as node:
            with suppress(KeyError), database.transaction() as connection:
                node.submit(module.Add("rolled back"), connection)
                raise KeyError
            key = {"price": Decimal("1.50"), "note": "%s \0 \ud7ff"}
            database.submit(node, module.Add(key, 2))
            for attempt in (1, 2):
                called = await store.next()
                assert (called.key, called.amount) == (key, 2)
                assert database.rows("attempts") == [(attempt,)]
                if attempt == 1:
                    called.answer.set_exception(OSError())
            [(error,)] = database.rows("error")
            assert error.startswith("the outcome of Store.add at ")
            assert f":{line_of('Store.add(key, amount)')} is unknown" in error
            called.answer.set_result(2)
            await until(lambda: not database.rows())
            assert store.calls.empty()

    asyncio.run(main())


def test_a_caught_unknown_outcome_is_a_normal_end(sqlite):
    async def main():
        store = Store()
        async with sqlite.front(store) as node:
            sqlite.submit(node, tally().Try("k"))
            (await store.next()).answer.set_exception(OSError())
            await until(lambda: not sqlite.rows())

    asyncio.run(main())


def test_a_module_that_does_not_say_what_is_caught_loses_nothing(sqlite, monkeypatch):
    monkeypatch.delattr(tally(), "CAUGHT_CALLS")

    async def main():
        store = Store()
        async with sqlite.front(store) as node:
            sqlite.submit(node, tally().Try("k"))
            (await store.next()).answer.set_exception(OSError())
            (await store.next()).answer.set_result(1)
            await until(lambda: not sqlite.rows())

    asyncio.run(main())


@pytest.mark.ci
def test_another_node_takes_over_after_a_crash(database):
    async def main():
        store = Store()
        async with database.front(store, submission_lease=0.2) as node:
            database.submit(node, tally().Add("k"))
            await store.next()
            node.host.kill()
        assert database.rows("claim") != [(None,)]
        async with database.front(store):
            (await store.next()).answer.set_result(1)
            await until(lambda: not database.rows())

    asyncio.run(main())


@pytest.mark.ci
def test_a_long_task_keeps_its_claim_and_a_stop_returns_it(database):
    async def main():
        store = Store()
        async with database.front(store, submission_lease=1) as node:
            database.submit(node, tally().Add("k"))
            await store.next()
            claimed = database.rows("due")
            await until(lambda: database.rows("due") > claimed)
            assert database.rows("attempts") == [(1,)]
        assert database.rows("attempts, claim") == [(0, None)]

    asyncio.run(main())


def test_equal_keys_take_turns_and_each_request_runs(sqlite):
    async def main():
        store = Store()
        async with sqlite.front(store) as node:
            await node.request(tally().Add("k", 1))
            sqlite.submit(node, tally().Add("k", 2), tally().Add("k", 3))
            await until(lambda: node.health().queued == 2)
            amounts = []
            for _ in range(3):
                called = await store.next()
                amounts.append(called.amount)
                called.answer.set_result(0)
            assert sorted(amounts) == [1, 2, 3]
            await until(lambda: not sqlite.rows())

    asyncio.run(main())


def test_a_request_that_no_handler_takes_is_tried_again(sqlite):
    async def main():
        async with sqlite.front(Store(), submission_attempts=10**6) as node:
            sqlite.submit(node, tally().Enter("k"))
            await until(lambda: sqlite.rows("error") == [("no handler's condition holds",)])
            await node.request(tally().Open())
            assert await anext(node.outputs()) == tally().Entered("k")
            await until(lambda: not sqlite.rows())

    asyncio.run(main())


def test_a_request_that_keeps_failing_is_set_aside_and_can_be_revived(database, capsys):
    async def main():
        store = Store()
        async with database.front(store, submission_attempts=2, log_level="warning") as node:
            database.submit(node, tally().Add("secret"))
            for _ in range(2):
                (await store.next()).answer.set_exception(OSError())
            await until(lambda: node.health().set_aside == 1)
            assert 'accordant_submitted_requests{state="set_aside"} 1.0' in node.metrics()
            [entry] = logged(capsys, "submitted request set aside")
            assert (entry["request"], entry["id"], entry["attempt"]) == ("Add", 1, 2)
            assert "secret" not in json.dumps(entry)
            assert store.calls.empty()
            database.sql(f"UPDATE {TABLE} {entry['advice'].partition(': ')[2]}")
            (await store.next()).answer.set_result(1)
            await until(lambda: not database.rows())

    asyncio.run(main())


@pytest.mark.ci
def test_a_request_that_ends_its_nodes_is_set_aside(sqlite):
    async def main():
        store = Store()
        options = {"submission_attempts": 1, "submission_lease": 0.1}
        async with sqlite.front(store, **options) as node:
            sqlite.submit(node, tally().Add("k"))
            await store.next()
            node.host.fail(MemoryError())
            with pytest.raises(HostError):
                await node.wait()
        async with sqlite.front(store, **options) as node:
            await until(lambda: node.health().set_aside == 1)
        assert store.calls.empty()

    asyncio.run(main())


def test_tasks_that_never_end_do_not_hold_up_others(sqlite, monkeypatch):
    monkeypatch.setattr(submissions, "_AT_ONCE", 1)
    monkeypatch.setattr(submissions, "_SLOW", 0.05)

    async def main():
        store = Store()
        async with sqlite.front(store) as node:
            sqlite.submit(node, tally().Insist("stuck"), tally().Add("next"))
            assert {(await store.next()).key, (await store.next()).key} == {"stuck", "next"}

    asyncio.run(main())


def test_requests_that_wait_take_no_places_of_another_class(database, monkeypatch):
    monkeypatch.setattr(submissions, "_AT_ONCE", 2)
    monkeypatch.setattr(submissions, "_SLOW", 10 * PATIENCE)

    async def main():
        store = Store()
        async with database.front(store) as node:
            database.submit(node, *(tally().Insist(f"stuck {n}") for n in range(20)))
            stuck = [await store.next() for _ in range(2)]
            database.submit(node, tally().Add("next"))
            assert (await store.next()).key == "next"
            assert len([claim for (claim,) in database.rows("claim") if claim]) == len(stuck) + 1

    asyncio.run(main())


def test_requests_that_wait_for_a_failing_service_leave_their_places(sqlite, monkeypatch):
    monkeypatch.setattr(submissions, "_AT_ONCE", 1)
    monkeypatch.setattr(submissions, "_SLOW", 10 * PATIENCE)

    async def main():
        store = Store()
        async with sqlite.front(store) as node:
            sqlite.submit(node, *(tally().Insist(key) for key in "abc"))
            (await store.next()).answer.set_exception(ConnectionError())
            assert {(await store.next()).key for _ in range(3)} == set("abc")

    asyncio.run(main())


def test_other_programs_insert_rows_and_bad_ones_hold_up_nothing(database, capsys):
    bad = {
        "'Nothing', '{}'": "no request is called 'Nothing'",
        "'Front.Store.add.answered', '{}'": "no request is called",
        "'Add', 'secret'": "`fields` is not JSON",
        "'Add', '[\"secret\"]'": "should be a JSON object",
        "'Add', '{}'": "needs the field `key`",
        "'Add', '{\"key\": null}'": "",
        """'Add', '{"key": "k", "amount": "secret"}'""": "`amount` of `Add`",
        """'Add', '{"key": "k", "newer": 1}'""": "has no field 'newer'",
    }
    if database.kind == "sqlite":
        bad["'Add', CAST(x'ff' AS text)"] = "`fields` is not JSON"

    async def main():
        store = Store()
        async with database.front(store, submission_attempts=1, log_level="warning") as node:
            for values in (*bad, """'Add', '{"key": "good"}'"""):
                database.sql(f"INSERT INTO {TABLE} (request, fields) VALUES ({values})")
            called = await store.next()
            assert (called.key, called.amount) == ("good", 1)
            await until(
                lambda: len(database.sql(f"SELECT 1 FROM {TABLE} WHERE error <> ''")) == len(bad)
            )
            assert node.health().ok
        for (error,), expected in zip(database.rows("error"), bad.values(), strict=False):
            assert expected in error
        assert "secret" not in capsys.readouterr().err

    asyncio.run(main())


def test_no_error_in_decoding_a_row_ends_the_node(database, monkeypatch):
    def from_row(codec, name, fields):
        raise OverflowError("before \0 after" + "x" * 10_000)

    monkeypatch.setattr(submissions.SubmissionCodec, "from_row", from_row)

    async def main():
        async with database.front(Store(), submission_attempts=1) as node:
            database.submit(node, tally().Add("k"))
            await until(lambda: node.health().set_aside == 1)

    asyncio.run(main())
    [(error,)] = database.rows("error")
    assert r"before \x00 after" in error
    assert len(error) < 2000


def test_a_round_does_not_read_a_whole_backlog_and_reaches_suspects(sqlite, tmp_path):
    with closing(SubmissionTable(TABLE, sqlite.url, tmp_path)) as table:
        table.open()
        sqlite.sql(
            "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5000) "
            f"INSERT INTO {TABLE} (request, due) SELECT 'waiting', 2 FROM n"
        )
        instructions = []
        table._database._file.connection.set_progress_handler(lambda: instructions.append(1), 1)
        work = Round((), (), (), 60, 2, True)
        assert len(table.exchange(work)) == 2
        assert 0 < len(instructions) < 5000
        sqlite.sql(f"INSERT INTO {TABLE} (request, due, attempts, claim) VALUES ('old', 1, 3, 'x')")
        assert [claim.request for claim in table.exchange(work)] == ["waiting", "waiting", "old"]


def test_a_table_that_another_node_has_made_anew_is_refused(sqlite, tmp_path, monkeypatch):
    monkeypatch.setattr(submissions, "_COUNT_EVERY", 0.01)

    async def main():
        store = Store()
        async with sqlite.front(store) as node:
            old = node.host.submissions.target
            [(create,)] = sqlite.sql(f"SELECT sql FROM sqlite_master WHERE name = '{TABLE}'")
            with sqlite.transaction() as connection:
                create = create.replace(old.instance, "a" * 16)
                connection.executescript(f"BEGIN IMMEDIATE; DROP TABLE {TABLE}; {create}; COMMIT")
            with pytest.raises(HostError, match=r"its database has the instance a{16}"):
                await asyncio.wait_for(node.wait(), PATIENCE)
            with pytest.raises(RequestError, match="nothing was submitted"):
                sqlite.submit(node, tally().Add("k"))

    asyncio.run(main())


def test_an_old_claim_changes_no_row(database, tmp_path):
    """SQLite gives the new row the id of the deleted one."""

    def exchange(finished=(), released=(), wanted=0):
        return table.exchange(Round(finished, released, (), 0, wanted, False))

    with closing(SubmissionTable(TABLE, database.url, tmp_path)) as table:
        table.open()
        database.sql(f"INSERT INTO {TABLE} (request) VALUES ('first')")
        [expired] = exchange(wanted=1)
        [current] = exchange(wanted=1)
        exchange(finished=[current])
        database.sql(f"INSERT INTO {TABLE} (request) VALUES ('second')")
        exchange(finished=[expired, current], released=[Release(expired, "late", 0, True)])
        assert database.rows("request, error") == [("second", None)]


def test_the_node_outlasts_a_failure_of_the_table(sqlite, monkeypatch):
    exchange = SubmissionTable.exchange
    failing = []

    def unreliable(table, work):
        if failing:
            raise Failure("the disk is away")
        return exchange(table, work)

    monkeypatch.setattr(SubmissionTable, "exchange", unreliable)

    async def main():
        store = Store()
        async with sqlite.front(store) as node:
            sqlite.submit(node, tally().Add("k"))
            called = await store.next()
            failing.append(True)
            await until(lambda: not node.health())
            assert "the disk is away" in node.health().problems[0]
            called.answer.set_result(1)
            await until(lambda: not node.health().tasks)
            failing.clear()
            await until(lambda: node.health() and not sqlite.rows())
            assert store.calls.empty()

    asyncio.run(main())


def test_a_connection_to_another_database_is_refused(database, tmp_path):
    (tmp_path / "other").mkdir()
    other = Database(database.kind, tmp_path / "other")

    async def main():
        async with database.front(Store()) as node:
            with pytest.raises(RequestError, match="does not have this node's table"):
                other.submit(node, tally().Add("k"))
            async with other.front(Store()):
                pass
            with pytest.raises(RequestError, match="does not have this node's table"):
                other.submit(node, tally().Add("k"))

    asyncio.run(main())


def test_mistakes(sqlite, tmp_path):
    async def main():
        async with sqlite.front(Store()) as node:
            with pytest.raises(RequestError, match="`str` has no transaction"):
                node.submit(tally().Add("k"), sqlite.url)
            with pytest.raises(RequestError, match="is not a request"):
                sqlite.submit(node, tally().Added("k", 1))
            with pytest.raises(RequestError):
                sqlite.submit(node, tally().Add("k", "one"))
        async with front(Store()) as node:
            with pytest.raises(RequestError, match=r"HostOptions\(submissions=URL\)"):
                sqlite.submit(node, tally().Add("k"))
        with pytest.raises(ConfigError, match="give the URL"):
            await front(Store(), submissions="s3://bucket").__aenter__()
        with pytest.raises(ServiceError, match="the table of submitted requests"):
            await front(Store(), submissions=f"sqlite:///{tmp_path}/no/such.db").__aenter__()
        assert not sqlite.rows()

    asyncio.run(main())


def test_a_named_node_uses_the_database_of_its_service(sqlite, tmp_path):
    module = tally()
    services = {"Store": sqlite.url}
    with start(module, "f1", data=tmp_path / "f1", role="Front", services=services) as node:
        sqlite.submit(node, module.Add("k", 7))
        assert next(node.outputs(timeout=PATIENCE)) == module.Added("k", 7)


@pytest.mark.slow
def test_an_open_transaction_holds_up_neither_the_service_nor_later_requests(tmp_path):
    module = tally()
    database = Database("postgresql", tmp_path)
    with start(module, role="Front", services={"Store": database.url}) as node:
        outputs = node.outputs(timeout=PATIENCE)
        with database.transaction() as slow:
            node.submit(module.Add("first", 1), slow)
            locks = "SELECT relation::regclass::text FROM pg_locks WHERE pid = pg_backend_pid()"
            ours = {name for (name,) in slow.execute(locks) if name and "tally" in name}
            assert all(name.startswith(TABLE) for name in ours)
            assert ours
            database.submit(node, module.Add("second", 2))
            assert next(outputs).key == "second"
            with start(module, role="Front", services={"Store": database.url}):
                pass
        assert next(outputs).key == "first"


@pytest.mark.ci
def test_a_user_who_cannot_create_the_table_still_starts(tmp_path):
    module = tally()
    database = Database("postgresql", tmp_path)
    with start(module, role="Sweeper", services={"Store": database.url}):
        pass
    name = database.url.rpartition("/")[2]
    database.sql(f"CREATE ROLE user_{name} LOGIN PASSWORD 'x'")
    database.sql(f"GRANT ALL ON ALL TABLES IN SCHEMA public TO user_{name}")
    url = postgresql.shared().url(name, user=f"user_{name}", password="x")
    with start(module, role="Front", services={"Store": url}) as node:
        assert node.call(module.Add("k"), module.Added, queue=True).total == 1
        with pytest.raises(RequestError, match="permission denied"):
            database.submit(node, module.Add("k"))


@pytest.mark.slow
def test_the_manual(tmp_path, monkeypatch, capsys):
    page = "docs/backend/web-applications.md"
    monkeypatch.chdir(tmp_path)
    names = {}
    exec(block(page, "python", "front.submit"), names)
    assert capsys.readouterr().out == "None\n"
    with closing(names["connection"]) as connection:
        for statement in blocks(page, "sql"):
            connection.executescript(statement)
        with start(names["jobs"], role="Front", services={"Database": "sqlite:///app.db"}) as node:
            assert any(queued.job == "order 19" for queued in node.outputs(timeout=PATIENCE))


# --- the libraries' connections ---


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["sqlite", "postgresql"])
def test_sqlalchemy(kind, tmp_path):
    import sqlalchemy
    from sqlalchemy import orm

    module = tally()
    database = Database(kind, tmp_path)
    engine = sqlalchemy.create_engine(database.url.replace("postgresql:", "postgresql+psycopg:"))
    with start(module, role="Front", services={"Store": database.url}) as node:
        outputs = node.outputs(timeout=PATIENCE)
        scoped = orm.scoped_session(orm.sessionmaker(engine))
        for make in (engine.connect, orm.sessionmaker(engine), lambda: scoped):
            with closing(make()) as connection:
                node.submit(module.Add("rolled back"), connection)
                connection.rollback()
                node.submit(module.Add("50% of :this"), connection)
                connection.commit()
            assert next(outputs).key == "50% of :this"
        with pytest.raises(RequestError, match="`Engine` has no transaction"):
            node.submit(module.Add("k"), engine)
    engine.dispose()


@pytest.mark.ci
def test_asynchronous_connections(tmp_path):
    from sqlalchemy.ext import asyncio as sqlalchemy

    module = tally()
    database = Database("postgresql", tmp_path)
    engine = sqlalchemy.create_async_engine(database.url.replace(":", "+psycopg:", 1))

    @asynccontextmanager
    async def of_psycopg():
        async with await psycopg.AsyncConnection.connect(database.url) as connection:
            yield connection

    async def main():
        store = Store()
        async with database.front(store) as node:
            for make in (of_psycopg, engine.connect, sqlalchemy.async_sessionmaker(engine)):
                async with make() as connection:
                    await node.submit(module.Add("rolled back"), connection)
                    await connection.rollback()
                    await node.submit(module.Add("committed"), connection)
                    await connection.commit()
                called = await store.next()
                assert called.key == "committed"
                called.answer.set_result(1)
            with database.transaction() as connection:
                await node.submit(module.Add("blocking"), connection)
            assert (await store.next()).key == "blocking"
        with database.front(Store()) as blocking:
            async with of_psycopg() as connection:
                with pytest.raises(RequestError, match="nothing was submitted"):
                    blocking.submit(module.Add("k"), connection)
        await engine.dispose()

    asyncio.run(main())


@pytest.fixture(scope="module")
def node_and_databases():
    """A node's database, an empty one, and one with a table of the same name."""
    ours, empty, namesake = (Database("postgresql", ROOT) for _ in range(3))
    with start(tally(), role="Front", services={"Store": namesake.url}):
        pass
    with start(tally(), role="Front", services={"Store": ours.url}) as node:
        yield node, node.outputs(timeout=PATIENCE), ours.url, (empty.url, namesake.url)


@asynccontextmanager
async def transaction_of(library, url):
    """Yield a connection whose transaction commits unless the block raises."""
    import asyncpg
    import psycopg2
    import sqlalchemy
    from sqlalchemy import orm
    from sqlalchemy.ext.asyncio import AsyncSession, async_scoped_session, create_async_engine

    match library.split():
        case ["psycopg2"]:
            with closing(psycopg2.connect(url)) as connection, connection:
                yield connection
        case ["psycopg", "raw"]:
            with psycopg.connect(url, cursor_factory=psycopg.RawCursor) as connection:
                yield connection
        case ["psycopg", "pipeline"]:
            with psycopg.connect(url) as connection, connection.pipeline():
                yield connection
        case ["psycopg", "async", "pipeline"]:
            connecting = psycopg.AsyncConnection.connect(url, cursor_factory=psycopg.AsyncRawCursor)
            async with await connecting as connection, connection.pipeline():
                yield connection
        case ["asyncpg"]:
            connection = await asyncpg.connect(url)
            try:
                async with connection.transaction():
                    yield connection
            finally:
                await connection.close()
        case ["asyncpg", "pool"]:
            pooling = asyncpg.create_pool(url, min_size=1)
            async with pooling as pool, pool.acquire() as connection, connection.transaction():
                yield connection
        case ["session", "asyncpg"]:
            engine = create_async_engine(
                url.replace(":", "+asyncpg:", 1), poolclass=sqlalchemy.NullPool
            )
            binds = {sqlalchemy.Table("orders", sqlalchemy.MetaData()): engine}
            scoped = async_scoped_session(lambda: AsyncSession(binds=binds), asyncio.current_task)
            async with scoped.begin():
                yield scoped
        case ["session", driver, *more]:
            urls = [*("sqlite://" for _ in more), url.replace(":", f"+{driver}:", 1)]
            engines = [sqlalchemy.create_engine(u, poolclass=sqlalchemy.NullPool) for u in urls]
            binds = {sqlalchemy.Table("t", sqlalchemy.MetaData()): engine for engine in engines}
            with orm.Session(binds=binds) as session, session.begin():
                yield session


@pytest.mark.ci
@pytest.mark.slow(but=["psycopg2", "session psycopg several"])
@pytest.mark.parametrize(
    "library",
    [
        *("psycopg2", "psycopg raw", "psycopg pipeline", "psycopg async pipeline"),
        *("asyncpg", "asyncpg pool"),
        *("session asyncpg", "session psycopg2", "session pg8000", "session psycopg several"),
    ],
)
def test_each_library_rolls_back_commits_and_notices_another_database(library, node_and_databases):
    node, outputs, ours, others = node_and_databases

    async def main():
        with suppress(KeyError):
            async with transaction_of(library, ours) as connection:
                await node.asubmit(tally().Add("rolled back"), connection)
                raise KeyError
        async with transaction_of(library, ours) as connection:
            await node.asubmit(tally().Add(f"50% of $1 by :{library}"), connection)
        for url in others:
            with pytest.raises(RequestError, match="does not have this node's table"):
                async with transaction_of(library, url) as connection:
                    await node.asubmit(tally().Add("lost"), connection)

    asyncio.run(main())
    assert next(outputs).key == f"50% of $1 by :{library}"


ORDERS = "CREATE TABLE orders (id integer PRIMARY KEY, instance text CHECK (instance = 'a'))"


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("table", ["orders", "missing", f"{TABLE}_log"])
def test_an_error_of_a_sessions_own_flush_is_left_as_it_is(database, table):
    import sqlalchemy
    from sqlalchemy import orm

    class Base(orm.DeclarativeBase):
        pass

    class Order(Base):
        __tablename__ = table
        id = sqlalchemy.Column(sqlalchemy.Integer, primary_key=True)
        instance = sqlalchemy.Column(sqlalchemy.Text)

    database.sql(ORDERS)
    url = database.url.replace("postgresql:", "postgresql+psycopg:")
    engine = sqlalchemy.create_engine(url, poolclass=sqlalchemy.NullPool)
    own = sqlalchemy.exc.IntegrityError if table == "orders" else sqlalchemy.exc.DatabaseError
    with database.front(Store()) as node, orm.Session(engine) as session:
        session.add(Order(id=1, instance=TABLE))

        def submit():
            node.submit(tally().Add("k"), session)

        with pytest.raises(own, match=table):
            submit()


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("library", ["psycopg pipeline", "psycopg async pipeline"])
def test_an_earlier_error_in_a_pipeline_is_left_as_it_is(library, node_and_databases):
    node, _, ours, _ = node_and_databases

    async def main():
        async with transaction_of(library, ours) as connection:
            for text in (
                ORDERS.replace("TABLE", "TEMPORARY TABLE"),
                # The pause keeps the error from arriving before `submit`.
                f"INSERT INTO orders SELECT 1, '{TABLE}' FROM pg_sleep(0.2)",
            ):
                sent = connection.execute(text)
                if "async" in library:
                    await sent
            await node.asubmit(tally().Add("lost"), connection)

    with pytest.raises(psycopg.errors.CheckViolation):
        asyncio.run(main())


def test_a_session_with_several_binds(sqlite, tmp_path):
    import sqlalchemy
    from sqlalchemy import orm

    def session(*urls, **options):
        engines = [sqlalchemy.create_engine(url, poolclass=sqlalchemy.NullPool) for url in urls]
        binds = {sqlalchemy.Table("t", sqlalchemy.MetaData()): engine for engine in engines}
        return orm.sessionmaker(binds=binds, **options).begin()

    other = f"sqlite:///{tmp_path}/other.db"
    default = sqlalchemy.create_engine(other, poolclass=sqlalchemy.NullPool)
    with start(tally(), role="Front", services={"Store": sqlite.url}) as node:
        with session(other, sqlite.url, bind=default) as chosen:
            node.submit(tally().Add("k"), chosen)
        assert next(node.outputs(timeout=PATIENCE)).key == "k"
        with session(sqlite.url, sqlite.url) as both, pytest.raises(RequestError, match="several"):
            node.submit(tally().Add("k"), both)


DJANGO = """
import asyncio, contextlib, json, sys
from django.conf import settings
from django.db import connection, connections, transaction
from accordant_runtime import RequestError, start
from generated import job_queue as jobs

other = {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}
settings.configure(DATABASES={"default": json.loads(sys.argv[1]), "other": other})

async def view():
    await front.asubmit(jobs.Enqueue("async"), connection)
    try:
        await front.asubmit(jobs.Enqueue("lost"), connections["other"])
    except RequestError as error:
        assert "does not have this node's table" in str(error)
        print("other")
    try:
        front.submit(jobs.Enqueue("lost"), connection)
    except RequestError as error:
        assert "asubmit" in str(error)
        print("not awaited")

with start(jobs, role="Front", services={"Database": connection.settings_dict}) as front:
    outputs = front.outputs(timeout=60)
    for given in (connection, connections["default"]):
        with transaction.atomic():
            with contextlib.suppress(KeyError), transaction.atomic():
                front.submit(jobs.Enqueue("rolled back"), given)
                raise KeyError
            front.submit(jobs.Enqueue("100%"), given)
        print(next(outputs).job)
    asyncio.run(view())
    print(next(outputs).job)
"""


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["sqlite", "postgresql"])
def test_django(kind, tmp_path):
    database = Database(kind, tmp_path)
    settings = {"ENGINE": "django.db.backends.sqlite3", "NAME": str(database.path)}
    if kind == "postgresql":
        given = psycopg.conninfo.conninfo_to_dict(database.url)
        settings = {name.upper(): value for name, value in given.items()}
        settings |= {"ENGINE": "django.db.backends.postgresql", "NAME": given["dbname"]}
    command = [sys.executable, "-c", DJANGO, json.dumps(settings)]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=300)
    assert done.stdout.splitlines() == ["100%", "100%", "other", "not awaited", "async"], (
        done.stderr
    )


DJANGO_TESTS = """
import django
from django.conf import settings
from django.db import transaction
from django.test import TransactionTestCase
from django.test.runner import DiscoverRunner

class Orders(TransactionTestCase):
    def setUp(self):
        front()
    def tearDown(self):
        front().close()
        front.cache_clear()
    def test_first(self):
        with transaction.atomic():
            front().submit(jobs.Enqueue("order"), connection)
        self.assertEqual(next(front().outputs(timeout=60)).job, "order")
    test_second = test_first
    async def test_the_async_view(self):
        self.assertEqual((await order(None, "async")).status_code, 202)
        self.assertEqual(next(front().outputs(timeout=60)).job, "async")

database = {"ENGINE": "django.db.backends.sqlite3", "NAME": "real.db", "TEST": {"NAME": "test.db"}}
settings.configure(DATABASES={"default": database | {"OPTIONS": {"transaction_mode": "IMMEDIATE"}}})
django.setup()
raise SystemExit(DiscoverRunner().run_tests(["__main__"]))
"""


@pytest.mark.slow
def test_the_manual_on_tests_in_django(tmp_path):
    program = f"import sys\nsys.path.append({str(ROOT)!r})\n"
    program += block("docs/backend/web-applications.md", "python", "@cache")
    program += block("docs/backend/web-applications.md", "python", "sync_to_async") + DJANGO_TESTS
    command = [sys.executable, "-c", program]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, done.stderr
    assert "Ran 3 tests" in done.stderr
    assert not (tmp_path / "real.db").exists()
