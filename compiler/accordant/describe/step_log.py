"""What generated code does in a run, written down for a page.

An observer of replays and of recorded runs. Variables are shown as the code has them, a map by its
entries, so that a change is no larger than it was.
"""

from __future__ import annotations

import enum
import hashlib
from collections.abc import Collection, Iterator, Mapping
from dataclasses import fields, is_dataclass
from typing import Any, Final, assert_never

from accordant_runtime.codec import Codec
from accordant_runtime.contract import Effects, Link, Message, Module, NodeId, Role, links
from accordant_runtime.integers import show
from accordant_runtime.membership import by_role, nodes
from accordant_runtime.simulation.observer import Observer
from accordant_runtime.step import (
    Crash,
    Deliver,
    Forge,
    Recover,
    Request,
    Restart,
    Start,
    Timeout,
)
from accordant_runtime.step import Step as Taken

from accordant.conformance import Monitor
from accordant.report.html.document import ABSENT, Change, Execution, Kind, Lines, Step, Tone

_LONGEST: Final = 240
"""Characters of a value that are shown."""


class StepLog(Observer):
    """Writes down `most` steps of a run, the first of them the one with the index `since`.

    If there is a monitor, it has seen each step before this does, and knows its handler. The
    variables of `opaque` nodes are not shown.
    """

    def __init__(
        self,
        monitor: Monitor | None = None,
        since: int = 0,
        most: int = 1000,
        opaque: Collection[NodeId] = (),
    ) -> None:
        self._opaque = opaque
        self.steps: list[Step] = []
        self._monitor = monitor
        self._since = since
        self._most = most

    def begin(self, module: Module, cluster: Any, code: Mapping[NodeId, Role]) -> None:
        """Learn the nodes as they are before the first step."""
        self._module = module
        self._codec = Codec(module)
        self._links = links(module)
        self._members = by_role(module, cluster)
        self._roles = nodes(module, cluster)
        self._code = dict(code)
        self._now: dict[NodeId, dict[str, str]] = {}
        self._initial: dict[str, str] = {}
        self._sent: dict[tuple[NodeId, NodeId, Message], int] = {}
        self._delivered: set[tuple[NodeId, NodeId, Message]] = set()
        self._index = 0
        self.steps.clear()

    def before(self, step: Taken, code: Role) -> None:
        """Look at all nodes before the first step that is written down."""
        if self._index == self._since:
            self._code[step.node] = code
            self._now = {node: dict(self._places(node, one)) for node, one in self._code.items()}
            self._initial = {place: v for state in self._now.values() for place, v in state.items()}

    def after(self, step: Taken, code: Role, effects: Effects | None) -> bool:
        """Write a step down, if it is one of those."""
        self._code[step.node] = code
        if self._since <= self._index < self._since + self._most:
            self.steps.append(self._described(step, code, effects))
        self._index += 1
        return False

    def execution(
        self,
        title: str,
        tone: Tone,
        *,
        remarks: tuple[str, ...] = (),
        ending: str = "",
        ending_lines: Lines | None = None,
    ) -> Execution:
        """Return what was written down."""
        return Execution(
            title=title,
            tone=tone,
            nodes=self._members,
            initial=self._initial,
            steps=tuple(self.steps),
            remarks=remarks,
            ending=ending,
            ending_lines=ending_lines,
        )

    # --- a step ------------------------------------------------------------------------------

    def _described(self, step: Taken, code: Role, effects: Effects | None) -> Step:
        number = len(self.steps)
        sender: NodeId | None = None
        sent: int | None = None
        up: bool | None = None
        kind: Kind
        name, duplicate = "", False
        match step:
            case Deliver(node=node, sender=sender, message=message):
                kind, event, name = "message", self._text(message), self._codec.name(message)
                sent = self._sent.get((sender, node, message))
                duplicate = (sender, node, message) in self._delivered
                if not self._links.get(type(message), Link()).once:
                    self._delivered.add((sender, node, message))
            case Request(request=message) if type(message) in self._codec.types.calls.requests:
                kind, (name, event) = "other", self._call_text(message)
            case Request(request=message):
                kind, event, name = "request", self._text(message), self._codec.name(message)
            case Timeout(timer=message):
                kind, event, name = "timeout", self._text(message), self._codec.name(message)
            case Forge(node=node, receiver=receiver, message=message):
                kind, event = "forge", f"{self._text(message)} to {receiver}"
                name = self._codec.name(message)
                self._sent[node, receiver, message] = number
            case Crash(point=point):
                kind, event, up = "crash", "crash" if point == "idle" else f"crash {point}", False
            case Restart():
                kind, event, up = "other", "restart", True
            case Start():
                kind, event = "other", "start"
            case Recover():
                kind, event = "other", "recover"
            case _:
                assert_never(step)
        choices = [f"{name} = {shown(value)}" for name, value in getattr(step, "answers", ())]
        if (now := getattr(step, "now", None)) is not None:
            choices.append(f"now = {now}")
        if effects is None:
            choices.append("ignored: no handler accepts it in this state")
        return Step(
            node=step.node,
            kind=kind,
            event=event,
            name=name or event,
            sender=sender,
            sent=sent,
            choices=tuple(choices),
            changes=tuple(self._changes(step.node, code)),
            records=tuple(self._records(step.node, effects or (), number)),
            lines=self._lines(of_call=kind == "other" and isinstance(step, Request)),
            up=up,
            duplicate=duplicate,
        )

    def _changes(self, node: NodeId, code: Role) -> Iterator[Change]:
        before, after = self._now[node], dict(self._places(node, code))
        self._now[node] = after
        for place in {**before, **after}:
            change = Change(place, before.get(place, ABSENT), after.get(place, ABSENT))
            if change.before != change.after:
                yield change

    def _records(self, node: NodeId, effects: Effects, number: int) -> Iterator[str]:
        receivers: dict[Message, list[NodeId]] = {}
        for effect in effects:
            if isinstance(effect, self._module.Send):
                receivers.setdefault(effect.message, []).append(effect.receiver)
                self._sent[node, effect.receiver, effect.message] = number
            elif isinstance(effect, self._module.Tell):
                yield from self._told(node, effect.output)
        for message, those in receivers.items():
            yield f"sent {self._text(message)} to {', '.join(those)}"

    def _lines(self, of_call: bool) -> Lines | None:
        """Return the lines of the handler that has taken the last step."""
        action = None if self._monitor is None else self._monitor.action
        if (
            action is None
            or action.span is None
            or not (of_call or action.handler.startswith("on_"))
        ):
            return None
        return action.span.line, action.span.end_line

    # --- values ------------------------------------------------------------------------------

    def _places(self, node: NodeId, code: Role) -> Iterator[tuple[str, str]]:
        """Yield the variables of a node with their values, maps by their entries."""
        if node in self._opaque:
            return
        for name, attribute in self._module.ROLES[self._roles[node]].VARIABLES.items():
            yield from _entries(f"{node}.{name}", getattr(code, attribute))

    def _text(self, message: Message) -> str:
        values = ", ".join(map(shown, _parts(message)))
        name = self._codec.name(message)
        return f"{name}({values})" if values else name

    def _call_text(self, request: Message) -> tuple[str, str]:
        """Return the name of a call, and one of its steps as a scenario would write it."""
        site, kind = self._codec.types.calls.requests[type(request)]
        (before, keys, after), values = site.layout(kind), [*map(shown, _parts(request))]
        caller = f"{values[len(before) - 1]}: " if "node" in before else ""
        result = f" with {values.pop()}" if after else ""
        name, arguments = site.name(kind), ", ".join(values[len(before) + keys :])
        return name, f"{caller}{name}({arguments}) {kind}{result}"

    def _told(self, node: NodeId, output: Message) -> Iterator[str]:
        calls = self._codec.types.calls
        if (call := calls.made(node, output)) is not None:
            yield f"calls {call.site.label}({', '.join(map(shown, call.arguments))})"
        elif type(output) in calls.returns:
            yield from (f"returns {shown(result)}" for result in _parts(output))
        else:
            yield f"output {self._text(output)}"


