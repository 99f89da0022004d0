"""The cache's files: written atomically, checksummed, and bounded in total size.

An entry ends with the SHA-256 of its name and content. One that fails this check is a miss, so its
user computes it again. The directory may be any that the user names: only files with the names of
entries are ever counted or deleted.

To bound the size without listing the directory on every write, writers append one byte per disk
block to a tally file. When the tally reaches an eighth of the limit, the least recently used
entries are deleted until that eighth is free again.
"""

import os
import re
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from hashlib import sha256
from pathlib import Path
from typing import IO, Literal, NamedTuple

from accordant_common.files import drafting
lazy from platformdirs import user_cache_path

type Kind = Literal["proofs", "reports", "native", "states"]

KINDS: dict[Kind, str] = {
    "proofs": "{0}/{1}.json",
    "reports": "reports/{0}/{1}.json",
    "native": "native/{0}{1}.so",
    "states": "states/{0}{1}.states",
}
"""The path of an entry, from the first two digits of its key and the rest."""

DEFAULT_MEGABYTES = 512
_BLOCK = 4096
_CHECKSUM = 32
_DRAFT = ".accordant-new-"
_ABANDONED = 3600  # seconds after which a draft is taken to be that of a killed process
_DIGITS = re.compile("[0-9a-f]{32}|[0-9a-f]{62}|[0-9a-f]{64}")


def default_directory() -> Path:
    """Return the cache directory: `ACCORDANT_CACHE`, or a folder of the user's cache.

    Never a place in the current folder, unless it is named: a repository that brings proofs of its
    own would decide the verdicts on its specs.
    """
    named = os.environ.get("ACCORDANT_CACHE")
    if named:
        return Path(named)
    found = user_cache_path("accordant", appauthor=False)
    return found if found.is_absolute() else Path.home() / ".cache" / "accordant"


def size_limit() -> int:
    """Return the limit in bytes. Raises `ValueError` if `ACCORDANT_CACHE_MB` is not valid."""
    text = os.environ.get("ACCORDANT_CACHE_MB", "").strip() or str(DEFAULT_MEGABYTES)
    if not re.fullmatch("[1-9][0-9]{0,11}", text):
        raise ValueError(
            f"ACCORDANT_CACHE_MB is `{text}`; set it to a whole number of megabytes above 0, "
            f"such as {DEFAULT_MEGABYTES}"
        )
    return int(text) << 20


class Entry(NamedTuple):
    """A file of the cache: when it was last used, and its bytes on disk."""

    used: float
    size: int
    kind: Kind
    path: Path


class Store:
    """A cache directory. An I/O error is a miss, or a write that did not happen."""

    def __init__(self, directory: Path | None = None) -> None:
        self.directory = default_directory() if directory is None else directory

    @property
    def confirmed(self) -> Path:
        """The file in which the proof checker lists the digests of unsatisfiable scripts."""
        return self.directory / "confirmed"

    def path(self, kind: Kind, key: str) -> Path:
        """Return the file of an entry; the key may be any text."""
        digits = sha256(key.encode("utf-8", "surrogatepass")).hexdigest()
        return self.directory / KINDS[kind].format(digits[:2], digits[2:])

    def read(self, kind: Kind, key: str) -> bytes | None:
        """Return the content of an entry; None if it is missing or damaged."""
        found: list[bytes] = []
        self.load(kind, key, lambda file: found.append(file.read()[:-_CHECKSUM]))
        return found[0] if found else None

    def write(self, kind: Kind, key: str, content: bytes) -> None:
        """Store an entry."""
        self.save(kind, key, lambda file: file.write(content) == len(content))

    def load(self, kind: Kind, key: str, reader: Callable[[IO[bytes]], None]) -> bool:
        """Pass an intact entry to `reader` as an open file; return whether there was one."""
        path = self.path(kind, key)
        try:
            with path.open("rb", buffering=0) as file:
                size = file.seek(0, os.SEEK_END) - _CHECKSUM
                if _checksum(path, file, size) != file.read():
                    return False
                file.seek(0)
                reader(file)
        except OSError:
            return False
        with suppress(OSError):
            os.utime(path)
        return True

    def save(self, kind: Kind, key: str, writer: Callable[[IO[bytes]], bool]) -> bool:
        """Store what `writer` writes to an open file, if it returns true; return whether it did."""
        path, name = self.path(kind, key), self.directory / f"{_DRAFT}{os.urandom(8).hex()}"
        try:
            path.parent.mkdir(parents=True, exist_ok=True)
            with drafting(path, mode=0o600, name=name) as draft:
                if not writer(draft.file):
                    return False
                size = draft.file.seek(0, os.SEEK_END)
                draft.write(_checksum(path, draft.file, size))
                draft.commit()
            self._count(size + _CHECKSUM)
        except OSError:
            return False
        return True

    def delete(self, kind: Kind, key: str) -> None:
        """Delete an entry, if there is one."""
        _delete(self.path(kind, key))

    def entries(self) -> Iterator[Entry]:
        """Yield all entries, including those of other versions of Accordant."""
        for kind, pattern in KINDS.items():
            for path in self.directory.glob(pattern.format("[0-9a-f]" * 2, "*")):
                if _DIGITS.fullmatch(path.stem):
                    with suppress(OSError):
                        status = path.stat()
                        yield Entry(status.st_mtime, _blocks(status.st_size) * _BLOCK, kind, path)
        with suppress(OSError), self.confirmed.open("rb") as file:
            if re.fullmatch(rb"[0-9a-f]{64}\s+", file.readline(80)):  # else it is the user's
                status = self.confirmed.stat()
                size = _blocks(status.st_size) * _BLOCK
                yield Entry(status.st_mtime, size, "proofs", self.confirmed)

    def trim(self, size: int) -> None:
        """Delete the least recently used entries until `size` bytes are left at most.

        The newest checkpoint of `explore` is spared if it is larger than that by itself, since it
        may stand for hours of work. A `size` of 0 spares nothing.
        """
        entries = sorted(self.entries(), reverse=True)
        newest = next((entry for entry in entries if entry.kind == "states"), None)
        if newest is not None and 0 < size < newest.size:
            entries.remove(newest)
        for entry in entries:
            if entry.size <= size:
                size -= entry.size
            else:
                _delete(entry.path)
        for draft in self.directory.glob(f"{_DRAFT}*"):
            with suppress(OSError):
                if draft.stat().st_mtime < time.time() - _ABANDONED:
                    draft.unlink()

    def _count(self, size: int) -> None:
        limit = size_limit()
        with open(self.directory / ".accordant-tally", "ab", buffering=0) as tally:
            first = tally.tell() == 0
            tally.write(b"." * _blocks(size))
            if first or tally.tell() * _BLOCK > limit // 8:
                tally.truncate(1)
                self.trim(limit - limit // 8)


def _checksum(path: Path, file: IO[bytes], size: int) -> bytes:
    """Return the checksum of the first `size` bytes, and leave the file just after them."""
    digest = sha256(path.name.encode())
    file.seek(0)
    while size > 0 and (chunk := file.read(min(size, 1 << 20))):
        digest.update(chunk)
        size -= len(chunk)
    return digest.digest()


def _blocks(size: int) -> int:
    return max(1, -(-size // _BLOCK))


def _delete(path: Path) -> None:
    with suppress(OSError):
        path.unlink()
