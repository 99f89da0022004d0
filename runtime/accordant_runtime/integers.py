"""Values of the type `int` outside a node's memory: size limits, and forms for large ones.

Integers are mathematical, so nothing here wraps or rounds. A node holds and stores integers of any
size. What it accepts from others is limited, and a message may hold far larger integers than a
request, so that sums and multiples of accepted requests can still be sent.

Python refuses to convert very long integers to or from decimal (4,300 digits by default, 640 at
the lowest setting). Binary and hexadecimal conversions have no such limit, so large integers use
those.
"""

from typing import Final

INPUT_BITS: Final = 4096
"""The most bits of the magnitude of an integer in a request, an answer or a constant."""

MESSAGE_BITS: Final = 8192
"""The most bits of the magnitude of an integer in a message."""

DECIMAL_BITS: Final = 2048
"""Integers of up to this many bits (617 digits) convert to decimal under every setting."""

PACKED: Final = range(-(2**63), 2**64)
"""The integers that MessagePack has a type for."""


def to_bytes(number: int) -> bytes:
    """Return an integer in big-endian two's complement; equal integers have equal bytes."""
    return number.to_bytes(number.bit_length() // 8 + 1, signed=True)


def from_bytes(data: bytes | memoryview) -> int:
    """Return the integer that `to_bytes` encoded."""
    return int.from_bytes(data, signed=True)


def show(value: object) -> str:
    """Return `repr(value)`, or a description if it holds an integer too long for decimal."""
    try:
        return repr(value)
    except ValueError:
        if isinstance(value, int):
            return f"<{'a negative' if value < 0 else 'an'} integer of {value.bit_length()} bits>"
        if type(value) is tuple:
            return f"({', '.join(map(show, value))})"
        return f"<{type(value).__name__} with a very large integer>"
