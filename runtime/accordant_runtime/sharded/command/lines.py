"""The input of `batch`: its lines, and their words.

A word is read as a shell reads it if it begins with a quote, or if its backslashes escape only
spaces and quotes. One that is a JSON array or object may have spaces. Any other is taken literally,
as in `CORP\\ada` and `O'Brien`, but is refused if it looks as if it had been escaped for a shell.
"""

import asyncio
import codecs
import json
import os
import re
import shlex
import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import suppress
from io import IncrementalNewlineDecoder
from select import select
from typing import Final

from accordant_runtime.sharded.errors import UsageError

_QUOTED: Final = re.compile(r"""(?:'[^']*'|"(?:[^"\\]|\\.)*"|\\')+(?=\s|$)""")
_BACKSLASHED: Final = re.compile(r"""[^\s'"\\]*(?:\\[ '"][^\s'"\\]*)+(?=\s|$)""")
_ESCAPED: Final = re.compile(r"""\\(['"\\]|$)|'.*'|["“”„]|^[‘‚]""")  # noqa: RUF001  as editors quote


def words(line: str) -> Iterator[str]:
    """Yield the words of a line. Raises `UsageError`."""
    if re.search("[\0\ud800-\udfff]", line):
        raise UsageError("it is not UTF-8 text; save it as UTF-8")
    rest = line.removeprefix("\ufeff").strip()
    while rest:
        written = rest.split(maxsplit=1)[0]
        if quoted := _QUOTED.match(rest) or _BACKSLASHED.match(rest):
            written = quoted[0]
            yield from shlex.split(written)
        elif document := _document(rest):
            written = document
            yield written
        elif written.startswith("'") or _ESCAPED.search(written):
            raise UsageError(
                f"the quotes or backslashes in {written:.60} are unclear; put the whole word "
                "between straight quotes, as in 'a b' or \"it's\""
            )
        else:
            yield written
        rest = rest.removeprefix(written).lstrip()


def _document(text: str) -> str | None:
    """Return the JSON array or object that is the first word of a text, if there is one."""
    if text.startswith(("[", "{")):
        with suppress(ValueError, RecursionError):
            _, end = json.JSONDecoder().raw_decode(text)
            if not text[end : end + 1].strip():
                return text[:end]
    return None


async def lines() -> AsyncIterator[str]:
    """Yield each line of standard input as soon as it has ended."""
    # A wrong byte is reported with its own line, after the earlier lines have run.
    utf_8 = codecs.getincrementaldecoder("utf-8-sig")("surrogateescape")
    decoder, rest = IncrementalNewlineDecoder(utf_8, True), ""
    while data := await _read():
        *ended, rest = (rest + decoder.decode(data)).split("\n")
        for line in ended:
            yield line
    yield rest + decoder.decode(b"", final=True)


async def _read() -> bytes:
    """Read while the event loop keeps running. A thread would hold up the exit after Ctrl-C."""
    if not select([sys.stdin], [], [], 0)[0]:
        loop = asyncio.get_running_loop()
        is_readable = asyncio.Event()
        loop.add_reader(sys.stdin, is_readable.set)
        try:
            await is_readable.wait()
        finally:
            loop.remove_reader(sys.stdin)
    return os.read(sys.stdin.fileno(), 1 << 16)
