"""A service's SQLite file: checkpoints, other programs, a file that moves, and permissions."""

import _sqlite3
import asyncio
import ctypes
import os
import shutil
import sqlite3
import subprocess
import sys
import threading
from contextlib import ExitStack, closing, contextmanager, suppress
from ctypes import CFUNCTYPE, c_int, c_int64, c_void_p

import pytest
from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.engines import sqlite_file
from accordant_runtime.services.engines.sqlite import _SQLite
from accordant_runtime.services.sql.transaction import Conflict

from tests.servers.postgresql import wait_until
from tests.services.test_databases import Gate, call, of_text, opened, opening, sql

LARGE = 4_500_000
"""Bytes that make any connection start a checkpoint."""


class Node:
    """Writes rows as a node does."""

    def __init__(self, path):
        self.database = _SQLite(path)
        self.close = self.database.close
        self.read()

    def transact(self, *statements):
        try:
            self.database.run([("BEGIN IMMEDIATE", ()), *statements, ("COMMIT", ())])
        except Conflict:
            self.database.rollback()
            return False
        return True

    def read(self):
        return self.transact()

    def write(self, table, size):
        return self.transact((f"INSERT INTO {table} VALUES (?)", [["x" * size]]))


class Program:
    """Writes rows with SQLite's automatic checkpoints, as nodes of earlier versions do too."""

    def __init__(self, path):
        self.connection = sqlite3.connect(path, timeout=0, isolation_level=None)
        self.close = self.connection.close
        self.read()

    def read(self):
        self.connection.execute("PRAGMA schema_version").fetchall()

    def write(self, table, size):
        with suppress(sqlite3.OperationalError):  # it is locked
            self.connection.execute(f"INSERT INTO {table} VALUES (?)", ["x" * size])
            return True
        return False


@pytest.fixture
def path(tmp_path):
    """A file in WAL mode. Each table has a page of its own, so a lost write is not made good."""
    with closing(sqlite3.connect(tmp_path / "s.db")) as connection:
        connection.execute("PRAGMA journal_mode = WAL")
        connection.executescript("".join(f"CREATE TABLE t{n} (text);" for n in range(8)))
    return tmp_path / "s.db"


class Delays:
    """Runs `steps` inside a checkpoint: one before it takes its lock, one once it has read the log.

    It wraps two methods of SQLite's VFS, whose layout is part of the C interface.
    """

    OPEN = CFUNCTYPE(c_int, c_void_p, c_void_p, c_void_p, c_int, c_void_p)
    SHM_LOCK = CFUNCTYPE(c_int, c_void_p, c_int, c_int, c_int)
    UNFETCH = CFUNCTYPE(c_int, c_void_p, c_int64, c_void_p)

    def __init__(self):
        self.steps = []
        self.kept = []

    def wrap(self, file):
        table = c_void_p.from_address(file)
        methods = (c_void_p * 19)(*(c_void_p * 19).from_address(table.value))
        plain_lock = self.SHM_LOCK(methods[14])
        plain_unfetch = self.UNFETCH(methods[18])

        @self.SHM_LOCK
        def lock(file, offset, count, flags):
            if (offset, flags) == (1, 10) and len(self.steps) == 2:  # the checkpoint lock
                self.steps.pop(0)()
            return plain_lock(file, offset, count, flags)

        @self.UNFETCH
        def unfetch(file, offset, page):
            if len(self.steps) == 1:
                self.steps.pop()()
            return plain_unfetch(file, offset, page)

        methods[14] = ctypes.cast(lock, c_void_p)
        methods[18] = ctypes.cast(unfetch, c_void_p)
        self.kept += [methods, lock, unfetch]
        table.value = ctypes.addressof(methods)

    @contextmanager
    def on_new_connections(self):
        library = ctypes.CDLL(getattr(_sqlite3, "__file__", None))
        if not hasattr(library, "sqlite3_vfs_find"):
            pytest.skip("this Python does not export SQLite's C interface")
        library.sqlite3_vfs_find.restype = c_void_p
        slot = c_void_p.from_address(library.sqlite3_vfs_find(None) + 40)  # xOpen
        plain = slot.value

        @self.OPEN
        def open_(vfs, name, file, flags, out):
            result = self.OPEN(plain)(vfs, name, file, flags, out)
            if result == 0 and flags & 0x100:  # the database itself
                self.wrap(file)
            return result

        slot.value = ctypes.cast(open_, c_void_p).value
        try:
            yield
        finally:
            slot.value = plain


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(("delayed", "other"), [(Node, Node), (Node, Program), (Program, Node)])
def test_a_delayed_checkpoint_loses_no_commit(path, monkeypatch, delayed, other):
    """This is the schedule of the WAL-reset bug, which SQLite has before 3.51.3."""
    monkeypatch.setattr(sqlite_file, "_WAIT", 0.01)
    delays, acknowledged = Delays(), set()

    def write(writer, table, size=1):
        if writer.write(table, size):
            acknowledged.add(table)

    def complete_a_checkpoint():
        write(b, "t1", LARGE)
        b.read()

    with ExitStack() as stack:
        b = stack.enter_context(closing(other(path)))
        with delays.on_new_connections():
            a = stack.enter_context(closing(delayed(path)))
        write(a, "t0")
        delays.steps = [complete_a_checkpoint, lambda: write(b, "t2")]
        write(a, "t3", LARGE)
        write(a, "t4")
        assert not delays.steps
        write(b, "t5", 3 * LARGE)  # the log outgrows the length that the checkpoint has read
        write(a, "t6")
        write(b, "t7")
    url = f"sqlite:///{path}"
    assert sql(url, "PRAGMA integrity_check") == [("ok",)]
    stored = {f"t{n}" for n in range(8) if sql(url, f"SELECT 1 FROM t{n}")}
    assert stored == acknowledged >= {"t0", "t3", "t4", "t5", "t6", "t7"}


