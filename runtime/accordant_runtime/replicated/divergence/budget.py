"""A limit on the time that optional checks take."""

from collections.abc import Iterator
from contextlib import contextmanager
from math import inf
from time import monotonic, thread_time
from typing import Final

_SHARE: Final = 50
_BURST: Final = 0.05
"""Seconds of work that an idle node saves up."""


class Budget:
    """Allows work for one part in `_SHARE` of the time, so a busy node checks only samples."""

    def __init__(self) -> None:
        self._spent_until = -inf

    @property
    def is_left(self) -> bool:
        """Whether more work may begin."""
        return self._spent_until <= monotonic()

    @contextmanager
    def spending(self) -> Iterator[None]:
        """Count the processor time of a block."""
        start, began = max(self._spent_until, monotonic() - _SHARE * _BURST), thread_time()
        try:
            yield
        finally:
            self._spent_until = start + _SHARE * (thread_time() - began)
