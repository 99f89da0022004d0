"""A service in a database stays right and available through restores, starts and deployments."""

import asyncio
import subprocess
import threading
from contextlib import suppress
from random import Random

import msgspec
import psycopg
import pytest
from accordant_runtime.services import progress_log
from accordant_runtime.services.connection import Unknown
from accordant_runtime.services.indexing import index_check, index_rows, index_upkeep
from accordant_runtime.services.indexing.index_names import stored_name
from accordant_runtime.services.sql import database, migration
from accordant_runtime.services.sql import restore_marks as marks
from accordant_runtime.services.sql.database import DatabaseConnection
from accordant_runtime.services.sql.transaction import Transaction
from msgspec.structs import replace
from structlog.testing import CapturingLogger

from tests.command.running import run
from tests.features.live_upgrades.versions import build
from tests.servers.postgresql import PgBouncer, PostgreSQL, shared, wait_until
from tests.services.indexed import SEARCHES, built, random_call
from tests.services.test_databases import (
    COUNTER,
    call,
    declared,
    drop,
    of_text,
    opened,
    sql,
    upgraded,
)
from tests.services.test_databases import url as url
from tests.services.test_indexes import PLAIN, identity_of
from tests.upgrade.verified import edited

SHOP = """protocol Shop
const FEE = 1
const LATE = 5
enum Kind: Plain, Gift
request Go(id: int)
service Store:
    open: set int
    due: map int to int
    kind: map int to Kind = Plain
    operation put(id: int):
        open += id
        due[id] := id + FEE
    operation late(): int = size({id in open where due[id] > LATE and kind[id] = Plain})
role Client:
    async on request Go(id):
        await Store.put(id)
        await Store.late()
"""
OTHER_FEE = edited(SHOP, ("FEE = 1", "FEE = 2"))
OTHER_INDEX = edited(SHOP, ("LATE = 5", "LATE = 6"))


def tables(url):
    if url.startswith("sqlite"):
        return [name for (name,) in sql(url, "SELECT name FROM sqlite_master WHERE type = 'table'")]
    return [n for (n,) in sql(url, "SELECT tablename FROM pg_tables WHERE schemaname = 'public'")]


def index_table(url):
    (name,) = (one for one in tables(url) if "indexes" in one)
    return f'"{name}"'


def events(logger):
    return [one.args[0] for one in logger.calls]


@pytest.fixture
def steps(monkeypatch):
    """The connections that have done a step of an index's build."""
    done = []
    step = DatabaseConnection._index_step
    monkeypatch.setattr(DatabaseConnection, "_index_step", lambda c: done.append(c) or step(c))
    return done


# --- names ---


@pytest.mark.regression
@pytest.mark.ci
def test_all_tables_of_a_new_service_have_its_prefix(url):
    call(of_text(SHOP.replace("due", "dueAt")), url, "put", 9)
    assert len(tables(url)) > 5
    assert all(name.startswith("shop__store") for name in tables(url))
    assert identity_of(url, "shop__store")["format"] == 4


@pytest.mark.slow
def test_a_service_with_the_earlier_names_keeps_them(url, monkeypatch):
    with monkeypatch.context() as earlier:
        earlier.setattr(database, "with_format", lambda *a: replace(a[-1], format=3))
        call(of_text(SHOP), url, "put", 9)
    before = sorted(tables(url))
    assert index_table(url).startswith('"_shop')
    assert call(upgraded(SHOP, OTHER_INDEX), url, "late") == 1
    assert sorted(tables(url)) == before
    assert identity_of(url, "shop__store")["format"] == 3


@pytest.mark.slow
def test_a_running_node_follows_the_names_of_the_first_indexes(url):
    plain = edited(SHOP, ("size({id in open where due[id] > LATE and kind[id] = Plain})", "LATE"))

    async def main():
        async with opened(of_text(plain), url) as old, opened(upgraded(plain, SHOP), url) as new:
            await old.call("put", (9,))
            assert await new.call("late", ()) == 1

    asyncio.run(main())
    assert all(name.startswith("shop__store") for name in tables(url))


@pytest.mark.slow
@pytest.mark.parametrize(
    "edit",
    [
        ("LATE = 5", "LATE = 6"),
        ("open: set int", "open: set int = {7}"),
        ("due: map int to int", "due: map int to int = 7"),
        ("Plain, Gift", "Plain, Gift, Other"),
    ],
    ids=["constant", "initial set", "default", "type"],
)
def test_the_name_of_indexes_has_all_that_their_entries_depend_on(edit):
    assert stored_name(of_text(edited(SHOP, edit))) != stored_name(of_text(SHOP))


