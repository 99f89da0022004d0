"""Where the processor's time goes in one run, for `verify --profile`.

Code names what it does with `timed`. Nothing is measured unless a caller is `recording`, and no
verdict depends on these times.
"""

import os
from collections.abc import Hashable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from time import process_time
from typing import Final


@dataclass(slots=True)
class Times:
    """CPU seconds `by_part`, where a part is named by the parts around it and its own name.

    A part's time includes that of those inside it. `proofs` went into attempts that succeeded, and
    `by_obligation` has these by the key of what they proved.
    """

    by_part: dict[tuple[str, ...], float] = field(default_factory=dict)
    proofs: float = 0.0
    by_obligation: dict[Hashable, float] = field(default_factory=dict)


_TIMES: Final[ContextVar[Times | None]] = ContextVar("times", default=None)
_PART: Final[ContextVar[tuple[str, ...]]] = ContextVar("part", default=())


def cpu_seconds() -> float:
    """Return the CPU time of this process and of its children that have ended."""
    times = os.times()  # too coarse for this process's own time
    return process_time() + times.children_user + times.children_system


@contextmanager
def recording(times: Times) -> Iterator[None]:
    """Add the parts of the body to some times."""
    token = _TIMES.set(times)
    try:
        yield
    finally:
        _TIMES.reset(token)


@contextmanager
def timed(name: str) -> Iterator[None]:
    """Add the body's time to the part with a name."""
    if (times := _TIMES.get()) is None:
        yield
        return
    part = (*_PART.get(), name)
    times.by_part.setdefault(part, 0.0)
    token = _PART.set(part)
    begun = cpu_seconds()
    try:
        yield
    finally:
        times.by_part[part] += cpu_seconds() - begun
        _PART.reset(token)


def note_proof(obligation: Hashable, seconds: float) -> None:
    """Count the time of an attempt that has proved an obligation."""
    if (times := _TIMES.get()) is not None:
        times.proofs += seconds
        times.by_obligation[obligation] = times.by_obligation.get(obligation, 0.0) + seconds


def proof_seconds(obligation: Hashable) -> float:
    """Return how long the proofs of an obligation have taken, in whichever stage they were made."""
    times = _TIMES.get()
    return 0.0 if times is None else times.by_obligation.get(obligation, 0.0)
