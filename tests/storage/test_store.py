"""What was committed is there when the store is opened again; what is not right is refused."""

import errno
import resource
import shutil
import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import replace
from pathlib import Path

import pytest
from accordant_runtime.cluster.faults.disk import written
from accordant_runtime.contract import Write
from accordant_runtime.large_values import LARGE
from accordant_runtime.storage.directory import LOCK, StorageError
from accordant_runtime.storage.files import PREFIX, ValueFile
from accordant_runtime.storage.store import (
    COMMITS,
    DATABASE,
    KEPT,
    LOG,
    Identity,
    SqliteStore,
    StoreFailure,
)
from accordant_runtime.wire.fragments import DEFAULT_MESSAGE_LIMIT

from tests.host.modules import generated

PAXOS = generated("paxos")
IDENTITY = Identity("Paxos", PAXOS.SPEC_SHA256, "a1", "Acceptor", "{}")


def opened(directory: Path) -> SqliteStore:
    return SqliteStore(directory, PAXOS, IDENTITY)


def write(variable: str, value: object, *keys: object) -> Write:
    made: Write = PAXOS.Write(variable, keys, value)
    return made


def contents(directory: Path) -> dict[tuple[str, tuple[object, ...]], object]:
    store = opened(directory)
    try:
        return {(w.variable, w.keys): w.value for w in store.load()}
    finally:
        store.close()


@pytest.mark.parametrize("name", [".", DATABASE, LOG])
@pytest.mark.parametrize("replaced", [False, True])
def test_no_commit_succeeds_once_the_data_has_moved(
    tmp_path: Path, name: str, replaced: bool
) -> None:
    store, path = opened(tmp_path / "data"), tmp_path / "data" / name
    store.commit([write("log", "x", 1)])
    moved = path.rename(tmp_path / "moved")
    if replaced:
        (shutil.copytree if moved.is_dir() else shutil.copy)(moved, path)
    with pytest.raises(StoreFailure, match="while it was in use"):
        store.commit([write("log", "y", 1)])
    store.close()


def test_no_other_connection_can_write_or_checkpoint(tmp_path: Path) -> None:
    """That rules out the WAL-reset bug, in a new store and in one that is opened again."""
    for _ in range(2):
        with (
            closing(opened(tmp_path)),
            closing(sqlite3.connect(tmp_path / DATABASE, timeout=0)) as other,
        ):
            for statement in ("PRAGMA wal_checkpoint", "BEGIN IMMEDIATE"):
                with pytest.raises(sqlite3.OperationalError, match="locked"):
                    other.execute(statement)


def test_writes_are_there_again(tmp_path: Path) -> None:
    store = opened(tmp_path)
    assert (store.load(), store.commits, store.incarnation) == ([], 0, 0)
    ballot = PAXOS.Ballot(3, "p1")
    store.commit([write("promised", ballot), write("log", (ballot, b"x"), 1)], incarnation=1)
    store.commit([write("log", None, 2), write("log", "y", 1)])
    assert (store.commits, store.incarnation) == (2, 1)
    store.close()
    assert contents(tmp_path) == {
        ("promised", ()): ballot,
        ("log", (1,)): "y",
        ("log", (2,)): None,
    }
    store = opened(tmp_path)
    assert (store.commits, store.incarnation) == (2, 1)
    store.close()


def test_what_is_as_it_was_at_first_has_no_row(tmp_path: Path) -> None:
    store = opened(tmp_path)
    store.commit([write("log", "x", n) for n in range(10)])
    statements: list[str] = []
    assert store._connection is not None
    store._connection.set_trace_callback(statements.append)
    store.commit([*map(gone, range(5)), gone(12), write("last", 10)])
    assert sum(s.startswith("COMMIT") for s in statements) == 1
    store._connection.set_trace_callback(None)
    store.commit([gone(5), write("log", "again", 5), write("log", "late", 6), gone(6)])
    assert store.commits == 3
    store.commit([gone(7)])
    assert store.commits == 4
    store.close()
    assert contents(tmp_path) == {
        ("last", ()): 10,
        ("log", (5,)): "again",
        ("log", (8,)): "x",
        ("log", (9,)): "x",
    }


def gone(key: int) -> Write:
    made: Write = PAXOS.Write("log", (key,), None, initial=True)
    return made


def rows(store: SqliteStore) -> int:
    count = "SELECT count(*) FROM durable WHERE variable = 'log'"
    return int(store._cursor.execute(count).fetchone()[0])


