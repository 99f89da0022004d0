"""In SQLite, releasing the caller's savepoint never commits a call."""

import pytest
import sqlalchemy as sa
from accordant_runtime import ServiceError, Tables
from sqlalchemy.orm import Session

from tests.services.mapped.bank import ROWS, Base, Done, bank, filled, store_on
from tests.services.mapped.support import in_own_process, sql

pytestmark = pytest.mark.ci

ANN = "SELECT balance FROM wallet WHERE name = 'ann'"


@pytest.fixture
def file(tmp_path):
    url = f"sqlite:///{tmp_path}/app.db"
    filled(url).dispose()
    return url


def engine_on(file, **arguments):
    return sa.create_engine(file, connect_args=arguments, poolclass=sa.NullPool)


def follow_advice(engine):
    sa.event.listen(engine, "begin", lambda one: one.exec_driver_sql("BEGIN IMMEDIATE"))


@pytest.mark.regression
@pytest.mark.parametrize("writes", [False, True])
def test_a_savepoint_that_sqlite_would_commit_is_refused(file, writes):
    with Session(engine_on(file)) as session:
        session.execute(sa.text(ANN)).all()
        savepoint = session.begin_nested()
        session.add_all([Done(ref="r")] if writes else [])
        with pytest.raises(ServiceError, match="BEGIN IMMEDIATE"):
            store_on(session).pay("ann", 1)
        savepoint.rollback()
        # Nothing will release that savepoint now, so it serves as the transaction.
        with session.begin_nested():
            assert store_on(session).pay("ann", 1)
    assert sql(file, ANN) == [(10,)]


@pytest.mark.regression
def test_such_a_savepoint_is_refused_if_it_was_set_with_sql(file):
    with engine_on(file).connect() as connection:
        connection.exec_driver_sql("savepoint mine")
        with pytest.raises(ServiceError, match="BEGIN IMMEDIATE"):
            store_on(connection).pay("ann", 1)
        connection.exec_driver_sql("release mine")
        assert store_on(connection).pay("ann", 1)
    assert sql(file, ANN) == [(10,)]


@pytest.mark.parametrize("begun_by", ["advice", "driver", "write", "call"])
def test_a_savepoint_inside_a_transaction_rolls_back_with_it(file, begun_by):
    engine = engine_on(file, autocommit=False) if begun_by == "driver" else engine_on(file)
    if begun_by == "advice":
        follow_advice(engine)
    for end, balance in ("rollback", 10), ("commit", 9):
        with Session(engine) as session:
            if begun_by == "write":
                session.add(Done(ref="r"))
            if begun_by == "call":
                store_on(session).has("r")
            with session.begin_nested():
                assert store_on(session).pay("ann", 1)
            getattr(session, end)()
        assert sql(file, ANN) == [(balance,)]


def first_call(file):
    tables = Tables(**ROWS).waive("audit")
    tables.add_models(bank().module, "Store", Base.metadata)
    with Session(filled(file)) as session:
        session.add(Done(ref="r"))
        with session.begin_nested():
            session.connection()
            assert store_on(session, tables).pay("ann", 1)


def test_a_write_before_the_first_call_of_a_process_has_begun_the_transaction(tmp_path):
    in_own_process(first_call, f"sqlite:///{tmp_path}/app.db")


@pytest.mark.regression
def test_djangos_block_does_not_commit_while_autocommit_is_off(tmp_path):
    in_own_process("tests.services.mapped.django_commits.savepoints", f"sqlite:///{tmp_path}/a.db")