class Watched(Observer):
    """Shows a run to a monitor, if there is one, and to a log."""

    def __init__(self, monitor: Monitor | None, log: StepLog) -> None:
        self._monitor = monitor
        self._log = log

    def begin(self, module: Module, cluster: Any, code: Mapping[NodeId, Role]) -> None:
        """Show both the nodes as they are before the first step."""
        if self._monitor is not None:
            self._monitor.begin(module, cluster, code)
        self._log.begin(module, cluster, code)

    def before(self, step: Taken, code: Role) -> None:
        """Show the log which step comes next."""
        self._log.before(step, code)

    def clocks(self, readings: Mapping[NodeId, int]) -> bool:
        """Show the monitor the clocks; return whether it has seen enough."""
        return self._monitor is not None and self._monitor.clocks(readings)

    def after(self, step: Taken, code: Role, effects: Effects | None) -> bool:
        """Show both what a step did; return whether the monitor has seen enough."""
        stops = self._monitor is not None and self._monitor.after(step, code, effects)
        self._log.after(step, code, effects)
        return stops


def _entries(place: str, value: object) -> Iterator[tuple[str, str]]:
    if not isinstance(value, dict):
        yield place, shown(value)
        return
    for key, entry in value.items():
        several = isinstance(key, tuple) and len(key) > 1
        text = ", ".join(map(shown, key)) if several else shown(key)
        yield from _entries(f"{place}[{text}]", entry)


def _parts(value: Any) -> list[object]:
    """Return the values of a dataclass's fields."""
    return [getattr(value, field.name) for field in fields(value)]


def shown(value: object) -> str:
    """Return a value of generated code as text, much as a spec would write it."""
    text = _text_of(value)
    return text if len(text) <= _LONGEST else f"{text[: _LONGEST - 1]}…"


def _text_of(value: object) -> str:
    match value:
        case None:
            return "none"
        case bool():
            return "true" if value else "false"
        case enum.Enum():
            return str(value.value)
        case int():
            return show(value)
        case str():
            return value or '""'
        case bytes():
            return f"{len(value):,} bytes #{hashlib.sha256(value).hexdigest()[:4]}"
        case set() | frozenset():
            return "{" + ", ".join(sorted(map(shown, value))) + "}"
        case (only,):  # a value of an ordered type without owners is a number in a tuple
            return shown(only)
        case tuple():
            return "(" + ", ".join(map(shown, value)) + ")"
        case dict():
            return "{" + ", ".join(f"{shown(k)}: {shown(v)}" for k, v in value.items()) + "}"
        case _ if is_dataclass(value):
            return f"{type(value).__name__}({', '.join(map(shown, _parts(value)))})"
        case _:
            return str(value)