@pytest.mark.ci
def test_many_entries_are_forgotten_at_once_and_deleted_by_and_by(tmp_path: Path) -> None:
    store = opened(tmp_path)
    store.commit([write("log", n, n) for n in range(2000)])
    store.commit([gone(n) for n in range(1900)])
    assert rows(store) == 2000
    shutil.copytree(tmp_path, tmp_path / "dead")
    kept = {("log", (n,)): n for n in range(1900, 2000)}
    assert contents(tmp_path / "dead") == kept
    for number in range(10):
        store.commit([write("last", number)])
        assert rows(store) == 2000 - 20 * (number + 1)
    for number in range(10, 100):
        store.commit([write("last", number)])
    assert rows(store) == 100
    store.close()
    assert contents(tmp_path) == kept | {("last", ()): 99}


@pytest.mark.slow
def test_a_log_that_is_written_fast_is_deleted_as_fast(tmp_path: Path) -> None:
    store = opened(tmp_path)
    for first in range(0, 20_000, 1000):
        for start in (first, first + 500):
            store.commit([write("log", n, n) for n in range(start, start + 500)])
        assert rows(store) <= 2000
        store.commit([gone(n) for n in range(first, first + 1000)])
    store.close()
    assert contents(tmp_path) == {}


@pytest.mark.ci
def test_an_entry_that_was_forgotten_may_be_written_again_at_any_time(tmp_path: Path) -> None:
    for before in range(4):
        store = opened(tmp_path / str(before))
        store.commit([write("log", n, n) for n in range(600)])
        store.commit([gone(n) for n in range(600)])
        for number in range(before):
            store.commit([write("last", number)])
        store.commit([write("log", "again", 0), write("log", "again", 599)])
        store.close()
        again = contents(tmp_path / str(before))
        assert {key: value for key, value in again.items() if key[0] == "log"} == {
            ("log", (0,)): "again",
            ("log", (599,)): "again",
        }


def test_a_batch_is_one_commit_and_what_is_unchanged_is_not_written(tmp_path: Path) -> None:
    store = opened(tmp_path)
    statements: list[str] = []
    assert store._connection is not None
    store._connection.set_trace_callback(statements.append)
    store.commit([write("log", n, n) for n in range(20)] + [write("last", 20)])
    assert sum(s.startswith("COMMIT") for s in statements) == 1
    assert sum(s.startswith("INSERT") for s in statements) == 21
    statements.clear()
    store.commit([write("last", 20)])
    assert statements == []
    assert store.commits == 1
    store.commit([write("last", 21), write("log", 5, 5)])
    assert sum(s.startswith("INSERT") for s in statements) == 2
    store.close()
    assert contents(tmp_path)["last", ()] == 21


@pytest.mark.slow
def test_a_value_may_be_as_large_as_a_message(tmp_path: Path) -> None:
    store = opened(tmp_path)
    assert store._connection is not None
    longest = store._connection.getlimit(sqlite3.SQLITE_LIMIT_LENGTH)
    assert longest > DEFAULT_MESSAGE_LIMIT + 1_000_000  # its row has more than the value
    values = [bytes([n]) * 20_000_000 for n in range(2)]
    for value in values:
        store.commit([write("snapshot", value)])
    store.close()
    assert contents(tmp_path) == {("snapshot", ()): values[-1]}


def test_the_store_is_as_durable_as_it_says(tmp_path: Path) -> None:
    store = opened(tmp_path)
    (mode,) = store._cursor.execute("PRAGMA journal_mode").fetchone()
    (level,) = store._cursor.execute("PRAGMA synchronous").fetchone()
    assert (mode, level) == ("wal", 2)
    store.close()


def test_what_was_committed_survives_a_process_that_ends_without_closing(tmp_path: Path) -> None:
    store = opened(tmp_path / "a")
    for n in range(10):
        store.commit([write("last", n)])
    shutil.copytree(tmp_path / "a", tmp_path / "b")  # as a SIGKILL would leave it
    assert contents(tmp_path / "b") == {("last", ()): 9}
    store.close()


# --- large values --------------------------------------------------------------------------------

SMALLEST = b"x" * LARGE


def files(directory: Path) -> list[Path]:
    return sorted(directory.glob(f"{PREFIX}*"))