@pytest.mark.ci
@pytest.mark.skipif("OLD_SQLITE" not in os.environ, reason="needs the SQLite of .ci/programs")
def test_it_loses_none_with_an_sqlite_that_has_the_bug():
    program = (
        "import sqlite3, sys, pytest\n"
        "assert sqlite3.sqlite_version_info < (3, 51, 3)\n"
        "sys.exit(pytest.main(sys.argv[1:]))"
    )
    test = f"{__file__}::{test_a_delayed_checkpoint_loses_no_commit.__name__}"
    command = [sys.executable, "-c", program, "-m", "", test]
    subprocess.run(command, env=os.environ | {"LD_PRELOAD": os.environ["OLD_SQLITE"]}, check=True)


@pytest.mark.slow
def test_the_log_stays_short_and_a_reader_holds_up_nothing(path):
    log = path.with_name("s.db-wal")
    with closing(Node(path)) as a, closing(Node(path)) as b:
        with closing(sqlite3.connect(path, timeout=0)) as reader:
            with pytest.raises(sqlite3.OperationalError, match="locked"):
                reader.execute("PRAGMA journal_mode = DELETE")
            reader.execute("BEGIN")
            for writer in (a, b) * 3:
                assert reader.execute("SELECT count(*) FROM t0").fetchall() == [(0,)]
                assert writer.write("t0", 1_000_000)
            assert log.stat().st_size > 6_000_000
        for writer in (a, b) * 5:
            assert writer.write("t0", 1_000_000)
            assert log.stat().st_size < sqlite_file.LOG_LIMIT + 1_100_000


def test_an_idle_node_does_not_hold_up_checkpoints(path, monkeypatch):
    """Its last commit has restarted the log during the checkpoint of another program."""
    monkeypatch.setattr(sqlite_file, "_WAIT", 0.01)
    url, delays = f"sqlite:///{path}", Delays()
    paused, resumed = threading.Event(), threading.Event()

    def is_copied():
        [(busy, length, copied)] = sql(url, "PRAGMA wal_checkpoint(PASSIVE)")
        return not busy and copied == length

    def complete_a_checkpoint():
        sql(url, "INSERT INTO t0 VALUES (1)")
        wait_until(is_copied)

    def pause():
        paused.set()
        assert resumed.wait(60)

    def checkpoint():
        with delays.on_new_connections():
            program = Program(path)
        with closing(program):
            delays.steps = [complete_a_checkpoint, pause]
            program.connection.execute("PRAGMA wal_checkpoint(PASSIVE)")

    async def main():
        async with opened(of_text(), url) as connection:
            checkpointing = asyncio.ensure_future(asyncio.to_thread(checkpoint))
            assert await asyncio.to_thread(paused.wait, 60)
            assert await connection.call("add", ()) == 1
            resumed.set()
            await checkpointing
            wait_until(is_copied)

    asyncio.run(main())


def test_a_recovered_log_is_synced_before_anything_is_read(path, monkeypatch):
    synced = []
    monkeypatch.setattr(sqlite_file, "sync", lambda file: synced.append(os.fstat(file).st_ino))
    with closing(Node(path)):
        assert synced == [path.with_name("s.db-wal").stat().st_ino]


def replace(path):
    sql(f"sqlite:///{path}", f"VACUUM INTO '{path}.copy'")
    os.replace(f"{path}.copy", path)


