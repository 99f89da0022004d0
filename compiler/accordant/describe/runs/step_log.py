"""What generated code does in a run, written down for a page.

An observer of replays and of recorded runs. Variables are shown as the code has them, a map by its
entries, so that a change is no larger than it was.
"""

import enum
import hashlib
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import fields, is_dataclass, replace
from typing import Any, Final, assert_never

from accordant_runtime.calls import Calls, draws, services
from accordant_runtime.codec import Codec
from accordant_runtime.contract import (
    Effects,
    Link,
    Message,
    Module,
    NodeId,
    Role,
    links,
    question_of,
)
from accordant_runtime.groups import grouped_services
from accordant_runtime.integers import show
from accordant_runtime.membership import by_role, nodes
from accordant_runtime.settings import declared_settings
from accordant_runtime.simulation.mixed import mixture_of
from accordant_runtime.simulation.observer import Observer
from accordant_runtime.step import (
    Crash,
    Deliver,
    Forge,
    Recover,
    Request,
    Restart,
    Start,
    Step,
    Timeout,
)
from accordant_runtime.types import (
    ClassShape,
    ListShape,
    MapShape,
    OptionShape,
    SetShape,
    Shape,
    TupleShape,
    UnionShape,
)

from accordant.conformance import Monitor
from accordant.describe.counterexamples import calls
from accordant.model.system import Model
from accordant.report.html.document import (
    ABSENT,
    Change,
    Execution,
    Kind,
    Lines,
    PageStep,
    Send,
    Tone,
)
from accordant.report.html.executions import with_call

_LONGEST: Final = 240
"""Characters of a value that are shown."""


