"""A node notices that its SQL database has gone back, and raises no alarm otherwise."""

import asyncio
import sqlite3
import subprocess
from contextlib import closing
from types import SimpleNamespace

import pytest
from accordant_runtime.services.connection import ServiceError, Unknown
from accordant_runtime.services.engines import sqlite
from accordant_runtime.services.sql import restore_marks as marks

from tests.servers.postgresql import PostgreSQL, shared, wait_until
from tests.servers.proxy import Proxy, Rule
from tests.services.test_databases import Gate, call, opened, sql, url, variables  # noqa: F401

# ruff: noqa: F811


def back_up(url):
    """Return a function that restores the present state, also under running nodes."""
    if url.startswith("sqlite"):
        path = url.removeprefix("sqlite:///")
        copy = sqlite3.connect(":memory:")
        with closing(sqlite3.connect(path)) as file:
            file.backup(copy)

        def restore():
            with closing(sqlite3.connect(path)) as file, closing(copy):
                copy.backup(file)

        return restore
    dump = subprocess.run(["pg_dump", "-Fc", url], check=True, capture_output=True).stdout
    command = ["pg_restore", "--clean", "--single-transaction", "-d", url]
    return lambda: subprocess.run(command, input=dump, check=True)


def watching(url, alarms, **options):
    return opened(variables(), url, went_back=alarms.append, **options)


@pytest.mark.regression(only=["postgresql"])
@pytest.mark.slow(only=["sqlite"])
def test_each_node_that_has_seen_a_lost_commit_reports_it_once(url):
    alarms = {name: [] for name in ("writer", "reader", "idle", "stopped")}

    async def main():
        async with (
            watching(url, alarms["writer"]) as writer,
            watching(url, alarms["reader"]) as reader,
            watching(url, alarms["idle"]) as idle,
        ):
            await writer.call("add", ("kept",))
            assert await idle.call("has", ("kept",))
            restore = back_up(url)
            await writer.call("add", ("lost",))
            assert await reader.call("has", ("lost",))
            seen = reader.seen
            restore()
            for _ in range(2):  # the others' writes do not hide the loss
                for connection in (idle, writer, reader):
                    await connection.call("bump", ("count", 1))
                    assert not await connection.call("has", ("lost",))
            async with watching(url, alarms["stopped"], seen=seen) as restarted:
                assert len(alarms["stopped"]) == 1
                seen = restarted.seen
            async with watching(url, alarms["stopped"], seen=seen):
                pass

    asyncio.run(main())
    counts = {name: len(found) for name, found in alarms.items()}
    assert counts == {"writer": 1, "reader": 1, "idle": 0, "stopped": 1}
    assert "lacks a commit of 20" in alarms["writer"][0]


@pytest.mark.regression
@pytest.mark.ci
def test_a_node_that_is_to_stop_runs_no_call_on_the_older_state(url):
    reasons = []

    def stop(reason):
        reasons.append(reason)
        raise ServiceError("stop")

    async def main():
        async with opened(variables(), url, went_back=stop) as connection:
            restore = back_up(url)
            await connection.call("add", ("lost",))
            restore()
            for operation in ("add", "has", "add"):
                with pytest.raises(ServiceError, match="stop"):
                    await connection.call(operation, ("later",))
            return connection.seen

    seen = asyncio.run(main())
    assert len(reasons) == 1
    with pytest.raises(ServiceError, match="stop"):
        call(variables(), url, "add", "later", seen=seen, went_back=stop)
    assert sql(url, "SELECT key FROM variables__store__keys") == []


@pytest.mark.slow
def test_a_restore_that_loses_no_write_is_no_alarm(url):
    alarms = []

    async def main():
        async with watching(url, alarms, seen="damaged") as connection:
            await connection.call("add", ("a",))
            restore = back_up(url)
            await connection.call("has", ("a",))
            await connection.call("time", ())
            async with watching(url, alarms) as other:
                await other.call("has", ("a",))
            restore()
            assert await connection.call("has", ("a",))
            await connection.call("add", ("b",))

    asyncio.run(main())
    assert alarms == []


