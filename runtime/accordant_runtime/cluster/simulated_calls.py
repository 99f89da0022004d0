"""The course of each call in a simulated cluster: the usual one, or a fault chosen by a test."""

from collections import defaultdict
from typing import NamedTuple

from accordant_runtime.calls import Call
from accordant_runtime.cluster.faults.steering import Fault, Faults, name_of, take_fault
from accordant_runtime.contract import NodeId
from accordant_runtime.simulation.open_calls import Awaited, Fresh, OpenCalls
from accordant_runtime.step import Request


class _Course(NamedTuple):
    """The fault of a call, and its identity if it is to be delayed."""

    fault: Fault | None
    identity: str | None


class Courses:
    """Decides the next step of each awaited call. `faults` are those that no call has met yet."""

    def __init__(self, calls: OpenCalls) -> None:
        self.faults = defaultdict[NodeId, Faults](list)
        self._calls = calls
        self._fresh = Fresh()
        self._courses: dict[Call, _Course] = {}
        self._due: dict[Call, Request] = {}
        self._held: dict[Request, Call] = {}

    def advance(self) -> list[Request]:
        """Return the steps that have become due since this was last called."""
        awaited = self._calls.awaited.values()
        self._courses = {
            one.call: self._courses.get(one.call) or self._begin(one.call) for one in awaited
        }
        before = self._due
        self._due = {one.call: self._next(one) for one in awaited}
        return [step for call, step in self._due.items() if before.get(call) != step]

    def is_due(self, step: Request) -> bool:
        """Whether a step that `advance` has returned may still happen."""
        return Request(step.node, step.request) in self._due.values()

    def late(self, node: NodeId, operation: str) -> Request | None:
        """Return the step in which a node's oldest delayed call of an operation lands, if any."""
        for step in self._calls.late:
            if self._held[step].caller == node and name_of(self._held[step].site) == operation:
                return step
        return None

    def will_delay(self, node: NodeId, operation: str) -> bool:
        """Whether a node's call of an operation is yet to be delayed."""
        return (operation, "delay_call") in self.faults[node] or any(
            course.fault == "delay_call" and (call.caller, name_of(call.site)) == (node, operation)
            for call, course in self._courses.items()
        )

    def _begin(self, call: Call) -> _Course:
        fault = take_fault(self.faults[call.caller], name_of(call.site))
        if fault != "delay_call":
            return _Course(fault, None)
        identity = self._fresh("Call")
        self._held[Request(self._calls.service(call), call.lands(identity))] = call
        return _Course(fault, identity)

    def _next(self, one: Awaited) -> Request:
        call = one.call
        fault, identity = self._courses[call]
        if fault == "delay_call" and not one.delayed:
            return Request(self._calls.service(call), call.delayed(identity))
        if fault == "drop_call" or (fault == "drop_answer" and one.returned is not None):
            return Request(call.caller, call.unknown())
        return next(self._calls.steps(one, None))
