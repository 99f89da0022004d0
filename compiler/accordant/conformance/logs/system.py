"""A log together with the model that is to explain it, on the cluster that wrote it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from typing import Any

from accordant_runtime.contract import Module, NodeId, Role
from accordant_runtime.types import Types

from accordant.conformance.abstraction import Abstraction, Foreign
from accordant.conformance.logs.events import MISSING, Event, Line, Vocabulary
from accordant.conformance.logs.files import LogError
from accordant.conformance.logs.handlers import Handler, event_of, local_model
from accordant.conformance.logs.network import Network
from accordant.conformance.logs.nodes import Logged, Members
from accordant.conformance.logs.order import causal_order
from accordant.conformance.logs.values import Values, successors
from accordant.finite.successors import Machine
from accordant.model.sorts import OrderedSort
from accordant.model.system import Crashed, Model


class System:
    """The mutable state of the nodes and the network, and everything that a search reads.

    `order` has the lines that an execution can reach, and `lines` has them by node. `blocked` is a
    receive that none can reach; see `causal_order`. `cut` nodes may go on after their last line.
    """

    def __init__(
        self,
        model: Model,
        module: Module,
        vocabulary: Vocabulary,
        members: Members,
        cluster: Any,
        code: Mapping[NodeId, Role],
        lines: Mapping[NodeId, Sequence[Line]],
        ordered: Collection[Any],
        logged: Logged,
        cut: Collection[NodeId],
        never_crashes: Collection[str],
    ) -> None:
        self.never_crashes = never_crashes
        self.vocabulary, self.members, self.logged, self.cut = vocabulary, members, logged, cut
        self.model = local = local_model(model)
        self.machine = Machine(local)
        self.abstraction = Abstraction(self.machine, module, cluster, code)
        self.state = self.abstraction.state
        self.network = Network(model)
        self.nodes = {role.name: members.of(role.name) for role in model.roles}
        self.sorts = {declaration.sort: declaration for declaration in local.sorts}
        self.handlers: dict[str, dict[Event, list[Handler]]] = {r: {} for r in self.nodes}
        types = Types(module)
        for action in local.actions:
            if (trigger := event_of(action)) is not None:
                event = vocabulary.event(action.role, *trigger)
                handler = Handler(local, module, types, action)
                self.handlers[action.role].setdefault(event, []).append(handler)
        for event in vocabulary.events:  # a message without a handler still leaves its link
            for role in event.roles if event.kind == "receive" else ():
                self.handlers[role].setdefault(event, [])
        self.stops = {a.role for a in model.actions if a.trigger == Crashed(stops=True)}
        self.phases = {s.holder: s for s in local.symbols if s.kind == "phase"}
        self._add_ordered(module, ordered)
        for own in lines.values():
            for line in own:
                self._convert(line)
        self.order, self.blocked = causal_order(vocabulary, members, lines, logged, cut)
        self.lines: dict[NodeId, list[Line]] = {node: [] for node in members.roles}
        for position, line in enumerate(self.order):
            line.position = position
            self.lines[line.node].append(line)
        self.values = Values(local, self.abstraction, self.order)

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
                        continue  # `_convert` reports it, with its line

    def _convert(self, line: Line) -> None:
        columns, fields = self.abstraction.columns, list[Any]()
        for layout, value in zip(line.event.layouts, line.fields, strict=True):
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
        line.fields = tuple(fields)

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
