"""Large values, each in a file beside the database, whose rows only refer to them.

A value is written before it is needed: `write` does so in a thread, in pieces, while the node goes
on. When its file is durable the node takes the step that stores the value, and the commit of that
step writes a reference: name, size and SHA-256. What was not written before is stored in its row
like any other value. That is only slower.

A file belongs to the store as long as a row refers to it, or somebody holds it. It is removed after
the commit that has let go of it, so whatever a crash leaves behind is as it was written, or nothing
refers to it, and the next start removes it.

Each piece is synced before the next: the journal of a file system makes small commits wait for what
other files have written meanwhile. (Of 100 MB in one piece, a commit had to wait for 54 ms, of one
in pieces 15 ms, and without any 13 ms.)

All but the writing and removing of files happens on the thread that commits.
"""

import os
from collections.abc import Iterable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path
from secrets import token_hex
from typing import Final

from accordant_common.files import naming, sync, sync_directory, write_all

from accordant_runtime.large_values import Fingerprint, fingerprint

PREFIX: Final = "value-"
_PIECE: Final = 1024 * 1024

type Place = tuple[str, tuple[object, ...] | bytes]
"""A row's variable and keys. The store's own rows have bytes in place of keys."""


class ValueFileError(Exception):
    """The file of a value is not there, or not as it was written; the message says which."""


@dataclass(eq=False, slots=True)
class ValueFile:
    """A value that is durable in a file; `uses` are the rows that refer to it, and its holders."""

    name: str
    value: bytes
    fingerprint: Fingerprint
    uses: int = 0


def _sample(value: bytes) -> tuple[int, int]:
    """Return a lookup key for a value without reading all of it, which would stall the node."""
    return len(value), hash((value[:256], value[:: len(value) // 256 + 1], value[-256:]))


class ValueFiles:
    """The files of large values in the directory of a store."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._files: dict[str, ValueFile] = {}  # by name: those in use, or not yet swept
        self._similar: dict[tuple[int, int], list[ValueFile]] = {}  # the same, by `_sample`
        self._released: set[ValueFile] = set()  # have lost a use since the last sweep
        self._places: dict[Place, list[ValueFile]] = {}
        self._mentioned: list[ValueFile] = []  # by the row that is being encoded or decoded
        self._thread = ThreadPoolExecutor(1, "accordant-values")
        self._closing = False

    # --- before a commit -----------------------------------------------------------------

    def write(self, value: bytes) -> Future[ValueFile]:
        """Write a value to a file, in a thread; the result is there when it is durable.

        The result may be `OSError`; then there is no file. It is not the store's before `hold`.
        """
        return self._thread.submit(self._write, value)

    def _write(self, value: bytes) -> ValueFile:
        name = PREFIX + token_hex(8)
        path = self._directory / name
        try:
            with naming(path):
                checksum = self._fill(path, value)
                sync_directory(self._directory)
        except BaseException:
            # On a full disk the node could not even start again, to remove it then.
            with suppress(OSError):
                path.unlink()
            raise
        return ValueFile(name, value, Fingerprint(checksum, len(value)))

    def _fill(self, path: Path, value: bytes) -> str:
        """Write a new file, piece by piece; return the SHA-256 of the value."""
        data, checksum = memoryview(value), sha256()
        file = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600)
        try:
            for start in range(0, len(data), _PIECE):
                if self._closing:
                    raise OSError("the store is being closed")
                piece = data[start : start + _PIECE]
                checksum.update(piece)
                write_all(file, piece)
                sync(file)
        finally:
            os.close(file)
        return checksum.hexdigest()

    def find(self, value: bytes) -> ValueFile | None:
        """Return the file that has an equal value."""
        similar = self._similar.get(_sample(value), ())
        return next((file for file in similar if file.value == value), None)

    def hold(self, file: ValueFile) -> None:
        """Keep a file until `release`, whether a row refers to it or not."""
        if file.name not in self._files:
            self._files[file.name] = file
            self._similar.setdefault(_sample(file.value), []).append(file)
        file.uses += 1

    def release(self, files: Iterable[ValueFile]) -> None:
        """Hold files no longer; to be called after the commit that may refer to them."""
        for file in files:
            file.uses -= 1
            self._released.add(file)
        self.sweep()

    def fingerprint(self, value: bytes) -> Fingerprint:
        """Return the fingerprint of a value, which is known if there is a file."""
        file = self.find(value)
        return fingerprint(value) if file is None else file.fingerprint

    # --- rows ----------------------------------------------------------------------------

    def mention(self, value: bytes) -> tuple[str, int, str] | None:
        """Return what a row is to have in place of a value; None if that has no file."""
        file = self.find(value)
        if file is None:
            return None
        self._mentioned.append(file)
        return file.name, file.fingerprint.size, file.fingerprint.sha256

    def read(self, name: str, size: int, checksum: str) -> bytes:
        """Return the value that a row refers to; `ValueFileError` if it is not what was written."""
        # One row may have the value twice, and its file is among the others only after `refer`.
        file = self._files.get(name) or next((f for f in self._mentioned if f.name == name), None)
        if file is None:
            try:
                value = (self._directory / name).read_bytes()
            except OSError as error:
                why = error.strerror
                raise ValueFileError(f"a value whose file {name} cannot be read: {why}") from None
            found = fingerprint(value)
            if found != Fingerprint(checksum, size):
                raise ValueFileError(f"a value whose file {name} has been modified")
            file = ValueFile(name, value, found)
        self._mentioned.append(file)
        return file.value

    def refer(self, place: Place) -> None:
        """Note that the row at `place` has what was mentioned since the last call, and no more."""
        before = self._places.pop(place, ())
        if self._mentioned:
            for file in self._mentioned:
                self.hold(file)
            self._places[place] = self._mentioned
            self._mentioned = []
        for file in before:
            file.uses -= 1
            self._released.add(file)

    # --- after a commit ------------------------------------------------------------------

    def sweep(self) -> None:
        """Remove the files that nobody uses any more; nothing durable may refer to them."""
        while self._released:
            file = self._released.pop()
            if not file.uses:
                del self._files[file.name]
                sample = _sample(file.value)
                self._similar[sample].remove(file)
                if not self._similar[sample]:
                    del self._similar[sample]
                self._thread.submit(self._remove, file.name)

    def clean(self) -> None:
        """Remove what a crash has left behind: files that no row refers to."""
        for path in self._directory.glob(PREFIX + "[0-9a-f]" * 16):
            if path.name not in self._files:
                path.unlink()

    def _remove(self, name: str) -> None:
        # This takes 40 ms for 100 MB. If it fails, the next start does it.
        (self._directory / name).unlink()

    def close(self) -> None:
        """Write nothing any more; what is being written is given up."""
        self._closing = True
        self._thread.shutdown()
