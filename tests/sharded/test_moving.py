"""Moves of databases and of pages lose nothing, and the advice of each refusal works."""

import os
import secrets
import shutil
import subprocess
import sys
import threading
from contextlib import ExitStack, closing, nullcontext, suppress
from pathlib import Path
from types import SimpleNamespace

import psycopg
import pytest
from accordant_runtime.sharded import Damaged, Store, Unavailable, UsageError, reserves
from accordant_runtime.sharded.command.main import main
from accordant_runtime.sharded.errors import OutcomeUnknown
from accordant_runtime.sharded.standbys import Standbys

from tests.atomic.bank import sql
from tests.servers import postgresql
from tests.servers.copying import become_standby, dumped, make_read_only, on, promoted
from tests.servers.postgresql import PASSWORD, USER, PostgreSQL, wait_until
from tests.sharded.stores import FULL, URL, everything
from tests.sharded.test_copies import fill, held_by

STREAMING = "SELECT 1 FROM pg_stat_replication WHERE write_lsn IS NOT NULL"


def create(directory, **groups):
    with Store(directory) as store:
        store.create(slots=4)
        for name, url in groups.items():
            store.add(name, url)
        fill(store, FULL)


@pytest.mark.regression
@pytest.mark.ci
def test_a_group_moves_from_a_running_server_after_a_refusal(monkeypatch):
    monkeypatch.setenv("PGPASSWORD", PASSWORD)
    old = postgresql.shared().database()
    create(URL, b=old)
    with PostgreSQL() as server:
        moved = dumped(old, server)
        with Store(URL) as store:
            assert {group.state for group in store.status()} == {"ok"}
            assert store.check() == []
            with pytest.raises(UsageError, match="see that the old one takes no writes"):
                store.set_url("b", moved)
            assert everything(store) == FULL  # so it has seen all marks of the old database
            make_read_only(old)
            store.set_url("b", moved)
            assert everything(store) == FULL
        assert held_by(URL) == FULL


@pytest.mark.slow
def test_a_store_in_one_database_moves_as_check_advises(capsys):
    old = postgresql.shared().database()
    create(old)
    make_read_only(old)
    with PostgreSQL() as server:
        moved = dumped(old, server)
        assert main(["--directory", moved, "check"]) == 1
        advice = "".join(capsys.readouterr())
        assert f"`set-url a {moved.replace(f':{PASSWORD}', '')}`" in advice
        assert "abandon" not in advice
        for command in ["set-url", "a", moved], ["confirm", "--accept-unclear"], ["check"]:
            assert main(["--directory", moved, *command]) == 0
        assert held_by(moved) == FULL


@pytest.mark.slow
def test_a_store_follows_a_switchover_to_a_new_url_as_advised(capsys):
    with PostgreSQL() as primary:
        old = primary.database()
        create(old, b="sqlite:///b.db")
        with promoted(primary) as successor:
            become_standby(primary)
            new = on(successor, old)
            shown = new.replace(f":{PASSWORD}", "")
            assert main(["--directory", new, "confirm"]) == 2
            assert f"`set-url a {shown}`, and then `confirm`" in capsys.readouterr().err
            assert main(["--directory", new, "set-url", "a", shown]) == 2
            assert "repeat the command with --accept-unclear" in capsys.readouterr().err
            for command in ["set-url", "a", shown, "--accept-unclear"], ["confirm"], ["check"]:
                assert main(["--directory", new, *command]) == 0
            assert held_by(new) == FULL


@pytest.mark.slow
def test_a_password_file_lets_detach_check_the_original(capsys, monkeypatch):
    with PostgreSQL() as primary:
        live = primary.database()
        create(live)
        with promoted(primary) as clone:
            copy = on(clone, live)
            detach = ["--directory", copy, "detach", f"a={copy}"]
            assert main(detach) == 2
            assert "failed; an entry in ~/.pgpass" in capsys.readouterr().err
            Path("pgpass").touch(0o600)
            Path("pgpass").write_text(f"127.0.0.1:{primary.port}:*:{USER}:{PASSWORD}\n")
            monkeypatch.setenv("PGPASSFILE", os.path.abspath("pgpass"))
            assert main(detach) == 0


