"""Only a later timeline or an operator makes a database the original. Servers want passwords."""

from dataclasses import replace

import pytest
from accordant_runtime.atomic import Outcome, UsageError, pool

from tests.atomic.bank import abandon, sql
from tests.atomic.test_copies import (
    HALF_COMMITTED,
    PREPARING,
    all_on,
    confirm,
    leave_half_committed,
    own,  # noqa: F401
    sweep,
    transfer,
    unlock,  # noqa: F401
)
from tests.servers.copying import become_standby, dumped, make_read_only, on, promoted
from tests.servers.postgresql import PostgreSQL
from tests.servers.proxy import Proxy

pytestmark = pytest.mark.ci


@pytest.fixture
def apart(bank):
    """A server that has only the decisions, and their bank."""
    with PostgreSQL(**PREPARING) as server:
        bank = replace(bank, decisions=server.database())
        transfer(bank)
        yield server, bank


def deciding_on(server, bank):
    return replace(bank, decisions=on(server, bank.decisions))


def outcome(bank, id):
    with bank.databases() as databases:
        return databases.outcome(id)


def half_commit(bank):
    with bank.databases() as databases:
        return abandon(bank, databases, HALF_COMMITTED)


def require_no_decision(copy, id, match):
    assert sweep(copy, "--accept-unclear") == 2
    with pytest.raises(UsageError, match=match):
        outcome(copy, id)


@pytest.mark.regression
def test_a_dump_stays_a_copy_after_a_switchover(apart, servers, unlock):  # noqa: F811
    first, bank = apart
    copy = replace(bank, decisions=dumped(bank.decisions, servers["west"]))
    unlock(first)
    with promoted(first, **PREPARING) as second:
        become_standby(first)
        bank = deciding_on(second, bank)
        id = half_commit(bank)
        require_no_decision(copy, id, "is a copy")
        with pytest.raises(UsageError, match="is a copy"):
            transfer(copy)
        assert (sweep(bank), bank.moved(), outcome(bank, id)) == (0, (2, 2), Outcome.COMMITTED)


@pytest.mark.regression
def test_a_dump_on_the_same_server_sweeps_no_original_after_a_switchover(own):  # noqa: F811
    """Both have come to another server, but the dump was no partner of the others before."""
    first, bank = own
    dump = dumped(bank.decisions, first)
    with promoted(first, **PREPARING) as second:
        become_standby(first)
        bank = all_on(second, bank)
        assert confirm(bank) == 0
        id = half_commit(bank)
        copy = replace(bank, decisions=on(second, dump))
        assert (sweep(copy), len(bank.prepared())) == (2, 1)
        with pytest.raises(UsageError, match="is a copy"):
            transfer(copy)
        assert (sweep(bank), bank.moved(), outcome(bank, id)) == (0, (2, 2), Outcome.COMMITTED)


@pytest.mark.slow
def test_a_dump_at_a_former_address_does_not_displace_a_restarted_original(own, unlock):  # noqa: F811
    """Production was once reached through a port that now leads to staging."""
    server, bank = own
    with Proxy(server.port) as proxy, PostgreSQL() as staging:
        transfer(replace(bank, decisions=server.url("test_2", port=proxy.port)))
        staging.database(), staging.database()
        dumped(bank.decisions, staging)
        proxy._target = staging.port
        unlock(proxy)
        server.restart()
        transfer(bank)


@pytest.mark.regression
@pytest.mark.parametrize("has_login", [True, False], ids=["copied", "doubted"])
def test_a_recovered_clone_does_not_succeed_a_stopped_original(apart, unlock, has_login):  # noqa: F811
    first, bank = apart
    if has_login:
        unlock(first)
    with promoted(first, **PREPARING) as clone:
        copy = deciding_on(clone, bank)
        assert sweep(copy) == 2
        id = half_commit(bank)
        first.stop()
        clone.restart()
        assert sweep(copy) == 2
        with pytest.raises(UsageError, match="is a copy"):
            outcome(copy, id)
        first.start()
        assert (sweep(bank), bank.moved()) == (0, (2, 2))
        first.stop()
        assert (confirm(copy, "--accept-unclear"), sweep(copy)) == (0, 0)