MOVES = {
    "deleted": os.remove,
    "renamed": lambda path: path.rename(path.with_name("other.db")),
    "replaced": replace,
    "log deleted": lambda path: os.remove(f"{path}-wal"),
    "index deleted": lambda path: os.remove(f"{path}-shm"),
    "folder renamed": lambda path: path.parent.rename(path.parent.with_name("other")),
}


@pytest.mark.parametrize("during_a_call", [False, True])
@pytest.mark.parametrize("move", MOVES)
def test_nothing_is_acknowledged_once_the_file_has_moved(tmp_path, move, during_a_call):
    path = tmp_path / "folder/s.db"
    path.parent.mkdir()

    async def main():
        async with opened(of_text(), f"sqlite:///{path}") as connection:
            assert await connection.call("add", ()) == 1
            gate = Gate(connection)
            adding = asyncio.ensure_future(connection.call("add", ()))
            if during_a_call:
                await gate.wait()
            MOVES[move](path)
            gate.open.set()
            for one in (adding, connection.call("add", ())):
                with pytest.raises(ServiceError, match="while it was in use"):
                    await one

    asyncio.run(main())


def test_the_advice_for_a_renamed_file_keeps_its_acknowledged_calls(tmp_path):
    path, url = tmp_path / "s.db", f"sqlite:///{tmp_path}/s.db"

    async def main():
        async with opened(of_text(), url) as connection:
            assert await connection.call("add", ()) == 1
            path.rename(tmp_path / "other.db")
            with pytest.raises(ServiceError, match="move it back, and keep its -wal file"):
                await connection.call("add", ())

    asyncio.run(main())
    (tmp_path / "other.db").rename(path)
    assert call(of_text(), url, "add") == 2


def test_a_node_of_a_deleted_file_leaves_the_new_one_alone(tmp_path):
    url = f"sqlite:///{tmp_path}/s.db"

    async def main():
        async with opened(of_text(), url) as old:
            await old.call("add", ())
            shutil.rmtree(tmp_path)
            tmp_path.mkdir()
            async with opened(of_text(), url) as new:
                assert await new.call("add", ()) == 1
                with pytest.raises(ServiceError, match="was replaced"):
                    await old.call("add", ())
                await old.close()
                assert await new.call("add", ()) == 2
                assert sql(url, "SELECT value FROM tally__store__total") == [("2",)]

    asyncio.run(main())


@pytest.mark.parametrize("prepared", [None, 0o664])
def test_a_new_file_is_private_and_a_prepared_one_keeps_its_mode(tmp_path, prepared):
    if prepared is not None:
        (tmp_path / "s.db").touch()
        (tmp_path / "s.db").chmod(prepared)

    async def main():
        async with opened(of_text(), f"sqlite:///{tmp_path}/s.db") as connection:
            await connection.call("add", ())
            return {path.name: path.stat().st_mode & 0o777 for path in tmp_path.iterdir()}

    names = "s.db", "s.db-wal", "s.db-shm"
    assert asyncio.run(main()) == dict.fromkeys(names, prepared or 0o600)


def test_a_second_name_of_the_file_is_refused_but_stops_no_running_node(tmp_path):
    url = f"sqlite:///{tmp_path}/s.db"

    async def main():
        async with opened(of_text(), url) as connection:
            os.link(tmp_path / "s.db", tmp_path / "other.db")
            assert await connection.call("add", ()) == 1
            for name in ("s.db", "other.db"):
                with pytest.raises(ServiceError, match="has 2 hard links"):
                    await opening(of_text(), f"sqlite:///{tmp_path}/{name}")

    asyncio.run(main())
    os.remove(tmp_path / "other.db")
    assert call(of_text(), url, "add") == 2


def test_a_file_that_is_mounted_without_its_directory_is_refused(tmp_path, monkeypatch):
    mounts, folder = tmp_path / "mounts", os.path.realpath(tmp_path)
    monkeypatch.setattr(sqlite_file, "_MOUNTS", mounts)
    url = f"sqlite:///{tmp_path}/a b.db"
    assert call(of_text(), url, "add") == 1  # not every system has that list
    mounts.write_text(f"36 35 98:0 /srv {folder} rw - ext4 /dev/sda rw\n")
    assert call(of_text(), url, "add") == 2
    mounts.write_text(f"36 35 98:0 /srv/s.db {folder}/a\\040b.db rw - ext4 /dev/sda rw\n")
    with pytest.raises(ServiceError, match="mount its directory"):
        call(of_text(), url, "add")


def test_a_path_may_be_a_link_and_have_any_characters(tmp_path):
    (tmp_path / "link").symlink_to("a b#%41é.db")
    assert call(of_text(), f"sqlite:///{tmp_path}/link", "add") == 1
    assert call(of_text(), f"sqlite:///{tmp_path}/a b#%41é.db", "add") == 2
