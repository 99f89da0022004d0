"""A setting of the C allocator that keeps the solver's freed memory in this process.

Each attempt to prove something has a solver of its own, whose first 16 MB are freed with it. As
the C library is set, they may go back to the system each time, and come again as 4,000 new pages:
13 ms for each attempt instead of 1, in one process of four.
"""

from __future__ import annotations

import ctypes
from contextlib import suppress
from functools import cache
from typing import Final

_TRIM_THRESHOLD: Final = -1  # as <malloc.h> numbers them
_MMAP_THRESHOLD: Final = -3
_MEBIBYTE: Final = 1 << 20


@cache
def keep_memory() -> None:
    """Have the C library keep what is freed, where it has such a setting."""
    with suppress(OSError, AttributeError, TypeError):
        settings = ctypes.CDLL(None).mallopt
        settings(_MMAP_THRESHOLD, 32 * _MEBIBYTE)
        settings(_TRIM_THRESHOLD, 64 * _MEBIBYTE)
