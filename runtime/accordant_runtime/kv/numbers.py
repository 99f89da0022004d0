"""Numbers in arguments and values, as Redis reads them."""

import re
from typing import Final

from accordant_runtime.kv.resp import Failure

NOT_AN_INTEGER: Final = Failure("ERR value is not an integer or out of range")
LOWEST: Final = -(2**63)
HIGHEST: Final = 2**63 - 1
_CURSOR_DIGITS: Final = len(str(2**64))
_INTEGER: Final = re.compile(rb"0|-?[1-9][0-9]{0,18}")


def integer(text: bytes) -> int | None:
    """Return the number of 64 bits that is written as `text`, in its only way; None if none is."""
    if not _INTEGER.fullmatch(text):
        return None
    number = int(text)
    return number if LOWEST <= number <= HIGHEST else None


def cursor(text: bytes) -> int | None:
    """Return the number of 64 bits without a sign that is written as `text`; None if none is.

    Zeros may stand before it, as many as there are.
    """
    digits = text.lstrip(b"0") or text[-1:]
    if len(digits) > _CURSOR_DIGITS or not digits.isdigit():
        return None
    number = int(digits)
    return number if number < 2**64 else None
