"""The store of a node: its durable state, one row per variable, map entry or set element.

An entry that is as it was at first has no row, or will soon have none (`storage/lazy_deletion.py`):
what a node has forgotten is gone from the disk too.

SQLite keeps it, in WAL mode with `synchronous=FULL`: a commit has returned only after its bytes
were synced. One transaction holds the writes of a whole batch of steps, and of these only what is
different from before. Each row has a checksum of its own, and the identity of the node, down to the
hash of its spec, lies beside them; a directory that is not this node's, or not whole, is refused.

What SQLite alone would not notice is a commit that was there and is gone: it ends its log at the
first frame that does not add up, without a word, and a log that somebody has deleted is as good as
none. So commits are counted: each row has the number of the one that wrote it, and that of the last
stands also in the file `commits` beside the database, which is not synced. After a crash of the
process the file is as new as the last commit, and a database with fewer commits is refused; after a
loss of power it may be older, and says less.

Nor would it notice a database that is older than its log, as in a copy that was made while the node
ran: rows that the log does not have would be those of an earlier moment, each right by itself. So
each commit writes the sum of the checksums of all rows.

The node knows the number of the row of each place, so SQLite needs no index to find it. What a step
writes for the first time comes to lie side by side at the end, in one page or two, where rows in
the order of their places would have touched a page each.

SQLite's WAL-reset bug (`services/engines/sqlite_file.py`) needs two connections that write or
checkpoint at once. The store has one, whose exclusive lock keeps out even other programs; a copy or
a backup is read through that same connection into a new file without a log.

A commit succeeds only if the database and its log are still at their paths afterwards. Otherwise
the next start would not find it.

The log has its full size from the start. To sync a file that grows takes about twice as long, since
the file system has to write down its new size as well.

Large values can be written ahead, to files of their own (`storage/files.py`): then the
commit has only references to write, and takes no longer than any other.

A write that fails is never tried again: after a failed sync nobody knows what is on the disk. The
store is done for then, and so is the node. The next process may read what that one wrote and never
synced, so opening a store first makes its whole directory durable (`storage/wal.py`).
"""

import errno
import shutil
import sqlite3
import struct
import zlib
from collections.abc import Iterable, Mapping
from contextlib import closing, suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any, Final, Protocol, get_args

from accordant_common.errors import AccordantError
from accordant_common.files import sync_directory

from accordant_runtime.contract import Module, Write
from accordant_runtime.storage.copying import Copy, link_files, remove_copies
from accordant_runtime.storage.counter_file import CountFile, read_count
from accordant_runtime.storage.directory import LOCK, DirectoryLock, StorageError, sync_data
from accordant_runtime.storage.files import Place, ValueFiles
from accordant_runtime.storage.lazy_deletion import PendingDeletions
from accordant_runtime.storage.locations import Locations
from accordant_runtime.storage.values import StoredValueError, ValueCodec
from accordant_runtime.storage.wal import DATABASE as DATABASE
from accordant_runtime.storage.wal import KEPT as KEPT
from accordant_runtime.storage.wal import LOG as LOG
from accordant_runtime.storage.wal import (
    ROOM,
    file_size,
    keep_room,
    kept_log,
    link_log,
    make_room,
    settle_log,
)
from accordant_runtime.versions import other_versions, upgrade_from

FORMAT: Final = 3
INDEX: Final = f"{DATABASE}-shm"
"""SQLite's index of the log, which it makes anew when it is missing."""
COMMITS: Final = "commits"

NOTES: Final = ""
"""The variable of what is no variable of the spec: the store's own rows, and the notes of a host.

A host writes a note as the entry of a map, with one key. The keys of the store's own rows are no
such bytes.
"""
_NOTHING: Final = NOTES, b"nothing"
_INCARNATION: Final = NOTES, b"incarnation"
_VOIDS: Final = NOTES, b"voids"
_FIRST: Final[Mapping[Place, int]] = {_VOIDS: 1, _INCARNATION: 2, _NOTHING: 3}
"""The numbers of these rows: what is void comes before all that may be.

`_NOTHING` is written by commits that write nothing else, so that they count.
"""

