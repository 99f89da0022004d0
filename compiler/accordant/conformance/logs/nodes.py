"""The cluster that wrote a log, the values in its lines, and the events that it logs."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from accordant_runtime.codec import CodecError, Json
from accordant_runtime.contract import Module, NodeId
from accordant_runtime.plain_json import PlainCodec
from accordant_runtime.types import ClassShape, IntShape, NodeShape, OpaqueShape, Shape

from accordant.conformance.logs.events import MISSING, Event, Line, Vocabulary, ambiguous
from accordant.conformance.logs.files import LogError, Source
from accordant.conformance.logs.spool import Spool

LARGEST_COUNTER: Final = 1_000_000
"""The model's state has every value of a counter up to the largest one."""

_MOST_NODES: Final = 1000


class Decoder(PlainCodec):
    """Decodes the fields of lines, and collects the `ordered` values and the `nodes` in them.

    An owned value that is logged as a bare integer belongs to the node that first sends it.
    """

    def __init__(self, module: Module) -> None:
        super().__init__(module, self._owner_of)
        self.ordered: set[Any] = set()
        self.nodes: dict[NodeId, tuple[tuple[str, ...], Source]] = {}
        self.owners: dict[tuple[str, int], NodeId] = {}
        self.bare: dict[tuple[str, int], None] = {}
        self._source = Source("", 0, "")
        self._is_bool: dict[tuple[str, object], bool] = {}

    def _owner_of(self, name: str, number: int) -> NodeId:
        self.bare[name, number] = None
        return self.owners.get((name, number), "")

    def decode(self, shape: Shape, data: Json) -> Any:
        """Return a value, and note what is in it."""
        value = super().decode(shape, data)
        if isinstance(shape, NodeShape) and value:
            self.nodes.setdefault(value, (shape.roles, self._source))
        elif isinstance(shape, ClassShape) and shape.ordered:
            self.ordered.add(value)
        elif isinstance(shape, OpaqueShape) and value in (0, 1):  # Python takes `true` for 1
            is_bool = isinstance(value, bool)
            if self._is_bool.setdefault((shape.name, value), is_bool) != is_bool:
                both = f"{int(value)} and {str(bool(value)).lower()}"
                raise CodecError(f"a {shape.name} cannot be both {both}; log them as strings")
        return value

    def fields(self, line: Line) -> tuple[Any, ...]:
        """Return the fields of a line as the module's values. Raises `LogError`."""
        event = line.event
        parts = zip(event.layouts, event.shapes, line.values, strict=True)
        return tuple(
            [self._value(line, x.name, shape, data, event.name) for x, shape, data in parts]
        )

    def variables(self, line: Line, role: str, shapes: Mapping[str, Shape]) -> dict[str, Any]:
        """Return the variables that a line states as the module's values. Raises `LogError`."""
        stated = line.variables or {}
        for name in stated.keys() - shapes.keys():
            raise LogError(f"{line.source}: {line.node} is a {role}, which has no `{name}`")
        return {name: self._value(line, name, shapes[name], stated[name]) for name in stated}

    def note_variables(self, line: Line, roles: Iterable[Mapping[str, Shape]]) -> None:
        """Collect the nodes in a line's variables before its role is known, if no role differs."""
        for name, data in (line.variables or {}).items():
            first, *others = (shapes[name] for shapes in roles if name in shapes)
            if all(other == first for other in others):
                self._value(line, name, first, data)

    def _value(self, line: Line, name: str, shape: Shape, data: Any, event: str = "") -> Any:
        self._source = line.source
        try:
            value = data if data is MISSING else self.decode(shape, data)
        except (CodecError, RecursionError) as error:
            where = f"the field `{name}` of `{event}`" if event else f"the variable `{name}`"
            raise LogError(f"{line.source}: {where}: {error}") from None
        if isinstance(shape, IntShape) and data is not MISSING and value > LARGEST_COUNTER:
            raise LogError(
                f"{line.source}: `{name}` is a counter, which starts at 0 and is "
                f"followed up to {LARGEST_COUNTER:,}; declare its type as `ordered` or `int`"
            )
        return value

    def find_owners(self, lines: Iterable[Line], may_own: Callable[[str, NodeId], bool]) -> None:
        """Find the owners of bare numbers, and then forget the values that lacked them.

        The owner is the first node that logs the number before it has received it, or else the
        first sender that a receiver names.
        """
        received: set[tuple[NodeId, tuple[str, int]]] = set()
        own: dict[tuple[NodeId, tuple[str, int]], None] = {}
        named: dict[tuple[NodeId, tuple[str, int]], None] = {}
        first: dict[tuple[str, int], Source] = {}
        for line in lines:
            self.bare = {}
            self.fields(line)
            for number in self.bare:
                first.setdefault(number, line.source)
                if line.event.kind == "receive":
                    received.add((line.node, number))
                    named |= {} if line.peer is None else {(line.peer, number): None}
                elif (line.node, number) not in received:
                    own[line.node, number] = None
        for node, number in (*own, *(pair for pair in named if pair not in received)):
            if may_own(number[0], node):
                self.owners.setdefault(number, node)
        for (name, value), source in first.items():
            if (name, value) not in self.owners:
                raise LogError(
                    f"{source}: the log does not show which node owns the {name} {value}; "
                    f'write it as [{value}, "NODE"]'
                )
        self.ordered.clear()


