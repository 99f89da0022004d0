"""The format of the store's snapshots, called images here.

An image has the keys, and all that decides the results of later log entries: the time, the
numbers of changes, and which batches were applied. It is written in pieces while the machine keeps
running (`Keyspace.freeze`), and ends with a checksum. It says what it is and in which format, so
that nothing else is ever taken for it.

    b"accordant kv image ", format, then pieces: length, MessagePack; the first is `_Head`, the
    others are `Part`s; then the CRC-32 of all that

A small state is one value: format 2. A larger one has its keys in files
(replicated/log/snapshot_files.py), and the image only names them: format 3, with one more piece,
which is a list of `File`s. Each has the keys of the buckets from the previous file's `end` to
before its own, as pieces like those.
"""

from collections.abc import Iterator, Sequence
from struct import Struct
from struct import error as struct_error
from typing import Final
from zlib import crc32

import msgspec

from accordant_runtime.kv.keyspace import BUCKETS, END, Frozen, Keyspace, Part, Totals
from accordant_runtime.kv.machine import Machine
from accordant_runtime.replicated.log.batch import Applied, Maker
from accordant_runtime.replicated.log.snapshot_files import File as File
from accordant_runtime.replicated.log.snapshot_files import ImageError as ImageError

FORMAT: Final = 2
FORMAT_OF_FILES: Final = 3
_MAGIC: Final = b"accordant kv image "
_SIZE: Final = Struct(">I")
_PIECE_KEYS: Final = 200
_PIECE_BYTES: Final = 64 * 1024


class Head(msgspec.Struct, array_like=True, frozen=True):
    """What an image has beside the keys. `others` is `totals` of the databases from 1 on."""

    index: int
    keys: int
    totals: Totals
    makers: dict[str, Maker]
    others: dict[int, Totals] = {}

    def changes(self) -> dict[int, int]:
        """Return the number of the last change in each database."""
        return {number: one.changes for number, one in ({0: self.totals} | self.others).items()}


_encode = msgspec.msgpack.Encoder().encode
_decode_head = msgspec.msgpack.Decoder(Head).decode
_decode_part = msgspec.msgpack.Decoder(Part).decode
_decode_files = msgspec.msgpack.Decoder(list[File]).decode


# --- writing -------------------------------------------------------------------------------------


def head_of(machine: Machine, frozen: Frozen) -> bytes:
    """Return how an image of a machine begins; `frozen` are its keys as they are now."""
    others = dict(frozen.totals)
    head = Head(
        machine.index,
        frozen.size,
        others.pop(0),
        machine.applied.makers,
        dict(sorted(others.items())),
    )
    return _piece(_encode(head))


def write(machine: Machine) -> Iterator[bytes]:
    """Return the image of a machine as it is now as one value, in pieces.

    The machine may change between them, but must exist until the last: it holds the old state.
    """
    frozen = machine.keys.freeze()
    return _pieces(head_of(machine, frozen), frozen)


def _pieces(head: bytes, frozen: Frozen) -> Iterator[bytes]:
    whole = begin(FORMAT) + head
    checksum = crc32(whole)
    yield whole
    while frozen.next < END:
        for piece in pieces_of(frozen):
            checksum = crc32(piece, checksum)
            yield piece
    frozen.close()
    yield _SIZE.pack(checksum)


def begin(format: int) -> bytes:
    """Return the first bytes of an image."""
    return _MAGIC + bytes([format])


def pieces_of(frozen: Frozen) -> Iterator[bytes]:
    """Yield the next buckets as pieces: one of several small ones, or several of a large one."""
    frozen.skip_empty()
    if frozen.next == END:
        return
    part = frozen.take()
    end = (part.database + 1) * BUCKETS
    frozen.skip_empty()
    size = sum(map(len, part.values))
    while frozen.next < end and len(part.keys) < _PIECE_KEYS // 2 and size < _PIECE_BYTES:
        more = frozen.take()
        size += sum(map(len, more.values))
        part.keys.extend(more.keys)
        part.values.extend(more.values)
        part.versions.extend(more.versions)
        part.expiries.extend(more.expiries)
        frozen.skip_empty()
    first = size = 0
    for place, value in enumerate(part.values):
        size += len(value)
        if size >= _PIECE_BYTES or place - first >= _PIECE_KEYS:
            yield _piece(_encode(_cut(part, first, place + 1)))
            first, size = place + 1, 0
    if first < len(part.keys):
        yield _piece(_encode(_cut(part, first, len(part.keys))))


