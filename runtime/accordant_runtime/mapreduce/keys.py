"""The order of keys, and their partitions. Keys that Python finds equal are one key in both."""

import math
from typing import Any
from zlib import crc32

type Rank = tuple[str, Any]
"""A key in a form that can be compared with that of any other, and has no class of the job's."""


def rank_of(key: object) -> Rank:
    """Return the rank of a key. Raises `TypeError` if it cannot be one."""
    if isinstance(key, str):
        return "string", str.__str__(key)
    if isinstance(key, int):
        return "number", int.__int__(key)
    if isinstance(key, float) and math.isfinite(key):
        return "number", float.__float__(key)
    if isinstance(key, tuple):
        return "tuple", tuple(map(rank_of, key))
    if key is None:
        return "none", ()
    raise TypeError(
        f"a key is a string, a finite number, None or a tuple of these, not {key!r:.80}"
    ) from None


def digest(rank: Rank) -> int:
    """Return a hash that is the same in every process. Python's is so only for numbers."""
    kind, value = rank
    if kind == "string":
        return crc32(value.encode("utf-8", "surrogatepass"))
    return hash(value if kind == "number" else tuple(map(digest, value)))
