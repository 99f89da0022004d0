"""A driver of the generated `sharded_documents` that runs each task in its caller's coroutine.

The roles have no durable state and send no messages, so each `Node` is a new node of the proof. The
spec has no clocks, so a timer may fire at any time or never, and the caller decides when.
"""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Any, Final

from accordant_runtime.calls import Call, Calls
from accordant_runtime.load import load
from accordant_runtime.sharded.errors import StoreError, UsageError

spec: Final[Any] = load("sharded_documents", prefer_imported=True)

CLUSTER: Final = spec.Cluster(
    directory=("Directory",), store=("Store",), router=("Router",), mover=("Mover",)
)
_CALLS: Final = Calls(spec)


@dataclass(slots=True)
class Run:
    """What a task has output, the timers that it has armed, and why a call had no answer."""

    output: Any = None
    timers: list[Any] = field(default_factory=list)
    failure: StoreError | None = None


class Node:
    """A node of a `role`. `make` runs a call at most once, and raises `StoreError` in any doubt."""

    def __init__(self, role: str, make: Callable[[Call], Awaitable[object]]) -> None:
        self._code = spec.ROLES[role](role, CLUSTER)
        self._make = make

    async def request(self, request: object) -> Run:
        """Run the task of a request to its end."""
        return await self._finish(self._code.request(request))

    async def fire(self, timer: object) -> Run:
        """Run the task of a timer to its end, unless it is running already."""
        return await self._finish(self._code.timeout(timer))

    async def _finish(self, effects: list[Any] | None) -> Run:
        run = Run()
        while call := self._take(effects or [], run):
            try:
                result = await self._make(call)
            except StoreError as error:
                run.failure = error
                outcome = call.unknown()
            except BaseException:
                self._code.request(call.unknown())  # which ends every task of this spec
                raise
            else:
                returns = call.site.returns
                outcome = call.answered(returns(result) if returns.__match_args__ else returns())
            effects = self._code.request(outcome)
        return run

    def _take(self, effects: list[Any], run: Run) -> Call | None:
        call = None
        for effect in effects:
            if isinstance(effect, spec.Arm):
                run.timers.append(effect.timer)
            elif made := _CALLS.made(self._code.id, effect.output):
                call = made
            else:
                run.output = effect.output
        return call


def require_assertions() -> None:
    """Refuse to move data without the assertions by which groups refuse a wrong move."""
    if not __debug__:
        raise UsageError("slots do not move under `python -O` or PYTHONOPTIMIZE; run it without")


def has_ended(route: Any) -> bool:
    """Whether all pages of a slot have reached its target."""
    return route is not None and route.boundary == spec.PAGE_ZERO
