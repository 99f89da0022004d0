"""Removes what surrounds a program's lines: compression, and the records of Docker's json-file."""

import json
from contextlib import suppress

from accordant_common.compression import BLOCK as BLOCK
from accordant_common.compression import decompressed as decompressed


def docker_record(line: str) -> tuple[str, str] | None:
    """Return the stream and text of a json-file record. A line's last part ends in a line break."""
    if '"stream"' in line:
        with suppress(ValueError, RecursionError):
            match json.loads(line.lstrip("\0")):
                case {"log": str(text), "stream": str(stream), **rest} if "event" not in rest:
                    return stream, text
    return None
