"""Numbers in the arguments of a command."""

import math
from argparse import ArgumentTypeError


def whole(text: str) -> int:
    """Parse an integer."""
    try:
        return int(text)
    except ValueError:
        raise ArgumentTypeError(f"`{text}` is not a whole number") from None


def positive(text: str) -> int:
    """Parse an integer of at least 1."""
    value = whole(text)
    if value < 1:
        raise ArgumentTypeError("must be at least 1")
    return value


def seconds(text: str) -> float:
    """Parse a duration above 0."""
    return amount(text, "a number of seconds")


def amount(text: str, what: str = "a number") -> float:
    """Parse a finite number above 0."""
    try:
        value = float(text)
    except ValueError:
        value = math.nan
    if not 0 < value < math.inf:
        raise ArgumentTypeError(f"`{text}` is not {what} above 0")
    return value