def ahead(store: SqliteStore, value: bytes) -> ValueFile:
    """Write a value to a file, and hold it, as a host does before the step."""
    file = store.files.write(value).result()
    store.files.hold(file)
    return file


def test_a_value_that_was_written_ahead_is_no_part_of_the_commit(tmp_path: Path) -> None:
    store = opened(tmp_path)
    file = ahead(store, SMALLEST)
    ballot = PAXOS.Ballot(3, "p1")
    store.commit([write("accepted", (ballot, SMALLEST)), write("log", SMALLEST, 1)])
    store.files.release([file])
    store.commit([write("other", bytes(bytearray(SMALLEST)))])  # an equal one, later
    assert written(tmp_path / LOG) < 100_000
    store.close()
    assert [path.read_bytes() for path in files(tmp_path)] == [SMALLEST]
    expected = {("accepted", ()): (ballot, SMALLEST), ("log", (1,)): SMALLEST}
    assert contents(tmp_path) == expected | {("other", ()): SMALLEST}


@pytest.mark.ci
def test_a_file_is_there_as_long_as_a_row_refers_to_it(tmp_path: Path) -> None:
    store = opened(tmp_path)
    for number in range(3):
        file = ahead(store, SMALLEST + bytes([number]))
        store.commit([write("image", file.value), write("log", file.value, number)])
        store.files.release([file])
    store.commit([gone(0), write("log", "small", 1)])
    store.close()
    assert [path.read_bytes()[-1] for path in files(tmp_path)] == [2]
    store = opened(tmp_path)
    assert len(store.load()) == 3
    store.commit([write("image", None)])
    store.close()
    assert len(files(tmp_path)) == 1
    store = opened(tmp_path)
    store.commit([write("log", None, 2)])
    store.close()
    assert files(tmp_path) == []


def test_a_row_may_have_a_value_twice_and_another_row_still_needs_it(tmp_path: Path) -> None:
    store = opened(tmp_path)
    file = ahead(store, SMALLEST)
    store.commit([write("image", (SMALLEST, SMALLEST)), write("log", SMALLEST, 1)])
    store.files.release([file])
    store.close()
    store = opened(tmp_path)
    store.commit([write("image", None)])
    store.close()
    assert contents(tmp_path) == {("image", ()): None, ("log", (1,)): SMALLEST}
    store = opened(tmp_path)
    store.commit([write("log", None, 1)])
    store.close()
    assert files(tmp_path) == []


def test_what_no_step_has_stored_is_removed(tmp_path: Path) -> None:
    store = opened(tmp_path)
    first, second = ahead(store, SMALLEST), ahead(store, SMALLEST)
    store.commit([write("last", 1)])
    assert len(files(tmp_path)) == 2
    store.files.release([first, second])
    store.close()
    assert files(tmp_path) == []


@pytest.mark.ci
def test_what_a_crash_has_left_is_removed_at_the_next_start(tmp_path: Path) -> None:
    store = opened(tmp_path / "alive")
    file = ahead(store, SMALLEST)
    store.commit([write("image", SMALLEST)])
    ahead(store, b"y" * LARGE)
    shutil.copytree(tmp_path / "alive", tmp_path / "dead")
    store.close()
    assert len(files(tmp_path / "dead")) == 2
    assert contents(tmp_path / "dead") == {("image", ()): SMALLEST}
    assert [path.name for path in files(tmp_path / "dead")] == [file.name]


@pytest.mark.parametrize(
    ("content", "text"),
    [
        (None, r"image holds a value whose file value-\w+ cannot be read: No such file"),
        (b"", "image holds a value whose file .* has been modified"),
        (SMALLEST[1:] + b"y", "has been modified"),
        (SMALLEST + b"x", "has been modified"),
    ],
)
def test_a_file_that_is_gone_or_altered_is_refused(
    tmp_path: Path, content: bytes | None, text: str
) -> None:
    store = opened(tmp_path)
    ahead(store, SMALLEST)
    store.commit([write("image", SMALLEST)])
    store.close()
    (path,) = files(tmp_path)
    path.unlink() if content is None else path.write_bytes(content)
    (tmp_path / f"{PREFIX}another").write_bytes(SMALLEST)  # right, and still not what is meant
    for _ in range(2):
        with pytest.raises(StorageError, match=text):
            opened(tmp_path)
    assert (tmp_path / f"{PREFIX}another").exists()  # nothing was changed


