"""When a search must stop for lack of memory. The watchdog of `deadline.limited` enforces that.

A process may hold as much memory as is still free. So one process stops at half of the memory, and
several that grow together still leave a share to the rest of the machine.

Allocators keep what a stopped search has freed. So the process may then grow by a part of what is
left, and the next search is not stopped for its predecessor's sake.
"""

import os
import sys
from contextlib import suppress
from pathlib import Path
from typing import Final

lazy import psutil

VARIABLE: Final = "ACCORDANT_MEMORY_MB"

_LEAST: Final = 512 << 20
"""Bytes that a process may hold however busy the machine is."""

_CONTAINER: Final = Path("/sys/fs/cgroup/memory.max")


class Exhausted(BaseException):
    """Unwinds the work of the innermost `limited` or `heuristic`."""


def given_limit() -> int | None:
    """Return the user's limit in bytes. Raises `ValueError` if it is not valid."""
    if not (text := os.environ.get(VARIABLE, "").strip()):
        return None
    if not text.isdecimal() or not int(text):
        raise ValueError(f"{VARIABLE} is `{text}`; set it to a whole number of megabytes above 0")
    return int(text) << 20


def _measured() -> tuple[int, int]:
    """Return the bytes that this process holds, and those that are free."""
    held: int = psutil.Process().memory_info().rss
    if (limit := given_limit()) is not None:
        return held, max(0, 2 * limit - held)
    free: int = psutil.virtual_memory().available
    with suppress(OSError, ValueError):  # there is no container, or it has no limit
        free = min(free, int(_CONTAINER.read_text("ascii")) - held)
    return held, max(0, free, 2 * _LEAST - held)


class _Gauge:
    """The latest reading. A signal handler may look at it, but must not take one."""

    def __init__(self) -> None:
        self._held = self._free = 0
        self._allowed: int | None = None

    def read(self) -> None:
        """Take a reading."""
        self._held, self._free = held, free = _measured()
        if held <= free:
            self._allowed = 0
        elif self._allowed is None:  # a stopped search, or the program that calls us, has taken it
            self._allowed = held + free // 8
        elif self.is_exhausted and (z3 := sys.modules.get("z3.z3core")) is not None:
            # No signal is handled during a solver's call, so the solver must give up by itself.
            z3.Z3_global_param_set("memory_high_watermark_mb", str((held + free) >> 21))

    @property
    def is_exhausted(self) -> bool:
        """Whether the running search must stop."""
        return self._allowed is not None and self._held > max(self._free, self._allowed)

    def allow_more(self) -> None:
        """Let the run continue after a search has stopped."""
        self._allowed = None


GAUGE: Final = _Gauge()