_TABLES: Final = """
CREATE TABLE identity (name TEXT PRIMARY KEY, value TEXT NOT NULL) WITHOUT ROWID;
CREATE TABLE durable (
    number INTEGER PRIMARY KEY, variable TEXT NOT NULL, keys BLOB NOT NULL, value BLOB NOT NULL,
    written INTEGER NOT NULL, checksum INTEGER NOT NULL, total INTEGER NOT NULL
);
"""
BEGINNING: Final = 2 * ROOM
"""Bytes that a directory is to find when it is begun: for its log, and as much for its data."""
_WRITE: Final = "INSERT OR REPLACE INTO durable VALUES (?, ?, ?, ?, ?, ?, ?)"
_DELETE: Final = "DELETE FROM durable WHERE number = ?"
_Row = tuple[int, str, bytes, bytes, int, int, int]
type _Encoded = tuple[bytes, bytes]
"""The keys and the value of a row."""
_TYPES: Final = get_args(_Row)
_NUMBERS: Final = struct.Struct(">qq")


class MissingData(StorageError):
    """A directory that must hold a node's data holds none."""


class OtherVersion(StorageError):
    """A directory holds data of another version of the spec; `stored` is its identity record."""

    def __init__(self, directory: Path, module: Module, stored: Mapping[str, str]) -> None:
        version = stored.get("program_sha256") or stored.get("spec_sha256", "")
        remedy = _MIGRATE if upgrade_from(module, version) else _remedy(module)
        for known in other_versions(module).values():
            if version in known.earlier and remedy != _MIGRATE:
                remedy = (
                    ". A node cannot skip a version: first start it with the module of each later "
                    f"one, up to {known.sha256[:12]}"
                )
        super().__init__(
            f"{directory} holds the data of another version of the spec (by its hash): "
            f"{stored.get('spec_sha256')}; this one is {module.SPEC_SHA256}{remedy}"
        )
        self.stored = stored


class StoreFailure(AccordantError):
    """A commit has failed, or a value cannot be stored; the node must stop, and tell nobody."""


@dataclass(frozen=True, slots=True)
class Identity:
    """Whose data a directory holds.

    `cluster` is the membership, as text: with other nodes beside it, a node's promises mean
    something else. `zero` says who owns the least values (host/membership/zero_owner.py), for data
    that begins, and `earlier` what data means that does not say it; both are empty where nobody
    asks. With `must_exist`, opening the store never creates it.
    """

    protocol: str
    spec_sha256: str
    node: str
    role: str
    cluster: str
    zero: str = ""
    earlier: str = ""
    must_exist: bool = field(default=False, kw_only=True)


class Store(Protocol):
    """What a host needs of a store. `commits` counts the commits that have succeeded.

    `incarnation` is how often the node has come up with this store, 0 for a new one. `files` has
    the large values that are not in the database.
    """

    commits: int
    incarnation: int
    files: ValueFiles

    def load(self) -> list[Write]:
        """Return, once, all that is durable, as the writes that led to it."""

    def commit(self, writes: Iterable[Write], incarnation: int | None = None) -> None:
        """Make all the writes durable, together, or raise `StoreFailure`.

        Of two to the same place the later one counts. With `incarnation`, that is stored as well.
        """

    def copy(self, target: Path) -> Copy:
        """Begin a copy of all that is durable now, in a directory that is new.

        It has to be finished or closed before the next one.
        """

    def close(self) -> None:
        """Close the store; another process may open the directory then."""


def notes_of(store: Store) -> Mapping[Any, Any]:
    """Return the notes of a host (`NOTES`) by their keys, as they were when the store was opened.

    A store that is none of ours may have none.
    """
    notes: Mapping[Any, Any] = getattr(store, "notes", {})
    return notes


