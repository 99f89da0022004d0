"""The size from which a value is large, and the fingerprints of large values.

Encoding, checksumming and syncing 100 MB would stall a node for seconds, without heartbeats. So
such values are stored in separate files (`storage/files.py`), and traces have their fingerprints.
"""

import dataclasses
from collections.abc import Iterator
from hashlib import sha256
from typing import Final

LARGE: Final = 1024 * 1024
"""So many bytes are large: to commit fewer takes a node a few milliseconds."""


@dataclasses.dataclass(frozen=True, slots=True)
class Fingerprint:
    """What stands for a large value where it only counts which values are equal.

    To a protocol it is a value like any other: of an opaque one nothing but equality is known.
    """

    sha256: str
    size: int


def fingerprint(value: bytes) -> Fingerprint:
    """Return the fingerprint of a value."""
    return Fingerprint(sha256(value).hexdigest(), len(value))


def large_parts(value: object) -> Iterator[bytes]:
    """Yield the large bytes in a message, or in any other value."""
    if isinstance(value, bytes):
        if len(value) >= LARGE:
            yield value
    elif isinstance(value, tuple | frozenset):
        for part in value:
            yield from large_parts(part)
    elif isinstance(value, dict):
        yield from large_parts(tuple(value.items()))
    elif dataclasses.is_dataclass(value):
        for field in dataclasses.fields(value):
            yield from large_parts(getattr(value, field.name))
