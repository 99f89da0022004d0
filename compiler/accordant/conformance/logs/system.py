"""A log together with the model that is to explain it, on the cluster that wrote it."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from itertools import islice
from typing import Any

from accordant_runtime.contract import Module, NodeId, Role
from accordant_runtime.types import Types

from accordant.conformance.abstraction import Abstraction, Foreign, Rows
from accordant.conformance.logs.events import MISSING, Event, Line, Vocabulary
from accordant.conformance.logs.files import LogError
from accordant.conformance.logs.handlers import Handler, event_of, local_model
from accordant.conformance.logs.network import Network, Packet
from accordant.conformance.logs.nodes import Logged, Members
from accordant.conformance.logs.order import Receives, causal_order
from accordant.conformance.logs.spool import Spool, Store
from accordant.conformance.logs.unsynced import Losable
from accordant.conformance.logs.values import Values, successors
from accordant.conformance.logs.variables import declared
from accordant.finite.steps import Change, Machine
from accordant.model.layout import symbols_in
from accordant.model.sorts import OrderedSort
from accordant.model.system import Crashed, Model
from accordant.model.term import Var


@dataclass(frozen=True)
class Freedoms:
    """How the user says that a log differs from a complete record of a run.

    The lines of `unsynced` events may belong to steps that a crash then undoes. If `mid_run` is not
    zero, the log begins in an unknown state, and so many events of each node may receive messages
    from before it.
    """

    logged: Logged
    unsynced: frozenset[Event] = frozenset()
    mid_run: int = 0


class Steps:
    """The local steps of a spec, compiled once for all searches: `handlers` by role and trigger."""

    def __init__(self, model: Model, module: Module, vocabulary: Vocabulary) -> None:
        self.whole, self.module, self.vocabulary = model, module, vocabulary
        self.model = local = local_model(model)
        self.machine = Machine(local)
        self.handlers: dict[str, dict[Event, list[Handler]]] = {r.name: {} for r in model.roles}
        types = Types(module)
        for action in local.actions:
            if (trigger := event_of(action)) is not None:
                event = vocabulary.event(action.role, *trigger)
                handler = Handler(local, module, types, action)
                self.handlers[action.role].setdefault(event, []).append(handler)
        for event in vocabulary.events:  # a message without a handler still leaves its link
            for role in event.roles if event.kind == "receive" else ():
                self.handlers[role].setdefault(event, [])


class System:
    """The mutable state of the nodes and the network, and everything that a search reads.

    `order` has the lines that an execution can reach, and `lines` has them by node. `blocked` is a
    receive that none can reach; see `causal_order`. `cut` nodes may continue after their last line.
    `running` nodes started before the log. `stated_names` are the variables in each node's lines.
    """

    def __init__(
        self,
        steps: Steps,
        members: Members,
        cluster: Any,
        code: Mapping[NodeId, Role],
        lines: Mapping[NodeId, Spool[Line]],
        ordered: Collection[Any],
        freedoms: Freedoms,
        cut: Collection[NodeId],
        never_crashes: Collection[str],
    ) -> None:
        self.never_crashes, self.freedoms, logged = never_crashes, freedoms, freedoms.logged
        self.members, self.logged, self.cut = members, logged, cut
        self.model = local = steps.model
        self.machine, self.handlers, self.vocabulary = (
            steps.machine,
            steps.handlers,
            steps.vocabulary,
        )
        self.abstraction = Abstraction(self.machine, steps.module, cluster, code)
        self.state = self.abstraction.state
        self.network = Network(steps.whole)
        self.nodes = {role.name: members.of(role.name) for role in local.roles}
        self.sorts = {declaration.sort: declaration for declaration in local.sorts}
        self.stops = {a.role for a in steps.whole.actions if a.trigger == Crashed(stops=True)}
        self.phases = {s.holder: s for s in local.symbols if s.kind == "phase"}
        self._add_ordered(steps.module, ordered)
        self.variables = declared(local)
        durable = (
            v
            for own in self.variables.values()
            for v in own.values()
            if v.kind in ("durable", "control")  # the latter may be a `durable state`
        )
        self.durable = {symbol for variable in durable for symbol in symbols_in(variable.stored)}
        self.running = [n for n in lines if freedoms.mid_run and not _starts(lines[n])]
        self._early: set[Line] = set()
        self.leftover: set[Line] = set()
        scratch, store = Store(), Store()
        lines = {node: Spool(scratch, map(self._converted, own)) for node, own in lines.items()}
        for node, own in lines.items():
            self._early.update(islice((line for line in own if line.acts), freedoms.mid_run))
            if node in self.running:
                self._join(node, (line for line in own if line.acts))
        self.losable = Losable(lines, freedoms.unsynced, logged, cut, self.early)
        self.order = Spool[Line](store)
        self.lines = {node: Spool[Line](store) for node in members.roles}
        self.stated_names = {node: set[str]() for node in members.roles}
        early = set(filter(self.early, self._early))
        self.blocked = causal_order(self.vocabulary, members, lines, logged, cut, early, self._add)
        self.values = Values(local, self.abstraction, self.order, lambda x: self.stated(x).values())
        self._receives: dict[tuple[NodeId, str], Receives] = {}

    def _add(self, line: Line) -> None:
        line.position = len(self.order)
        self.order.append(line)
        self.lines[line.node].append(line)
        self.stated_names[line.node].update(line.variables or ())

    def _join(self, node: NodeId, events: Iterator[Line]) -> None:
        """Let a node be up, and find the `leftover` lines: effects of one step before the log."""
        role, seen = self.members.roles[node], set[Any]()
        if (symbol := self.phases.get(role)) is not None:
            self.state.move({symbol: Change(put={(node,): "Up"})})
        handlers = [handler for own in self.handlers[role].values() for handler in own]
        for line in events:
            handlers = [h for h in handlers if (line.event.kind, line.event.name) in h.emits]
            kind = line.event, line.peer  # only a loop has several such effects
            effects = (e for h in handlers for e in h.action.effects if e.name == line.event.name)
            repeats = line in self._early and any(
                len(e.rounds) > (e.receiver in e.rounds) for e in effects
            )
            if not handlers or ((kind, line.fields) if repeats else kind) in seen:
                break
            seen |= {kind, (kind, line.fields)}
            self.leftover.add(line)

    def is_assumed(self, line: Line) -> bool:
        """Whether a line is true of some start in mid-run, whatever its values are."""
        return line in self.leftover or (line.node in self.running and not (line.acts or line.rank))

    def early(self, line: Line) -> bool:
        """Whether a line may receive a message that was sent before the log."""
        if line not in self._early or line.event.kind != "receive":
            return False
        return any(n in self.running and line.peer in (None, n) for n in self.senders(line.event))

    def window(self, node: NodeId) -> int:
        """Return the number of a node's lines in which messages from before the log may arrive."""
        ranks = [line.rank for line in self._early if line.node == node]
        return 1 + max(ranks) if len(ranks) == self.freedoms.mid_run else len(self.lines[node])

    def keeps(self, packet: Packet, event: Event) -> bool:
        """Whether a message from before the log is in flight after the line with this event."""
        duplicates = self.network.order(packet.name) is None
        return MISSING not in packet.fields and (duplicates or event.kind == "send")

    def stated(self, line: Line) -> dict[str, Rows]:
        """Return the rows of each variable that a line states. Raises `LogError`."""
        found, layouts = {}, self.variables[self.members.roles[line.node]]
        for name, value in (line.variables or {}).items():
            try:
                found[name] = self.abstraction.rows_at(layouts[name].stored, value, (line.node,))
            except Foreign as error:
                raise LogError(f"{line.source}: the variable `{name}`: {error}") from None
        return found

    def unreceived(self, packet: Packet) -> bool:
        """Whether no execution delivers a message, and it does not matter that it is in flight."""
        node, name = packet.receiver, packet.name
        event = self.vocabulary.event("", "receive", name)
        if self.network.order(name) or node in self.cut:
            return False
        if not self.logged(node, event, packet.sender):
            return False
        if (node, name) not in self._receives:
            self._receives[node, name] = Receives(x for x in self.lines[node] if x.event is event)
        return (packet.sender, node, *packet.fields) not in self._receives[node, name]

    def _add_ordered(self, module: Module, values: Collection[Any]) -> None:
        """Put the ordered values into their carriers in ascending order, which is cheapest."""
        by_type: dict[type, set[Any]] = defaultdict(set)
        for value in values:
            if getattr(value, "owner", None) in (None, *self.members.roles):
                by_type[type(value)].add(value)
        for one in self.model.sorts_of(OrderedSort):
            zero = module.ORDEREDS.get(one.sort.name)
            if zero is not None and one.next is None:
                known = by_type[type(zero)] | {zero}
                above = {v for value in known for v in successors(one, self.abstraction, value)}
                for value in sorted(known | above):
                    try:
                        self.abstraction.element(one.sort, value)
                    except Foreign:
                        continue  # `_converted` reports it, with its line

    def _converted(self, line: Line) -> Line:
        columns, fields = self.abstraction.columns, list[Any]()
        for layout, value in zip(line.event.layouts, line.values, strict=True):
            try:
                if value is MISSING:
                    fields.append(value)
                elif layout.optional:
                    rows = () if value is None else (columns(layout.shape, value),)
                    fields.append(frozenset(rows))
                else:
                    row = columns(layout.shape, value)
                    fields.append(row if layout.member is None else row[0])
            except Foreign as error:
                raise LogError(f"{line.source}: the field `{layout.name}`: {error}") from None
        line = line.copy()  # other systems read the same lines
        line.fields = tuple(fields)
        self.stated(line)  # puts the values into their carriers
        return line

    def effects(
        self, handler: Handler, arguments: Mapping[Var, Any]
    ) -> Iterator[tuple[Event, Any, Any]]:
        """Yield the messages and outputs of a step from the present state, with their receivers."""
        values = tuple([arguments[parameter] for parameter in handler.action.parameters])
        for compiled in self.machine.effects(handler.action):
            event = self.vocabulary.event("", compiled.effect.kind, compiled.effect.name)
            for fields, receiver in compiled(self.state.structure, values):
                yield event, fields, receiver

    def phase(self, node: NodeId) -> object:
        """Return `Up`, `Down` or `Fresh`."""
        symbol = self.phases.get(self.members.roles[node])
        return "Up" if symbol is None else self.state.structure.functions[symbol][node,]

    def impossible(self, line: Line) -> bool:
        """Whether the node's role never has the line's event, in any state."""
        role, event = self.members.roles[line.node], line.event
        forbidden = {"crash": self.never_crashes, "restart": self.stops}.get(event.kind, ())
        return role in forbidden or role not in event.roles

    def senders(self, event: Event) -> list[NodeId]:
        """Return the nodes that can send the message of a receive event."""
        return [node for role, nodes in self.nodes.items() if role in event.peers for node in nodes]


def _starts(lines: Iterable[Line]) -> bool:
    return next((line.event.kind for line in lines if line.acts), None) == "start"