def test_a_store_that_is_closed_gives_up_what_is_being_written(tmp_path: Path) -> None:
    store = opened(tmp_path)
    writing = store.files.write(bytes(500 * LARGE))
    store.close()
    with pytest.raises(OSError, match="being closed"):
        writing.result()
    assert files(tmp_path) == []


def test_a_value_that_cannot_be_written_leaves_no_part_of_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def full(file: int) -> None:
        raise OSError(errno.ENOSPC, "no space left")

    store = opened(tmp_path)
    with monkeypatch.context() as patch:
        patch.setattr("accordant_runtime.storage.files.os.fsync", full)
        with pytest.raises(OSError, match=f"no space left: '{tmp_path}/{PREFIX}"):
            store.files.write(SMALLEST).result()
    assert files(tmp_path) == []
    store.close()


# --- refusals ------------------------------------------------------------------------------------


def refused(directory: Path, text: str, identity: Identity = IDENTITY) -> None:
    """Open a store that has to be refused, with all its files left as they are."""

    def content() -> dict[str, bytes]:
        # The lock says which process had the directory last, and nothing of the node.
        return {path.name: path.read_bytes() for path in directory.iterdir() if path.name != LOCK}

    before = content()
    with pytest.raises(StorageError, match=text):
        SqliteStore(directory, PAXOS, identity)
    assert content() == before


@pytest.mark.parametrize(
    ("change", "text"),
    [
        ({"protocol": "Raft"}, "another protocol: Paxos; this one is Raft"),
        ({"spec_sha256": "0" * 64}, "another version of the spec"),
        ({"node": "a2"}, "another node: a1; this one is a2"),
        ({"role": "Learner"}, "another role: Acceptor; this one is Learner"),
        ({"cluster": "{1}"}, "another cluster or membership"),
    ],
)
def test_the_data_of_another_is_refused(tmp_path: Path, change: dict[str, str], text: str) -> None:
    dead = crashed(tmp_path, 1)
    for directory in (tmp_path / "alive", dead):
        refused(directory, text, replace(IDENTITY, **change))
        opened(directory).close()


def alter(directory: Path, statement: str) -> None:
    connection = sqlite3.connect(directory / DATABASE)
    connection.execute(statement)
    connection.commit()
    connection.close()


@pytest.mark.parametrize(
    ("statement", "text"),
    [
        (
            "UPDATE identity SET value = '9' WHERE name = 'format'",
            "format 9; this version supports only 3",
        ),
        ("UPDATE identity SET value = 'a2' WHERE name = 'node'", "damaged: its identity"),
        ("DELETE FROM identity WHERE name = 'checksum'", "damaged: its identity"),
        ("UPDATE durable SET value = x'05' WHERE variable = 'last'", "checksum of last is wrong"),
        ("UPDATE durable SET variable = 'first' WHERE variable = 'last'", "checksum of first"),
        ("UPDATE durable SET value = x'39' WHERE variable = ''", "a metadata row"),
        ("UPDATE durable SET written = 9 WHERE variable = 'last'", "checksum of last is wrong"),
        ("UPDATE durable SET number = 9 WHERE variable = 'last'", "checksum of last is wrong"),
        ("UPDATE durable SET total = total + 1 WHERE total > 0", "not from one consistent commit"),
        ("DELETE FROM durable WHERE variable = 'last'", "not from one consistent commit"),
        ("DROP TABLE durable", "damaged: no such table"),
        ("UPDATE identity SET name = CAST(name AS BLOB) WHERE name = 'node'", "its identity"),
        ("UPDATE durable SET variable = CAST('last' AS BLOB)", "damaged: the checksum"),
        ("UPDATE durable SET variable = CAST(x'ff' AS TEXT)", "damaged: the checksum"),
        ("UPDATE durable SET keys = 1 WHERE variable = 'last'", "checksum of last is wrong"),
        ("UPDATE durable SET value = 'x' WHERE variable = 'last'", "checksum of last is wrong"),
        ("UPDATE durable SET written = 'x' WHERE variable = 'last'", "checksum of last is wrong"),
    ],
)
def test_altered_data_is_refused(tmp_path: Path, statement: str, text: str) -> None:
    store = opened(tmp_path)
    store.commit([write("last", 4)], incarnation=1)
    store.close()
    alter(tmp_path, statement)
    refused(tmp_path, text)


