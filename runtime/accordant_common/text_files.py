"""Reading the text files that people write: UTF-8, with or without a byte order mark."""

from dataclasses import dataclass
from pathlib import Path

from accordant_common.errors import AccordantError


@dataclass(eq=False)
class TextError(AccordantError):
    """A file is not UTF-8 text, from this place on."""

    line: int
    column: int

    def __str__(self) -> str:
        return f"it is not UTF-8 text (line {self.line}, column {self.column}); save it as UTF-8"


def read_text(path: Path) -> str:
    """Return the text of a file, its lines ended by `\\n`. Raises `OSError` and `TextError`."""
    return decode(path.read_bytes())


def decode(data: bytes) -> str:
    """Return the text that a file holds, its lines ended by `\\n`. Raises `TextError`."""
    try:
        # NUL is made invalid, since UTF-16 without a byte order mark would pass for UTF-8.
        return with_plain_ends(data.replace(b"\0", b"\xff").decode("utf-8-sig"))
    except UnicodeDecodeError as error:
        lines = with_plain_ends(error.object[: error.start].decode()).split("\n")
        raise TextError(len(lines), len(lines[-1]) + 1) from None


def printable(text: str) -> str:
    """Return text for one line of a report: line breaks and control codes become escapes."""
    return (
        text
        if text.isprintable()
        else "".join(c if c.isprintable() else ascii(c)[1:-1] for c in text)
    )


def with_plain_ends(text: str) -> str:
    """Return a text with `\\n` at the end of each line."""
    return text.replace("\r\n", "\n").replace("\r", "\n")
