"""The events of a spec, and the lines of a log that name them."""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from difflib import get_close_matches
from typing import Any, Final

from accordant_runtime.contract import Module, NodeId
from accordant_runtime.plain_json import find_name, folded
from accordant_runtime.types import Shape, Types

from accordant.conformance.actions import flat_shape
from accordant.conformance.logs.files import LogError, Source
from accordant.conformance.logs.handlers import event_of
from accordant.model.layout import FieldLayout
from accordant.model.system import Model
from accordant.model.term import Sort

MISSING: Final[Any] = type("Missing", (), {"__repr__": lambda _: "_"})()
"""The value of a field that a line does not have."""

EFFECTS: Final = ("send", "output")

_VERBS: Final = {
    **dict.fromkeys(("send", "sent"), "send"),
    **dict.fromkeys(("receive", "received", "recv"), "receive"),
    **{kind: kind for kind in ("request", "output", "timeout")},
}
_LIFECYCLE: Final = {"start": "start", "crash": "crash", "restart": "restart", "recover": "restart"}
_RESERVED: Final = ("node", "event", "from", "to", "fields")

_NAMES: Final = 1000
"""How many names of unrelated events are remembered. Some logs have another one in each line."""


@dataclass(eq=False)
class Event:
    """A kind of event, such as `send Vote`. `roles` are those whose nodes can have it.

    `peers` are the roles at the other end of a message. `layouts` and `shapes` describe the fields
    in the model and in the module.
    """

    kind: str
    name: str = ""
    layouts: tuple[FieldLayout, ...] = ()
    shapes: tuple[Shape, ...] = ()
    roles: set[str] = field(default_factory=set)
    peers: set[str] = field(default_factory=set)

    def __str__(self) -> str:
        return f"{self.kind} {self.name}".rstrip()


@dataclass(slots=True, eq=False)
class Line:
    """An event in a log. `events` has all that it may be, until the node's role decides.

    `values` are its fields, first as JSON and then as the module's values; so are the `variables`
    that it states. `fields` are as in `effects.Occurrence`. Copies of a line are equal.
    """

    source: Source
    node: NodeId
    events: tuple[Event, ...]
    peer: NodeId | None
    values: tuple[Any, ...] = ()
    variables: Mapping[str, Any] | None = None
    fields: tuple[Any, ...] = ()
    position: int = 0  # in the causal order
    rank: int = 0  # among the lines of its node
    counts: bool = False  # it is the first event of its source

    def _parts(self) -> tuple[Any, ...]:
        return (
            *(self.source, self.node, self.events, self.peer, self.values, self.variables),
            *(self.fields, self.position, self.rank, self.counts),
        )

    def copy(self) -> Line:
        """Return an equal line."""
        return Line(*self._parts())

    def __reduce__(self) -> tuple[Any, ...]:
        return Line, self._parts()

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Line) and self.rank == other.rank and self.node == other.node

    def __hash__(self) -> int:
        return self.rank

    @property
    def event(self) -> Event:
        """The event, once it is decided."""
        return self.events[0]

    @property
    def acts(self) -> bool:
        """Whether the line has an event, and does not only state variables."""
        return self.events[0].kind != "variables"

    def matches(self, fields: tuple[Any, ...]) -> bool:
        """Whether the fields that the line has are equal to these."""
        return self.fields == fields or all(
            own is MISSING or own == other for own, other in zip(self.fields, fields, strict=True)
        )


