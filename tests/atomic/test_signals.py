"""The exception of a signal handler is neither lost nor mistaken for a rollback."""

import faulthandler
import gc
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import psycopg
import pytest
from accordant_runtime.atomic import OutcomeUnknown
from sqlalchemy import event

from tests.atomic.bank import sql
from tests.atomic.drivers import DRIVERS, GET, PAY, connected, run, transfer
from tests.atomic.interrupting import TimeLimit, interrupt, interrupt_everywhere, raising
from tests.servers.postgresql import wait_until

pytestmark = [
    pytest.mark.ci,
    # A signal can leave a connection to the garbage collector, or arrive in a finalizer.
    pytest.mark.filterwarnings("ignore::ResourceWarning"),
    pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning"),
]


@pytest.fixture(autouse=True)
def collected():
    yield
    gc.collect()


def move(east, west):
    run(east, PAY)
    run(west, GET)


@pytest.mark.slow(but=["connection-TimeLimit"])
@pytest.mark.parametrize("kind", [TimeLimit, KeyboardInterrupt])
@pytest.mark.parametrize("driver", DRIVERS)
def test_a_signal_at_any_moment(bank, databases, driver, kind):
    stride = 7 if driver == "autocommit" else 37
    interrupt_everywhere(bank, databases, partial(connected, bank, driver), move, kind, stride)


@pytest.mark.slow
def test_a_signal_in_a_listener_is_not_taken_for_its_failure(bank, databases):
    with raising(TimeLimit) as handler, connected(bank, "psycopg") as both:
        event.listen(both[0], "after_commit", lambda _: interrupt())
        with pytest.raises(OutcomeUnknown, match="TimeLimit"), transfer(databases, both):
            assert signal.getsignal(signal.SIGUSR1) is handler
        assert signal.getsignal(signal.SIGUSR1) is handler
    assert bank.moved() == (1, 1)


@pytest.mark.slow
@pytest.mark.parametrize("driver", ["connection", "psycopg", "pg8000"])
def test_a_signal_ends_a_wait_for_the_server(bank, databases, driver):
    def send():
        waiting = "SELECT FROM pg_stat_activity WHERE wait_event_type = 'Lock'"
        wait_until(lambda: sql(bank.west, f"SELECT EXISTS ({waiting})")[0][0])
        signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)

    sql(bank.west, "CREATE TABLE notes (n int UNIQUE DEFERRABLE INITIALLY DEFERRED)")
    with (
        raising(TimeLimit),
        ThreadPoolExecutor(1) as thread,
        connected(bank, driver) as both,
        psycopg.connect(bank.west) as obstacle,
    ):
        obstacle.execute("INSERT INTO notes VALUES (1)")
        thread.submit(send)
        with pytest.raises(TimeLimit), transfer(databases, both):
            run(both[1], "INSERT INTO notes VALUES (1)")
    assert (bank.moved(), bank.prepared()) == ((0, 0), [])


@pytest.mark.slow
def test_a_block_keeps_a_handler_that_is_written_in_c(bank, databases, tmp_path):
    with raising(TimeLimit), (tmp_path / "stacks").open("w") as file:
        faulthandler.register(signal.SIGUSR1, file, all_threads=False, chain=True)
        try:
            bank.transfer(databases)
            with pytest.raises(TimeLimit):
                interrupt()
        finally:
            faulthandler.unregister(signal.SIGUSR1)
    assert "in interrupt" in (tmp_path / "stacks").read_text()
