"""Nothing counts that a synchronous standby lacks, and no backend is left waiting for one."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import psycopg
import pytest
from accordant_runtime.atomic import Aborted, Outcome, OutcomeUnknown, Unavailable
from accordant_runtime.atomic.sites import Site
from accordant_runtime.services.sql import database

from tests.atomic.bank import abandon, reset, sql
from tests.atomic.drivers import DRIVERS, GET, connected, run, transfer
from tests.servers.postgresql import PgBouncer, SynchronousPair, wait_until

pytestmark = pytest.mark.ci


@pytest.fixture(scope="module")
def shared_pair():
    with SynchronousPair(max_prepared_transactions=20) as pair:
        pair.primary.sql("ALTER ROLE CURRENT_USER SET synchronous_commit = local")
        pair.primary.sql("ALTER ROLE CURRENT_USER SET client_min_messages = error")
        yield pair


@pytest.fixture
def pair(shared_pair):
    shared_pair.standby.resume()
    reset(shared_pair.primary.url())
    return shared_pair


@contextmanager
def cancelling(pair):
    """Cancel each wait for the standby."""
    text = "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
    is_over = False

    def cancel():
        with psycopg.connect(pair.primary.url(), autocommit=True) as connection:
            wait_until(lambda: connection.execute(text) and is_over)

    with ThreadPoolExecutor(1) as thread:
        thread.submit(cancel)
        try:
            yield
        finally:
            is_over = True


@pytest.mark.slow(but=["connection"])
@pytest.mark.parametrize("driver", DRIVERS)
def test_a_branch_that_the_standby_lacks_is_no_vote(bank, pair, driver):
    bank.west = pair.primary.url()
    with bank.databases() as databases, connected(bank, driver) as both:
        with transfer(databases, both):
            pass
        pair.standby.pause()
        with cancelling(pair):
            for level in ("DEFAULT", "off", "on"):
                with pytest.raises(Aborted, match=r"`west`.*standby"), transfer(databases, both):
                    run(both[1], f"SET LOCAL synchronous_commit = {level}")
            with pytest.raises(Aborted, match="standby"), databases.transaction(both[1]):
                run(both[1], GET)
    assert (bank.moved(), bank.prepared()) == ((1, 1), [])


def test_a_promoted_standby_does_not_confirm_a_branch_that_it_lacks(bank, monkeypatch):
    confirm = Site.confirm

    def fail_over_first(site, tx):
        pair.fail_over()
        site.close()
        confirm(site, tx)

    with SynchronousPair(max_prepared_transactions=20) as pair:
        bank.west = pair.url()
        reset(bank.west)
        with bank.databases() as databases:
            bank.transfer(databases)
            pair.standby.stop()
            monkeypatch.setattr(Site, "confirm", fail_over_first)
            with pytest.raises(Aborted, match="failover"):
                bank.transfer(databases)
        assert (bank.moved(), bank.prepared()) == ((1, 1), [])


@pytest.mark.parametrize("pooled", [False, True], ids=["direct", "pooled"])
def test_a_decision_is_kept_until_the_standby_has_the_commit(bank, pair, caplog, pooled):
    with PgBouncer(pair.primary) as pooler:
        bank.west = pooler.url(pair.primary.url()) if pooled else pair.primary.url()
        with bank.databases(retention=0) as databases:
            abandon(bank, databases, 3)
            pair.standby.pause()
            with cancelling(pair), caplog.at_level("INFO"):
                for _ in ("finish", "purge"):
                    with pytest.raises(Unavailable, match="standby"):
                        databases.sweep()
            assert [line.split(":")[0] for line in caplog.messages] == ["east"]
            assert (bank.kept(), databases.in_doubt()) == (1, [])
            pair.standby.resume()
            databases.sweep()
        assert (bank.kept(), bank.moved()) == (0, (1, 1))


def test_a_decision_that_the_standby_lacks_is_no_answer(bank, pair):
    bank.decisions = pair.primary.url()
    with bank.databases() as databases:
        bank.transfer(databases)
        pair.standby.pause()
        with cancelling(pair):
            with pytest.raises(OutcomeUnknown) as unknown:
                bank.transfer(databases)
            for horizon in (0, 2**62):
                sql(bank.decisions, f"UPDATE prepared_commit__horizon SET horizon = {horizon}")
                with pytest.raises(Unavailable, match="standby"):
                    databases.outcome(unknown.value.id)
        assert len(databases.in_doubt()) == 2
        pair.standby.resume()
        assert databases.outcome(unknown.value.id) == Outcome.COMMITTED


@pytest.mark.slow(but=["decisions-direct"])
@pytest.mark.parametrize("route", ["direct", "pooled"])
@pytest.mark.parametrize("place", ["decisions", "west"])
def test_a_block_that_gives_up_leaves_no_backend(bank, pair, monkeypatch, place, route):
    with PgBouncer(pair.primary) as pooler:
        url = pair.primary.url()
        setattr(bank, place, pooler.url(url) if route == "pooled" else url)
        with bank.databases() as databases, connected(bank, "connection") as both:
            bank.transfer(databases)
            pair.standby.pause()
            monkeypatch.setattr(database, "PATIENCE", 1)
            with (
                pytest.raises((Aborted, OutcomeUnknown), match="does not answer"),
                transfer(databases, both),
            ):
                run(both[1], "SET LOCAL synchronous_commit = on")
        assert pair.waiting() == []