@pytest.mark.slow
def test_an_old_primary_is_refused_with_the_advice_to_use_its_successor(capsys):
    with PostgreSQL() as primary:
        old = primary.database()
        create(old, b="sqlite:///b.db")
        with promoted(primary) as successor:
            primary.stop()
            new = on(successor, old)
            for command in ["set-url", "a", new], ["check"]:
                assert main(["--directory", new, *command]) == 0
            primary.start()
            with pytest.raises(Damaged, match="use its successor's URL"):
                held_by(old)
            assert main(["--directory", new, "set-url", "a", old]) == 2
            assert "use its successor's URL" in capsys.readouterr().err
            assert held_by(new) == FULL


@pytest.mark.slow
def test_a_directory_moves_by_a_dump_with_confirm():
    old = postgresql.shared().database()
    with Store(old) as store:
        store.create("a", "sqlite:///group.db", slots=4)
        fill(store, FULL)
    moved = dumped(old, postgresql.shared())
    make_read_only(old)
    with pytest.raises(Damaged, match="store confirm"):
        held_by(moved)
    assert main(["--directory", moved, "confirm"]) == 0
    assert held_by(moved) == FULL


@pytest.mark.regression
@pytest.mark.ci
def test_confirm_asks_about_a_dump_whose_original_cannot_be_checked(capsys):
    live = postgresql.shared().database()
    with Store(live) as store:
        store.create("a", "sqlite:///group.db", slots=4)
        fill(store, FULL)
    with PostgreSQL() as server:
        copy = dumped(live, server)
        assert main(["--directory", copy, "confirm"]) == 2
        refusal = capsys.readouterr().err
        assert "--accept-unclear" in refusal
        assert "failed; an entry in ~/.pgpass" in refusal
        assert held_by(live) == FULL
        make_read_only(live)
        assert main(["--directory", copy, "confirm", "--accept-unclear"]) == 0
        assert held_by(copy) == FULL
        with Store(copy) as store:
            store.confirm()


@pytest.mark.regression
@pytest.mark.ci
def test_a_renamed_database_does_not_displace_the_restored_one():
    server = postgresql.shared()
    url = server.database()
    create(url)
    name = url.rpartition("/")[2]
    restored = dumped(url, server).rpartition("/")[2]
    wait_until(lambda: not server.sql(f"SELECT 1 FROM pg_stat_activity WHERE datname = '{name}'"))
    server.sql(f"ALTER DATABASE {name} RENAME TO {name}_old")
    server.sql(f"ALTER DATABASE {restored} RENAME TO {name}")
    assert main(["--directory", f"{url}_old", "status"]) == 2
    assert held_by(url) == FULL


@pytest.mark.regression(only=["accordant"])
@pytest.mark.parametrize(
    "user",
    [pytest.param(USER, marks=pytest.mark.ci), pytest.param("plain", marks=pytest.mark.slow)],
)
def test_no_page_is_dropped_while_a_standby_of_its_target_lacks_it(store, calls, user):
    """A plain user cannot see how much a standby has, and so asks the hosts of the URL."""
    dropped = []

    async def drop(run):
        dropped.append(await run())

    async def install_without_standby(run):
        del calls.instead["install"]
        standby.stop()
        return await run()

    with PostgreSQL() as primary:
        primary.sql(f"CREATE ROLE plain LOGIN PASSWORD '{PASSWORD}'")
        primary.sql("CREATE DATABASE b OWNER plain")
        with PostgreSQL(primary) as standby:
            wait_until(
                lambda: primary.sql("SELECT 1 FROM pg_stat_replication WHERE flush_lsn > '0/0'")
            )
            url = primary.url("b", user=user, port=f"{primary.port},127.0.0.1:{standby.port}")
            calls.instead = {"drop": drop, "install": install_without_standby}
            with Store(URL, timeout=1) as hasty, pytest.raises(Unavailable, match="a standby of"):
                hasty.add("b", url)
            assert dropped == []
            standby.start()
            wait_until(
                lambda: primary.sql("SELECT 1 FROM pg_stat_replication WHERE flush_lsn > '0/0'")
            )
            with Store(URL, passwords={"b": PASSWORD}) as patient:
                patient.rebalance()
            primary.kill()
            standby.sql("SELECT pg_promote(true, 120)")
            with Store(URL, passwords={"b": PASSWORD}) as later:
                later.repair(accept_loss=True)
                assert everything(later) == FULL


