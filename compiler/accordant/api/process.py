"""Settings of the whole process. Every command needs these, so they import little."""

import gc
from collections.abc import Iterator
from contextlib import contextmanager

from accordant.cache.store import size_limit
from accordant.errors import UsageError
from accordant.memory import given_limit


def check_limits() -> None:
    """Raise `UsageError` if `ACCORDANT_CACHE_MB` or `ACCORDANT_MEMORY_MB` is not valid."""
    try:
        size_limit()
        given_limit()
    except ValueError as error:
        raise UsageError(str(error)) from None


@contextmanager
def rare_collections() -> Iterator[None]:
    """Let the cycle collector run seldom: terms are many, live long and have no cycles."""
    thresholds = gc.get_threshold()
    gc.set_threshold(200_000, *thresholds[1:])
    try:
        yield
    finally:
        gc.set_threshold(*thresholds)