@pytest.mark.regression
@pytest.mark.ci
def test_indexes_follow_the_fields_of_a_record_that_no_variable_has(tmp_path):
    url = f"sqlite:///{tmp_path}/s.db"
    text = edited(
        SHOP,
        ("enum Kind", "record Span(start: int, end: int)\nenum Kind"),
        ("due[id] > LATE", "Span(0, due[id]).end > LATE"),
    )
    swapped = edited(text, ("start: int, end: int", "end: int, start: int"))
    call(of_text(text), url, "put", 9)
    assert call(of_text(text), url, "late") == 1
    assert call(upgraded(text, swapped), url, "late") == 0


@pytest.mark.ci
def test_the_name_of_indexes_has_the_value_of_a_parameter():
    module = of_text(edited(SHOP, ("const LATE = 5", "parameter LATE: LATE > 0")), LATE=1).module
    assert stored_name(declared(module, LATE=1)) != stored_name(declared(module, LATE=2))


# --- restores ---


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("running", [False, True], ids=["stopped", "running"])
@pytest.mark.parametrize("dumped", ["variables", "indexes", "data"])
def test_a_restore_of_some_tables_is_noticed(dumped, running, tmp_path):
    url = shared().database()
    dump = tmp_path / "dump"
    logger = CapturingLogger()

    def restore():
        options = ["--clean"]
        if dumped == "data":
            options = ["--data-only", "--disable-triggers"]
        subprocess.run(["pg_restore", *options, "-1", "-d", url, dump], check=True)

    async def main():
        async with opened(of_text(SHOP), url, logger=logger) as connection:
            await connection.call("put", (9,))
            pattern = "shop*indexes*" if dumped == "indexes" else "shop__store__(open|due)*"
            subprocess.run(["pg_dump", "-Fc", "-t", pattern, "-f", dump, url], check=True)
            await connection.call("put", (10,))
            if dumped == "data":
                sql(url, "TRUNCATE shop__store__open, shop__store__due")
                assert await connection.call("late", ()) == 0
            restore()
            if running:
                return await connection.call("late", ())
        async with opened(of_text(SHOP), url, logger=logger) as connection:
            return await connection.call("late", ())

    assert asyncio.run(main()) == (2 if dumped == "indexes" else 1)
    assert events(logger).count("indexes must be built again") == 1


@pytest.mark.regression
@pytest.mark.ci
def test_a_table_that_was_replaced_gets_its_triggers_and_indexes_again(url):
    call(of_text(SHOP), url, "put", 9)
    drop(url, "shop__store__open")
    sql(url, "CREATE TABLE shop__store__open (id text PRIMARY KEY, key text, value text)")
    assert call(of_text(SHOP), url, "late") == 0
    sql(url, "INSERT INTO shop__store__open VALUES ('9 ', '9', 'true')")
    assert call(of_text(SHOP), url, "late") == 1


def test_tables_that_a_dump_has_left_out_are_made_again(url):
    call(of_text(SHOP), url, "put", 9)
    for name in tables(url):
        if "$" in name:
            drop(url, f'"{name}"')
    assert call(of_text(SHOP), url, "late") == 1


@pytest.mark.regression
@pytest.mark.ci
def test_each_restore_of_the_variables_into_an_sqlite_file_is_noticed(tmp_path):
    url = f"sqlite:///{tmp_path}/s.db"
    call(of_text(SHOP), url, "put", 9)
    dump = sql(url, "SELECT sql FROM sqlite_master WHERE tbl_name = 'shop__store__open'")
    for _ in range(3):
        drop(url, "shop__store__open")
        for (text,) in dump:
            sql(url, text or "")
        assert call(of_text(SHOP), url, "late") == 0
        call(of_text(SHOP), url, "put", 9)


# --- the command ---