@dataclass
class Members:
    """The role of each node, and the parameters. `assumed` nodes stand for a role without any."""

    roles: dict[NodeId, str] = field(default_factory=dict)
    parameters: dict[str, int] = field(default_factory=dict)
    assumed: set[NodeId] = field(default_factory=set)

    def of(self, role: str) -> list[NodeId]:
        """Return the nodes of a role."""
        return [node for node, own in self.roles.items() if own == role]


def find_members(
    module: Module,
    lines: Sequence[Line],
    mentioned: Mapping[NodeId, tuple[tuple[str, ...], Source]],
    given: Mapping[str, int | Sequence[str]],
) -> Members:
    """Return the nodes that are `given` or named in the log, with the roles that the events imply.

    Evidence that contradicts earlier evidence is passed over: the search rejects that line.
    """
    members, counts = _given(module, given)
    listed = set(members.roles.values())
    possible: dict[NodeId, tuple[set[str], Source]] = {}

    def narrow(node: NodeId, roles: Iterable[str], source: Source) -> None:
        if node not in members.roles:
            known, first = possible.get(node, (set(module.ROLES), source))
            possible[node] = (known.intersection(roles) or known, first)

    for line in lines:
        narrow(line.node, (role for event in line.events for role in event.roles), line.source)
    for line in lines:
        if line.peer is not None:
            narrow(line.peer, (role for event in line.events for role in event.peers), line.source)
    for node, (roles, source) in mentioned.items():
        narrow(node, roles, source)
    taken = listed | {
        r for rs, _ in possible.values() if len(rs) == 1 for r in rs & {*module.SINGLE}
    }
    for node, (options, source) in possible.items():
        options = options - (listed if len(options) == 1 else taken)
        if not options:
            raise LogError(f"{source}: `{node}` is not among the nodes that --nodes lists")
        if len(options) > 1:
            raise LogError(
                f"{source}: `{node}` could be a {' or a '.join(sorted(options))}; "
                f"list the nodes of its role with --nodes {min(options)}={node},…"
            )
        members.roles[node] = options.pop()
    for role in module.ROLES:
        nodes = members.of(role)
        count = 1 if role in module.SINGLE else counts.get(role, max(1, len(nodes)))
        if len(nodes) > count:
            limit = "the role is `single`" if role in module.SINGLE else f"--nodes says {count}"
            raise LogError(f"{', '.join(nodes)} are all nodes of {role}, but {limit}")
        for number in range(len(nodes) + 1, count + 1):
            members.roles[name := f"<{role} {number}>"] = role
            if role not in counts and role not in module.SINGLE:
                members.assumed.add(name)
    return members


