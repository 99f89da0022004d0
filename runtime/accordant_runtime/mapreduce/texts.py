"""Reading inputs as text: their encoding, and the refusal of binary files."""

from __future__ import annotations

import codecs
import re
from collections.abc import Callable, Iterator
from functools import cached_property
from typing import Final

from accordant_common.text_files import TextError, decode, encoding_of, with_plain_ends

from accordant_runtime.mapreduce.content import Content, opened
from accordant_runtime.mapreduce.errors import BadInput, NotText
from accordant_runtime.mapreduce.lines import parts
from accordant_runtime.mapreduce.plan import Input

_SIGNATURES: Final = {
    "a PDF document": re.compile(rb"%PDF-\d"),
    "a tar archive": re.compile(rb"(?s).{257}ustar(\x0000|  \x00)"),
}
"""The binary formats whose first bytes can pass for text."""
_CONTROL: Final = re.compile("[\x04-\x06\x0e-\x19]")
"""The control codes that are not used for layout, colours, or to separate fields as Hive does."""
_RARE: Final = 64
"""In a text, at most one of so many characters is a control code or invalid."""
_WINDOW: Final = 4096
"""So many bytes from an invalid one on tell whether binary data begins there."""
_SAMPLE: Final = 1 << 20
"""So many of a file's bytes beyond ASCII tell its code page."""
_STATEFUL: Final = ("iso2022", "hz", "utf-7", "punycode")
"""The encodings in which a line cannot be decoded without those before it."""


def check_encoding(encoding: str, *, in_parts: bool = False) -> None:
    """Raise `BadInput` unless Python can read text in an encoding."""
    try:
        "".encode(encoding)
        b"a".decode(encoding, "replace")
    except (LookupError, ValueError):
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
            _Decoder(content, encoding)
        return one._replace(snapshot=content.snapshot)


def is_binary(one: Input, encoding: str | None) -> bool:
    """Whether a file begins like a binary one. Raises `BadInput` if it is unreadable."""
    try:
        with opened(one) as content:
            _Decoder(content, encoding)
    except NotText:
        return True
    return False


def read(one: Input, encoding: str | None, warn: Callable[[str], object]) -> str:
    """Return a file's text, with `\\n` at the ends of lines. Any guess comes with a warning."""
    with opened(one) as content:
        return _Decoder(content, encoding).text(0, content.whole(), warn)


def read_parts(
    one: Input, encoding: str | None, size: int, warn: Callable[[str], object]
) -> Iterator[str]:
    """Yield an input as `read` returns it, but in parts of about `size` bytes of whole lines."""
    with opened(one) as content:
        decoder = _Decoder(content, encoding)
        for offset, data in parts(content, decoder.codec, size, one.start, one.stop):
            yield decoder.text(offset, data, warn)


class _Decoder:
    """Decodes the parts of one file. The file's first block decides the `codec` for all."""

    def __init__(self, content: Content, given: str | None) -> None:
        self._content = content
        self._given = given
        head = content.head()
        self._mark, found = encoding_of(head)
        self.codec = found if given is None else _without_mark(given, head)
        for kind, signature in _SIGNATURES.items():
            if signature.match(head):
                raise NotText(f"{content.name} is {kind}, not text; extract its text first")
        self._refuse_binary(head)

    def text(self, offset: int, data: bytes, warn: Callable[[str], object]) -> str:
        """Return the text of the bytes at an offset."""
        guess = None
        try:
            text = data.decode(self.codec)
            if self._given is None and not self._mark and self.codec != "utf-8":
                guess = f"it has no byte order mark, and was read as {self.codec.upper()}"
        except UnicodeError as error:
            if self._given is not None:
                place = f", counted from byte {offset:,}" if offset else ""
                raise BadInput(
                    f"{self._content.name} is not in {self._given}: {error}{place}. Give the right "
                    "--encoding, or none to continue with a warning"
                ) from None
            start = getattr(error, "start", 0)
            self._refuse_binary(data[start : start + _WINDOW])
            text = data.decode(self._code_page or self.codec, "replace")
            guess = f"it was read as {self.codec.upper()}, with U+FFFD for its invalid bytes"
            if self._code_page is not None:
                guess = f"it is not UTF-8, and was read as {self._code_page}"
        if guess is not None:
            warn(f"warning: {self._content.name}: {guess}; if that is wrong, give --encoding")
        if not offset:
            text = text.removeprefix("\ufeff")
        return with_plain_ends(text) if "\r" in text else text

    @cached_property
    def _code_page(self) -> str | None:
        """The guess for the parts that are not UTF-8. It is made from the file, not from a part."""
        if self._mark or self.codec != "utf-8":
            return None
        sample = bytearray(b" ")
        for block in self._content.blocks():
            sample += b" " if block.isascii() else re.sub(rb"[\x00-\x7f]+", b" ", block)
            if len(sample) > _SAMPLE:
                break
        try:
            decode(bytes(sample))
        except TextError as error:
            return error.code_page
        return None

    def _refuse_binary(self, data: bytes) -> None:
        text = data.decode(self.codec, "replace")
        is_wide = self.codec.startswith(("utf-16", "utf-32"))
        if not is_wide and _is_utf8(data):
            # Control codes separate the fields of some formats, and so may NUL.
            binary = "\0" in text and self._given is None
        else:
            odd = len(_CONTROL.findall(text)) + (text.count("\ufffd") if is_wide else 0)
            binary = "\0" in text or odd > 1 + len(text) // _RARE
        if binary:
            sign = "NUL bytes" if "\0" in text else "invalid bytes and control codes"
            raise NotText(
                f"{self._content.name} is a binary file, since it has {sign}; leave it out, or "
                "give the right --encoding if it is text"
            )


def _is_utf8(data: bytes) -> bool:
    """Whether some bytes are valid, although they may end within a character."""
    try:
        codecs.getincrementaldecoder("utf-8")().decode(data)
    except UnicodeDecodeError:
        return False
    return True


def _without_mark(encoding: str, head: bytes) -> str:
    """Return a codec that can decode any part of a file, and so expects no byte order mark."""
    name = codecs.lookup(encoding).name
    if name in ("utf-16", "utf-32"):
        return f"{name}-be" if head.startswith("\ufeff".encode(f"{name}-be")) else f"{name}-le"
    return name.removesuffix("-sig")
