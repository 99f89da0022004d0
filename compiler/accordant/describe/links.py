"""Which network faults a counterexample uses, and which link declaration would exclude it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from typing import Literal, TypeAlias

from accordant.finite.structure import Row, Value
from accordant.finite.successors import machine
from accordant.model.system import Action, Crashed, Model, Received
from accordant.model.term import Sort, Var
from accordant.verdict import Reachable, Trace

_Node: TypeAlias = tuple[Sort, Value]
_Link: TypeAlias = tuple[_Node, _Node]
_Message: TypeAlias = tuple[str, Row]


@dataclass(frozen=True, slots=True)
class Exclusion:
    """A link declaration under which an execution cannot happen, because of its `step` (from 1)."""

    declaration: Literal["at most once", "fifo", "reliable"]
    step: int
    fault: str

    def __str__(self) -> str:
        return f"{self.fault}; `network {self.declaration}` would exclude this execution"


@dataclass(slots=True)
class _Send:
    message: _Message
    step: int
    delivered: int | None = None


def exclusions(model: Model, execution: Reachable) -> list[Exclusion]:
    """Return the weakest declaration against each kind of fault in a counterexample.

    They exclude this execution. Whether another one remains is for `verify` to say.
    """
    trace = execution.trace
    links, duplicates = _traffic(model, trace)
    found = [
        min(duplicates, key=lambda one: one.step, default=None),
        min(_reorderings(model, trace, links), key=lambda one: one.step, default=None),
    ]
    if execution.endless is not None:
        losses = _losses(model, execution, links)
        found.append(min(losses, key=lambda one: one.step, default=None))
    return [one for one in found if one is not None]


def duplicated(model: Model, trace: Trace) -> set[int]:
    """Return the steps, from 1, that deliver a message more often than it was sent."""
    return {one.step for one in _traffic(model, trace)[1]}


def never_resent(model: Model, execution: Reachable, silent: Collection[str]) -> list[str]:
    """Return the messages that a lasso loses before its cycle, which it needs and never sends.

    Those to the `silent` roles do not count.
    """
    trace, endless = execution.trace, execution.endless
    assert endless is not None
    return [
        send.message[0]
        for link, sends in _traffic(model, trace)[0].items()
        for send in sends
        if send.delivered is None and _has_effect(model, trace, endless.again, link, send.message)
        if not any(s.step > endless.again and s.message[0] == send.message[0] for s in sends)
        if link[0] not in _stopped(trace) and link[1][0].name not in silent
    ]


def _stopped(trace: Trace) -> set[_Node]:
    return {
        (step.action.node.sort, step.arguments[step.action.node])
        for step in trace.steps
        if step.action.trigger == Crashed(stops=True)
    }


def _traffic(model: Model, trace: Trace) -> tuple[Mapping[_Link, list[_Send]], list[Exclusion]]:
    """Match each delivery with the oldest send that has none yet; without one it is a duplicate."""
    links, duplicates = defaultdict[_Link, list[_Send]](list), list[Exclusion]()
    for number, (step, state) in enumerate(zip(trace.steps, trace.states, strict=False), 1):
        action, arguments = step.action, step.arguments
        node = action.node.sort, arguments[action.node]
        if isinstance(trigger := action.trigger, Received):
            message = _received(model, trigger, arguments)
            sends = links[(trigger.sender.sort, arguments[trigger.sender]), node]
            equal = [send for send in sends if send.message == message]
            if waiting := [send for send in equal if send.delivered is None]:
                waiting[0].delivered = number
            elif equal:  # otherwise it is forged
                fault = f"step {number} delivers a duplicate of {trigger.message}"
                duplicates.append(Exclusion("at most once", number, fault))
        values = tuple(arguments[parameter] for parameter in action.parameters)
        for compiled in machine(model).effects(action):
            if (to := compiled.effect.receiver) is not None:
                role = to if isinstance(to, Sort) else to.sort
                for fields, receiver in compiled(state, values):
                    sent = _Send((compiled.effect.name, fields), number)
                    links[node, (role, receiver)].append(sent)
    return links, duplicates


def _received(model: Model, trigger: Received, arguments: Mapping[Var, Value]) -> _Message:
    """Return the message of a delivery, with its fields as effects have them."""
    layout = next(one for one in model.messages if one.name == trigger.message)
    fields = list[Value]()
    for field, given in zip(layout.fields, trigger.fields, strict=True):
        row = tuple(arguments[variable] for variable in given.variables)
        if given.present is not None:
            fields.append(frozenset([row] if arguments[given.present] else []))
        else:
            fields.append(row if field.member is None else row[0])
    return trigger.message, tuple(fields)


def _reorderings(
    model: Model, trace: Trace, links: Mapping[_Link, list[_Send]]
) -> Iterator[Exclusion]:
    ordered = {link.message for link in model.links if link.order == "fifo"}
    for link, sends in links.items():
        for index, later in enumerate(sends):
            if (step := later.delivered) is None:
                continue
            for earlier in sends[:index]:
                if ordered.issuperset((earlier.message[0], later.message[0])):
                    continue
                if earlier.delivered is None:
                    matters = _has_effect(model, trace, step - 1, link, earlier.message)
                else:
                    matters = earlier.delivered > step
                if matters:
                    fault = (
                        f"in step {step}, {later.message[0]} overtakes the "
                        f"{earlier.message[0]} that was sent in step {earlier.step}"
                    )
                    yield Exclusion("fifo", step, fault)
                    break


def _losses(
    model: Model, execution: Reachable, links: Mapping[_Link, list[_Send]]
) -> Iterator[Exclusion]:
    """Yield the messages that a lasso loses between nodes that stay up."""
    trace, reliable = execution.trace, {link.message for link in model.links if link.reliable}
    idle = next(one.without for one in model.eventualities if one.name == execution.name)
    stopped, endless = _stopped(trace), execution.endless
    assert endless is not None
    # A livelock delivers these in a later repetition, if only to be ignored.
    raised = {
        message.name
        for message in model.messages
        for history in message.histories
        if any(sort.name in endless.raised for sort in history.symbol.arguments)
    }
    for link, sends in links.items():
        if any(end in stopped or end[0].name in idle for end in link):
            continue
        repeated = {send.message for send in sends if (send.delivered or 0) > endless.again}
        for send in sends:
            name = send.message[0]
            if send.delivered is not None or name in reliable | raised or send.message in repeated:
                continue
            if _has_effect(model, trace, len(trace.steps), link, send.message):
                fault = f"the {name} that was sent in step {send.step} is lost"
                yield Exclusion("reliable", send.step, fault)


def _has_effect(model: Model, trace: Trace, at: int, link: _Link, message: _Message) -> bool:
    """Whether a delivery after `at` steps would change the state.

    If not, the execution does not need the message to be missing: it can be delivered there.
    """
    runner, state = machine(model), trace.states[at]
    for action, trigger in _handlers(model, link, message[0]):
        known = {trigger.sender: link[0][1], action.node: link[1][1]}
        for arguments in runner.enabled(action, state, known):
            if _received(model, trigger, arguments) == message:
                changed = runner.changes(action, state, arguments)
                if any(symbol.kind != "pending" for symbol in changed):
                    return True
    return False


def _handlers(model: Model, link: _Link, name: str) -> Iterator[tuple[Action, Received]]:
    for action in model.actions:
        trigger = action.trigger
        if not isinstance(trigger, Received) or trigger.message != name:
            continue
        if (trigger.sender.sort, action.node.sort) == (link[0][0], link[1][0]):
            yield action, trigger