class SqliteStore:
    """The store in a directory, which is made if there is none.

    Raises `StorageError` if the directory cannot be used for this node.
    """

    def __init__(self, directory: Path, module: Module, identity: Identity) -> None:
        self.directory = directory
        self._module = module
        self._lock = DirectoryLock(directory)
        self.files = ValueFiles(directory)
        self._values = ValueCodec(module, self.files)
        self.notes: dict[Any, Any] = {}
        self._known: dict[str, object] = {}
        self._deletions = PendingDeletions()
        self._numbers = dict(_FIRST)  # of the row of each place
        self._checksums: dict[int, int] = {}  # by number, of the rows that are not void
        self._total = 0  # their sum
        self._free = len(_FIRST) + 1  # the next number that no row has, nor had if it is void
        self._rows: list[Write] = []
        self._failed = False
        self._copy: Copy | None = None  # the last that was begun
        self.zero = identity.zero
        """Who owns the least values, as the data has it."""
        self._hashes: dict[str, str] = {}  # of data that an older module created
        self._silent = False  # it does not say so itself yet
        self._count: CountFile | None = None
        self.commits = self.incarnation = 0
        self._connection: sqlite3.Connection | None = None
        try:
            self._open(identity)
        except (sqlite3.DatabaseError, UnicodeDecodeError) as error:
            self.close()
            # Our SQL is right, unless the tables are not as they were made.
            if (
                isinstance(error, sqlite3.OperationalError)
                and error.sqlite_errorcode != sqlite3.SQLITE_ERROR
            ):
                if error.sqlite_errorcode in _NO_ROOM and _is_full(directory):
                    raise StorageError(_full(directory)) from None
                raise StorageError(f"cannot use {directory}: {error}") from None
            raise StorageError(f"{directory} is damaged: {error}. {_ADVICE}") from None
        except OSError as error:
            self.close()
            if error.errno in (errno.ENOSPC, errno.EFBIG) and _is_full(directory):
                raise StorageError(_full(directory)) from None
            raise StorageError(f"cannot use {directory}: {error.strerror}") from None
        except BaseException:
            self.close()
            raise

    # --- opening -------------------------------------------------------------------------

    def _open(self, identity: Identity) -> None:
        path = self.directory / DATABASE
        settle_log(self.directory)
        sync_data(self.directory)
        begun = self._check(identity)
        if identity.must_exist and not begun:
            raise MissingData(f"{self.directory} holds no data")
        if not path.exists():  # SQLite would let everybody read it, and its log
            path.touch(mode=0o600)
        self._connection = connection = sqlite3.connect(path, isolation_level=None)
        self._cursor = connection.cursor()
        # The directory is locked for others anyway; this saves the locks of each transaction.
        self._cursor.execute("PRAGMA locking_mode = EXCLUSIVE")
        (mode,) = self._cursor.execute("PRAGMA journal_mode = WAL").fetchone()
        if mode != "wal":
            raise StorageError(
                f"{self.directory}: the file system does not support a write-ahead log"
            )
        self._cursor.execute("PRAGMA synchronous = FULL")
        # For macOS, where a plain sync leaves the data in the cache of the drive.
        self._cursor.execute("PRAGMA fullfsync = ON")
        self._cursor.execute("PRAGMA checkpoint_fullfsync = ON")
        # Some systems have it on: what is deleted is written once more, as zeros.
        self._cursor.execute("PRAGMA secure_delete = OFF")
        if self._silent:
            self._cursor.execute("BEGIN IMMEDIATE")
            self._identify(identity)
            self._cursor.execute("COMMIT")
        if not begun:
            self._create(identity)
            sync_directory(self.directory)
        self.files.clean()
        remove_copies(self.directory)
        make_room(self.directory)
        self._count = CountFile(self.directory / COMMITS)
        self._locations = Locations(path, self.directory / LOG)

    def _check(self, identity: Identity) -> bool:
        """Read what there is, and refuse what is not right, with all files left as they are.

        Returns whether there is anything. SQLite changes files without being asked to: it deletes
        the log of a database that is empty, and closing one that could be written to moves into it
        what can be read of the log, and deletes the rest. So where there is a log, the database is
        opened for reading only; it is opened for writing when all is well.
        """
        path, index = self.directory / DATABASE, self.directory / INDEX
        size, logged, indexed = file_size(path), file_size(self.directory / LOG), index.exists()
        counted, begun = read_count(self.directory / COMMITS), False
        if size:
            try:
                # Without a log SQLite may have to undo a first start that was cut short.
                begun = self._opened("mode=ro" if logged else "mode=rw", identity)
            except sqlite3.OperationalError as error:
                if error.sqlite_errorcode != sqlite3.SQLITE_IOERR_SHMSIZE:
                    raise
                # The disk is full, and the node has to start even so. Who is alone for certain
                # needs no index; but then SQLite deletes a log that is damaged from its beginning.
                with kept_log(self.directory):
                    begun = self._opened("mode=ro&vfs=unix-none", identity)
            finally:
                if not indexed:
                    index.unlink(missing_ok=True)
        if not begun and (counted or (logged and not size)):
            raise StorageError(
                f"{self.directory} has lost its database: {counted or 'some'} commits were made, "
                f"but none is present. {_ADVICE}"
            )
        if self.commits < counted:
            raise StorageError(
                f"{self.directory} has lost commits: {counted} were made, but only {self.commits} "
                f"are present. {_ADVICE}"
            )
        return begun

    def _opened(self, how: str, identity: Identity) -> bool:
        """Read the database with a connection for that alone; see `_read`."""
        place = f"{(self.directory / DATABASE).absolute().as_uri()}?{how}"
        with (
            closing(sqlite3.connect(place, uri=True)) as connection,
            closing(connection.cursor()) as cursor,
        ):
            if "vfs" in how:
                cursor.execute("PRAGMA locking_mode = EXCLUSIVE")
            # What is no text is damaged, and its checksum says so.
            connection.text_factory = partial(str, encoding="utf-8", errors="replace")
            return self._read(cursor, identity)

    def _create(self, identity: Identity) -> None:
        self._cursor.execute("BEGIN IMMEDIATE")
        for statement in filter(str.strip, _TABLES.split(";")):
            self._cursor.execute(statement)
        self._identify(identity)
        self._cursor.execute("COMMIT")

    def _identify(self, identity: Identity) -> None:
        """Write whose data it is."""
        facts = {name: getattr(identity, name) for name in _WHAT} | {"format": str(FORMAT)}
        facts |= {"zero": self.zero} if self.zero else {}
        facts |= self._hashes
        rows = [*facts.items(), ("checksum", _digest(facts))]
        self._cursor.executemany("INSERT OR REPLACE INTO identity VALUES (?, ?)", rows)

    def _read(self, cursor: sqlite3.Cursor, identity: Identity) -> bool:
        """Read all rows; return False if an earlier process died before its first transaction."""
        names = {name for (name,) in cursor.execute("SELECT name FROM sqlite_master")}
        if not {"identity", "durable"} & names:
            return False
        problems = [text for (text,) in cursor.execute("PRAGMA quick_check(1)")]
        if problems != ["ok"]:
            raise StorageError(f"{self.directory} is damaged: {problems[0]}. {_ADVICE}")
        self._compare(dict(cursor.execute("SELECT name, value FROM identity")), identity)
        self._rows = self._decoded(cursor.execute("SELECT * FROM durable ORDER BY number"))
        return True

    def _compare(self, stored: dict[str, str], identity: Identity) -> None:
        known = stored.get("format")
        if known != str(FORMAT):
            raise StorageError(
                f"{self.directory} has the format {known}; this version supports only {FORMAT}"
            )
        if stored.pop("checksum", None) != _digest(stored):
            raise StorageError(
                f"{self.directory} is damaged: its identity record is invalid. {_ADVICE}"
            )
        self._hashes = _both_hashes(stored, identity.spec_sha256, self._module)
        for name, what in _WHAT.items():
            own = getattr(identity, name)
            if stored.get(name) != own and name not in self._hashes:
                if name == "spec_sha256":
                    raise OtherVersion(self.directory, self._module, stored)
                raise StorageError(
                    f"{self.directory} holds the data of another {what}: "
                    f"{stored.get(name)}; this one is {own}"
                )
        self.zero = stored.get("zero", identity.earlier)
        self._silent = self.zero != stored.get("zero", "") or bool(
            self._hashes.keys() - stored.keys()
        )

    def _decoded(self, rows: Iterable[_Row]) -> list[Write]:
        writes: list[Write] = []
        last = 0, 0  # the number of the last commit, and the sum that it has written
        for row in rows:
            number, variable, keys, value, written, checksum, total = row
            self._free = max(self._free, number + 1)
            # SQLite gives a value of another type where the byte that says its type is damaged.
            if tuple(map(type, row)) != _TYPES or checksum != _checksum(*row[:-2]):
                raise StorageError(
                    f"{self.directory} is damaged: the checksum of {variable or 'a metadata row'} "
                    f"is wrong. {_ADVICE}"
                )
            if number in self._deletions:
                continue
            place: Place = variable, keys
            self._checksums[number] = checksum
            last = max(last, (written, total))
            if place == _VOIDS:
                self._deletions = PendingDeletions(value)
                self._free = max(self._free, self._deletions.end)
            elif place == _INCARNATION:
                self.incarnation = int(value)
            if place in _FIRST:
                continue
            try:
                way, content = self._values.decode(keys), self._values.decode(value)
            except StoredValueError as error:
                raise StorageError(
                    f"{self.directory} is damaged: {variable} holds {error}. {_ADVICE}"
                ) from None
            place = variable, way
            self._numbers[place] = number
            self.files.refer(place)
            if variable == NOTES:
                self.notes[way[0]] = content
                continue
            if not way:
                self._known[variable] = content
            writes.append(self._module.Write(variable, way, content))
        self.commits, self._total = last
        if self._total != sum(self._checksums.values()):
            raise StorageError(
                f"{self.directory} is damaged: its rows are not from one consistent commit. "
                f"{_ADVICE}"
            )
        return writes

    # --- use -----------------------------------------------------------------------------

    def load(self) -> list[Write]:
        """Return what was durable when the store was opened, as the writes that led to it.

        Only the first time: who has it may forget some of it.
        """
        rows, self._rows = self._rows, []
        return rows

    def commit(self, writes: Iterable[Write], incarnation: int | None = None) -> None:
        """Make all the writes durable, together, or raise `StoreFailure`, once and for all.

        Nothing is written if nothing is different from before.
        """
        if self._failed:
            raise StoreFailure(f"{self.directory}: an earlier commit has failed")
        self._failed = True  # until it has succeeded
        try:
            values, gone = self._changed(writes)
            if incarnation is not None:
                values[_INCARNATION] = _INCARNATION[1], b"%d" % incarnation
            if values or gone:
                count = self.commits + 1
                note = self._deletions.note
                gone = self._deletions.delete(gone, len(values))
                if self._deletions.note != note:
                    values[_VOIDS] = _VOIDS[1], self._deletions.note
                rows = self._written(values or {_NOTHING: (_NOTHING[1], b"")}, count)
                if self._copy is not None and self._copy.is_open:
                    self._copy.keep([*gone, *(row[0] for row in rows)])
                execute, executemany = self._cursor.execute, self._cursor.executemany
                execute("BEGIN IMMEDIATE")
                if gone:
                    executemany(_DELETE, [(number,) for number in gone])
                executemany(_WRITE, rows)
                execute("COMMIT")
                if problem := self._locations.problem():
                    raise StoreFailure(f"{problem}. {_MOVED}")
                assert self._count is not None
                self._count.write(count)
                self.files.sweep()
                self.commits = count
                if incarnation is not None:
                    self.incarnation = incarnation
        except (sqlite3.Error, OSError, StoredValueError) as error:
            raise StoreFailure(f"{self.directory}: {error}") from error
        self._failed = False

    def _changed(self, writes: Iterable[Write]) -> tuple[dict[Place, _Encoded], list[int]]:
        """Return what is to be written, and the numbers of the rows that are void then.

        Variables that are as they were are left out. Keys are stored exactly, like values: they may
        be set elements, which a protocol reads back and sends.
        """
        known, encode, refer = self._known, self._values.encode, self.files.refer
        values: dict[Place, _Encoded] = {}
        gone: list[int] = []
        for write in writes:
            variable, keys, value = write.variable, write.keys, write.value
            place = variable, keys
            if keys:
                if write.initial:
                    values.pop(place, None)
                    number = self._numbers.pop(place, None)
                    if number is not None:
                        gone.append(number)
                        self._total -= self._checksums.pop(number)
                    refer(place)
                    continue
            else:
                if variable in known and known[variable] == value:
                    continue
                known[variable] = value
            values[place] = encode(keys) if keys else _WHOLE, encode(value)
            refer(place)
        return values, gone

    def _written(self, values: Mapping[Place, _Encoded], count: int) -> list[_Row]:
        """Return the rows of the commit `count`; a place has the number that it had before.

        The last one has the sum of all checksums.
        """
        numbers, checksums, total, rows = self._numbers, self._checksums, self._total, []
        for place, (keys, value) in values.items():
            number = numbers.get(place)
            if number is None:
                number = numbers[place] = self._free
                self._free += 1
            variable = place[0]
            checksum = _checksum(number, variable, keys, value, count)
            total += checksum - checksums.get(number, 0)
            checksums[number] = checksum
            rows.append((number, variable, keys, value, count, checksum, 0))
        self._total = total
        rows[-1] = (*rows[-1][:-1], total)
        return rows

    def copy(self, target: Path) -> Copy:
        """Begin a copy of all that is durable now; see `Store`. Raises `OSError` if it cannot."""
        if self._copy is not None:
            self._copy.close()
        link_files(self.directory, target, (DATABASE, LOG, INDEX, KEPT, COMMITS, LOCK))
        count = CountFile(target / COMMITS)
        count.write(self.commits)
        count.close()
        self._copy = Copy(self._cursor, target, DATABASE, self._free - 1)
        return self._copy

    def close(self) -> None:
        """Close the store and let go of the directory; a second call does nothing."""
        if self._copy is not None:
            self._copy.close()
        if self._connection is not None:
            link_log(self.directory)
            with suppress(sqlite3.Error):  # whatever it is, what was committed is durable
                self._cursor.close()  # or the file stays locked after a commit that has failed
                self._connection.close()
            keep_room(self.directory)
            self._connection = None
        if self._count is not None:
            self._count.close()
        self.files.close()
        self._lock.close()
        self._rows = []


