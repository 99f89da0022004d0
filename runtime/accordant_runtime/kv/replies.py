"""How large the replies to what is asked together may be, and what is said of those that are not.

Values are shared and replies only refer to them, so a short request may ask for many times what a
node has in memory: `MGET` of one key, a thousand times. What counts is their size as bytes for a
client, which is added up before any are made.
"""

from collections.abc import Mapping
from typing import Final

from accordant_runtime.kv.resp import OK, Failure, Reply, Simple, Verbatim

LARGEST_REPLY: Final = 64 * 1024 * 1024
"""Bytes of the replies to one turn of a client, and to one transaction."""
LARGEST_RESULTS: Final = 4 * LARGEST_REPLY
"""Bytes of the replies to one entry of the log, which may be those of many clients."""
TOO_LARGE: Final = Failure("ERR the replies are too large together; any writes were executed")
_SMALL: Final = 64
"""A reply of so many bytes always has room: commands that were executed have to say so."""


def size(reply: Reply) -> int:
    """Return about how many bytes a reply has for a client; never more than it has."""
    if isinstance(reply, bytes):
        return len(reply) + 6
    if isinstance(reply, list):
        return 4 + sum(map(size, reply))
    if isinstance(reply, Simple | Failure | Verbatim):
        return len(reply.text) + 3
    if isinstance(reply, Mapping):
        return 4 + sum(size(key) + size(value) for key, value in reply.items())
    return 3


class Room:
    """Bytes that are left for replies."""

    __slots__ = ("_left",)

    def __init__(self, size: int) -> None:
        self._left = size

    def fit(self, reply: Reply) -> Reply:
        """Return the reply if there is room for it, and else `TOO_LARGE`."""
        if reply is OK or reply is None:
            return reply
        needed = size(reply)
        if needed > self._left and needed > _SMALL:
            return TOO_LARGE
        self._left -= needed
        return reply
