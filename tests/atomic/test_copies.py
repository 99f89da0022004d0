"""No sweeper and no block uses a copy of one database together with the originals of the others."""

from dataclasses import replace

import pytest
from accordant_runtime.atomic import UsageError
from accordant_runtime.atomic.command import main

from tests.atomic.bank import Bank, abandon, reset, sql
from tests.servers.copying import Clone, become_standby, dumped, on, promoted
from tests.servers.postgresql import PgBouncer, PostgreSQL

HALF_COMMITTED = 4
PREPARING = {"max_prepared_transactions": 20}


def transfer(bank):
    with bank.databases() as databases:
        bank.transfer(databases)


def leave_half_committed(bank):
    with bank.databases() as databases:
        abandon(bank, databases, HALF_COMMITTED)


def sweep(bank, *more):
    return main(["sweep", *bank.arguments(), "--grace", "0", *more])


def all_on(server, bank):
    return Bank(on(server, bank.east), on(server, bank.west), on(server, bank.decisions))


@pytest.fixture
def own():
    """A server that a test may stop, and a bank on it."""
    with PostgreSQL(**PREPARING) as server:
        bank = Bank(server.database(), server.database(), server.database())
        for url in bank.east, bank.west, bank.decisions:
            reset(url)
        transfer(bank)
        yield server, bank


@pytest.mark.ci
@pytest.mark.parametrize("is_recorded", [True, False], ids=["recorded", "earlier"])
def test_a_dump_of_the_decisions_rolls_nothing_back(bank, servers, is_recorded, capsys):
    transfer(bank)
    copy = replace(bank, decisions=dumped(bank.decisions, servers["west"]))
    if not is_recorded:
        sql(copy.decisions, "DELETE FROM prepared_commit__decisions WHERE began < 0")
    leave_half_committed(bank)
    assert sweep(copy, "--accept-unclear") == 2
    assert "a copy" in capsys.readouterr().err
    assert sweep(bank) == 0
    assert bank.moved() == (2, 2)


@pytest.mark.ci
def test_a_pooler_that_is_pointed_to_a_copy_stops_a_running_sweeper(bank, servers):
    transfer(bank)
    copy = dumped(bank.decisions, servers["east"])
    with (
        PgBouncer(servers["east"]) as pooler,
        replace(bank, decisions=pooler.url(bank.decisions)).databases() as sweeper,
    ):
        sweeper.sweep()
        leave_half_committed(bank)
        pooler.redirect(bank.decisions, copy)
        with pytest.raises(UsageError, match="is a copy"):
            sweeper.sweep()
    assert sweep(bank) == 0
    assert bank.moved() == (2, 2)


@pytest.mark.slow
def test_a_clone_is_refused_beside_originals_and_then_detached(own, capsys):
    server, bank = own
    leave_half_committed(bank)
    with Clone(server, **PREPARING) as clone:
        copy = all_on(clone, bank)
        for mixed in replace(bank, decisions=copy.decisions), replace(bank, west=copy.west):
            with pytest.raises(UsageError, match="is a copy"):
                transfer(mixed)
            assert main(["detach", *mixed.arguments(), "--accept-unclear"]) == 2
        assert main(["detach", *bank.arguments(), "--accept-unclear"]) == 2
        assert len(copy.prepared()) == 1
        assert main(["detach", *copy.arguments()]) == 0
        assert (copy.moved(), copy.prepared()) == ((2, 2), [])
        assert main(["detach", *copy.arguments()]) == 0
        assert "already detached" in capsys.readouterr().out
        transfer(copy)
        assert sweep(replace(bank, decisions=copy.decisions)) == 2
    assert (bank.moved(), len(bank.prepared())) == ((2, 1), 1)
    assert sweep(bank) == 0
    assert bank.moved() == (2, 2)


@pytest.mark.slow
def test_dumps_are_detached_without_their_originals(own, servers):
    server, bank = own
    copy = Bank(*(dumped(url, servers["west"]) for url in (bank.east, bank.west, bank.decisions)))
    server.stop()
    assert main(["detach", *copy.arguments()]) == 2
    assert main(["detach", *copy.arguments(), "--accept-unclear"]) == 0
    transfer(copy)
    assert (copy.moved(), sweep(copy)) == ((2, 2), 0)


@pytest.mark.slow
def test_a_restart_a_pooler_and_another_name_need_no_step(own, caplog):
    server, bank = own
    with PgBouncer(server) as pooler:
        server.restart()
        assert sweep(Bank(*map(pooler.url, (bank.east, bank.west, bank.decisions)))) == 0
    server.restart()
    assert sweep(replace(bank, decisions=bank.decisions.replace("127.0.0.1", "localhost"))) == 0
    transfer(bank)
    assert "copy" not in caplog.text


@pytest.mark.slow
def test_a_failover_needs_no_step_and_a_doubt_needs_one(own, bank, caplog):
    server, first = own
    bank = replace(bank, decisions=first.decisions.replace("test_2", "postgres"))
    transfer(bank)
    with promoted(server, **PREPARING) as second:
        after = replace(bank, decisions=on(second, bank.decisions))
        assert sweep(after) == 2  # the old primary still takes writes
        server.stop()
        assert sweep(after) == 0
        server.start()
        with promoted(second, **PREPARING) as third:
            become_standby(second)
            after = replace(bank, decisions=on(third, bank.decisions))
            transfer(after)  # it has no password for the standby
            assert "it is unclear whether the database of the decisions" in caplog.text
            assert sweep(after) == sweep(after, "--every", "1") == 2
            assert sweep(after, "--accept-unclear") == 0
            assert main(["confirm", *after.arguments()]) == 0
            assert sweep(after) == 0