class StepLog(Observer):
    """Writes down `most` steps of a run, the first of them the one with the index `since`.

    If there is a monitor, it has seen each step before this does, and knows its handler. The
    variables of `opaque` nodes are not shown. Calls are shown as such if there is a model.
    """

    def __init__(
        self,
        monitor: Monitor | None = None,
        since: int = 0,
        most: int = 1000,
        opaque: Collection[NodeId] = (),
        model: Model | None = None,
    ) -> None:
        self._model = model
        self._moments: list[calls.Moment] = []
        self._opaque = opaque
        self.steps: list[PageStep] = []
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
        self._services = {self._members[name][0]: name for name in services(module)}
        self._hides, self._draws = Calls(module).hides, draws(module)
        self._settings = declared_settings(module)
        controls = mixture.controls if (mixture := mixture_of(module)) else {}
        self._upgrades = {class_ for class_, (_, kind) in controls.items() if kind != "stop"}
        self._code = dict(code)
        self._now: dict[NodeId, dict[str, str]] = {}
        self._initial: dict[str, str] = {}
        self._sent: dict[tuple[NodeId, NodeId, Message], int] = {}
        self._delivered: set[tuple[NodeId, NodeId, Message]] = set()
        self._index = 0
        self.steps.clear()
        self._moments.clear()

    def before(self, step: Step, code: Role) -> None:
        """Look at all nodes before the first step that is written down."""
        if self._index == self._since:
            self._code[step.node] = code
            self._now = {node: dict(self._places(node, one)) for node, one in self._code.items()}
            self._initial = {place: v for state in self._now.values() for place, v in state.items()}

    def after(self, step: Step, code: Role, effects: Effects | None) -> bool:
        """Write a step down, if it is one of those."""
        self._code[step.node] = code
        if self._since <= self._index < self._since + self._most:
            self.steps.append(own := self._described(step, code, effects))
            quiet = not own.records and all(change.implied for change in own.changes)
            quiet &= getattr(step, "now", None) is None  # ticks are not among the steps
            event = self._event(step, effects or ())
            ends = isinstance(step, Crash) or type(getattr(step, "request", None)) in self._upgrades
            self._moments.append(calls.Moment(own.node, event, quiet, ends))
        self._index += 1
        return False

    def folded(
        self, cuts: Collection[int] = (), numbers: Sequence[int] | None = None
    ) -> Iterator[tuple[calls.Entry, PageStep]]:
        """Yield the steps with each call as one; see `calls.folded`."""
        entries = calls.folded(self._moments, cuts, numbers)
        places = calls.numbers(entries)
        for entry in entries:
            parts = [self.steps[index] for index in entry.steps]
            step = replace(
                parts[-1],
                sent=None if parts[-1].sent is None else places[parts[-1].sent + 1] - 1,
                choices=tuple(choice for part in parts for choice in part.choices),
                changes=tuple(change for part in parts for change in part.changes),
                records=tuple(record for part in parts for record in part.records),
                sends=tuple(send for part in parts for send in part.sends),
            )
            yield entry, step if entry.call is None else with_call(step, entry.call)

    def execution(
        self,
        title: str,
        tone: Tone,
        *,
        remarks: tuple[str, ...] = (),
        ending: str = "",
        ending_lines: Lines | None = None,
        cuts: Collection[int] = (),
    ) -> Execution:
        """Return what was written down."""
        return Execution(
            title=title,
            tone=tone,
            nodes={r: tuple(map(self._name, own)) for r, own in self._members.items()},
            initial=self._initial,
            steps=tuple(step for _, step in self.folded(cuts)),
            remarks=remarks,
            ending=ending,
            ending_lines=ending_lines,
        )

    # --- a step ------------------------------------------------------------------------------

    def _described(self, step: Step, code: Role, effects: Effects | None) -> PageStep:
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
        shapes, choices = self._codec.types.answers(), []
        for name, value in getattr(step, "answers", ()):
            text = shown(value, shapes.get(question_of(name)))
            if name in self._settings:
                choices.append(f"setting {name} = {self._settings[name].nearest(value)}")
            elif name in self._draws:
                choices.append(f"fresh {self._draws[name]} = {text}")
            else:
                choices.append(f"{name} = {text}")
        if (now := getattr(step, "now", None)) is not None:
            choices.append(f"now = {now}")
        if effects is None:
            choices.append("ignored: no handler accepts it in this state")
        return PageStep(
            node=self._name(step.node),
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
            sends=tuple(
                Send(self._text(effect.message), effect.receiver)
                for effect in effects or ()
                if isinstance(effect, self._module.Send)
            ),
        )

    def _name(self, node: NodeId) -> str:
        return self._services.get(node, node)

    def _event(self, step: Step, effects: Effects) -> calls.CallEvent | None:
        """Return what a step does to a call."""
        if self._model is None or not isinstance(step, Request):
            return None
        if (found := calls.site_of(self._model, self._codec.name(step.request))) is None:
            return None
        (site, kind), values = found, self._values(step.request)
        outputs = (one.output for one in effects if isinstance(one, self._module.Tell))
        results = [
            v for o in outputs if self._codec.name(o) == site.returns for v in self._values(o)
        ]
        result = results[0] if results else None
        if kind == "answered" and calls.result_of(self._model, site):
            result = values[-1]
        return calls.call_event(site, kind, step.node, values, result)

    def _changes(self, node: NodeId, code: Role) -> Iterator[Change]:
        before, after = self._now[node], dict(self._places(node, code))
        self._now[node] = after
        tasks = self._model.tasks if self._model else ()
        of_tasks = {name for t in tasks if t.role == self._roles[node] for name in t.variables}
        for place in {**before, **after}:
            implied = place.removeprefix(f"{node}.").partition("[")[0] in of_tasks
            change = Change(place, before.get(place, ABSENT), after.get(place, ABSENT), implied)
            if change.before != change.after:
                yield change

    def _records(self, node: NodeId, effects: Effects, number: int) -> Iterator[str]:
        receivers: dict[Message, list[NodeId]] = {}
        for effect in effects:
            if isinstance(effect, self._module.Send):
                receivers.setdefault(effect.message, []).append(effect.receiver)
                self._sent[node, effect.receiver, effect.message] = number
            elif isinstance(effect, self._module.Tell) and not self._hides(type(effect.output)):
                yield f"output {self._text(effect.output)}"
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
        role, types = self._module.ROLES[self._roles[node]], self._codec.types
        shapes = types.constants(role) | types.variables(role)
        grouped = grouped_services(self._module)
        for name, attribute in role.VARIABLES.items():
            value = getattr(code, attribute)
            shape = shapes.get(attribute)
            if self._roles[node] not in grouped:
                yield from _entries(f"{self._name(node)}.{name}", value, shape)
                continue
            for group, own in value.items():
                instance = f"{self._name(node)}[{shown(group, _inner(shape, 0))}]"
                yield from _entries(f"{instance}.{name}", own, _inner(shape, 1))

    def _values(self, message: Message) -> list[str]:
        return _fields(message, self._codec.types.of_class(type(message)))

    def _text(self, message: Message) -> str:
        values = ", ".join(self._values(message))
        name = self._codec.name(message)
        return f"{name}({values})" if values else name

    def _call_text(self, request: Message) -> tuple[str, str]:
        """Return the name of a call, and one of its steps as a scenario would write it."""
        site, kind = self._codec.types.calls.requests[type(request)]
        (before, keys, after), values = site.layout(kind), self._values(request)
        caller = f"{values[len(before) - 1]}: " if "node" in before else ""
        result = f" with {values.pop()}" if after else ""
        name, arguments = site.name(kind), ", ".join(values[len(before) + keys :])
        return name, f"{caller}{name}({arguments}) {kind}{result}"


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

    def before(self, step: Step, code: Role) -> None:
        """Show the log which step comes next."""
        self._log.before(step, code)

    def clocks(self, readings: Mapping[NodeId, int]) -> bool:
        """Show the monitor the clocks; return whether it has seen enough."""
        return self._monitor is not None and self._monitor.clocks(readings)

    def after(self, step: Step, code: Role, effects: Effects | None) -> bool:
        """Show both what a step did; return whether the monitor has seen enough."""
        stops = self._monitor is not None and self._monitor.after(step, code, effects)
        self._log.after(step, code, effects)
        return stops