@pytest.mark.ci
@pytest.mark.slow(but=["sqlite"])
def test_the_command_finds_wrong_indexes_and_rebuilds_them(url, tmp_path):
    module = build(tmp_path, "shop", SHOP)
    command = "indexes", module.__file__, "Store", url
    assert run(*command).code == 2
    for number in (1, 9, 10):
        call(declared(module), url, "put", number)
    table = index_table(url)
    sql(url, "DELETE FROM shop__store__open WHERE key = '10'")  # which leaves work
    assert run(*command).out == "the indexes of Store agree with its rows (entries: 1)\n"
    for damage, code in (
        (f"DELETE FROM {table} WHERE id LIKE '%?write%'", 1),
        (f"DELETE FROM {table} WHERE id LIKE '%:0 9 '", 1),
        (f"UPDATE {table} SET value = '5' WHERE id LIKE '%#%'", 1),
        (f"UPDATE {table} SET value = 'x' WHERE id LIKE '%:0 9 '", 1),
        (f"DROP TABLE {table}", 2),
    ):
        sql(url, damage)
        result = run(*command)
        assert (result.code, "--rebuild" in result.out + result.err) == (code, True)
        assert run(*command, "--rebuild").code == 0
        assert call(declared(module), url, "late") == 1
    assert "only a database" in run(*command[:-1], f"file:{tmp_path}").err


@pytest.mark.ci
def test_the_indexes_of_a_bucket_are_checked(tmp_path):
    text = "protocol Log\ncounter Seq\nrequest Go(seq: Seq)\nservice Store: Bucket of Seq to int\n"
    text += "role Client:\n    async on request Go(seq):\n        await Store.put(seq, 1)\n"
    service = of_text(f"{text}        await Store.next_key(none)\n")
    url = f"sqlite:///{tmp_path}/s.db"
    call(service, url, "put", 3, 1)
    checked = asyncio.run(index_check.check(service.module, "Store", url))
    assert (checked.wrong, checked.entries > 0) == (0, True)


@pytest.mark.slow
def test_the_command_accepts_every_kind_of_index(tmp_path):
    url = f"sqlite:///{tmp_path}/s.db"
    service = built(SEARCHES)
    random = Random(6)

    async def main():
        async with opened(service, url) as connection:
            for _ in range(4):
                for _ in range(40):
                    with suppress(Unknown):
                        await connection.call(*random_call(service, random, *PLAIN))
                sql(url, "DELETE FROM searches__store__due")
                checked = await index_check.check(service.module, "Store", url)
                assert (checked.wrong, checked.entries > 10) == (0, True)

    asyncio.run(main())


# --- deployments ---


@pytest.mark.slow
def test_a_version_with_the_same_indexes_builds_nothing(url, steps):
    async def main():
        async with opened(of_text(SHOP), url) as old:
            await old.call("put", (4,))
            steps.clear()
            async with opened(upgraded(SHOP, OTHER_FEE), url) as new:
                await new.call("put", (4,))
                await old.call("put", (9,))
                assert await old.call("late", ()) == await new.call("late", ()) == 2

    asyncio.run(main())
    third = edited(SHOP, ("FEE = 1", "FEE = 3"))
    assert call(upgraded(SHOP, OTHER_FEE, third), url, "late") == 2
    assert steps == []


@pytest.mark.slow(only=["sqlite"])
def test_an_old_version_builds_its_indexes_only_for_a_search(url, steps, monkeypatch):
    monkeypatch.setattr(index_upkeep, "MOST_WORK", 3)
    monkeypatch.delattr(Transaction, "scan")

    async def main():
        async with opened(of_text(SHOP), url) as old:
            async with opened(upgraded(SHOP, OTHER_INDEX), url) as new:
                for number in range(10, 14):
                    await new.call("put", (number,))
                await new._ask(lambda: None)
            assert len(identity_of(url, "shop__store")["indexes"]) == 1
            steps.clear()
            await old.call("put", (20,))
            async with opened(of_text(SHOP), url) as restarted:
                assert steps == []
                assert await restarted.call("late", ()) == 5

    asyncio.run(main())


@pytest.mark.slow
def test_the_rows_of_dropped_indexes_are_deleted_after_calls(url, monkeypatch):
    monkeypatch.setattr(index_upkeep, "_SWEPT_AT_ONCE", "2")
    new = upgraded(SHOP, OTHER_INDEX, proved="stop")
    for number in range(10, 13):
        call(of_text(SHOP), url, "put", number)

    def names():
        return {at[:12] for (at,) in sql(url, f"SELECT id FROM {index_table(url)} WHERE id >= '0'")}

    async def main():
        async with opened(new, url) as connection:
            assert names() == {stored_name(of_text(SHOP)), stored_name(new)}
            assert [await connection.call("late", ()) for _ in range(5)] == [3] * 5

    asyncio.run(main())
    assert names() == {stored_name(new)}


