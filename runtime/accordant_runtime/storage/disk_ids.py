"""The random identifier of each node's disk, by which a lost disk is detected.

A data directory gets an identifier when it is created. Nodes exchange them when they connect, and
store each other's durably before any other traffic. A node that lost its directory has forgotten
its promises; it has a new identifier, so peers that knew the old one refuse it.

Together the identifiers are the identity of a cluster: two clusters may have the same node names,
but have no disk in common.

They are kept in a file of their own, which is written when a disk is first seen. A disk that an
operator has rebuilt from the other nodes has a later generation, which replaces the old identifier.
"""

from collections.abc import Iterable, Mapping
from hashlib import sha256
from pathlib import Path
from secrets import token_hex
from typing import Final
from zlib import crc32

import msgspec
from accordant_common.files import write_atomically

from accordant_runtime.contract import NodeId
from accordant_runtime.storage.directory import StorageError, unusable

FILE: Final = "disks"
FORMAT: Final = 1


class _Notes(msgspec.Struct, frozen=True):
    """What the file has; `checksum` is that of the rest."""

    format: int
    own: str
    others: dict[NodeId, str]
    checksum: int


class DiskIds:
    """The name of a node's own disk, `own`, and those of the others that it has met.

    Raises `StorageError` if the file in `directory` cannot be used. Where there is none, as in a
    directory that is new, or of a version that had none, a name is drawn.
    """

    def __init__(self, directory: Path) -> None:
        self._path = directory / FILE
        self._others: dict[NodeId, str] = {}
        try:
            data = self._path.read_bytes()
        except FileNotFoundError:
            self.own = token_hex(8)
            self._write()
            return
        except OSError as error:
            raise StorageError(unusable(self._path, error)) from None
        try:
            notes = msgspec.json.decode(data, type=_Notes)
        except msgspec.DecodeError, UnicodeDecodeError:
            raise StorageError(f"{self._path} is damaged; restore it from a copy") from None
        if notes.format != FORMAT:
            raise StorageError(
                f"{self._path} has the format {notes.format}; this version supports only {FORMAT}"
            )
        if notes.checksum != _checksum(notes.own, notes.others):
            raise StorageError(f"{self._path} is damaged; restore it from a copy")
        self.own, self._others = notes.own, notes.others

    def of(self, node: NodeId) -> str:
        """Return the name of a node's disk; empty if it was never met."""
        return self._others.get(node, "")

    @property
    def has_met(self) -> bool:
        """Whether the disk of any other node is known."""
        return bool(self._others)

    def meet(self, node: NodeId, disk: str) -> None:
        """Note the disk of a node, durably, if it is the first or a successor; `StorageError`."""
        known = self.of(node)
        if disk and (not known or generation(disk) > generation(known)):
            self._others[node] = disk
            self._write()

    def _write(self) -> None:
        try:
            write_notes(self._path.parent, self.own, self._others)
        except OSError as error:
            raise StorageError(unusable(self._path, error)) from None


def unrelated(one: Mapping[NodeId, str], other: Mapping[NodeId, str]) -> bool:
    """Whether two nodes know some of the same names, and each of those by a different disk."""
    both = [node for node, disk in one.items() if disk and other.get(node)]
    return bool(both) and all(one[node] != other[node] for node in both)


def generation(disk: str) -> int:
    """Return how often a node's disk had been rebuilt when it got this name."""
    number = disk.partition(".")[2]
    return int(number) if number.isdecimal() else 0


def successor(disks: Iterable[str]) -> str:
    """Return the name for a rebuilt disk, of a node that is known by these."""
    return f"{token_hex(8)}.{1 + max(map(generation, disks), default=0)}"


def write_notes(directory: Path, own: str, others: Mapping[NodeId, str]) -> None:
    """Make durable what a directory has to say of disks; `OSError` if that fails."""
    data = msgspec.json.encode(_Notes(FORMAT, own, dict(others), _checksum(own, others)))
    draft = directory / f"{FILE}.new"
    write_atomically(directory / FILE, data, mode=0o600, name=draft, durable=True)


def rename_disks(directory: Path, copy: str) -> None:
    """Give the disks in the notes of a copied directory other names, which depend on `copy`.

    Directories that were copied together still know each other then, and none of them is taken for
    the one that it was copied from, which may have promised more meanwhile.
    """
    known = DiskIds(directory)
    others = {node: _renamed(disk, copy) for node, disk in known._others.items()}
    write_notes(directory, _renamed(known.own, copy), others)


def _renamed(disk: str, copy: str) -> str:
    return sha256(f"{disk}:{copy}".encode()).hexdigest()[:16]


def _checksum(own: str, others: Mapping[NodeId, str]) -> int:
    return crc32(repr((own, sorted(others.items()))).encode())
