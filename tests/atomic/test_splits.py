"""A block that ends one of its transactions in SQL raises, and says what may be committed."""

from contextlib import suppress

import psycopg
import pytest
from accordant_runtime.atomic import Aborted, SplitTransaction, UsageError
from sqlalchemy.exc import DBAPIError

from tests.atomic.drivers import connected, run, transfer

pytestmark = pytest.mark.ci

MESSAGE = "its transaction in `east`, .* may have been committed"


@pytest.mark.slow(but=["connection"])
def test_sql_that_ends_a_branch_is_reported(bank, databases, both):
    for verb in ("COMMIT", "END", "ROLLBACK", "ABORT"):
        for rest in ("", " AND CHAIN", "; BEGIN"):
            with pytest.raises(SplitTransaction, match=MESSAGE), transfer(databases, both):
                run(both[0], verb + rest)
    assert (bank.moved(), bank.prepared()) == ((6, 0), [])
    with transfer(databases, both):
        pass
    assert bank.moved() == (7, 1)


@pytest.mark.slow(but=["connection"])
def test_a_later_error_does_not_pass_for_a_rollback(bank, databases, both):
    east = both[0]

    def catch():
        with suppress(psycopg.Error, DBAPIError):
            run(east, "SELECT 1 / 0")

    for fail in (lambda: 1 / 0, lambda: run(east, "SELECT 1 / 0"), catch, east.rollback):
        with pytest.raises(SplitTransaction, match=MESSAGE), transfer(databases, both):  # noqa: PT012
            run(east, "COMMIT AND CHAIN")
            fail()
    with pytest.raises(Aborted), transfer(databases, both):
        catch()
    assert (bank.moved(), bank.prepared()) == ((4, 0), [])


@pytest.mark.slow
def test_a_block_leaves_no_warning_in_the_servers_log(databases, both, servers):
    log = servers["east"].directory / "log"
    before = len(log.read_text())
    with transfer(databases, both):
        pass
    assert "WARNING" not in log.read_text()[before:]


def test_the_mark_lets_a_block_choose_its_isolation_and_is_gone_afterwards(bank, databases):
    with psycopg.connect(bank.east) as east:
        with databases.transaction(east):
            east.execute("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE")
        assert east.execute("SHOW accordant.block").fetchall() == [("",)]


def test_a_connection_that_is_given_twice_stays_usable(bank, databases):
    with connected(bank, "connection") as (east, west):
        with pytest.raises(UsageError, match="two connections"):
            databases.transaction(east, east).__enter__()
        with transfer(databases, (east, west)):
            pass
    assert bank.moved() == (1, 1)
