"""Reading inputs as text: their encoding, and the refusal of binary files."""

import codecs
import re
from collections.abc import Iterator
from typing import Final

from accordant_common.text_files import with_plain_ends

from accordant_runtime.mapreduce.content import Content, opened
from accordant_runtime.mapreduce.errors import BadInput, NotText
from accordant_runtime.mapreduce.lines import parts
from accordant_runtime.mapreduce.plan import Input

_SIGNATURES: Final = {
    "a PDF document": re.compile(rb"%PDF-\d"),
    "a tar archive": re.compile(rb"(?s).{257}ustar(\x0000|  \x00)"),
}
"""The binary formats whose first bytes can pass for text."""
_STATEFUL: Final = ("iso2022", "hz", "utf-7", "punycode")
"""The encodings in which a line cannot be decoded without those before it."""


def check_encoding(encoding: str, *, in_parts: bool = False) -> None:
    """Raise `BadInput` unless Python can read text in an encoding."""
    try:
        "".encode(encoding)
        b"a".decode(encoding, "replace")
    except LookupError, ValueError:
        raise BadInput(
            f"--encoding: {encoding!r} is not an encoding; try utf-8, utf-16 or cp1252"
        ) from None
    if in_parts and codecs.lookup(encoding).name.startswith(_STATEFUL):
        raise BadInput(
            f"--split-size: a file in {encoding} can be read only from its start; convert it to "
            "UTF-8, or leave out --split-size"
        )


def surveyed(one: Input, encoding: str | None) -> Input:
    """Return an input with its snapshot. Raises `BadInput` if it is unreadable or binary.

    A compressed file is left to its task, since even its first block is slow to unpack.
    """
    with opened(one) as content:
        if not content.snapshot.compressed:
            _codec(content, encoding)
        return one._replace(snapshot=content.snapshot)


def is_binary(one: Input, encoding: str | None) -> bool:
    """Whether a file begins like a binary one. Raises `BadInput` if it is unreadable."""
    try:
        with opened(one) as content:
            _codec(content, encoding)
    except NotText:
        return True
    return False


def read(one: Input, encoding: str | None) -> str:
    """Return a file's text, with `\\n` at the ends of lines."""
    with opened(one) as content:
        codec = _codec(content, encoding)
        return _text(content, codec, 0, content.whole())


def read_parts(one: Input, encoding: str | None, size: int) -> Iterator[str]:
    """Yield an input as `read` returns it, but in parts of about `size` bytes of whole lines."""
    with opened(one) as content:
        codec = _codec(content, encoding)
        for offset, data in parts(content, codec, size, one.start, one.stop):
            yield _text(content, codec, offset, data)


def _codec(content: Content, encoding: str | None) -> str:
    """Return the codec for all parts of a file. Raises `NotText` if it begins like a binary one."""
    head = content.head()
    codec = _without_mark(encoding or "utf-8", head)
    for kind, signature in _SIGNATURES.items():
        if signature.match(head):
            raise NotText(f"{content.name} is {kind}, not text; extract its text first")
    if head.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) and codec == "utf-8":
        raise _invalid(content, codec, 0)  # a text, so it must not be skipped as a binary file
    # Some formats separate their fields by NUL, and `--encoding utf-8` reads those.
    if "\0" in head.decode(codec, "replace") and not (encoding and codec == "utf-8"):
        raise NotText(
            f"{content.name} is a binary file, since it has NUL bytes; leave it out, or give the "
            "right --encoding if it is text"
        )
    return codec


def _text(content: Content, codec: str, offset: int, data: bytes) -> str:
    """Return the text of the bytes at an offset."""
    try:
        text = data.decode(codec)
    except UnicodeError as error:
        raise _invalid(content, codec, offset + getattr(error, "start", 0)) from None
    return with_plain_ends(text if offset else text.removeprefix("\ufeff"))


def _invalid(content: Content, codec: str, offset: int) -> BadInput:
    return BadInput(
        f"{content.name} is not {codec} text (byte {offset:,}); give the encoding of all inputs "
        "with --encoding, such as cp1252 or utf-16, or convert the file"
    )


def _without_mark(encoding: str, head: bytes) -> str:
    """Return a codec that can decode any part of a file, and so expects no byte order mark."""
    name = codecs.lookup(encoding).name
    if name in ("utf-16", "utf-32"):
        return f"{name}-be" if head.startswith("\ufeff".encode(f"{name}-be")) else f"{name}-le"
    return name.removesuffix("-sig")
