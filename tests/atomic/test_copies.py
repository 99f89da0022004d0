"""No sweeper and no block uses a copy of one database together with the originals of the others."""

from dataclasses import replace

import pytest
from accordant_runtime.atomic import Databases, UsageError
from accordant_runtime.atomic.command import main
from accordant_runtime.atomic.sites import EXAMINE

from tests.atomic.bank import Bank, abandon, reset, sql
from tests.servers.copying import Clone, become_standby, dumped, on, promoted
from tests.servers.postgresql import PASSWORD, PgBouncer, PostgreSQL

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


def detach(bank, *more):
    return main(["detach", *bank.arguments(), *more])


def confirm(bank, *more):
    return main(["confirm", *bank.arguments(), *more])


def dump_of(bank, server):
    return Bank(*(dumped(url, server) for url in (bank.east, bank.west, bank.decisions)))


def bind_by_hand(decisions, name, url):
    """Do what the messages of earlier versions advise."""
    identity = sql(url, EXAMINE)[0][0]
    sql(
        decisions,
        f"UPDATE prepared_commit__sites SET identity = '{identity}' WHERE name = '{name}'",
    )


def require_refusal_as_detached(mixed, capsys):
    """The western database is a former original."""
    capsys.readouterr()
    with pytest.raises(UsageError, match="has been detached, and not together with"):
        transfer(mixed)
    urls = {"east": mixed.east, "other": mixed.west}
    with Databases(urls, decisions=mixed.decisions) as renamed, pytest.raises(UsageError):
        mixed.transfer(renamed)
    for command in sweep, detach, confirm:
        assert command(mixed, "--accept-unclear") == 2
        message = capsys.readouterr().err
        assert "has been detached, and not together with" in message
        assert "drop" not in message.lower()


def all_on(server, bank):
    return Bank(on(server, bank.east), on(server, bank.west), on(server, bank.decisions))


@pytest.fixture
def unlock(tmp_path, monkeypatch):
    """Let processes look at a server that none of their URLs names."""

    def unlock(server):
        passwords = tmp_path / "passwords"
        passwords.write_text(f"127.0.0.1:{server.port}:*:*:{PASSWORD}")
        passwords.chmod(0o600)
        monkeypatch.setenv("PGPASSFILE", str(passwords))

    return unlock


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
@pytest.mark.slow(only=["earlier"])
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
    copy = dump_of(bank, servers["west"])
    server.stop()
    assert main(["detach", *copy.arguments()]) == 2
    assert main(["detach", *copy.arguments(), "--accept-unclear"]) == 0
    transfer(copy)
    assert (copy.moved(), sweep(copy)) == ((2, 2), 0)


@pytest.mark.parametrize(
    "is_recorded",
    [
        pytest.param(True, id="recorded", marks=pytest.mark.ci),
        pytest.param(False, id="earlier", marks=pytest.mark.slow),
    ],
)
def test_detached_dumps_refuse_their_originals(bank, servers, is_recorded, capsys):
    transfer(bank)
    copy = dump_of(bank, servers["west"])
    if not is_recorded:
        sql(copy.decisions, "DELETE FROM prepared_commit__decisions WHERE began < 0")
    with pytest.raises(UsageError, match=r"commit detach.*commit confirm") as refused:
        transfer(copy)
    assert "UPDATE" not in str(refused.value)
    assert detach(copy, "--accept-unclear") == 0
    transfer(copy)
    mixed = replace(copy, west=bank.west)
    require_refusal_as_detached(mixed, capsys)
    bind_by_hand(copy.decisions, "west", bank.west)
    servers["west"].sql(f"DROP DATABASE {copy.west.rpartition('/')[2]} WITH (FORCE)")
    require_refusal_as_detached(mixed, capsys)
    assert bank.moved() == (1, 1)


@pytest.mark.ci
def test_originals_refuse_a_dump_that_was_bound_by_hand(bank, servers):
    transfer(bank)
    mixed = replace(bank, west=dumped(bank.west, servers["west"]))
    assert confirm(mixed, "--accept-unclear") == detach(mixed, "--accept-unclear") == 2
    bind_by_hand(bank.decisions, "west", mixed.west)
    with pytest.raises(UsageError, match="is a copy"):
        transfer(mixed)
    assert bank.moved() == (1, 1)


@pytest.mark.slow
def test_a_detached_clone_refuses_its_original_even_while_it_is_down(own, bank, capsys, unlock):
    server, first = own
    bank = replace(bank, west=first.west)
    transfer(bank)
    before = bank.moved()
    with Clone(server, **PREPARING) as clone:
        east, decisions = (dumped(url, server) for url in (bank.east, bank.decisions))
        copy = Bank(east, on(clone, bank.west), decisions)
        assert detach(copy, "--accept-unclear") == 0
        clone.restart()
        transfer(copy)
        mixed = replace(copy, west=bank.west)
        require_refusal_as_detached(mixed, capsys)
        with promoted(server, **PREPARING) as successor:
            after_failover = replace(copy, west=on(successor, bank.west))
            assert confirm(after_failover) == sweep(after_failover) == 2  # the clone is locked
            unlock(clone)
            require_refusal_as_detached(after_failover, capsys)
    require_refusal_as_detached(mixed, capsys)
    server.restart()
    require_refusal_as_detached(mixed, capsys)
    assert bank.moved() == before