@pytest.mark.parametrize("place", [0, 100, 4096, 4100, 8191])
def test_a_database_with_wrong_bytes_is_refused(tmp_path: Path, place: int) -> None:
    store = opened(tmp_path)
    store.commit([write("log", b"x" * 50, n) for n in range(200)])
    store.close()
    data = bytearray((tmp_path / DATABASE).read_bytes())
    data[place : place + 40] = bytes(b ^ 0x55 for b in data[place : place + 40])
    (tmp_path / DATABASE).write_bytes(data)
    refused(tmp_path, r"damaged|lost")


def test_a_file_that_is_no_database_is_refused(tmp_path: Path) -> None:
    (tmp_path / DATABASE).write_bytes(b"not a database at all" * 100)
    refused(tmp_path, "damaged: file is not a database")


def crashed(directory: Path, commits: int) -> Path:
    """Return a directory as a killed process leaves it, after so many commits."""
    store = opened(directory / "alive")
    for n in range(commits):
        store.commit([write("last", n)])
    shutil.copytree(directory / "alive", directory / "dead")
    store.close()
    return directory / "dead"


def test_a_log_that_has_gone_is_noticed(tmp_path: Path) -> None:
    dead = crashed(tmp_path, 5)
    (dead / LOG).unlink()
    refused(dead, r"5 (commits )?were made")


@pytest.mark.parametrize("share", [0.3, 0.6, 0.95])
def test_a_log_that_was_cut_or_altered_is_noticed(tmp_path: Path, share: float) -> None:
    dead = crashed(tmp_path, 5)
    log = dead / LOG
    data = log.read_bytes()[: written(log)]
    log.write_bytes(data[: int(len(data) * share)])
    refused(dead, "commits")
    place = int(len(data) * share)
    log.write_bytes(data[:place] + bytes([data[place] ^ 1]) + data[place + 1 :])
    refused(dead, "commits")


@pytest.mark.regression
@pytest.mark.ci
def test_a_database_that_is_older_than_its_log_is_noticed(tmp_path: Path) -> None:
    store = opened(tmp_path / "alive")
    store.commit([write("log", b"old" * 100, n) for n in range(100)])
    begin_log_anew(store)
    shutil.copy(tmp_path / "alive" / DATABASE, tmp_path / "old")
    store.commit([write("log", b"new" * 100, n) for n in range(50, 100)])
    begin_log_anew(store)
    store.commit([write("log", b"new" * 100, 0)])
    for name in ("whole", "mixed"):
        shutil.copytree(tmp_path / "alive", tmp_path / name)
    store.close()
    assert len(contents(tmp_path / "whole")) == 100
    shutil.copy(tmp_path / "old", tmp_path / "mixed" / DATABASE)
    refused(tmp_path / "mixed", "not from one consistent commit")


def begin_log_anew(store: SqliteStore) -> None:
    """Have SQLite move its log into the database, as it does after 1000 pages."""
    store._cursor.execute("PRAGMA wal_checkpoint(RESTART)").fetchall()


def test_a_database_that_was_away_for_a_start_comes_back_with_all_commits(tmp_path: Path) -> None:
    dead = crashed(tmp_path, 5)
    (dead / DATABASE).rename(tmp_path / "away")
    refused(dead, "has lost its database: 5 commits were made")
    (dead / DATABASE).touch()
    refused(dead, "has lost its database: 5 commits were made")
    (dead / COMMITS).unlink()
    refused(dead, "has lost its database: some commits were made")
    (tmp_path / "away").rename(dead / DATABASE)
    assert contents(dead) == {("last", ()): 4}


@pytest.mark.parametrize("mode", ["DELETE", "WAL"])
def test_a_first_start_that_was_cut_short_is_begun_again(tmp_path: Path, mode: str) -> None:
    (tmp_path / "alive").mkdir()
    connection = sqlite3.connect(tmp_path / "alive" / DATABASE, isolation_level=None)
    connection.execute(f"PRAGMA journal_mode = {mode}")
    connection.execute("PRAGMA cache_size = 1")  # it writes before the transaction ends
    connection.execute("CREATE TABLE room (filler BLOB)")
    connection.execute("BEGIN")
    connection.execute("INSERT INTO room VALUES (zeroblob(100000))")
    shutil.copytree(tmp_path / "alive", tmp_path / "dead")
    connection.close()
    assert contents(tmp_path / "dead") == {}