def _entries(place: str, value: object, shape: Shape | None) -> Iterator[tuple[str, str]]:
    if not isinstance(value, dict):
        yield place, shown(value, shape)
        return
    shape = shape.content if isinstance(shape, OptionShape) else shape
    keys = _inner(shape, 0)
    for key, entry in value.items():
        several = isinstance(key, tuple) and len(key) > 1 and not isinstance(keys, ListShape)
        text = _joined(key, keys) if several else shown(key, keys)
        yield from _entries(f"{place}[{text}]", entry, _inner(shape, 1))


def _joined(values: Iterable[object], shape: Shape | None) -> str:
    return ", ".join(shown(part, _inner(shape, i)) for i, part in enumerate(values))


def _fields(value: Any, shape: Shape | None) -> list[str]:
    """Return the fields of a dataclass as text."""
    if isinstance(shape, UnionShape):
        shape = next((case for case in shape.cases if case.make is type(value)), None)
    return [shown(getattr(value, f.name), _inner(shape, i)) for i, f in enumerate(fields(value))]


def _inner(shape: Shape | None, index: int) -> Shape | None:
    """Return the shape of a value's component, if it is known. A map has a key and a value."""
    match shape:
        case ListShape() | SetShape():
            return shape.element
        case MapShape():
            return shape.value if index else shape.key
        case TupleShape() | ClassShape() if index < len(shape.parts):
            return shape.parts[index]
        case _:
            return None


def shown(value: object, shape: Shape | None = None) -> str:
    """Return a value of generated code as text, much as a spec would write it.

    Only its `shape` tells a list from a tuple, and an option from its content.
    """
    if isinstance(shape, OptionShape) and value is not None:
        return f"some {shown(value, shape.content)}"
    text = _text_of(value, shape)
    return text if len(text) <= _LONGEST else f"{text[: _LONGEST - 1]}…"


def _text_of(value: object, shape: Shape | None) -> str:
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
            return "{" + ", ".join(sorted(shown(one, _inner(shape, 0)) for one in value)) + "}"
        case tuple() if isinstance(shape, ListShape):
            return f"[{_joined(value, shape)}]"
        case (only,):  # a value of an ordered type without owners is a number in a tuple
            return shown(only)
        case tuple():
            return f"({_joined(value, shape)})"
        case dict():
            keys, values = _inner(shape, 0), _inner(shape, 1)
            entries = (f"{shown(k, keys)}: {shown(v, values)}" for k, v in value.items())
            return "{" + ", ".join(entries) + "}"
        case _ if is_dataclass(value):
            return f"{type(value).__name__}({', '.join(_fields(value, shape))})"
        case _:
            return str(value)
