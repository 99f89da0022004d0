"""What a run prints to standard error: its notes and warnings, and all that the job prints."""

import codecs
import sys
from pathlib import Path
from typing import Final

_BLOCK: Final = 1 << 16


def say(line: str) -> None:
    """Print a line."""
    sys.stderr.write(f"{line}\n")


class Warnings:
    """Prints each warning once, although the tasks that share a file all give it."""

    def __init__(self) -> None:
        self._seen: set[str] = set()

    def show(self, text: str) -> None:
        """Print the new lines of a text."""
        for line in text.splitlines():
            if line not in self._seen:
                self._seen.add(line)
                say(line)


class Log:
    """A file that grows with what the job prints on one worker."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._shown = 0
        self._decoder = codecs.getincrementaldecoder("utf-8")("replace")
        self._unfinished = ""
        path.touch()

    def show(self, *, last: bool = False) -> None:
        """Print the new lines. An unfinished one waits, or another worker's would continue it."""
        size = self.path.stat().st_size
        if size > self._shown:
            with self.path.open("rb") as file:
                file.seek(self._shown)
                while self._shown < size and (block := file.read(_BLOCK)):
                    self._shown += len(block)
                    text = self._unfinished + self._decoder.decode(block)
                    end = len(text) if len(text) > 2 * _BLOCK else text.rfind("\n") + 1
                    sys.stderr.write(text[:end])
                    self._unfinished = text[end:]
        if last and self._unfinished:
            say(self._unfinished)
            self._unfinished = ""
