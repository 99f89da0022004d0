"""Holds back the timer of a task that polls a service, while another pass would do nothing.

A pass is *idle* if its timer leads to one call that only reads, and the answer to nothing but that
timer again, with all variables as they were. Whether that is so for the last answer is tried on a
copy of the node, each time that the timer is due. If so, and if the service has no hint of another
answer (services/watching.py), the timer is not stepped yet.

To the model that timer is late, so every proof allows it, unless the spec bounds its timers. No
answer is ever made up: the pass that does run makes its call like any other.
"""

import asyncio
from collections.abc import Callable, Sized
from copy import deepcopy
from dataclasses import dataclass
from random import uniform
from typing import Any, Final, cast

from accordant_runtime.calls import Call, fields
from accordant_runtime.contract import NANOSECONDS, Arm, Effects, Message, Role, Tell, time_bounds
from accordant_runtime.host.events import OUTCOME, TIMEOUT
from accordant_runtime.host.node_clock import NodeClock
from accordant_runtime.services.connection import LastAnswer
from accordant_runtime.settings import TunedTimers

_LARGEST_STATE: Final = 1000
"""A node with more elements in its variables is not copied, and polls as its spec says."""


@dataclass(frozen=True, slots=True)
class _Pass:
    """What a timer has led to: a `call`, the request with its `answer`, and the timer's `arm`."""

    call: Call
    answer: Message
    arm: Arm


class Idling:
    """The polling tasks of a `Host`. `fire` hands back a timer that was held, with its number."""

    def __init__(
        self, host: Any, clock: NodeClock | None, fire: Callable[[Message, int], None]
    ) -> None:
        self._host = host
        self._clock = clock
        self._fire = fire
        self._tuned = TunedTimers(host.module)
        self._has_punctual_timers = time_bounds(host.module)[0] is not None
        self._begun: dict[type, tuple[Message, Call]] = {}  # by the class of the answer
        self._passes: dict[Message, _Pass] = {}
        self._holding: set[asyncio.Task[None]] = set()

    def stepped(self, kind: int, event: Message, effects: Effects) -> None:
        """Learn that a handler has taken an event."""
        if kind == TIMEOUT and not fields(event) and not self._has_punctual_timers:
            call = self._only_call(effects)
            if call is not None and not call.keys and self._host.service_calls.can_watch(call):
                self._begun[call.site.answered] = event, call
        elif kind == OUTCOME and type(event) in self._begun:
            timer, call = self._begun.pop(type(event))
            if (arm := self._only_arm(effects, timer)) is not None:
                self._passes[timer] = _Pass(call, event, arm)

    def holds(self, timer: Message, number: int) -> bool:
        """Return whether a timer that has fired must not be stepped yet."""
        last = self._passes.pop(timer, None)
        if last is None:
            return False
        task = asyncio.create_task(self._hold(last, number))
        self._holding.add(task)
        task.add_done_callback(self._holding.discard)
        return True

    def close(self) -> None:
        """Hand back no more timers."""
        for task in self._holding:
            task.cancel()

    async def _hold(self, last: _Pass, number: int) -> None:
        host = self._host
        call = last.call
        arm = self._tuned.narrowed(last.arm, host.settings.__getitem__)
        result = fields(last.answer)[len(call.arguments) :]
        answer = LastAnswer(arm.timer, call.site.operation, call.arguments, *result)
        try:
            while self._is_idle(last) and not await host.service_calls.may_differ(call, answer):
                await asyncio.sleep(uniform(arm.low, arm.high) / 1000)
        except Exception as error:  # the real pass meets the same problem, and reports it
            host.logger.debug("cannot tell whether a task is idle", reason=repr(error))
        self._fire(arm.timer, number)

    def _is_idle(self, last: _Pass) -> bool:
        host = self._host
        before = _variables(host.code)
        if sum(len(one) for one in before if isinstance(one, Sized)) > _LARGEST_STATE:
            return False
        copy = deepcopy(host.code, {id(host.code.cluster): host.code.cluster})
        now = {} if self._clock is None else {"now": self._clock.read() // NANOSECONDS}
        call = self._only_call(copy.timeout(last.arm.timer, host.settings, **now))
        if call is None or (call.site, call.arguments) != (last.call.site, last.call.arguments):
            return False
        effects = copy.request(last.answer, host.settings, **now)
        return self._only_arm(effects, last.arm.timer) == last.arm and _variables(copy) == before

    def _only_call(self, effects: Effects | None) -> Call | None:
        host = self._host
        if not effects or len(effects) > 1 or not isinstance(effects[0], host.module.Tell):
            return None
        call: Call | None = host.service_calls.calls.made(host.id, cast(Tell, effects[0]).output)
        return call

    def _only_arm(self, effects: Effects | None, timer: Message) -> Arm | None:
        if not effects or len(effects) > 1 or not isinstance(effects[0], self._host.module.Arm):
            return None
        arm = cast(Arm, effects[0])
        return arm if arm.timer == timer else None


def _variables(code: Role) -> list[object]:
    return [getattr(code, name) for name in code.VARIABLES.values()]
