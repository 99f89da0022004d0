"""Which calls of each entry raised on this replica, so that a replay can be held to the same.

A line is begun before an entry is applied and ended before anyone is answered: `INDEX TIME`, then
` POSITION` for each call that raised, then `;`. An entry whose line has no end has stopped the
process. Lines are not synced: they survive the process, and a power failure may take the last ones.
"""

import os
import re
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

_LINE: Final = re.compile(rb"^(\d{1,20}) (\d{1,20})(?:((?: \d{1,9})*);|$)", re.MULTILINE)
_SEGMENT: Final = 16 * 1024
"""Larger files must not change, because backups link to them (storage/copying.py)."""


class Outcomes:
    """The files in `directory`. They are numbered.

    `known` has what earlier runs have left: by index and time, the positions or None.
    """

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._file: int | None = None
        self._size = 0
        self._last: dict[int, int] = {}  # by the number of each file, its highest index
        self._number = 0
        self.known: dict[tuple[int, int], frozenset[int] | None] = {}
        for number in sorted(int(p.name) for p in directory.glob("*") if p.name.isdecimal()):
            self._last[number], self._number = 0, number
            for line in _LINE.finditer((directory / str(number)).read_bytes()):
                ended = None if line[3] is None else frozenset(map(int, line[3].split()))
                self.known[int(line[1]), int(line[2])] = ended
                self._last[number] = max(self._last[number], int(line[1]))

    def begin(self, index: int, time: int) -> None:
        """Note that an entry is about to be applied."""
        if self._file is None or self._size > _SEGMENT:
            self.close()
            self._number += 1
            with suppress(OSError):  # a full disk, which is reported
                self._directory.parent.mkdir(mode=0o700, exist_ok=True)
                self._directory.mkdir(mode=0o700, exist_ok=True)
                path, flags = self._directory / str(self._number), os.O_WRONLY | os.O_CREAT
                self._file, self._size = os.open(path, flags, 0o600), 0
        self._last[self._number] = index
        self._write(b"\n%d %d" % (index, time))

    def end(self, failed: Iterable[int]) -> None:
        """Note the positions of the calls that raised."""
        self._write(b"".join(b" %d" % position for position in failed) + b";")

    def _write(self, data: bytes) -> None:
        if self._file is not None:
            with suppress(OSError):
                self._size += os.write(self._file, data)

    def forget(self, base: int) -> None:
        """Remove the files whose entries a snapshot has replaced."""
        for number, last in list(self._last.items()):
            if last <= base and (number != self._number or self._file is None):
                del self._last[number]
                with suppress(OSError):
                    (self._directory / str(number)).unlink()

    def close(self) -> None:
        """Close the open file."""
        if self._file is not None:
            os.close(self._file)
            self._file = None