def _given(
    module: Module, given: Mapping[str, int | Sequence[str]]
) -> tuple[Members, dict[str, int]]:
    members, counts = Members(), {}
    for name, value in given.items():
        if name not in module.CLUSTER_FIELDS:
            known = ", ".join(module.CLUSTER_FIELDS)
            raise LogError(f"--nodes: no role or parameter is called `{name}`; there are: {known}")
        if name not in module.ROLES:
            if not isinstance(value, int):
                raise LogError(f"--nodes: the parameter `{name}` needs a number")
            members.parameters[name] = value
        elif isinstance(value, int):
            if not 1 <= value <= _MOST_NODES:
                raise LogError(f"--nodes: {name} needs between 1 and {_MOST_NODES:,} nodes")
            counts[name] = value
        else:
            for node in value:
                if members.roles.setdefault(node, name) != name:
                    raise LogError(f"--nodes: `{node}` is listed for two roles")
    for name in module.CLUSTER_FIELDS:
        if name not in module.ROLES and name not in members.parameters:
            raise LogError(f"the parameter `{name}` needs a value: --nodes {name}=N")
    return members, counts


def resolved(vocabulary: Vocabulary, members: Members, lines: Iterable[Line]) -> Iterator[Line]:
    """Yield the lines with one event each, and a `crash` in front of each `restart`.

    A `start` that is not the node's first line is a restart.
    """
    last: dict[NodeId, str] = {}
    for line in lines:
        role = members.roles[line.node]
        if len(line.events) > 1:
            events = [event for event in line.events if role in event.roles] or [line.event]
            if len(events) > 1:
                raise ambiguous(line.source, events)
            line.events = (events[0],)
        if line.event.kind == "start" and line.node in last:
            line.events = (vocabulary.event(role, "restart"),)
        if line.event.kind == "restart" and last.get(line.node) != "crash":
            crash = vocabulary.event(role, "crash")
            yield Line(line.source, line.node, (crash,), None, position=line.position)
        if line.acts:
            last[line.node] = line.event.kind
        yield line


class Logged:
    """The events of which a node's log has every occurrence. All others are hidden.

    An event is logged by a role if any of its nodes has such a line, or if it is `stated`, unless
    it is `optional`: then it is hidden, but can have lines. A node without lines logs nothing.
    Messages from a node to itself count as events of their own, since many programs do not pass
    them through their transport.
    """

    def __init__(
        self,
        vocabulary: Vocabulary,
        members: Members,
        lines: Mapping[NodeId, Spool[Line]],
        stated: frozenset[Event],
        optional: frozenset[Event],
    ) -> None:
        crashes = {vocabulary.event("", kind) for kind in ("crash", "restart")}
        optional = optional if optional.isdisjoint(crashes) else optional | crashes
        self.optional: dict[NodeId, frozenset[Event]] = {}
        kinds: dict[str, set[tuple[Event, bool]]] = defaultdict(set)
        shown = {n: {(line.event, line.peer == n) for line in own} for n, own in lines.items()}
        for node, own in shown.items():
            kinds[members.roles[node]] |= own
        self.others: dict[NodeId, frozenset[Event]] = {}
        self.itself: dict[NodeId, frozenset[Event]] = {}
        for node, role in members.roles.items():
            start, crash, restart = (
                vocabulary.event(role, k) for k in ("start", "crash", "restart")
            )
            seen = kinds[role] if lines[node] else set()
            others = {event for event, own in seen if not own} | (stated if seen else set())
            if start in others or restart in others:
                others |= {crash, restart}
            if next((line.event for line in lines[node] if line.acts), None) is not start:
                others.discard(start)
            self.others[node] = frozenset(others - optional)
            self.itself[node] = frozenset(event for event, own in seen if own) - optional
            self.optional[node] = optional.intersection(event for event, _ in shown[node])

    def __call__(self, node: NodeId, event: Event, peer: NodeId | None = None) -> bool:
        """Whether the node logs an event; of a message, with this peer."""
        return event in (self.itself if peer == node else self.others)[node]