@pytest.mark.slow
def test_a_doubtful_dump_is_asked_about_and_corrected_until_its_first_use(own, capsys):
    _, bank = own
    with PostgreSQL(**PREPARING) as staging:
        copy = dump_of(bank, staging)
        assert copy == all_on(staging, bank)
        swapped = replace(copy, east=copy.west, west=copy.east)
        for wrong in swapped, replace(copy, west=staging.database()):
            assert detach(wrong) == 2
            assert "cannot be shown to be a copy of `west`" in capsys.readouterr().err
        assert detach(replace(copy, west=copy.east), "--accept-unclear") == 2
        assert detach(swapped, "--accept-unclear") == 0
        assert detach(copy) == 2
        assert detach(copy, "--accept-unclear") == detach(copy) == 0
        transfer(copy)
        assert detach(swapped, "--accept-unclear") == 2
        assert "has been used since" in capsys.readouterr().err
        with PostgreSQL(**PREPARING) as third:
            second_copy = dump_of(copy, third)
            assert detach(replace(second_copy, west=bank.west), "--accept-unclear") == 2
            assert detach(second_copy) == 0
            require_refusal_as_detached(replace(second_copy, west=bank.west), capsys)
        assert (bank.moved(), copy.moved()) == ((1, 1), (2, 2))


@pytest.mark.slow
@pytest.mark.parametrize("way", ["confirmed", "by hand", "earlier", "locked", "down"])
def test_a_database_moves_by_a_dump(own, bank, way, caplog, unlock):
    server, first = own
    reset(first.west)
    bank = replace(bank, east=first.west)
    transfer(bank)
    with PostgreSQL(**PREPARING) as new:
        new.database()  # so that the dump gets its original's name
        moved = replace(bank, east=dumped(bank.east, new))
        if way != "locked":
            unlock(server)
        if way == "down":
            server.stop()
        else:
            server.sql("ALTER DATABASE test_1 SET default_transaction_read_only = on")
        if way == "earlier":
            sql(bank.decisions, "DELETE FROM prepared_commit__decisions WHERE began < 0")
        assert sweep(moved) == 2
        if way == "by hand":
            bind_by_hand(bank.decisions, "east", moved.east)
            assert sweep(moved) == 2
        assert confirm(moved) == (0 if way in ("confirmed", "by hand") else 2)
        assert confirm(moved, "--accept-unclear") == 0
        transfer(moved)
        assert (moved.moved(), sweep(moved)) == ((2, 2), 0)
    assert "unclear" not in caplog.text


@pytest.mark.slow
def test_each_prepared_branch_of_a_clone_ends_as_decided_and_only_there(own):
    server, bank = own
    with bank.databases() as databases:
        for account, calls in enumerate((1, 2, 3, HALF_COMMITTED)):
            abandon(bank, databases, calls, account)
    prepared = sorted(bank.prepared())
    with Clone(server, **PREPARING) as clone:
        copy = all_on(clone, bank)
        for mixed in replace(copy, west=bank.west), replace(bank, west=copy.west):
            for command in detach, confirm:
                assert command(mixed, "--accept-unclear") == 2
        assert sweep(replace(copy, decisions=bank.decisions), "--accept-unclear") == 2
        assert sweep(replace(bank, decisions=copy.decisions), "--accept-unclear") == 2
        assert detach(replace(copy, east=copy.west, west=copy.east), "--accept-unclear") == 2
        assert sorted(copy.prepared()) == prepared
        assert detach(copy) == 0
        assert (copy.moved(), copy.prepared()) == ((3, 3), [])
    assert sorted(bank.prepared()) == prepared
    assert (sweep(bank), bank.moved()) == (0, (3, 3))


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
def test_a_failover_needs_no_step_and_a_doubt_needs_one(own, bank):
    server, first = own
    bank = replace(bank, decisions=first.decisions.replace("test_2", "postgres"))
    transfer(bank)
    with promoted(server, **PREPARING) as second:
        after = replace(bank, decisions=on(second, bank.decisions))
        server.stop()
        assert sweep(after) == 0
        server.start()
        with promoted(second, **PREPARING) as third:
            become_standby(second)
            after = replace(bank, decisions=on(third, bank.decisions))
            with pytest.raises(UsageError, match="unclear whether the database of the decisions"):
                transfer(after)  # it has no password for the standby
            with after.databases(accept_unclear=True) as databases:
                after.transfer(databases)
            assert sweep(after) == sweep(after, "--every", "1") == 2
            assert sweep(after, "--accept-unclear") == 0
            assert main(["confirm", *after.arguments()]) == 0
            assert sweep(after) == 0
            transfer(after)