@pytest.mark.slow
def test_calls_that_do_not_search_go_on_during_a_build(url, steps, monkeypatch):
    monkeypatch.setattr(index_rows, "WORK_AT_ONCE", 2)
    rows = ", ".join(f"('{n} ', '{n}', 'true')" for n in range(100, 140))

    async def main():
        async with opened(of_text(SHOP), url) as connection:
            sql(url, f"INSERT INTO shop__store__open VALUES {rows}")
            steps.clear()
            search = asyncio.ensure_future(connection.call("late", ()))
            before = set()
            while not search.done():
                await connection.call("put", (9,))
                before.add(len(steps))
            assert await search == 1
            assert len(before) > 5

    asyncio.run(main())


@pytest.mark.ci
def test_a_start_that_changes_nothing_runs_beside_maintenance(monkeypatch):
    url = shared().database()
    for _ in range(3):
        call(of_text(SHOP), url, "put", 9)
    monkeypatch.setattr(marks, "KEPT", 1)  # so the marks of those three are due to be pruned
    monkeypatch.setattr(marks, "SILENCE", 0)

    async def main():
        async with opened(of_text(SHOP), url) as connection:
            await connection.update_identity(msgspec.structs.replace)
            assert await connection.call("late", ()) == 1

    with psycopg.connect(url) as maintenance:  # the lock of REINDEX CONCURRENTLY
        for name in tables(url):
            maintenance.execute(f'LOCK "{name}" IN SHARE UPDATE EXCLUSIVE MODE')
        asyncio.run(main())


@pytest.mark.slow
def test_a_migration_outlasts_the_timeouts_and_other_starts_wait(tmp_path, monkeypatch):
    statements = "    doubled: bool\n    on upgrade:\n        for id in old(open): due[id] := 0\n"
    old = declared(build(tmp_path, "old", SHOP))
    text = edited(SHOP, ("    operation put", f"{statements}    operation put"))
    new = declared(build(tmp_path, "new", text, "old", proved="stop"))
    url = shared().database()
    for number in range(10, 15):
        call(old, url, "put", number)
    impatient = f"{url}?options=-cidle_in_transaction_session_timeout%3D2s"
    if sql(url, "SELECT 1 FROM pg_settings WHERE name = 'transaction_timeout'"):  # from 17 on
        impatient += "%20-ctransaction_timeout%3D2s"
    migrating = threading.Event()
    first = CapturingLogger()
    second = CapturingLogger()
    changes = migration._changes

    def slowly(*arguments):
        migrating.set()
        wait_until(lambda: any(one.kwargs["seconds"] > 2.2 for one in first.calls) and second.calls)
        return changes(*arguments)

    async def late(place, logger):
        async with opened(new, place, logger=logger) as connection:
            return await connection.call("late", ())

    async def main():
        migrated = asyncio.ensure_future(late(impatient, first))
        await asyncio.to_thread(migrating.wait, 60)
        waiting = late(f"{url}?options=-clock_timeout%3D50ms", second)
        assert await asyncio.gather(migrated, waiting) == [0, 0]

    monkeypatch.setattr(migration, "_changes", slowly)
    monkeypatch.setattr(migration, "PAGE", 2)
    monkeypatch.setattr(progress_log, "EVERY", 0)
    monkeypatch.setattr(database, "commit", with_patience(0))
    asyncio.run(main())
    stages = {one.kwargs["stage"] for one in first.calls if one.args == ("migrating",)}
    assert stages == {"reading", "computing", "writing"}
    assert "waiting for another node's start" in events(second)


def with_patience(seconds):
    commit = database.commit
    return lambda connection, body, _: commit(connection, body, seconds)


@pytest.mark.slow
def test_the_state_is_read_from_a_standby(tmp_path):
    module = build(tmp_path, "tally", COUNTER)
    with PostgreSQL() as primary:
        call(declared(module), primary.url(), "add")
        with PostgreSQL(primary) as standby, PgBouncer(standby) as pooler:
            for place in (standby.url(), pooler.url(standby.url())):
                result = run("state", module.__file__, "Store", place)
                assert '{"variable": "total", "keys": [], "value": 1}' in result.out, result.err