_ADVICE: Final = (
    "Nothing was changed. Restore an up-to-date copy, or leave the node down; starting it with an "
    "empty directory would lose its promises"
)
_MOVED: Final = (
    "Start the node again only on its complete, latest data; an empty directory or an older copy "
    "would lose its promises"
)
_MIGRATE: Final = ". Migrate it first: start the node, or use `accordant cluster upgrade`"
_WHAT: Final = {
    "protocol": "protocol",
    "spec_sha256": "version of the spec (by its hash)",
    "node": "node",
    "role": "role",
    "cluster": "cluster or membership",
}
_NO_ROOM: Final = frozenset(
    {sqlite3.SQLITE_FULL, sqlite3.SQLITE_IOERR_SHMSIZE, sqlite3.SQLITE_IOERR_WRITE}
)
"""What SQLite says, among others, when a disk is full."""
_WHOLE: Final = b"\x90"
"""The bytes of no keys."""


def _both_hashes(stored: Mapping[str, str], own: str, module: Module) -> dict[str, str]:
    """Return the hashes to record for data that an older module of this spec created, else none.

    Such data keeps its legacy hash. The first newer module to open it adds its own hash, which from
    then on is the one that newer modules must match.
    """
    first, program = stored.get("spec_sha256", ""), stored.get("program_sha256")
    if program is None and first == module.LEGACY_SHA256 and first != own:
        program = module.SPEC_SHA256
    if program is None or own not in (first, program):
        return {}
    return {"spec_sha256": first, "program_sha256": program}