def _cut(part: Part, first: int, end: int) -> Part:
    return Part(
        part.keys[first:end],
        part.values[first:end],
        part.versions[first:end],
        part.expiries[first:end],
        part.database,
    )


def _piece(data: bytes) -> bytes:
    return _SIZE.pack(len(data)) + data


def whole(head: bytes, pieces: bytes | bytearray) -> bytes:
    """Return the image of a small state."""
    return _closed(begin(FORMAT) + head + pieces)


def names(head: bytes, files: Sequence[File]) -> bytes:
    """Return the image of a state whose keys are in files."""
    return _closed(begin(FORMAT_OF_FILES) + head + _piece(_encode(files)))


def _closed(image: bytes) -> bytes:
    return image + _SIZE.pack(crc32(image))


# --- reading -------------------------------------------------------------------------------------


def open_image(image: object) -> tuple[Head, list[File], Iterator[memoryview]]:
    """Return the head of an image, the files that it needs, and its pieces; `ImageError`."""
    if not isinstance(image, bytes) or not image.startswith(_MAGIC):
        raise ImageError("it is not a snapshot of the key-value store")
    start = len(_MAGIC) + 1
    found = int.from_bytes(image[len(_MAGIC) : start])
    if found not in (FORMAT, FORMAT_OF_FILES):
        raise ImageError(
            f"it has the format {found}; this version supports only {FORMAT} and {FORMAT_OF_FILES}"
        )
    data = memoryview(image)[: -_SIZE.size]
    if _SIZE.pack(crc32(data)) != image[-_SIZE.size :]:
        raise ImageError("it is damaged: its checksum is wrong")
    try:
        pieces = cut(data[start:])
        head = _decode_head(next(pieces))
        files = _decode_files(next(pieces)) if found == FORMAT_OF_FILES else []
    except (ValueError, struct_error, StopIteration) as error:
        raise ImageError(f"it is damaged: {error}") from None
    return head, files, pieces


def files_of(image: object) -> list[File]:
    """Return the files that an image needs; none if it is no image."""
    try:
        return open_image(image)[1]
    except ImageError:
        return []


def add(keys: Keyspace, piece: bytes | memoryview) -> None:
    """Add the keys of a piece; `ImageError` if it is none."""
    try:
        keys.add(_decode_part(piece))
    except ValueError as error:
        raise ImageError(f"it is damaged: {error}") from None


def finish(head: Head, keys: Keyspace) -> Machine:
    """Return the machine of an image, all of whose keys are there; `ImageError` if some are not."""
    found = len(keys) + sum(map(len, keys.others.values()))
    if found != head.keys:
        raise ImageError(f"it is damaged: {found} keys instead of {head.keys}")
    return Machine(keys, Applied(head.makers), head.index)


def keyspace_of(head: Head) -> Keyspace:
    """Return the keyspace to add an image's keys to; `ImageError` if there can be none."""
    try:
        keys = Keyspace(head.totals)
        keys.others = {number: Keyspace(totals) for number, totals in head.others.items()}
        return keys
    except ValueError as error:
        raise ImageError(f"it is damaged: {error}") from None


def read(image: object) -> Machine:
    """Return the machine whose image this is, if it needs no files; raises `ImageError`."""
    head, files, pieces = open_image(image)
    if files:
        raise ImageError("its keys are in files")
    keys = keyspace_of(head)
    try:
        for piece in pieces:
            add(keys, piece)
    except struct_error as error:
        raise ImageError(f"it is damaged: {error}") from None
    return finish(head, keys)


def cut(data: memoryview) -> Iterator[memoryview]:
    """Yield the pieces of some bytes; `struct.error` if they end within one's length."""
    at = 0
    while at < len(data):
        (size,) = _SIZE.unpack_from(data, at)
        at += _SIZE.size
        yield data[at : at + size]
        at += size
