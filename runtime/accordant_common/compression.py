"""Reads compressed data in bounded memory. Its first bytes tell the format, not a file's name.

xopen and the standard library's `open` take a damaged later stream of bzip2 or xz for the file's
end, and so lose the rest of the text without an error.
"""

import bz2
import lzma
import re
import zlib
from collections.abc import Callable, Iterator
from typing import Any, Final
lazy from compression import zstd

BLOCK: Final = 1 << 16
"""How many bytes are read or decompressed at a time."""


def _zstd() -> Any:
    window = zstd.DecompressionParameter.window_log_max  # `zstd --long` exceeds the default
    return zstd.ZstdDecompressor(options={window: window.bounds()[1]})


_FORMATS: Final[dict[str, tuple[bytes, Callable[[], Any] | None]]] = {
    "gzip": (rb"\x1f\x8b", lambda: zlib.decompressobj(31)),
    "bzip2": (rb"BZh[1-9](1AY&SY|\x17rE8P)", bz2.BZ2Decompressor),
    "xz": (rb"\xfd7zXZ\x00|\x5d\x00\x00", lzma.LZMADecompressor),
    "zstd": (rb"\x28\xb5\x2f\xfd|[\x50-\x5f]\x2a\x4d\x18", _zstd),
    "zip": (rb"PK\x03\x04", None),
    "lz4": (rb"\x04\x22\x4d\x18", None),
    "lzip": (rb"LZIP\x01", None),
    "lzop": (rb"\x89LZO", None),
    "compress": (rb"\x1f\x9d", None),
}
"""The first bytes of each format, and its decompressor if it is supported."""


class UnsupportedFormat(ValueError):
    """The data is in a known format that has no decompressor here."""


def format_of(data: bytes) -> str | None:
    """Return the name of the compressed format that some data begins with, if any."""
    return next((name for name, (magic, _) in _FORMATS.items() if re.match(magic, data)), None)


def decompressed(blocks: Iterator[bytes], *, strict: bool = False) -> Iterator[bytes]:
    """Yield the content of any number of streams. Text that was appended to them is kept.

    With `strict` such text is an error, since it may be what is left of another stream.

    Raises `ValueError`, or `EOFError` after the content of an incomplete stream.
    """
    data = next(blocks, b"")
    while name := format_of(data):
        if (decompressor := _FORMATS[name][1]) is None:
            raise UnsupportedFormat(
                f"the {name} format is not supported; decompress the file first"
            )
        try:
            stream = decompressor()
        except ImportError as error:
            raise ValueError(f"{error}; decompress the file first") from None
        while not stream.eof:
            try:
                part = stream.decompress(data, BLOCK)
            except Exception as error:  # each format has its own class
                if re.search("memory|alloc|dictionary|unsupported", repr(error), re.I):
                    raise ValueError(f"{name}: {error}; decompress the file first") from None
                raise ValueError(f"damaged {name} data ({error})") from None
            yield part
            data = getattr(stream, "unconsumed_tail", b"")  # the others keep it themselves
            if not (part or data or stream.eof or (data := next(blocks, b""))):
                raise EOFError
        data = stream.unused_data.lstrip(b"\0")
        while len(data) < BLOCK and (more := next(blocks, b"")):
            data = (data + more).lstrip(b"\0")
    if strict and data:
        raise ValueError("the compressed data is followed by something else")
    yield data
    yield from blocks
