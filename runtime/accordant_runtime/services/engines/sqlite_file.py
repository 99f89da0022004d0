"""An SQLite file that processes share, used so that it loses no commit.

SQLite before 3.51.3 has the WAL-reset bug (https://sqlite.org/wal.html#walresetbug). A checkpoint
reads how long the log is. If a commit then restarts the log, the checkpoint still records the old
length as copied, and later checkpoints skip that much of the new log. Any process on the file may
have such a library, so both halves of the race are ruled out here, whatever our own version is:

- Our checkpoints overlap no commit. Automatic ones are off, and one connection checkpoints while
  the other holds the write lock. The mode FULL would not do: it goes on without that lock if busy.
- Our commits mislead no checkpoint of another program. The second connection has a read transaction
  open during each of them. If that reads from the log, the log cannot restart. If it reads only the
  file, no checkpoint can copy or record anything. So after a restart it stays open until we have
  had the checkpoint lock, which shows that no checkpoint from before the restart is still running.

That does not protect an application's own connections from each other. So a file that has other
tables than ours keeps its rollback journal, until its owner chooses WAL mode. The journal has no
such bug, but it needs several syncs per commit, and lets any reader hold up the service.

A process loses all its locks on a file when it closes any descriptor of it. So only SQLite may open
an existing database or its `-shm` file. The log has no locks.
"""

import os
import re
import sqlite3
import time
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from typing import Final

from accordant_common.files import sync

from accordant_runtime.services.sql.transaction import Conflict
from accordant_runtime.storage.locations import Locations
from accordant_runtime.threads import Lock

LOG_LIMIT: Final = 3_600_000
"""The bytes of log that start a checkpoint; other programs start one at 1,000 pages, or 4.1 MB."""

_WAIT: Final = 0.25
_HEADER: Final = 32
_MOUNTS: Final = Path("/proc/self/mountinfo")
_PRAGMAS: Final = (
    f"busy_timeout = {_WAIT * 1000:.0f}",
    "synchronous = EXTRA",  # which is FULL in WAL mode, and also syncs the deletion of a journal
    "fullfsync = ON",
    "wal_autocheckpoint = 0",
    f"journal_size_limit = {LOG_LIMIT}",  # so the file is larger only while the log is
)
_FOREIGN_TABLE: Final = (
    "SELECT 1 FROM sqlite_master WHERE type = 'table' "
    "AND name NOT GLOB '*__*' AND name NOT GLOB '*$*' AND name NOT GLOB 'sqlite_*' LIMIT 1"
)
_creating: Final = Lock()


def create(path: Path) -> None:
    """Create a private, empty file unless it exists. SQLite gives its log the same permissions."""
    if not path.exists():
        # This raises if the name leaves no room for SQLite's longest suffix.
        with suppress(FileNotFoundError):
            os.stat(f"{path}-journal")
    # The lock keeps other threads from opening the new file before the descriptor is closed.
    with _creating, suppress(FileExistsError):
        os.close(os.open(os.path.realpath(path), os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600))


def other_name(path: Path) -> str | None:
    """Explain, with advice, if a file has a name that leads to another log. Raises `OSError`.

    SQLite looks for the log beside the name that it was given, after following symbolic links.
    """
    if not path.is_file():
        return None
    if (links := path.stat().st_nlink) > 1:
        return (
            f"it has {links} hard links, and each would get its own log, which loses commits; keep "
            "the name that nodes have used, and remove the others (`find DIRECTORY -samefile FILE`)"
        )
    with suppress(OSError):  # only Linux has this list
        escaped = re.sub(rb"[ \t\n\\]", lambda c: b"\\%03o" % ord(c[0]), bytes(path.resolve()))
        if any(line.split(b" ")[4] == escaped for line in _MOUNTS.read_bytes().splitlines()):
            return (
                "it is mounted by itself, so its log would stay outside the mount, which loses "
                "commits; mount its directory instead"
            )
    return None


