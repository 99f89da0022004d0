"""Executions for a page, from those of a document.

There a state is what has changed, and what was sent is a text. Here each change has its value
before, and each message the step in which it was sent.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Final

from msgspec.structs import asdict

from accordant.document import common
from accordant.document.proofs import Counterexample, Lasso
from accordant.report.html.document import Change, Execution, Kind, Lines, PageStep, Send, Tone
from accordant.report.text.calls import call_arrow, call_node, call_text

type Handlers = Mapping[str, Lines | None]
"""Every action by its name (`Acceptor.on_prepare`), with the lines of its handler if it has one."""

STABLE: Final = "the network is stable from here on"

_FAULTY: Final = "faulty "

_CALLS: Final[Mapping[str, Kind]] = {"late": "late", "unknown": "unanswered"}
"""The outcomes of a call that are not drawn like a success."""


def sentence(words: str) -> str:
    """Return words that begin with a capital."""
    return f"{words[:1].upper()}{words[1:]}"


def lines_of(place: common.Place | None) -> Lines | None:
    """Return the lines of a place in the spec, if there is one."""
    return None if place is None else (place.line, place.end_line)


def handlers_of(actions: Sequence[common.Action]) -> Handlers:
    """Return the lines of each action's handler. Crashes and the like have none."""
    return {
        a.name: lines_of(a.place) if ".on_" in a.name or _is_await(a) else None for a in actions
    }


def _is_await(action: common.Action) -> bool:
    """A late effect has the place of its operation, which may be in the library."""
    return (
        action.title is not None
        and action.place is not None
        and action.title.endswith(f"line {action.place.line}")
    )


def execution(
    data: common.Execution,
    handlers: Handlers,
    *,
    title: str,
    tone: Tone,
    remarks: Sequence[str] = (),
    ending: str = "",
    ending_lines: Lines | None = None,
    witness: common.Witness | None = None,
) -> Execution:
    """Return an execution."""
    steps: list[PageStep] = []
    now = dict(data.initial)
    for step in data.steps:
        sends = tuple(_sends(step.changed.records, data.elements))
        steps.append(replace(_step(step, steps, now, handlers), sends=sends))
        now |= step.changed.variables
    return Execution(
        title=title,
        tone=tone,
        nodes=_nodes(data, steps, handlers),
        initial=data.initial,
        steps=tuple(steps),
        remarks=tuple(remarks),
        facts=_facts(data),
        ending=ending,
        ending_lines=ending_lines,
        because=() if witness is None else because(witness),
        marks=tuple(
            (0, f"Byzantine: {', '.join(nodes)}")
            for name, nodes in data.elements.items()
            if name.startswith(_FAULTY)
        ),
    )


def because(witness: common.Witness) -> tuple[str, ...]:
    """Return the values for which a claim is false, and those of the state that make it so."""
    instance = ", ".join(f"{name} = {value}" for name, value in witness.instance.items())
    return (*[f"for {instance}:"] * bool(instance), *witness.evidence)


def broken_step(
    data: Counterexample, handlers: Handlers, *, title: str, remarks: Sequence[str]
) -> Execution:
    """Return a counterexample: a state, and the one step after which something does not hold."""
    changed = data.changed or common.State({}, [])
    steps = [] if data.step is None else [common.Step(**asdict(data.step), changed=changed)]
    before, parameters = data.initial | data.before.variables, data.parameters or {}
    states = common.Execution(data.elements, parameters, data.constants, before, steps, changed, "")
    found = execution(states, handlers, title=title, tone="open", remarks=remarks)
    return replace(found, past=tuple(data.before.records), given=tuple(data.before.variables))


def with_lasso(shown: Execution, lasso: Lasso) -> Execution:
    """Return an execution with its loop, the state in which the premise holds, and its losses."""
    values = ", ".join(f"{name} = {value}" for name, value in lasso.values.items())
    marks = [(lasso.since, f"the premise holds here{values and f' for {values}'}")]
    steps = list(shown.steps)
    for loss in lasso.lost:
        step, lost = steps[loss.step - 1], (loss.message, loss.receiver)
        sends = (
            replace(one, lost=True)
            if (one.message.partition("(")[0], one.receiver) == lost
            else one
            for one in step.sends
        )
        steps[loss.step - 1] = replace(step, sends=tuple(sends))
    return replace(
        shown,
        steps=tuple(steps),
        ending=sentence(lasso.text),
        marks=(*shown.marks, *marks, *[(lasso.again, STABLE)] * lasso.stable),
        loop=lasso.again if lasso.again < len(shown.steps) else None,
    )


def _sends(records: Iterable[str], elements: Mapping[str, Iterable[str]]) -> Iterator[Send]:
    for record in records:
        if sent := re.fullmatch(r"sent (.*) from \S+ to (every )?(\S+)", record):
            for receiver in elements.get(sent[3], ()) if sent[2] else (sent[3],):
                yield Send(sent[1], receiver)