class Vocabulary:
    """The events of one spec. `advice` collects remarks on names that look like typos."""

    def __init__(self, model: Model, module: Module) -> None:
        self.advice: dict[str, str] = {}
        self.unknown: dict[str, Source] = {}
        self._named: dict[str, list[Event]] = {}
        self._keys: dict[tuple[Event, tuple[str, ...]], list[str | None]] = {}
        types = Types(module)
        self.variables: dict[str, dict[str, Shape]] = {}
        for name, role in module.ROLES.items():
            shapes = types.variables(role)
            self.variables[name] = {v: shapes[a] for v, a in role.VARIABLES.items() if a in shapes}
        self._statements = {role: Event("variables", roles={role}) for role in module.ROLES}
        self.events = [Event(k, roles=set(module.ROLES)) for k in ("start", "crash", "restart")]
        for kind, signatures, classes in (
            ("request", model.requests, module.REQUESTS),
            ("output", model.outputs, module.OUTPUTS),
            ("send", model.messages, module.MESSAGES),
            ("receive", model.messages, module.MESSAGES),
        ):
            self.events += [
                Event(kind, one.name, one.fields, types.of_class(classes[one.name]).parts)
                for one in signatures
            ]
        for timer in model.timers:
            shape = types.of_class(module.TIMERS[timer.role.name, timer.name])
            sorts = iter(timer.armed.arguments[1:])
            layouts = tuple(
                FieldLayout(name.rstrip("_"), flat_shape(part, sorts), False)
                for name, part in zip(shape.names, shape.parts, strict=True)
            )
            self.events.append(
                Event("timeout", timer.name, layouts, shape.parts, {timer.role.name})
            )
        self._by_name: dict[tuple[str, str], list[Event]] = defaultdict(list)
        for event in self.events:
            self._by_name[event.kind, event.name].append(event)
        for action in model.actions:
            if (trigger := event_of(action)) is not None and trigger[0] == "request":
                self.event(action.role, *trigger).roles.add(action.role)
            for effect in action.effects:
                if effect.kind in EFFECTS:
                    self.event(action.role, effect.kind, effect.name).roles.add(action.role)
                if (to := effect.receiver) is not None:
                    receiver = (to if isinstance(to, Sort) else to.sort).name
                    self.event(action.role, "send", effect.name).peers.add(receiver)
                    received = self.event(receiver, "receive", effect.name)
                    received.roles.add(receiver)
                    received.peers.add(action.role)

    def event(self, role: str, kind: str, name: str = "") -> Event:
        """Return an event of the spec. The role decides between timers of one name."""
        events = self._by_name[kind, name]
        return next((event for event in events if role in event.roles), events[0])

    def named(self, text: str) -> list[Event]:
        """Return the events that `Vote`, `send Vote` or `restart` can mean."""
        if text not in self._named:
            kind, name = _split(text)
            events = [event for event in self.events if event.name and kind in (None, event.kind)]
            found = [event for event in events if event.name == name]
            if not found and kind is None and text.lower() in _LIFECYCLE:
                found = self._by_name[_LIFECYCLE[text.lower()], ""]
            found = found or [e for e in events if folded(e.name) == folded(name)]
            if not found and len(self._named) > _NAMES:
                return found
            self._named[text] = found
        return self._named[text]

    def suggestion(self, text: str) -> str | None:
        """Return the event that an unknown name is probably a typo of."""
        names = {folded(str(event)): str(event) for event in self.events}
        names |= {folded(event.name): event.name for event in self.events if event.name}
        kind, name = _split(text)
        near = get_close_matches(folded(text[:100]), names, 1, 0.75)
        near = near or (get_close_matches(folded(name[:100]), names, 1, 0.75) if kind else [])
        return names[near[0]] if near else None

    def listed(self, option: str, texts: Iterable[str]) -> frozenset[Event]:
        """Return the events that an option names: one by one, by kind, or as `all`."""
        found: set[Event] = set()
        for text in texts:
            events = self.events if text == "all" else self.named(text)
            events = events or [event for event in self.events if event.kind == text]
            if not events:
                near = self.suggestion(text)
                advice = f"did you mean `{near}`?" if near else f"it has: {self.listing()}"
                raise LogError(f"{option}: the spec has no event `{text}`; {advice}")
            found.update(events)
        return frozenset(found)

    def listing(self) -> str:
        """Return the names of all events."""
        return ", ".join(dict.fromkeys(event.name or event.kind for event in self.events))

    def line(self, source: Source, record: Mapping[str, Any]) -> Line | None:
        """Return the event in a record, or None if it is unrelated. Raises `LogError`."""
        text = record.get("event")
        if text is None and record.get("node") is not None:
            return self._statement(source, record)
        if not isinstance(text, str):
            return None
        if not (events := self.named(text)):
            if len(self.unknown) < _NAMES:
                self.unknown.setdefault(text, source)
            return self._statement(source, record)
        node, sender, receiver = (_node(source, record, key) for key in ("node", "from", "to"))
        if node is None:
            raise LogError(
                f"{source}: this `{text}` event has no `node`; "
                "add the name of the node that logged it, in the log or with --map"
            )
        messages = [event for event in events if event.kind in ("send", "receive")]
        peer = None
        if messages and (sender is not None or receiver is not None):
            ends = {"send": (sender, receiver), "receive": (receiver, sender)}
            events = [event for event in messages if ends[event.kind][0] in (None, node)]
            if not events:
                raise LogError(
                    f"{source}: the node of a send must be its `from`, and that of a receive its "
                    f"`to`, but this line's node is `{node}`"
                )
            if len(events) > 1:  # a message to itself: `to` alone is a send
                events = [event for event in events if ends[event.kind][1] is not None]
            peer = ends[events[0].kind][1]
        if len({(event.name, event.layouts) for event in events}) > 1:
            raise ambiguous(source, events)
        given = record.get("fields")
        nested = isinstance(given, Mapping)
        data = given if isinstance(given, Mapping) else record
        keys = self._field_keys(source, events[0], tuple(data), nested)
        fields = tuple([MISSING if key is None else data[key] for key in keys])
        stated = self._stated(source, record) if nested or "variables" not in keys else None
        return Line(source, node, tuple(events), peer, fields, stated)

    def _statement(self, source: Source, record: Mapping[str, Any]) -> Line | None:
        """Return a line without an event of the spec, if it states variables."""
        if (stated := self._stated(source, record)) is None:
            return None
        if (node := _node(source, record, "node")) is None:
            raise LogError(f"{source}: this line states variables, but has no `node`")
        roles = [role for role, own in self.variables.items() if stated.keys() <= own.keys()]
        events = tuple(self._statements[role] for role in roles or self.variables)
        return Line(source, node, events, None, (), stated)

    def _stated(self, source: Source, record: Mapping[str, Any]) -> dict[str, Any] | None:
        """Return the variables in a record, by their names in the spec."""
        if not isinstance(given := record.get("variables"), Mapping):
            if given is not None:
                text = f"{source}: `variables` is not a JSON object, so it is not checked"
                self.advice.setdefault("variables", text)
            return None
        names, found = dict.fromkeys(v for own in self.variables.values() for v in own), {}
        for key, value in given.items():
            if (name := find_name(str(key), names)) is not None:
                found[name] = value
            else:
                self.advice.setdefault(
                    f"variables.{key}",
                    f"{source}: the spec has no variable `{key!s:.40}`, so it is not checked; "
                    f"it has: {', '.join(names) or 'none'}",
                )
        return found or None

    def _field_keys(
        self, source: Source, event: Event, keys: tuple[str, ...], nested: bool
    ) -> list[str | None]:
        """Return the key of each field. An unused key that resembles a missing one gets advice."""
        if (event, keys) not in self._keys:
            own = [str(key) for key in keys if nested or key not in _RESERVED]
            found = [find_name(layout.name, own) for layout in event.layouts]
            absent = [x.name for x, key in zip(event.layouts, found, strict=True) if key is None]
            unused = [key for key in own if key not in found]
            for name in absent:
                if near := get_close_matches(name, unused, 1, 0.7):
                    self.advice.setdefault(
                        f"{event.name}.{near[0]}",
                        f"{source}: `{event.name}` has no field `{near[0]}`, so it is ignored; "
                        f"did you mean `{name}`?",
                    )
            self._keys[event, keys] = found
        return self._keys[event, keys]


def ambiguous(source: Source, events: Iterable[Event]) -> LogError:
    """Return the error for a line that can be several events."""
    options = " or ".join(dict.fromkeys(f'"{event}"' for event in events))
    return LogError(f'{source}: the event is ambiguous; write "event": {options}')


def _split(text: str) -> tuple[str | None, str]:
    verb, _, name = text.strip().partition(" ")
    kind = _VERBS.get(verb.lower()) if name else None
    return (kind, name.strip()) if kind else (None, text.strip())


def _node(source: Source, record: Mapping[str, Any], key: str) -> NodeId | None:
    value = record.get(key)
    if value is None or (type(value) in (str, int) and value != ""):
        return None if value is None else str(value)
    raise LogError(
        f"{source}: `{key}` should be the name of one node, not {value!r:.80}"
        + ("; log a line per receiver, or leave `to` out" if key == "to" else "")
    )