class SharedFile:
    """An existing file, open for one thread. Statements run on `connection`, after `begin`.

    Methods raise `sqlite3.Error`, `OSError` and `Conflict`. `locations` are those of the log and
    its index, if any. It takes over a `given` connection, which an application has opened.
    """

    def __init__(self, path: Path, given: sqlite3.Connection | None = None) -> None:
        self._path = Path(os.path.realpath(path))
        self._header: bytes | None = None
        self._log: int | None = None
        self.locations = Locations()
        with ExitStack() as stack:
            self.connection = stack.enter_context(closing(self._connect(given)))
            if not self.connection.execute(_FOREIGN_TABLE).fetchall():
                self.connection.execute("PRAGMA journal_mode = WAL").fetchall()
            self._reader = stack.enter_context(closing(self._connect()))
            self._resources = stack
            if _has_log(self.connection):
                self._follow_log()
            self._resources = stack.pop_all()

    def _follow_log(self) -> None:
        log = Path(f"{self._path}-wal")
        _has_log(self._reader)  # it learns of the log with a read
        descriptor = os.open(log, os.O_RDONLY)
        self._resources.callback(os.close, descriptor)
        self.locations = Locations(log, Path(f"{self._path}-shm"))
        # SQLite may just have recovered a commit that a killed process had not yet synced.
        sync(descriptor)
        self._log = descriptor

    def _connect(self, given: sqlite3.Connection | None = None) -> sqlite3.Connection:
        uri = f"{self._path.as_uri()}?mode=rw"
        # A thread that forks closes it (fork_guard.py).
        connection = given or sqlite3.connect(
            uri, isolation_level=None, check_same_thread=False, uri=True
        )
        try:
            for pragma in _PRAGMAS:
                connection.execute(f"PRAGMA {pragma}").fetchall()
        except BaseException:
            connection.close()
            raise
        return connection

    @property
    def is_reading(self) -> bool:
        """Whether the read transaction is open. Until it ends, the log can only grow."""
        return self._reader.in_transaction

    def begin(self) -> None:
        """Begin a transaction that has the write lock."""
        self._stop_reading()
        self.connection.execute("BEGIN IMMEDIATE")
        if self._log is None:
            if not _has_log(self.connection):
                self._reader.execute("BEGIN")  # it must take no lock, which would block the commit
                return
            self._follow_log()  # the file's owner has chosen WAL mode meanwhile
        assert self._log is not None
        if os.fstat(self._log).st_size > LOG_LIMIT:
            with suppress(sqlite3.OperationalError):  # as on a full disk; calls can go on
                _checkpoint(self._reader)
            # Only a transaction that begins after a checkpoint restarts the log.
            self.connection.execute("ROLLBACK")
            self.connection.execute("BEGIN IMMEDIATE")
        self._header = os.pread(self._log, _HEADER, 0)
        self._reader.execute("BEGIN")
        try:
            self._reader.execute("PRAGMA schema_version").fetchall()
        except sqlite3.Error:
            self._reader.rollback()
            raise

    def commit(self) -> None:
        """Make the transaction durable."""
        self.connection.execute("COMMIT")
        with suppress(Conflict, sqlite3.Error, OSError):  # `begin` and `rollback` try again
            self._stop_reading()

    def rollback(self) -> None:
        """End the transaction, if there is one."""
        self._header = None  # a write that has failed may have restarted the log only in its index
        self.connection.rollback()
        with suppress(Conflict):
            self._stop_reading()

    def close(self) -> None:
        """Close the file, once no checkpoint can be misled any more. It never raises."""
        with suppress(sqlite3.Error, OSError), self._resources:
            self.rollback()
            while self.is_reading:
                self.rollback()

    def _stop_reading(self) -> None:
        if not self.is_reading:
            return
        # A restart writes a new salt into the header.
        if self._log is not None and os.pread(self._log, _HEADER, 0) != self._header:
            deadline = time.monotonic() + _WAIT
            # This checkpoint is safe without the write lock, since the reader spans it.
            while not _checkpoint(self.connection):
                if time.monotonic() > deadline:
                    raise Conflict(f"{self._path}: a checkpoint does not end; is a process paused?")
                time.sleep(0.001)
        self._reader.rollback()


def _has_log(connection: sqlite3.Connection) -> bool:
    """Whether the file is in WAL mode. If so, nobody can change that while `connection` is open."""
    connection.execute("PRAGMA schema_version").fetchall()
    return connection.execute("PRAGMA journal_mode").fetchall() == [("wal",)]


def _checkpoint(connection: sqlite3.Connection) -> bool:
    """Copy what readers allow from the log to the file; return False if another checkpoint runs."""
    [(busy, _, _)] = connection.execute("PRAGMA wal_checkpoint(PASSIVE)").fetchall()
    return not busy