@pytest.mark.regression
def test_an_old_primary_decides_nothing(apart):
    first, bank = apart
    with promoted(first, **PREPARING) as second:
        ports = f"{first.port},127.0.0.1:{second.port}"
        both = replace(bank, decisions=first.url("test_0", port=ports))
        id = half_commit(both)
        assert (bank.kept(), deciding_on(second, bank).kept()) == (1, 2)
        require_no_decision(bank, id, "old primary")
        second.stop()
        require_no_decision(both, id, "old primary")
        second.start()
        assert (sweep(both), both.moved()) == (0, (2, 2))


@pytest.mark.slow
def test_a_standby_with_a_later_timeline_gives_an_old_primary_away(apart):
    first, bank = apart
    with promoted(first, **PREPARING) as second, PostgreSQL(second, **PREPARING) as third:
        second.stop()
        ports = f"{first.port},127.0.0.1:{third.port}"
        both = replace(bank, decisions=first.url("test_0", port=ports))
        with pytest.raises(Exception, match="is an old primary"):
            transfer(both)
        first.stop()
        third.sql("SELECT pg_promote(true, 120)")
        transfer(both)


@pytest.mark.regression
def test_a_running_sweeper_leaves_decisions_that_have_moved(bank, servers):
    bank = replace(bank, decisions=servers["east"].database())
    transfer(bank)
    with bank.databases() as sweeper:
        sweeper.sweep()
        make_read_only(bank.decisions)
        moved = replace(bank, decisions=dumped(bank.decisions, servers["west"]))
        with pytest.raises(UsageError, match="commit confirm"):
            transfer(moved)
        assert confirm(moved) == 0
        leave_half_committed(moved)
        with pytest.raises(UsageError, match="read-only"):
            sweeper.sweep()
    assert (sweep(moved), moved.moved()) == (0, (2, 2))


@pytest.mark.slow
def test_a_sweeper_in_doubt_asks_again(apart):
    first, bank = apart
    leave_half_committed(bank)
    with promoted(first, **PREPARING) as second, deciding_on(second, bank).databases() as sweeper:
        first.pause()
        with pytest.raises(UsageError, match="it is unclear"):
            sweeper.sweep()
        assert bank.moved() == (2, 1)
        first.stop()
        sweeper.sweep()
        assert bank.moved() == (2, 2)


@pytest.mark.regression
def test_one_mismatch_stops_the_sweep_of_all_databases(bank, servers):
    transfer(bank)
    copy = dumped(bank.west, servers["west"])
    with bank.databases() as databases:
        abandon(bank, databases, 1)
    assert sweep(replace(bank, west=copy)) == 2
    assert len(bank.prepared()) == 1


@pytest.mark.slow
def test_confirm_asks_about_dumped_decisions_whose_original_cannot_be_checked(apart, servers):
    _, bank = apart
    copy = replace(bank, decisions=dumped(bank.decisions, servers["west"]))
    assert (confirm(copy), sweep(copy)) == (2, 2)
    make_read_only(bank.decisions)
    assert (confirm(copy, "--accept-unclear"), sweep(copy)) == (0, 0)


@pytest.mark.regression
def test_confirm_asks_before_it_goes_back_to_a_replaced_database(bank, servers, capsys):
    old = replace(bank, west=dumped(bank.west, servers["west"]))
    transfer(old)
    new = replace(old, west=dumped(old.west, servers["west"]))
    make_read_only(old.west)
    assert confirm(new, "--accept-unclear") == 0
    transfer(new)
    make_read_only(new.west)
    make_read_only(old.west, "off")
    with pytest.raises(UsageError, match="use its successor's URL"):
        transfer(old)
    assert confirm(old) == 2
    assert "lacks all commits since then" in capsys.readouterr().err
    assert confirm(old, "--accept-unclear") == 0
    transfer(old)


@pytest.mark.regression
def test_no_block_fails_on_a_connection_that_its_server_has_closed(bank, monkeypatch):
    monkeypatch.setattr(pool, "_TRUSTED_SECONDS", 1e9)
    with bank.databases() as databases:
        bank.transfer(databases)
        for url in bank.east, bank.west:
            ours = "application_name = 'accordant'"
            sql(url, f"SELECT pg_terminate_backend(pid, 9000) FROM pg_stat_activity WHERE {ours}")
        bank.transfer(databases)
    assert bank.moved() == (2, 2)
