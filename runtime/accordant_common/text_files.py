"""Reading the text files that people write, however their editor has saved them.

UTF-8 and UTF-16 are told apart by what files of either begin with or look like, and lines end in
all the ways in which they did. Any other encoding would be a guess, and a wrong one changes names
without a word: it is refused, with the place and what it probably is.
"""

from __future__ import annotations

import codecs
import re
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from accordant_common.errors import AccordantError

SPACES: Final = "\u00a0\u1680\u2000-\u200a\u202f\u205f\u3000"
"""What looks like a space and is another letter, for a regular expression; word processors and web
pages have them."""

_MARKS: Final = (
    (codecs.BOM_UTF8, "utf-8"),
    (codecs.BOM_UTF32_LE, "utf-32-le"),  # begins as UTF-16 does, so it comes first
    (codecs.BOM_UTF32_BE, "utf-32-be"),
    (codecs.BOM_UTF16_LE, "utf-16-le"),
    (codecs.BOM_UTF16_BE, "utf-16-be"),
)


@dataclass(eq=False)
class TextError(AccordantError):
    """A file has no text that can be read; `shown` is what it probably is, and then a place.

    `code_page` is the name of the encoding in which `shown` was read, if that is a guess.
    """

    reason: str
    shown: str = ""
    line: int = 1
    column: int = 1
    code_page: str | None = None

    def __str__(self) -> str:
        return self.reason


def read_text(path: Path) -> str:
    """Return the text of a file, its lines ended by `\\n`. Raises `OSError` and `TextError`."""
    return decode(path.read_bytes())


def encoding_of(data: bytes) -> tuple[bytes, str]:
    """Return the byte order mark of a file, which may be empty, and the name of its encoding."""
    return next((m for m in _MARKS if data.startswith(m[0])), (b"", _unmarked(data)))


def decode(data: bytes) -> str:
    """Return the text that a file holds, its lines ended by `\\n`. Raises `TextError`."""
    mark, encoding = encoding_of(data)
    try:
        text = data[len(mark) :].decode(encoding)
    except UnicodeDecodeError as error:
        raise _unreadable(data[len(mark) :], encoding, error.start) from None
    return with_plain_ends(text)


def read_data(path: Path) -> str:
    """Return the text of a TOML or JSON file, with plain spaces outside of its strings.

    Raises `OSError` and `TextError`.
    """
    return _STRING_OR_SPACE.sub(lambda m: " " if m["space"] else m[0], read_text(path))


_STRING_OR_SPACE: Final = re.compile(
    rf"""\"{{3}}.*?\"{{3}}|'{{3}}.*?'{{3}}|"(?:\\.|[^"\\\n])*"|'[^'\n]*'|\#[^\n]*|(?P<space>[{SPACES}])""",
    re.DOTALL,
)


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


def _unmarked(data: bytes) -> str:
    """Return the encoding of a file without a mark: in UTF-16 every other byte is mostly zero."""
    half = len(data) // 2
    for encoding, zeros, others in (("utf-16-le", 1, 0), ("utf-16-be", 0, 1)):
        if 2 * data[zeros::2].count(0) > half and not data[others::2].count(0):
            return encoding
    return "utf-8"


def _unreadable(data: bytes, encoding: str, at: int) -> TextError:
    """Return why the byte at `at` is none that a text in this encoding has there."""
    if encoding != "utf-8":
        return TextError(
            f"it starts like {encoding[:6].upper()} text, but is not valid in that encoding"
        )
    before = with_plain_ends(data[:at].decode("utf-8"))
    line, column = before.count("\n") + 1, len(before) - before.rfind("\n")
    place = f"line {line}, column {column}"
    if 0 not in data and _is_mostly_utf8(data):
        return TextError(
            f"it is not UTF-8 text ({place}): a byte there is no part of a character; remove it",
            with_plain_ends(data.decode("utf-8", "replace")),
            line,
            column,
        )
    likely = None if 0 in data else _likely(data)
    if likely is None:
        return TextError(f"it is not UTF-8 text ({place})", "", 1, 1)
    name, codec = likely
    return TextError(
        f"it is not UTF-8 text ({place}): it is probably in {name}; save it as UTF-8",
        with_plain_ends(data.decode(codec)),
        line,
        column,
        name,
    )


def _is_mostly_utf8(data: bytes) -> bool:
    """Whether a text is UTF-8 with stray bytes. In a code page, few letters pass for UTF-8."""
    valid = data.decode("utf-8", "ignore")
    stray = len(data) - len(valid.encode())
    beyond_ascii = len(valid) - len(valid.encode("ascii", "ignore"))
    return 4 * beyond_ascii >= stray


def _likely(data: bytes) -> tuple[str, str] | None:
    """Return the code page that a text is probably in: its name and its codec."""
    runs = [len(run) for run in re.findall(rb"[\x80-\xff]+", data)]
    # Western words have a letter with an accent here and there, Cyrillic ones no others.
    western = sum(runs) < 2 * len(runs)
    pages = [("Windows-1252", "cp1252"), ("Windows-1251", "cp1251")]
    for name, codec in pages if western else pages[::-1]:
        try:
            letters = re.findall(r"[^\x00-\x7f]", data.decode(codec))
        except UnicodeDecodeError:
            continue
        if 2 * sum(letter.isalpha() for letter in letters) >= len(letters):
            return name, codec
    return None