def test_a_lost_database_is_noticed(tmp_path: Path) -> None:
    store = opened(tmp_path)
    store.commit([write("last", 1)])
    store.close()
    (tmp_path / DATABASE).unlink()
    refused(tmp_path, "has lost its database: 1 commits were made")


def test_an_older_count_is_what_a_loss_of_power_leaves(tmp_path: Path) -> None:
    store = opened(tmp_path)
    store.commit([write("last", 1)])
    old = (tmp_path / COMMITS).read_bytes()
    store.commit([write("last", 2)])
    store.close()
    for count in (old, b"", b"\0" * 12):
        (tmp_path / COMMITS).write_bytes(count)
        assert contents(tmp_path) == {("last", ()): 2}


def test_a_directory_belongs_to_one_store_at_a_time(tmp_path: Path) -> None:
    store = opened(tmp_path)
    with pytest.raises(StorageError, match=r"in use by another process \(process \d+\)"):
        opened(tmp_path)
    store.close()
    store.close()
    opened(tmp_path).close()


def test_a_place_that_cannot_be_a_directory_is_told(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    with pytest.raises(StorageError, match="cannot use"):
        opened(tmp_path / "file")


# --- failures ------------------------------------------------------------------------------------


def test_a_full_disk_ends_the_store_and_keeps_what_was_committed(tmp_path: Path) -> None:
    store = opened(tmp_path)
    store.commit([write("last", 1)])
    (pages,) = store._cursor.execute("PRAGMA page_count").fetchone()
    store._cursor.execute(f"PRAGMA max_page_count = {pages}")
    with pytest.raises(StoreFailure, match="full"):
        store.commit([write("last", 2), write("log", b"x" * 5_000_000, 1)])
    with pytest.raises(StoreFailure, match="an earlier commit has failed"):
        store.commit([write("last", 3)])
    store.close()
    assert contents(tmp_path) == {("last", ()): 1}


@contextmanager
def no_room() -> Iterator[None]:
    """Let no file grow, as on a full disk."""
    limit = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (1000, limit[1]))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limit)


def test_a_store_opens_where_there_is_no_room_for_a_new_file(tmp_path: Path) -> None:
    dead = crashed(tmp_path, 5)
    with no_room():
        store = opened(dead)
    assert store.load() == [write("last", 4)]
    store.close()


def test_a_store_that_was_closed_opens_on_a_full_disk(tmp_path: Path) -> None:
    store = opened(tmp_path)
    store.commit([write("last", 4)])
    store.close()
    with no_room():
        store = opened(tmp_path)
    assert store.load() == [write("last", 4)]
    store.commit([write("last", 5)])
    store.close()
    assert contents(tmp_path) == {("last", ()): 5}


def test_where_a_full_disk_has_no_log_it_is_said_how_much_room_it_takes(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    store = opened(tmp_path)
    store.commit([write("last", 4)])
    store.close()
    (tmp_path / LOG).unlink()  # as in a copy, or of an earlier version
    usage = shutil.disk_usage(tmp_path)
    with monkeypatch.context() as patch, no_room():
        patch.setattr(shutil, "disk_usage", lambda path: usage._replace(free=0))
        with pytest.raises(StorageError, match=r"is full\. No data is lost: free 8 MB"):
            opened(tmp_path)
    assert contents(tmp_path) == {("last", ()): 4}


def test_a_log_that_cannot_be_read_is_kept_where_there_is_no_room(tmp_path: Path) -> None:
    dead = crashed(tmp_path, 5)
    data = (dead / LOG).read_bytes()
    (dead / LOG).write_bytes(bytes(32) + data[32:])
    with no_room():
        refused(dead, "has lost its database|lost commits")


@pytest.mark.parametrize("names", [[KEPT], [LOG, KEPT]])
def test_a_log_has_its_own_name_again_after_a_start_that_was_cut_short(
    tmp_path: Path, names: list[str]
) -> None:
    dead = crashed(tmp_path, 5)
    log = (dead / LOG).rename(tmp_path / "log")
    for name in names:
        (dead / name).hardlink_to(log)
    log.unlink()
    assert contents(dead) == {("last", ()): 4}
    assert not (dead / KEPT).exists()


def test_a_value_that_cannot_be_stored_ends_the_store(tmp_path: Path) -> None:
    store = opened(tmp_path)
    with pytest.raises(StoreFailure, match="cannot be stored"):
        store.commit([write("last", 2**70)])
    store.close()
    assert contents(tmp_path) == {}