@pytest.mark.regression
@pytest.mark.ci
def test_no_page_moves_to_a_group_with_a_standby_that_its_user_cannot_see(store):
    with PostgreSQL() as primary, PostgreSQL(primary) as standby:
        primary.sql(f"CREATE ROLE plain LOGIN PASSWORD '{PASSWORD}'")
        primary.sql("CREATE DATABASE b OWNER plain")
        wait_until(lambda: primary.sql(STREAMING))
        with pytest.raises(UsageError, match="GRANT pg_read_all_stats"):
            store.add("b", primary.url("b", user="plain"))
        assert [(group.slots, group.arriving) for group in store.status()] == [(4, 0), (0, 0)]
        assert everything(store) == FULL
        primary.sql("GRANT pg_read_all_stats TO plain")
        store.remove("a")
        primary.kill()
        standby.sql("SELECT pg_promote(true, 120)")
        store.set_url("b", standby.url("b", user="plain"), accept_loss=True)
        store.repair(accept_loss=True)
        assert everything(store) == FULL


@pytest.mark.slow
def test_a_plain_user_waits_for_a_listed_standby_that_hangs():
    with PostgreSQL() as primary, PostgreSQL(primary) as standby:
        primary.sql(f"CREATE ROLE plain LOGIN PASSWORD '{PASSWORD}'")
        primary.sql("CREATE DATABASE b OWNER plain")
        wait_until(lambda: primary.sql(STREAMING))
        standby.pause()
        url = primary.url("b", user="plain", port=f"{primary.port},127.0.0.1:{standby.port}")
        with closing(Standbys("b", url)) as standbys:
            position = standbys.position()
            assert position is not None
            with pytest.raises(Unavailable, match="a standby of"):
                standbys.require(position)


@pytest.mark.regression
@pytest.mark.ci
def test_no_page_is_dropped_after_a_failover_during_the_wait(store, calls, monkeypatch):
    """The new primary lacks the page, although its own standby has all that it has."""
    dropped = []
    require = Standbys.require

    async def drop(run):
        dropped.append(await run())

    async def install_without_standby(run):
        del calls.instead["install"]
        standby.stop()
        result = await run()
        monkeypatch.setattr(Standbys, "require", after_failover)
        return result

    def after_failover(self, position):
        with once:
            if not successors:
                primary.kill()
                standby.start()
                standby.sql("SELECT pg_promote(true, 120)")
                successors.append(stack.enter_context(PostgreSQL(standby)))
                wait_until(lambda: standby.sql(STREAMING))
        wait_until(lambda: has_arrived(self, position))

    def has_arrived(self, position):
        with suppress(Unavailable):
            return require(self, position) is None

    once, successors = threading.Lock(), []
    with PostgreSQL() as primary, ExitStack() as stack:
        primary.database()
        standby = stack.enter_context(PostgreSQL(primary))
        wait_until(lambda: primary.sql(STREAMING))
        calls.instead = {"drop": drop, "install": install_without_standby}
        with Store(URL, timeout=1) as hasty, pytest.raises(Unavailable):
            hasty.add("b", primary.url("test_0", port=f"{primary.port},127.0.0.1:{standby.port}"))
        assert dropped == []
        calls.instead = {}
        with Store(URL, passwords={"b": PASSWORD}) as later:
            later.repair(accept_loss=True)
            assert everything(later) == FULL


@pytest.mark.slow
@pytest.mark.parametrize(
    "user",
    [USER, "plain"],
)
def test_a_move_waits_for_no_archiver_or_idle_replication_client(store, user):
    """An archiver confirms only full segments, and the idle client nothing."""
    with PostgreSQL() as server:
        server.sql(f"CREATE ROLE plain LOGIN PASSWORD '{PASSWORD}'")
        server.sql("CREATE DATABASE b OWNER plain")
        server.sql("SELECT pg_create_physical_replication_slot('archive', true)")
        name = "?application_name=other" if user == USER else ""
        archive = ["pg_receivewal", "-n", "-D", ".", "-S", "archive", "-d", server.url() + name]
        with (
            subprocess.Popen(archive) as archiver,
            psycopg.connect(server.url(), replication="database"),
            # A plain user cannot tell this one from a standby, and is refused.
            psycopg.connect(server.url(), replication="true") if user == USER else nullcontext(),
        ):
            try:
                wait_until(lambda: server.sql(STREAMING))
                with Store(URL, timeout=3) as hasty:
                    hasty.add("b", server.url("b", user=user))
                    assert everything(hasty) == FULL
            finally:
                archiver.kill()


@pytest.mark.slow
@pytest.mark.parametrize("password", ["", "wrong"])
def test_check_advises_a_password_for_a_group_that_refuses_the_login(password, monkeypatch):
    create(URL, b=postgresql.shared().database())
    monkeypatch.setenv("PGPASSWORD", password)
    with Store(URL) as store:
        [problem] = store.check()
    assert "PGPASSWORD" in problem
    assert "abandon" not in problem
    monkeypatch.setenv("PGPASSWORD", PASSWORD)
    with Store(URL) as store:
        assert store.check() == []


