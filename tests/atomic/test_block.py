"""The block commits all or none, on psycopg's connections and SQLAlchemy's sessions."""

import asyncio
import os
import pickle
from contextlib import suppress

import psycopg
import pytest
from accordant_runtime.atomic import Aborted, Databases, Outcome, UsageError
from sqlalchemy import NullPool, create_engine, event
from sqlalchemy.exc import DBAPIError
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

from tests.atomic.bank import abandon, move, sql
from tests.atomic.drivers import GET, PAY, engine, run, transfer
from tests.servers.postgresql import PASSWORD, USER, PgBouncer, shared

pytestmark = pytest.mark.ci


@pytest.mark.slow(but=["pg8000", "psycopg2"])
def test_a_block_commits_all_or_none(bank, databases, both):
    """Each part uses the same connections again, so the one before must have left them usable."""
    east, west = both
    for error in (KeyError, psycopg.Rollback, KeyboardInterrupt):
        with pytest.raises(error), transfer(databases, both):
            raise error

    # PREPARE TRANSACTION reports no error in a transaction that has failed.
    with pytest.raises(Aborted, match="`west` did not prepare"), transfer(databases, both):  # noqa: SIM117
        with suppress(psycopg.Error, DBAPIError):
            run(west, "SELECT 1 / 0")

    sql(bank.west, "CREATE TABLE notes (n int UNIQUE DEFERRABLE INITIALLY DEFERRED)")
    with pytest.raises(Aborted, match="duplicate key") as aborted, transfer(databases, both):
        run(west, "INSERT INTO notes VALUES (1), (1)")
    assert databases.outcome(aborted.value.id) == Outcome.ABORTED
    assert pickle.loads(pickle.dumps(aborted.value)).id == aborted.value.id

    for end in (east.commit, east.rollback):
        with pytest.raises((UsageError, psycopg.ProgrammingError)), transfer(databases, both):
            end()

    with pytest.raises(Aborted, match="asked for its outcome"), transfer(databases, both) as asked:
        assert databases.outcome(asked.id) == Outcome.ABORTED
    assert (bank.moved(), bank.prepared()) == ((0, 0), [])

    with transfer(databases, both) as transaction:
        savepoint = west.begin_nested if isinstance(west, Session) else west.transaction
        with suppress(KeyError), savepoint():
            run(west, GET)
            raise KeyError
        with savepoint():
            run(west, "INSERT INTO notes VALUES (1)")
        assert bank.moved() == (0, 0)
    assert (bank.moved(), bank.prepared()) == ((1, 1), [])
    assert databases.outcome(transaction.id) == Outcome.COMMITTED

    run(east, "SELECT 1")
    if not getattr(east, "autocommit", False):
        with pytest.raises(UsageError, match="in a transaction already"):
            databases.transaction(west, east).__enter__()


def account_class():
    class Base(DeclarativeBase):
        pass

    class Account(Base):
        __tablename__ = "accounts"
        id: Mapped[int] = mapped_column(primary_key=True)
        balance: Mapped[int]

    return Account


def test_one_session_with_two_binds(bank, databases):
    eastern = account_class()
    western = account_class()
    with Session(binds={eastern: engine(bank.east), western: engine(bank.west)}) as session:
        commits = []
        event.listen(session, "after_commit", commits.append)
        with databases.transaction(session):
            payer = session.get(eastern, 0)
            payer.balance -= 1
            session.get(western, 0).balance += 1
        assert (bank.moved(), commits) == ((1, 1), [session])

        with pytest.raises(Aborted), databases.transaction(session) as transaction:  # noqa: PT012
            payer.balance -= 1
            databases.outcome(transaction.id)
        assert (payer.balance, commits) == (99, [session])


@pytest.mark.slow
def test_connections_from_before_a_restart_fail_as_they_usually_do(bank, databases, servers):
    """So SQLAlchemy's pool drops its connection, and the next block works."""
    pooled = create_engine(bank.west.replace("postgresql:", "postgresql+psycopg:"))
    with Session(pooled) as session, psycopg.connect(bank.west, autocommit=True) as connection:
        for one in (session, connection):
            with databases.transaction(one):
                run(one, GET)
        servers["west"].restart()
        databases.close()
        databases.sweep()
        for one in (session, connection):
            with pytest.raises((DBAPIError, psycopg.OperationalError)), databases.transaction(one):
                run(one, GET)
        with databases.transaction(session):
            run(session, GET)
    pooled.dispose()
    assert bank.moved() == (0, 3)


def test_sessions_that_could_not_be_atomic_are_refused(bank, databases):
    listening = Session(engine(bank.east))
    event.listen(listening, "before_commit", print)
    for session, message in (
        (Session(engine(bank.east), twophase=True), "twophase=True"),
        (Session(engine(bank.east, isolation_level="AUTOCOMMIT")), "AUTOCOMMIT"),
        (Session(create_engine("sqlite://", poolclass=NullPool)), "only PostgreSQL"),
        (listening, "before_commit"),
        (engine(bank.east), "sqlalchemy.engine.base.Engine cannot take part"),
    ):
        with pytest.raises(UsageError, match=message):
            databases.transaction(session).__enter__()


