"""Texts that sort as the values do which they stand for, so that every index is one sorted list.

They consist of hexadecimal digits, and none is the beginning of another of its type. So those of a
tuple's parts can be joined, and all texts that begin with one of them lie below it plus `END`.
"""

from collections.abc import Iterable
from typing import Any, Final, NamedTuple

DIGITS: Final = "0123456789abcdef"
END: Final = "~"

_REVERSED: Final = str.maketrans(DIGITS, DIGITS[::-1])
_NEXT_BYTE: Final = bytes(range(1, 256)) + b"\xff"  # UTF-8 never has the last one


class Range(NamedTuple):
    """The texts from `start` on, up to but without `stop`."""

    start: str
    stop: str


def beginning_with(prefix: str) -> Range:
    """Return the texts that begin with a prefix, and go on with anything below `END`."""
    return Range(prefix, prefix + END)


def after(position: str) -> str:
    """Return a text above a position, and below every greater one."""
    return f"{position} "


def reverse(text: str) -> str:
    """Return the text that a value has in the opposite order."""
    return text.translate(_REVERSED)


def key_text(value: Any) -> str:
    """Return the text of an integer, a string, or a sequence of these with a fixed length.

    Digits alone would sort "10" before "9". So an integer is its sign, the length of its length,
    its length, and then its digits: 9 is "8119", and 16 is "81210". A negative number has the
    complement of these, so that -16 sorts before -9. In a string each byte is raised by one, which
    frees "00" to end it.
    """
    if isinstance(value, int):
        digits = f"{abs(value):x}"
        length = f"{len(digits):x}"
        text = f"{len(length):x}{length}{digits}"
        return f"8{text}" if value >= 0 else f"7{reverse(text)}"
    if isinstance(value, str):
        return value.encode(errors="surrogatepass").translate(_NEXT_BYTE).hex() + "00"
    return "".join(map(key_text, value))


def tie_text(value: Any) -> str:
    """Like `key_text`, where sequences can have any length."""
    if isinstance(value, int | str):
        return key_text(value)
    return "".join(f"1{tie_text(part)}" for part in value) + "0"


def within(prefix: str, bounds: Iterable[tuple[str, str]]) -> list[Range]:
    """Return, in order, the ranges in which what follows a prefix meets all bounds.

    A bound is a comparison's sign and a text.
    """
    ranges = [beginning_with(prefix)]
    for sign, text in bounds:
        equal = beginning_with(prefix + text)
        below = Range(prefix, equal.stop if sign == "<=" else equal.start)
        above = Range(equal.start if sign == ">=" else equal.stop, prefix + END)
        allowed = {"<": [below], "<=": [below], ">": [above], ">=": [above], "!=": [below, above]}
        ranges = [
            Range(max(one.start, other.start), min(one.stop, other.stop))
            for one in ranges
            for other in allowed[sign]
        ]
    return [one for one in ranges if one.start < one.stop]
