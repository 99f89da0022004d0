"""What the caller learns if the commit of a call's own transaction goes wrong."""

import asyncio
import gc
from contextlib import contextmanager

import pytest
import sqlalchemy as sa
from accordant_runtime import Unknown, operations
from sqlalchemy.ext.asyncio import create_async_engine
from sqlalchemy.orm import Session

from tests.servers.postgresql import shared
from tests.servers.proxy import Proxy, Rule
from tests.services.mapped.bank import TABLES, bank, filled, store_on
from tests.services.mapped.support import in_own_process, sql

pytestmark = pytest.mark.ci

ANN = "SELECT balance FROM wallet WHERE name = 'ann'"
LEVELS = ["READ COMMITTED", "AUTOCOMMIT"]
DEFERRED = "ALTER TABLE wallet ADD UNIQUE (balance) DEFERRABLE INITIALLY DEFERRED"


def lose_next_reply(proxy, engine):
    """Some drivers prepare a commit first, so wait for a simple query or an execution."""
    rules = [Rule("drop", rb"(?is)^Q.{4}commit|E\x00\x00\x00\x09\x00", times=1)]

    def before(_connection, _cursor=None, statement="COMMIT", *_):
        if statement == "COMMIT" and rules:
            proxy.rules.append(rules.pop())

    for event in "commit", "before_cursor_execute":
        sa.event.listen(engine, event, before)


@contextmanager
def behind_proxy(url):
    """Yield a proxy, and the URL that leads through it."""
    direct = sa.make_url(url)
    with Proxy(direct.port) as proxy:
        yield proxy, direct.set(port=proxy.port)


@pytest.fixture(scope="module")
def database():
    url = shared().database()
    filled(url).dispose()
    sql(url, DEFERRED)
    return url


@pytest.fixture
def postgresql(database):
    sql(database, "UPDATE wallet SET balance = 10 WHERE name = 'ann'")
    return database


@pytest.mark.regression
@pytest.mark.filterwarnings("ignore::ResourceWarning")  # pg8000 leaves a broken socket open
@pytest.mark.parametrize("level", LEVELS)
@pytest.mark.parametrize("driver", ["psycopg", "psycopg2", "pg8000"])
def test_a_lost_reply_to_the_calls_own_commit_is_an_unknown_outcome(postgresql, driver, level):
    with behind_proxy(postgresql) as (proxy, url):
        engine = sa.create_engine(url.set(drivername=f"postgresql+{driver}"), isolation_level=level)
        with pytest.raises(sa.exc.DatabaseError, match="wallet_balance_key"):
            store_on(engine).pay("ann", 5)
        lose_next_reply(proxy, engine)
        with pytest.raises(Unknown, match=r"outcome .* is unknown"):
            store_on(engine).pay("ann", 1)
        assert store_on(engine).pay("ann", 1)
        engine.dispose()
    assert sql(postgresql, ANN) == [(8,)]
    gc.collect()


@pytest.mark.regression
@pytest.mark.parametrize("level", LEVELS)
@pytest.mark.parametrize("driver", ["asyncpg", "psycopg"])
def test_an_asynchronous_engine_reports_a_lost_reply_too(postgresql, driver, level):
    async def main(proxy, url):
        engine = create_async_engine(url, isolation_level=level)
        store = operations(bank().module.AsyncStoreOperations, TABLES, engine)
        with pytest.raises(sa.exc.IntegrityError):
            await store.pay("ann", 5)
        lose_next_reply(proxy, engine.sync_engine)
        with pytest.raises(Unknown, match=r"outcome .* is unknown"):
            await store.pay("ann", 1)
        await engine.dispose()

    with behind_proxy(postgresql) as (proxy, url):
        asyncio.run(main(proxy, url.set(drivername=f"postgresql+{driver}")))
    assert sql(postgresql, ANN) == [(9,)]


@pytest.mark.regression
def test_a_session_with_autocommit_reports_a_lost_reply(postgresql):
    with behind_proxy(postgresql) as (proxy, url):
        engine = sa.create_engine(url, isolation_level="AUTOCOMMIT")
        lose_next_reply(proxy, engine)
        with pytest.raises(Unknown), Session(engine) as session:
            store_on(session).pay("ann", 1)
        engine.dispose()
    assert sql(postgresql, ANN) == [(9,)]


def test_a_connection_that_breaks_before_the_commit_has_changed_nothing(postgresql):
    with behind_proxy(postgresql) as (proxy, url):
        engine = sa.create_engine(url)
        proxy.rules.append(Rule("drop", rb"what is not as written", times=1))
        with pytest.raises(sa.exc.OperationalError):
            store_on(engine).pay("ann", 1)
        engine.dispose()
    assert sql(postgresql, ANN) == [(10,)]


@pytest.mark.regression
def test_django_reports_a_lost_reply():
    in_own_process("tests.services.mapped.django_commits.lost_replies", shared().database())


def test_a_commit_that_a_reader_keeps_out_has_changed_nothing(tmp_path):
    file = f"sqlite:///{tmp_path}/app.db"
    engine = filled(file, connect_args={"timeout": 0})
    with engine.connect() as reader:
        reader.exec_driver_sql("BEGIN")
        reader.exec_driver_sql(ANN).all()
        with pytest.raises(sa.exc.OperationalError, match="locked"):
            store_on(engine).pay("ann", 1)
    assert store_on(engine).pay("ann", 2)
    engine.dispose()
    assert sql(file, ANN) == [(8,)]