def test_a_session_on_asyncpg_is_refused(bank, databases):
    async def main():
        url = bank.east.replace("postgresql:", "postgresql+asyncpg:")
        async with AsyncSession(create_async_engine(url, poolclass=NullPool)) as session:
            await session.run_sync(lambda inner: databases.transaction(inner).__enter__())

    with pytest.raises(UsageError, match="uses asyncpg"):
        asyncio.run(main())


@pytest.mark.slow(only=["connect"])
@pytest.mark.parametrize("kind", [psycopg.connect, lambda url: Session(engine(url))])
def test_a_server_that_cannot_prepare_is_refused_before_the_block(bank, kind):
    url = shared().database()
    with (
        Databases({"east": bank.east, "plain": url}, decisions=bank.decisions) as databases,
        kind(bank.east) as east,
        kind(url) as plain,
        pytest.raises(UsageError, match="max_prepared_transactions = 0"),
    ):
        databases.transaction(east, plain).__enter__()


def test_connections_that_no_sweeper_could_finish_are_refused(bank, databases):
    with psycopg.connect(bank.decisions) as other, pytest.raises(UsageError, match="none of east"):
        databases.transaction(other).__enter__()
    with (
        psycopg.connect(bank.east) as one,
        psycopg.connect(bank.east) as another,
        pytest.raises(UsageError, match="two connections lead to `east`"),
    ):
        databases.transaction(one, another).__enter__()


def test_ordinary_roles(bank, servers):
    servers["east"].sql(
        f"CREATE ROLE app LOGIN PASSWORD '{PASSWORD}'; CREATE ROLE tenant; GRANT tenant TO app"
    )
    sql(bank.east, "GRANT ALL ON accounts TO tenant")
    url = bank.east.replace(f"{USER}:", "app:")
    with Databases({"east": url}, decisions=url, grace=0, sweep=False) as databases:
        with psycopg.connect(url) as east, databases.transaction(east):
            east.execute("SET LOCAL ROLE tenant")
            east.execute(PAY)
        assert (bank.moved(), bank.prepared()) == ((1, 0), [])
        with psycopg.connect(bank.east) as east, pytest.raises(UsageError, match="the same role"):
            databases.transaction(east).__enter__()

        with bank.databases(decisions=url) as superuser:
            abandon(bank, superuser, 1)
        with pytest.raises(UsageError, match="which may not finish it"):
            databases.sweep()


@pytest.mark.slow
def test_behind_a_pooler(bank, servers):
    with PgBouncer(servers["east"]) as pooler:
        bank.east = pooler.url(bank.east)
        bank.decisions = pooler.url(bank.decisions)
        with bank.databases(retention=0) as databases:
            bank.transfer(databases)
            databases.sweep()
        assert (bank.moved(), bank.prepared(), bank.kept()) == ((1, 1), [], 0)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_a_fork_has_its_own_connections(bank, databases):
    bank.transfer(databases)
    child = os.fork()
    code = 1
    try:
        with bank.connections() as both:
            for _ in range(20):
                with databases.transaction(*both):
                    move(*both, account=1 if child else 2)
        code = 0
    finally:
        if child == 0:
            databases.close()
            os._exit(code)
    assert os.waitpid(child, 0)[1] == 0
    bank.transfer(databases)
    assert (bank.moved(), bank.prepared()) == ((42, 42), [])


@pytest.mark.regression
def test_a_pipeline_can_be_inside_the_block_but_not_around_it(bank, databases):
    """In a pipeline, PREPARE would return before the server has answered."""
    with bank.connections() as (east, west):
        with databases.transaction(east, west), west.pipeline():
            move(east, west)
        with (
            west.pipeline(),
            pytest.raises(UsageError, match="pipeline"),
            transfer(databases, (east, west)),
        ):
            pass
    assert (bank.moved(), bank.prepared()) == ((1, 1), [])


@pytest.mark.regression
def test_a_caught_failure_of_a_flush_aborts_although_the_session_has_no_branch(bank, databases):
    def refuse(*_):
        raise psycopg.OperationalError("too many clients")

    with Session(engine(bank.east)) as east, Session(engine(bank.west)) as west:
        with pytest.raises(Aborted, match="flush"), databases.transaction(east, west):  # noqa: PT012
            run(east, PAY)
            event.listen(west.bind, "do_connect", refuse)
            west.add(account_class()(id=-1, balance=1))
            with suppress(DBAPIError):
                west.flush()
        assert (bank.moved(), bank.prepared()) == ((0, 0), [])


@pytest.mark.regression
def test_the_connection_of_a_session_cannot_commit_in_the_block(bank, databases):
    with (
        engine(bank.east).connect() as connection,
        Session(connection) as east,
        Session(engine(bank.west)) as west,
    ):
        for session in (east, west):
            with (
                pytest.raises(UsageError, match="cannot commit"),
                transfer(databases, (east, west)),
                suppress(UsageError),
            ):
                session.connection().commit()
        with transfer(databases, (east, west)):
            pass
    assert (bank.moved(), bank.prepared()) == ((1, 1), [])


@pytest.mark.regression
def test_a_block_that_has_committed_does_not_raise(bank, databases, caplog):
    """Its caller would take it for rolled back, and run it again."""
    with Session(engine(bank.east)) as east, Session(engine(bank.west)) as west:
        event.listen(east, "after_commit", lambda _: 1 / 0)
        for _ in range(2):
            with transfer(databases, (east, west)):
                pass
    assert bank.moved() == (2, 2)
    assert "ZeroDivisionError" in caplog.text
