"""A node's health check, which any thread can make."""

import asyncio
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Final

from accordant_runtime.host.calls.running_tasks import RunningTask
from accordant_runtime.host.caveats import caveats
from accordant_runtime.threads import Future

_PATIENCE: Final = 2.0
"""Seconds within which the node's event loop must respond."""


@dataclass(frozen=True, slots=True)
class Health:
    """The health of a node. It is `ok` if it has no `problems`.

    The other fields show what may be stuck. Those about submitted requests are a few seconds old.
    """

    node: str
    ok: bool
    problems: tuple[str, ...]
    tasks: tuple[RunningTask, ...] = ()
    """The running tasks, the oldest first."""
    queued: int = 0
    """The number of requests that wait for their turn on this node."""
    submitted: int = 0
    """The number of submitted requests of the whole role that have not ended yet."""
    submitted_age: float = 0.0
    """The age of the oldest of these, in seconds."""
    set_aside: int = 0
    """The number of submitted requests that were set aside after too many failures."""
    caveats: tuple[str, ...] = ()
    """What `build` has left unproved or unchecked in the node's module. It does not affect `ok`."""

    def __bool__(self) -> bool:
        return self.ok


def health(host: Any, loop: asyncio.AbstractEventLoop, *, keys: bool) -> Health:
    """Examine a `Host` that has been started on this loop."""
    problems = []
    if host.failure is not None:
        problems.append(f"the node has failed with {type(host.failure).__name__}; see its log")
    elif not host.is_running:
        problems.append("the node has stopped")
    elif host.turns.closed:
        problems.append("the node is stopping")
    elif not _responds(loop):
        problems.append(f"the node's event loop did not respond within {_PATIENCE:g} s")
    else:
        problems += host.service_calls.problems()
        if host.witnesses and host.witnesses.missing:
            problems.append(host.witnesses.problem)
        if host.skew is not None and host.skew.problem is not None:
            problems.append(f"the node takes no steps: {host.skew.problem}")
        if host.submissions.problem is not None:
            problems.append(f"submitted requests cannot be run: {host.submissions.problem}")
    counts = host.submissions.counts
    return Health(
        host.id,
        not problems,
        tuple(problems),
        host.running_tasks.listed(keys=keys) if host.is_running else (),
        host.turns.waiting,
        counts.open,
        counts.oldest,
        counts.set_aside,
        caveats(host.module),
    )


def _responds(loop: asyncio.AbstractEventLoop) -> bool:
    if asyncio._get_running_loop() is loop:
        return True
    responded = Future[None]()
    with suppress(RuntimeError):  # the loop is closed
        loop.call_soon_threadsafe(responded.set_result, None)
    return responded.wait(_PATIENCE)