@pytest.mark.regression
@pytest.mark.ci
def test_a_file_that_was_renamed_is_given_to_set_url():
    create(URL, b="sqlite:///b.db")
    os.rename("b.db", "moved.db")
    with Store(URL) as store:
        store.set_url("b", "sqlite:///moved.db")
        assert everything(store) == FULL


@pytest.mark.regression
@pytest.mark.ci
def test_repair_frees_the_reserve_on_a_full_disk(store, calls, monkeypatch):
    reserve = Path("group-b.db-reserve")

    async def unless_full(run):
        if reserve.exists():
            raise OutcomeUnknown("database or disk is full")
        return await run()

    calls.instead["install"] = unless_full
    with (
        Store(URL, timeout=0.1) as hasty,
        pytest.raises(Unavailable, match="`repair` calls it off"),
    ):
        hasty.add("b")
    assert reserve.stat().st_size == reserves.SIZE
    monkeypatch.setattr(shutil, "disk_usage", lambda file: file.stat() and SimpleNamespace(free=0))
    assert store.repair() == 1
    assert (everything(store), store.check()) == (FULL, [])
    del calls.instead["install"]
    store.rebalance()
    assert not reserve.exists()


@pytest.mark.slow
def test_repair_calls_off_a_move_to_a_file_system_that_is_full(tmp_path):
    values = {f"k{number}": secrets.token_hex(50_000) for number in range(200)}
    with Store(URL) as store:
        store.create(slots=4)
        fill(store, values)
    Path("disk").mkdir()
    command = f"{sys.executable} -m accordant store --directory {URL} --timeout 2"
    script = f"""
        mount -t tmpfs -o size=12m none disk || exit
        {command} add b sqlite:///disk/b.db; test $? = 3 || exit
        cat /dev/zero > disk/filler 2> /dev/null
        {command} repair && {command} check && {command} remove b
    """
    private = ["unshare", "--map-root-user", "--mount"]
    subprocess.run([*private, "sh", "-c", script], check=True, timeout=300)
    assert held_by(URL) == values


@pytest.mark.slow
def test_a_move_to_postgresql_keeps_a_reserve_until_it_ends(store, calls):
    url = postgresql.shared().database()
    size = "SELECT pg_relation_size(to_regclass('sharded_store__reserve'))"
    with calls.dying("install"):
        store.add("b", url)
    assert store.repair() == 0
    assert sql(url, size)[0][0] >= reserves.SIZE
    store.rebalance()
    assert sql(url, size) == [(None,)]


@pytest.mark.regression
@pytest.mark.ci
def test_put_reads_its_value_as_utf_8_in_any_locale(store):
    assert (
        main(["--directory", URL, "put", "ada", '"é"'.encode().decode("ascii", "surrogateescape")])
        == 0
    )
    assert store.get("ada") == "é"
    assert main(["--directory", URL, "put", "ada", os.fsdecode(b'"\xe9"')]) == 2


@pytest.mark.slow
def test_a_store_moves_by_logical_replication():
    with PostgreSQL(wal_level="logical") as blue, PostgreSQL() as green:
        old, new = blue.database(), green.database()
        create(old)
        schema = subprocess.run(["pg_dump", "--schema-only", old], capture_output=True, check=True)
        subprocess.run(["psql", new], input=schema.stdout, capture_output=True, check=True)
        sql(old, "CREATE PUBLICATION move FOR ALL TABLES")
        sql(new, f"CREATE SUBSCRIPTION move CONNECTION '{old}' PUBLICATION move")
        wait_until(
            lambda: not sql(new, "SELECT 1 FROM pg_subscription_rel WHERE srsubstate <> 'r'")
        )
        later = dict.fromkeys(FULL, 7)
        with Store(old) as store:
            fill(store, later)
        make_read_only(old)
        [(end,)] = sql(old, "SELECT pg_current_wal_lsn()")
        wait_until(
            lambda: sql(old, f"SELECT 1 FROM pg_stat_replication WHERE replay_lsn >= '{end}'")
        )
        sql(new, "DROP SUBSCRIPTION move")
        for command in ["set-url", "a", new], ["confirm", "--accept-unclear"], ["check"]:
            assert main(["--directory", new, *command]) == 0
        assert held_by(new) == later
