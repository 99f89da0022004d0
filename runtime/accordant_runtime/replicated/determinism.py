"""Time and randomness that all replicas agree on, and warnings about those that they do not."""

import datetime
import os
import random as standard_random
import secrets
import time
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import cached_property
from random import Random
from types import FunctionType
from typing import Final

from accordant_runtime.replicated.user_objects import bytecode


class Moment:
    """The log's `time` in milliseconds, and a `seed` that is unique to an entry."""

    def __init__(self, time: int, seed: tuple[object, ...]) -> None:
        self.time = time
        self._seed = seed

    @cached_property
    def random(self) -> Random:
        """The entry's generator. Stored logs depend on how it is seeded."""
        return Random(" ".join(map(str, (self.time, *self._seed))))


MOMENT: Final[ContextVar[Moment]] = ContextVar("moment")
"""Set while a method runs."""


@contextmanager
def at(time: int, *seed: object) -> Iterator[None]:
    """Run methods at a time of the log."""
    before = MOMENT.set(Moment(time, seed))
    try:
        yield
    finally:
        MOMENT.reset(before)


def _moment(name: str) -> Moment:
    try:
        return MOMENT.get()
    except LookupError:
        raise RuntimeError(f"`{name}` is only for the methods of a replicated object") from None


def now() -> float:
    """Return the time in seconds since 1970. A replicated class uses it instead of `time.time`.

    The time comes from the Raft log, so in a method that writes, it is the same on all replicas.
    """
    return _moment("now").time / 1000


def random() -> Random:
    """Return a generator that gives the same numbers on all replicas. It is not for secrets."""
    return _moment("random").random


def uuid4() -> uuid.UUID:
    """Return a new UUID that is the same on all replicas. It is not for secrets."""
    return uuid.UUID(int=_moment("uuid4").random.getrandbits(128), version=4)


_CLOCKS: Final = "time", "time_ns", "monotonic", "monotonic_ns", "perf_counter", "perf_counter_ns"
_DATES: Final = "datetime.fromtimestamp(replicated.now(), UTC)"
_SECRET: Final = "an argument that the caller generates"
_REPLACEMENTS: Final[list[tuple[object, str, str]]] = [
    (getattr(owner, name), f"{owner.__name__}.{name}", instead)
    for owner, names, instead in (
        (time, _CLOCKS, "replicated.now()"),
        (datetime.datetime, ("now", "utcnow", "today"), _DATES),
        (datetime.date, ("today",), _DATES),
        (uuid, ("uuid1", "uuid4"), "replicated.uuid4()"),
        (standard_random, set(standard_random.__all__) - {"Random"}, "replicated.random()"),
        (secrets, set(secrets.__all__) - {"compare_digest", "SystemRandom"}, _SECRET),
        (os, ("urandom",), _SECRET),
    )
    for name in names
]


def hazards(functions: list[FunctionType]) -> list[tuple[str, str, str]]:
    """Return where functions or their helpers use a clock or randomness: place, name, remedy."""
    found = {
        (place, name, instead)
        for value, place in bytecode.reachable(functions)
        for known, name, instead in _REPLACEMENTS
        if type(value) is type(known) and value == known
    }
    return sorted(found)
