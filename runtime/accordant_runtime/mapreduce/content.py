"""The bytes of an input file: unpacked, and only as many as it had when the run began."""

import os
import stat
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final
from zlib import crc32

from accordant_common.compression import BLOCK, UnsupportedFormat, decompressed, format_of
from accordant_common.text_files import printable

from accordant_runtime.mapreduce.errors import BadInput, NotText
from accordant_runtime.mapreduce.plan import Input, Snapshot

LARGEST_UNPACKED = 1 << 30
"""The most bytes that a compressed file may hold, if `map` gets them all at once."""
LARGEST_UNPACKED_IN_PARTS = 100 << 30
"""The same, if `map` gets them in parts."""
_KEPT_UNCOUNTED = 64 << 20
"""A larger content is first counted, so that refusing it takes little memory."""
_SAMPLE: Final = 4096
"""So many bytes at each end of a file go into its checksum."""


@contextmanager
def opened(one: Input) -> Iterator[Content]:
    """Open an input. Raises `BadInput`, also for an `OSError` of the body."""
    name = printable(one.name)
    try:
        if not stat.S_ISREG(os.stat(one.path).st_mode):
            raise BadInput(
                f"{name} is not a regular file, so a second attempt could not read it again; save "
                "its content in one"
            )
        with open(one.path, "rb", buffering=0) as file:
            # The files of /proc have a content, but no size.
            size = os.fstat(file.fileno()).st_size or len(file.read())
            yield Content(name, file.fileno(), size, one.snapshot)
    except OSError as error:
        raise BadInput(f"cannot read {name}: {error.strerror}") from None


class Content:
    """An open file. Its methods raise `BadInput`."""

    def __init__(self, name: str, descriptor: int, size: int, expected: Snapshot | None) -> None:
        self.name = name
        self._descriptor = descriptor
        if expected is not None:
            size = min(size, expected.size)
        sample = min(size, _SAMPLE)
        first = os.pread(descriptor, sample, 0)
        last = os.pread(descriptor, sample, size - sample)
        self.snapshot = Snapshot(size, crc32(first + last), format_of(first) is not None)
        if expected not in (None, self.snapshot):
            raise self._changed()

    def blocks(self, start: int = 0) -> Iterator[bytes]:
        """Yield the content in blocks. Only a file that is not compressed can have a `start`."""
        if not self.snapshot.compressed:
            yield from self._stored(start)
            return
        size = 0
        try:
            for block in filter(None, decompressed(self._stored(0), strict=True)):
                size += len(block)
                if size > LARGEST_UNPACKED_IN_PARTS:
                    raise self._too_large(LARGEST_UNPACKED_IN_PARTS, "decompress it first")
                yield block
        except EOFError:
            raise BadInput(f"cannot unpack {self.name}: it is truncated") from None
        except UnsupportedFormat as error:
            raise NotText(f"cannot unpack {self.name}: {error}") from None
        except ValueError as error:
            raise BadInput(f"cannot unpack {self.name}: {error}") from None

    def head(self) -> bytes:
        """Return the first `BLOCK` bytes."""
        head = b""
        for block in self.blocks():
            head += block
            if len(head) >= BLOCK:
                break
        return head[:BLOCK]

    def whole(self) -> bytes:
        """Return all of the content."""
        if self.snapshot.compressed:
            kept = []
            size = 0
            for block in self.blocks():
                size += len(block)
                if size > LARGEST_UNPACKED:
                    raise self._too_large(LARGEST_UNPACKED, "give --split-size to read it in parts")
                if size <= _KEPT_UNCOUNTED:
                    kept.append(block)
            if size <= _KEPT_UNCOUNTED:
                return b"".join(kept)
        return b"".join(self.blocks())

    def _stored(self, position: int) -> Iterator[bytes]:
        while (left := self.snapshot.size - position) > 0:
            block = os.pread(self._descriptor, min(left, BLOCK), position)
            if not block:
                raise self._changed()
            position += len(block)
            yield block

    def _changed(self) -> BadInput:
        return BadInput(f"{self.name} differs from the file with which the run began")

    def _too_large(self, limit: int, advice: str) -> BadInput:
        return BadInput(f"{self.name} unpacks to more than {limit / 2**30:g} GiB; {advice}")
