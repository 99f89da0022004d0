"""Transfers between two servers keep the total, whoever dies and whenever."""

import signal
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import psycopg
import pytest
from accordant_runtime.atomic import Aborted, Outcome, OutcomeUnknown, Unavailable

from tests.atomic.bank import ACCOUNTS, CALLS, abandon, after_calls, move
from tests.compiling import ROOT
from tests.servers.postgresql import wait_until
from tests.servers.proxy import Proxy, Rule

pytestmark = pytest.mark.ci

DECIDED = CALLS.index("decide") + 1


@pytest.mark.parametrize("calls", range(len(CALLS) + 1))
def test_the_application_is_killed(bank, databases, calls):
    command = [sys.executable, "-m", "tests.atomic.bank", bank.east, bank.west, bank.decisions]
    died = subprocess.run([*command, str(calls)], cwd=ROOT, capture_output=True, text=True)
    assert died.returncode == -signal.SIGKILL, died.stderr
    assert len(bank.prepared()) == [0, 1, 2, 2, 1, 0][calls]
    databases.sweep()
    assert bank.prepared() == []
    committed = calls >= DECIDED
    assert bank.moved() == ((1, 1) if committed else (0, 0))
    outcome = databases.outcome(died.stdout.strip())
    assert outcome == (Outcome.COMMITTED if committed else Outcome.ABORTED)


@pytest.mark.slow(only=["east-2-OutcomeUnknown"])
@pytest.mark.parametrize(
    ("server", "calls", "error"),
    [
        ("west", 1, Aborted),
        ("west", 2, None),
        ("east", 2, OutcomeUnknown),
        ("east", 3, None),
    ],
)
def test_a_server_crashes(bank, databases, servers, server, calls, error):
    raised = None
    with after_calls(calls, servers[server].kill), bank.connections(autocommit=True) as both:
        try:
            with databases.transaction(*both) as transaction:
                move(*both)
        except (Aborted, OutcomeUnknown) as caught:
            raised = caught
    assert type(raised) is (error or type(None))
    with pytest.raises(Unavailable):
        databases.sweep()
    servers[server].start()
    databases.sweep()
    assert bank.prepared() == []
    assert bank.moved() == ((0, 0) if error else (1, 1))
    assert databases.outcome(transaction.id) == (Outcome.ABORTED if error else Outcome.COMMITTED)
    bank.transfer(databases)
    assert bank.moved() == ((1, 1) if error else (2, 2))


@pytest.mark.parametrize(("fault", "outcome"), [("drop", "committed"), ("hold", "aborted")])
def test_the_id_tells_what_became_of_an_unknown_outcome(bank, servers, fault, outcome):
    """The proposal's answer is lost; or the proposal is late, and lands after the question."""
    port = servers["east"].port
    with (
        Proxy(port, Rule(fault, b"ROW SHARE", times=1)) as proxy,
        bank.databases(
            decisions=bank.decisions.replace(f":{port}/", f":{proxy.port}/")
        ) as databases,
    ):
        with pytest.raises(OutcomeUnknown) as unknown:
            bank.transfer(databases)
        assert unknown.value.id in str(unknown.value)
        assert len(bank.prepared()) == 2
        assert databases.outcome(unknown.value.id).value == outcome
        if fault == "hold":
            proxy.release()
            wait_until(lambda: proxy.counts["landed"])
        databases.sweep()
        assert databases.outcome(unknown.value.id).value == outcome
    assert bank.moved() == ((1, 1) if outcome == "committed" else (0, 0))
    assert bank.prepared() == []


@pytest.mark.slow
def test_nothing_is_prepared_while_the_decisions_are_known_to_be_down(bank, servers):
    with bank.databases(decisions=servers["east"].database()) as databases:
        bank.transfer(databases)
        with psycopg.connect(bank.west) as west:  # noqa: SIM117
            with pytest.raises(Unavailable), databases.transaction(west):  # noqa: PT012
                west.execute("DELETE FROM accounts")
                servers["east"].kill()
                databases.close()
    servers["east"].start()
    assert (bank.prepared(), bank.moved()) == ([], (1, 1))


@pytest.mark.parametrize("calls", range(DECIDED + 1))
def test_a_writer_pauses_until_its_transaction_is_forgotten(bank, calls):
    def forget():
        sweeper.sweep()
        assert sweeper.outcome(transaction.id) == Outcome.FORGOTTEN

    with bank.databases() as databases, bank.databases(retention=0) as sweeper:
        committed = False
        with after_calls(calls, forget), bank.connections() as both, suppress(Aborted):
            with databases.transaction(*both) as transaction:
                move(*both)
            committed = True
    assert committed == (calls == DECIDED)
    assert (bank.prepared(), bank.kept()) == ([], 0)
    assert bank.moved() == ((1, 1) if committed else (0, 0))


def test_a_decision_is_kept_while_a_database_that_needs_it_is_down(bank, databases, servers):
    id = abandon(bank, databases, DECIDED)
    servers["west"].kill()
    with bank.databases(retention=0) as sweeper:
        for _ in range(2):
            with pytest.raises(Unavailable, match="`west`"):
                sweeper.sweep()
        assert sweeper.outcome(id) == Outcome.COMMITTED
        servers["west"].start()
        sweeper.sweep()
        assert sweeper.outcome(id) == Outcome.FORGOTTEN
    assert (bank.moved(), bank.prepared(), bank.kept()) == ((1, 1), [], 0)


def test_two_sweepers_beside_concurrent_transfers_and_crashes(bank, databases, servers):
    """These sweepers spare nothing, so they race with every transfer."""
    stopped = threading.Event()
    committed = []
    unknown = []

    def transfer(account):
        while not stopped.is_set():
            try:
                with bank.connections(autocommit=True) as both:
                    while not stopped.is_set():
                        with databases.transaction(*both) as transaction:
                            move(*both, account)
                        committed.append(transaction.id)
            except OutcomeUnknown as error:
                unknown.append(error.id)
            except Aborted, Unavailable, psycopg.OperationalError:
                stopped.wait(0.05)

    def progress():
        target = len(committed) + 20
        wait_until(lambda: len(committed) >= target or any(one.done() for one in running))

    with bank.databases() as first, bank.databases() as second:
        with first.sweeping(0.03), second.sweeping(0.05), ThreadPoolExecutor(ACCOUNTS) as threads:
            running = [threads.submit(transfer, n % (ACCOUNTS - 1)) for n in range(ACCOUNTS)]
            try:
                for server in servers.values():
                    progress()
                    server.restart()
                progress()
            finally:
                stopped.set()
            for one in running:
                one.result()
            wait_until(lambda: bank.prepared() == [])
        count = len(committed) + sum(first.outcome(id) == Outcome.COMMITTED for id in unknown)
        assert {first.outcome(id) for id in committed} == {Outcome.COMMITTED}
    assert bank.moved() == (count, count)
