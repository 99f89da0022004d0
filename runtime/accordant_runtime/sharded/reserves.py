"""Disk space that is set aside while slots move to a group on SQLite or PostgreSQL.

Calling off a move takes writes to its target, so the move must not fill the disk to the last byte.
"""

import os
import shutil
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, closing, contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Final

from accordant_runtime.services.copies.connections import in_thread
from accordant_runtime.services.sql.database_urls import scheme, sqlite_file
from accordant_runtime.services.sql.transaction import Database, Failure
from accordant_runtime.sharded.errors import Unavailable
from accordant_runtime.sharded.session import Session
from accordant_runtime.sharded.waiting import each
lazy from accordant_runtime.services.engines.postgresql import open_database

SIZE: Final = 8 << 20
"""A checkpoint of SQLite first needs room for the write-ahead log, which has about 4 MiB."""

_GROUP: Final = "sharded_store__store"
_NAME: Final = "sharded_store__reserve"
_EXISTS: Final = "SELECT 1 FROM pg_catalog.pg_tables WHERE schemaname = $literal AND tablename = $1"
_ROWS: Final = f"SELECT repeat('x', 1000) AS filler FROM generate_series(1, {SIZE // 1170})"
"""Seven of these rows fill a page, and they are too short to be compressed."""


class _File:
    """A file beside that of SQLite. Its methods raise `OSError`."""

    def __init__(self, url: str) -> None:
        self._path = Path(f"{sqlite_file(url, Path()).resolve()}-reserve")

    def exists(self) -> bool:
        return self._path.exists()

    def create(self) -> None:
        try:
            self._path.write_bytes(os.urandom(SIZE))  # a file system may compress zeros
        except OSError:
            self._path.unlink(missing_ok=True)
            raise

    def has_room(self) -> bool:
        return shutil.disk_usage(self._path).free >= SIZE

    def delete(self) -> None:
        self._path.unlink()


class _Table:
    """An unlogged table in the schema of a group on PostgreSQL. Its methods raise `Failure`."""

    def __init__(self, database: Database) -> None:
        self._run = database.run

    def exists(self) -> bool:
        return bool(self._run([(_EXISTS, [_NAME])])[0])

    def create(self) -> None:
        self._run([(f"CREATE UNLOGGED TABLE $schema.{_NAME} AS {_ROWS}", ())])

    def has_room(self) -> bool:
        try:
            texts = "BEGIN", f"CREATE UNLOGGED TABLE $schema.{_NAME}2 AS {_ROWS}", "ROLLBACK"
            self._run([(text, ()) for text in texts])
        except Failure as error:
            return not is_full(error)
        return True

    def delete(self) -> None:
        self._run([(f"DROP TABLE $schema.{_NAME}", ())])


def is_full(error: object) -> bool:
    """Whether an error of SQLite, PostgreSQL or the system says that a disk is full."""
    return any(words in str(error) for words in ("is full", "No space left", "could not extend"))


@contextmanager
def _reserve_of(session: Session, group: str) -> Iterator[_File | _Table | None]:
    url = session.urls.private(group, session.layout.groups[group].url)
    if scheme(url) in ("postgresql", "postgres"):
        with closing(open_database(url, [_GROUP])) as database:
            yield _Table(database)
    else:
        yield _File(url) if scheme(url) == "sqlite" else None


def create(session: Session, group: str) -> None:
    """Set the space aside, if the user may. It blocks, and raises `Unavailable` on a full disk."""
    try:
        with _reserve_of(session, group) as reserve:
            if reserve and not reserve.exists():
                reserve.create()
    except (OSError, Failure) as error:
        if is_full(error):
            raise Unavailable(
                f"the disk of the group {group} lacks the {SIZE >> 20} MiB that a move sets aside; "
                f"make room and run `rebalance`, or run `remove {group}`"
            ) from None


def release(session: Session, group: str, *, only_if_full: bool = False) -> bool:
    """Give the space back; return whether there was any. It blocks."""
    with suppress(OSError, Failure), _reserve_of(session, group) as reserve:
        if reserve and reserve.exists() and not (only_if_full and reserve.has_room()):
            reserve.delete()
            return True
    return False


@asynccontextmanager
async def released_if_full(session: Session) -> AsyncIterator[None]:
    """Give the space back where little else is left. During the block those groups are `full`."""

    async def release_one(group: str) -> None:
        if await in_thread(partial(release, session, group, only_if_full=True)):
            session.full.add(group)

    try:
        await each(release_one, (await session.read()).groups)
        yield
    finally:
        session.full.clear()