def _step(
    data: common.Step, earlier: Sequence[PageStep], now: Mapping[str, str], handlers: Handlers
) -> PageStep:
    kind, event = _kind(data)
    step = PageStep(
        node=data.node,
        kind=kind,
        event=event,
        name=event.partition("(")[0],
        sender=data.sender,
        sent=None if data.sender is None else _sent(data.sender, event, data, earlier),
        choices=tuple(data.choices),
        changes=tuple(
            Change(place, now.get(place, ""), value, place in data.changed.implied)
            for place, value in data.changed.variables.items()
        ),
        records=tuple(data.changed.records),
        lines=handlers.get(data.action),
        up=_up(data),
        duplicate=data.duplicate_of is not None,
    )
    return with_call(step, data.call) if isinstance(data.call, common.Call) else step


def with_call(step: PageStep, call: common.Call) -> PageStep:
    """Return a step as a part of a call."""
    drawn = call_arrow(call)
    return replace(
        step,
        node=call_node(call),
        kind=_CALLS.get(call.outcome, "call"),
        event=call_text(call),
        name=f"{call.service}.{call.operation}",
        lines=lines_of(call.place),
        arrow=None if drawn.sender is None else (drawn.sender, drawn.node),
    )


def _up(data: common.Step) -> bool | None:
    """Return whether the node is up after a step that changes that."""
    changed = data.changed.variables
    # The first is its name in a role that declares a `phase` of its own.
    phase = changed.get(f"{data.node}.node phase") or changed.get(f"{data.node}.phase")
    return phase == "Up" if phase in ("Down", "Up") else None


_EVENTS: Mapping[str, Kind] = {
    "on request ": "request",
    "other code calls ": "request",
    "on timeout ": "timeout",
    "on ": "other",
    "forge ": "forge",
}


def _kind(data: common.Step) -> tuple[Kind, str]:
    """Return what kind of step it is, and its event without the word that says so."""
    event = data.event
    if event.startswith("crash"):
        return "crash", event
    for words, kind in _EVENTS.items():
        if event.startswith(words):
            return ("message" if data.sender else kind), event.removeprefix(words)
    return "other", event


def _sent(sender: str, message: str, data: common.Step, earlier: Sequence[PageStep]) -> int | None:
    """Return the index of the step that sent what this one receives: the last that did."""
    sent = f"sent {message} from {sender}"
    everybody = f"{sent} to every "
    for index in reversed(range(len(earlier))):
        for record in earlier[index].records:
            if record in (sent, f"{sent} to {data.node}") or record.startswith(everybody):
                return index
    return None


def _nodes(
    data: common.Execution, steps: Sequence[PageStep], handlers: Handlers
) -> dict[str, tuple[str, ...]]:
    """Return by role, in the order of the spec, all nodes: a claim may speak of an idle one."""
    known = {step.node for step in steps} | {step.sender for step in steps}
    known |= {end for step in steps for end in step.arrow or ()}
    known |= {send.receiver for step in steps for send in step.sends}
    known |= {place.partition(".")[0] for place in data.initial if "." in place}
    roles = {name.partition(".")[0] for name in handlers}
    return {
        role: tuple(nodes)
        for role, nodes in data.elements.items()
        if isinstance(nodes, list) and not role.startswith(_FAULTY)
        if known & {*nodes} or (role in roles and role.isidentifier())  # `real time` is no role
    }


def _facts(data: common.Execution) -> dict[str, str]:
    """Return what there is besides nodes, as text."""
    facts: dict[str, str] = {}
    for name, elements in data.elements.items():
        if isinstance(elements, dict):
            facts[name] = ", ".join(f"{key}: {value}" for key, value in elements.items())
        else:
            facts[name] = ", ".join(elements)
    facts |= {name: str(value) for name, value in data.parameters.items()}
    return facts | dict(data.constants)


def interleaved(steps: Sequence[PageStep]) -> tuple[PageStep, ...]:
    """Return the steps of an execution in an order in which nodes take turns; the last stays last.

    Each step is given a time later than that of its node's step before it, and than that of the
    step that sent its message (Leslie Lamport, Time, Clocks, and the Ordering of Events in a
    Distributed System, 1978). So whatever led to a step still stands before it.
    """
    times: list[int] = []
    clocks: dict[str, int] = {}
    for step in steps:
        sent = -1 if step.sent is None else times[step.sent]
        clocks[step.node] = max(clocks.get(step.node, -1), sent) + 1
        times.append(clocks[step.node])
    order = sorted(range(len(steps)), key=lambda index: (index == len(steps) - 1, times[index]))
    places = {index: place for place, index in enumerate(order)}
    moved = (steps[index] for index in order)
    return tuple(
        step if step.sent is None else replace(step, sent=places[step.sent]) for step in moved
    )
