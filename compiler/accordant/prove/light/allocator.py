"""Configures the C allocator, with `mallopt`, to keep freed memory in this process.

Each proof attempt has its own solver, which allocates 16 MB and frees them at the end. By default
the C library may return them to the system, and fault in 4,000 pages again for the next attempt.
That took 13 ms per attempt instead of 1, in one process out of four.
"""

import ctypes
from contextlib import suppress
from functools import cache
from typing import Final

_TRIM_THRESHOLD: Final = -1  # as <malloc.h> numbers them
_MMAP_THRESHOLD: Final = -3
_MEBIBYTE: Final = 1 << 20


@cache
def keep_memory() -> None:
    """Make the C library keep freed memory, if it has such a setting."""
    with suppress(OSError, AttributeError, TypeError):
        settings = ctypes.CDLL(None).mallopt
        settings(_MMAP_THRESHOLD, 32 * _MEBIBYTE)
        settings(_TRIM_THRESHOLD, 64 * _MEBIBYTE)
