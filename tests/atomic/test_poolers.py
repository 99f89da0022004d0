"""Blocks that fill a pooler's pool do not wait for each other."""

import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from accordant_runtime.atomic import Aborted, sites

from tests.atomic.bank import ACCOUNTS
from tests.atomic.drivers import DRIVERS, connected, run, transfer
from tests.servers.postgresql import PgBouncer

pytestmark = pytest.mark.ci


@pytest.fixture
def pooled(bank, servers):
    """Return a function that puts both databases behind a pooler, with the decisions in `east`."""

    def start(**settings):
        pooler = PgBouncer(servers["east"], query_wait_timeout=5, **settings)
        bank.west = pooler.url(bank.decisions)
        bank.east = pooler.url(bank.east)
        bank.decisions = bank.east
        return pooler

    return start


@pytest.mark.slow(but=["connection"])
@pytest.mark.parametrize("driver", DRIVERS)
def test_one_server_connection_is_enough_in_transaction_mode(bank, pooled, driver, caplog):
    with (
        pooled(default_pool_size=1),
        bank.databases() as databases,
        connected(bank, driver) as both,
    ):
        with transfer(databases, both):
            databases.close()
        for refusing in both:
            with pytest.raises(Aborted, match="NOTIFY"), transfer(databases, both):
                run(refusing, "NOTIFY news")
            # Unlike a failure of PREPARE itself, this one leaves the transaction open.
            with pytest.raises(Aborted, match="duplicate key"), transfer(databases, both):  # noqa: PT012
                run(refusing, "CREATE TABLE notes (n int UNIQUE DEFERRABLE INITIALLY DEFERRED)")
                run(refusing, "INSERT INTO notes VALUES (1), (1)")
        assert (bank.moved(), bank.prepared()) == ((1, 1), [])
    assert "a sweeper must finish" not in caplog.text


@pytest.mark.slow
def test_a_session_needs_no_second_connection_after_a_restart(bank, pooled, servers, monkeypatch):
    monkeypatch.setattr(sites, "_FRESH_SECONDS", 0)
    with (
        pooled(default_pool_size=1),
        bank.databases() as databases,
        connected(bank, "psycopg") as both,
    ):
        for _ in range(2):
            with transfer(databases, both):
                pass
            servers["east"].restart()
        assert bank.moved() == (2, 2)


@pytest.mark.slow(but=["session-connection"])
@pytest.mark.parametrize("driver", ["connection", "psycopg2"])
@pytest.mark.parametrize("mode", ["transaction", "session"])
def test_blocks_can_fill_the_pool_at_the_first_use(bank, pooled, mode, driver):
    own = 2 if mode == "session" else 0
    together = threading.Barrier(ACCOUNTS, timeout=20)

    def work(account):
        with connected(bank, driver) as (east, west):
            for _ in range(3):
                with databases.transaction(east, west):
                    run(east, f"UPDATE accounts SET balance = balance - 1 WHERE id = {account}")
                    run(west, f"UPDATE accounts SET balance = balance + 1 WHERE id = {account}")
                    together.wait()
            together.wait()

    with pooled(pool_mode=mode, default_pool_size=ACCOUNTS + own):
        with bank.databases() as databases, ThreadPoolExecutor(ACCOUNTS) as threads:
            list(threads.map(work, range(ACCOUNTS)))
        assert (bank.moved(), bank.prepared()) == ((3 * ACCOUNTS, 3 * ACCOUNTS), [])