def _remedy(module: Module) -> str:
    """Return the advice for data of another version. An upgrade restarts every node."""
    anew = "start a new cluster, with new data directories for all nodes"
    lost = sorted(getattr(module, "GIVEN_UP", ()))
    if not lost:
        return (
            ". To migrate it, build this module with `accordant build NEW --from OLD` and start "
            "the node. If the data is the newer, convert it with `accordant node NEW --rollback`"
        )
    return f". A {lost[0]} cannot restart after going down, under any version of the spec: {anew}"


def _checksum(number: int, variable: str, keys: bytes, value: bytes, written: int) -> int:
    start = zlib.crc32(_NUMBERS.pack(number, written))
    return zlib.crc32(value, zlib.crc32(keys, zlib.crc32(variable.encode(), start)))


def _is_full(directory: Path) -> bool:
    """Whether the disk has no room for a log."""
    return shutil.disk_usage(directory).free < BEGINNING


def _full(directory: Path) -> str:
    return (
        f"the disk of {directory} is full. No data is lost: free {BEGINNING // 1_000_000} MB "
        "there, and restart the node"
    )


def _digest(facts: dict[str, str]) -> str:
    # In the order of their texts: damaged names may be of types that have no order.
    return f"{zlib.crc32(repr(sorted(facts.items(), key=repr)).encode()):08x}"
