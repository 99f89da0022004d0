"""Giving a store another version of its spec: one transaction changes its rows and its identity.

SQLite makes that atomic, so after a crash or on a full disk the data is wholly of one version. Rows
whose bytes stay the same are not written, and files of large values are not touched: the next
opening removes those that no row refers to. The count of commits stays as it is, because no step
was taken.
"""

import sqlite3
from collections.abc import Iterable, Mapping
from typing import Final

from accordant_runtime.contract import Module, Write
from accordant_runtime.storage.directory import StorageError
from accordant_runtime.storage.store import (
    _DELETE,
    _FIRST,
    _INCARNATION,
    _NO_ROOM,
    _NOTHING,
    _WRITE,
    Identity,
    SqliteStore,
    _checksum,
)
from accordant_runtime.storage.values import StoredValueError, ValueCodec

_UNCHANGED: Final = "The data is unchanged, and the module that wrote it can still run it"


class RewritableStore(SqliteStore):
    """A store that is opened with the module of its data, to be rewritten once and closed."""

    def rewrite(
        self, module: Module, identity: Identity, rows: Iterable[Write], hashes: Mapping[str, str]
    ) -> int:
        """Make `rows`, notes included, the whole content; return how many rows that changed.

        They are values of `module`. `hashes` replace the hash in `identity`, for data that older
        builds must open too. Raises `StorageError`.
        """
        encode, cursor = ValueCodec(module, self.files).encode, self._cursor
        try:
            wanted = {(row.variable, encode(row.keys)): encode(row.value) for row in rows}
            gone, written, total = self._differences(wanted)
            new = []
            for number, variable, keys, value in [*written, (_FIRST[_NOTHING], *_NOTHING, b"")]:
                checksum = _checksum(number, variable, keys, value, self.commits)
                total += checksum
                new.append((number, variable, keys, value, self.commits, checksum, 0))
            new[-1] = (*new[-1][:-1], total)
            self.zero, self._hashes = identity.zero, dict(hashes)
            cursor.execute("BEGIN IMMEDIATE")
            cursor.executemany(_DELETE, [(number,) for number in gone])
            # Only one row of the last commit may have the sum of the checksums.
            cursor.execute(
                "UPDATE durable SET total = 0 WHERE written = ? AND total != 0", (self.commits,)
            )
            cursor.executemany(_WRITE, new)
            cursor.execute("DELETE FROM identity")
            self._identify(identity)
            cursor.execute("COMMIT")
        except StoredValueError as error:
            raise StorageError(f"cannot convert {self.directory}: {error}. {_UNCHANGED}") from None
        except sqlite3.Error as error:
            if getattr(error, "sqlite_errorcode", None) in _NO_ROOM:
                raise StorageError(
                    f"cannot convert {self.directory}: its disk is full or refuses to write "
                    f"({error}). {_UNCHANGED}. Free some space there, and try again"
                ) from None
            raise StorageError(f"cannot convert {self.directory}: {error}") from None
        return len(gone) + len(written)

    def _differences(
        self, wanted: dict[tuple[str, bytes], bytes]
    ) -> tuple[list[int], list[tuple[int, str, bytes, bytes]], int]:
        """Return the rows to delete, those to write, and the sum of the checksums of the rest."""
        gone: list[int] = []
        written: list[tuple[int, str, bytes, bytes]] = []
        total = 0
        stored = self._cursor.execute("SELECT number, variable, keys, value FROM durable")
        for number, variable, keys, value in stored:
            live = number in self._checksums
            new = wanted.pop((variable, keys), None) if live else None
            if new == value or number == _FIRST[_INCARNATION]:
                total += self._checksums[number]
            elif new is not None:
                written.append((number, variable, keys, new))
            elif number != _FIRST[_NOTHING]:
                gone.append(number)
        written += [
            (n, *place, value) for n, (place, value) in enumerate(wanted.items(), self._free)
        ]
        return gone, written, total