@pytest.mark.slow
def test_old_marks_are_deleted_without_an_alarm(url, monkeypatch):
    monkeypatch.setattr(marks, "KEPT", 2)
    monkeypatch.setattr(marks, "SILENCE", 0)
    alarms = []

    async def main():
        async with watching(url, alarms) as silent, watching(url, alarms) as reader:
            await silent.call("add", ("first",))
            await reader.call("has", ("first",))
            for key in "abcdefgh":
                async with watching(url, alarms) as other:
                    await other.call("add", (key,))
            rows = sql(url, "SELECT id FROM variables__store WHERE id LIKE 'writer %'")
            assert len(rows) <= 2 * marks.KEPT + 1
            assert (silent._marks.row,) not in rows
            restore = back_up(url)
            await reader.call("has", ("first",))
            await silent.call("add", ("lost",))
            assert alarms == []
            restore()
            await silent.call("add", ("again",))
            assert len(alarms) == 1

    asyncio.run(main())


@pytest.mark.regression
@pytest.mark.ci
def test_a_clock_that_steps_back_does_not_lower_a_deleted_mark(tmp_path, monkeypatch):
    monkeypatch.setattr(marks, "KEPT", 1)
    monkeypatch.setattr(marks, "SILENCE", 0)
    url, alarms = f"sqlite:///{tmp_path}/s.db", []

    async def main():
        async with watching(url, alarms) as silent, watching(url, alarms) as reader:
            await silent.call("add", ("first",))
            await reader.call("has", ("first",))
            for key in "abc":
                async with watching(url, alarms) as other:
                    await other.call("add", (key,))
            await silent.call("has", ("first",))
            assert silent._marks.row not in silent.seen
            monkeypatch.setattr(sqlite, "time", SimpleNamespace(time_ns=lambda: 10**18))
            await silent.call("add", ("second",))
            assert await reader.call("has", ("second",))

    asyncio.run(main())
    assert alarms == []


@pytest.mark.slow
@pytest.mark.parametrize("lags", [False, True])
def test_a_failover_is_an_alarm_only_if_the_standby_lags(lags):
    alarms = []

    async def main(primary, standby):
        both = primary.url(port=f"{primary.port},127.0.0.1:{standby.port}")
        async with watching(both, alarms) as connection:
            await connection.call("add", ("kept",))
            [(written,)] = primary.sql("SELECT pg_current_wal_lsn()")
            replayed = f"SELECT pg_last_wal_replay_lsn() >= '{written}'"
            wait_until(lambda: standby.sql(replayed) == [(True,)])
            standby.stop()
            await connection.call("add" if lags else "has", ("later",))
            primary.kill()
            standby.start()
            standby.sql("SELECT pg_promote(true, 120)")
            assert await connection.call("has", ("kept",))

    with PostgreSQL() as primary, PostgreSQL(primary) as standby:
        asyncio.run(main(primary, standby))
    assert len(alarms) == lags


@pytest.mark.regression
@pytest.mark.ci
def test_a_writer_does_not_hide_the_loss_of_its_unknown_commit():
    server, alarms = shared(), {"writer": [], "reader": []}
    direct = server.database()

    async def main(proxy):
        proxied = server.url(direct.rpartition("/")[2], port=proxy.port)
        async with (
            watching(proxied, alarms["writer"]) as writer,
            watching(direct, alarms["reader"]) as reader,
        ):
            await writer.call("add", ("kept",))
            restore = back_up(direct)
            proxy.rules.append(Rule("drop", rb"COMMIT\b", times=1))
            with pytest.raises(Unknown):
                await writer.call("add", ("lost",))
            assert await reader.call("has", ("lost",))
            restore()
            await writer.call("add", ("later",))
            assert not await reader.call("has", ("lost",))

    with Proxy(server.port) as proxy:
        asyncio.run(main(proxy))
    assert (len(alarms["writer"]), len(alarms["reader"])) == (0, 1)


@pytest.mark.ci
@pytest.mark.parametrize("traced", [False, True], ids=["untraced", "traced"])
def test_transactions_on_different_rows_overlap_without_a_conflict(traced):
    url = shared().database()

    def noting(function, calls):
        return lambda: calls.append(function())

    async def main():
        async with (
            opened(variables(), url, keep_outputs=traced) as one,
            opened(variables(), url, keep_outputs=traced) as other,
        ):
            await one.call("time", ())
            for connection, key in ((one, "a"), (other, "b")):
                await connection.call("bump", (key, 1))
            rollbacks = []
            for connection in (one, other):
                connection._database.rollback = noting(connection._database.rollback, rollbacks)
            for reads_first in (False, True):
                for connection in (one, other) if reads_first else ():
                    await connection.call("has", ("a",))
                gate = Gate(one)
                first = asyncio.ensure_future(one.call("bump", ("a", 1)))
                await gate.wait()
                await other.call("bump", ("b", 1))
                gate.open.set()
                await first
            assert rollbacks == []

    asyncio.run(main())
