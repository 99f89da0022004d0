"""Removes what surrounds a program's lines: compression, and the records of Docker's json-file."""

from __future__ import annotations

import bz2
import json
import lzma
import re
import sys
import zlib
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final


def _zstd() -> Any:
    if sys.version_info >= (3, 14):
        from compression import zstd
    else:
        from backports import zstd
    return zstd.ZstdDecompressor()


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


def decompressed(data: bytes) -> tuple[bytes, bool]:
    """Return the content of any number of streams, and whether the last one is complete.

    Text that was appended to them is kept. Raises `ValueError`.
    """
    parts = []
    while name := next((n for n, (magic, _) in _FORMATS.items() if re.match(magic, data)), None):
        if (decompressor := _FORMATS[name][1]) is None:
            raise ValueError(f"the {name} format is not supported; decompress the file first")
        try:
            stream = decompressor()
            parts.append(stream.decompress(data))
        except ImportError as error:
            raise ValueError(f"{error}; decompress the file first") from None
        except Exception as error:  # each format has its own class
            raise ValueError(f"damaged {name} data ({error})") from None
        if not stream.eof:
            return b"".join(parts), False
        data = stream.unused_data.lstrip(b"\0")
    return b"".join((*parts, data)), True


def docker_record(line: str) -> tuple[str, str] | None:
    """Return the stream and text of a json-file record. A line's last part ends in a line break."""
    if '"stream"' in line:
        with suppress(ValueError, RecursionError):
            match json.loads(line.lstrip("\0")):
                case {"log": str(text), "stream": str(stream), **rest} if "event" not in rest:
                    return stream, text
    return None
