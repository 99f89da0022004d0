"""How many values a message has, counted before they are made.

An empty tuple takes one byte on the wire, and some hundred times as much in memory: 20 MB of them
would hold a node up for half a minute, and take 2 GB. So there is a bound, for the values of a
message altogether, those within tuples and sets included. What a frame has room for is always
allowed, hence it costs a common message nothing. Large `bytes` and strings are one value each.

Only the heads of the values are read here. Whether it is MessagePack at all, its decoder says.
"""

from collections.abc import Iterable
from typing import Final

MOST_VALUES: Final = 256 * 1024
"""The most that a message may have."""

MOST_LIST_VALUES: Final = 2 * 1024 * 1024
"""The same for a message whose type holds a list or a map, and so may carry a whole log."""

# By the first byte of a value: the bytes that it has without what is counted by a length, and the
# width of that length, which comes next. The contents of arrays and maps are values themselves.
_SIZES: Final = bytes(
    [
        *[1] * 0xA0,  # small numbers, maps and arrays
        *range(1, 33),  # short strings
        *(1, 1, 1, 1),  # null, unused, false, true
        *(2, 3, 5),  # bytes
        *(3, 4, 6),  # extensions
        *(5, 9),  # floats
        *(2, 3, 5, 9) * 2,  # numbers
        *(3, 4, 6, 10, 18),  # extensions of a fixed size
        *(2, 3, 5),  # strings
        *(3, 5) * 2,  # arrays and maps
        *[1] * 32,  # small negative numbers
    ]
)
_WIDTHS: Final = bytes(
    {0xC4: 1, 0xC5: 2, 0xC6: 4, 0xC7: 1, 0xC8: 2, 0xC9: 4, 0xD9: 1, 0xDA: 2, 0xDB: 4}.get(first, 0)
    for first in range(256)
)


def has_more(parts: Iterable[bytes | bytearray], most: int) -> bool:
    """Return whether there are more than `most` values in MessagePack.

    It may come in parts, if these are cut where a value begins or its contents do.
    """
    count = position = 0
    for part in parts:
        end = len(part)
        while position < end:
            count += 1
            if count > most:
                return True
            first = part[position]
            width = _WIDTHS[first]
            if width:
                position += int.from_bytes(part[position + 1 : position + 1 + width])
            position += _SIZES[first]
        position -= end
    return False
