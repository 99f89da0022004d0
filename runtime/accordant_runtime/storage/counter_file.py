"""A number in its own file, which survives a killed process but not a loss of power.

It is written without a sync, in a microsecond, so nothing may depend on its being current.
"""

import os
import struct
import zlib
from pathlib import Path
from typing import Final

_COUNT: Final = struct.Struct(">QI")


class CountFile:
    """The file, open for writing until closed; `OSError` if it cannot be."""

    def __init__(self, path: Path) -> None:
        self._file = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_CLOEXEC, 0o600)

    def write(self, count: int) -> None:
        """Write the number."""
        data = count.to_bytes(8, "big")
        os.pwrite(self._file, data + zlib.crc32(data).to_bytes(4, "big"), 0)

    def close(self) -> None:
        """Close the file; a second call does nothing."""
        if self._file >= 0:
            os.close(self._file)
            self._file = -1


def read_count(path: Path) -> int:
    """Return the number in a file; 0 if it says nothing."""
    try:
        data = path.read_bytes()
    except FileNotFoundError:
        return 0
    if len(data) != _COUNT.size:
        return 0
    count, checksum = _COUNT.unpack(data)
    return int(count) if checksum == zlib.crc32(data[:8]) else 0
