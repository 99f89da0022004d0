"""What can happen next in a state of the search, by rising cost.

A cost says how unlikely a move is. It only orders the search: `Moves.of` yields every move that
can matter, or else adds a reason to `bounds`.

Only the node of the first unexplained line has to move, and the nodes whose messages it may be
waiting for, transitively. That is a stubborn set: steps of different nodes commute, and a step of
any other node cannot enable one of theirs. A move that changes nothing, and that no execution is
better off without, is the only move of its state.
"""

import heapq
from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain, islice
from math import inf
from operator import itemgetter
from typing import Any, NamedTuple

from accordant_runtime.contract import NodeId

from accordant.conformance.logs.counters import Counters
from accordant.conformance.logs.events import EFFECTS, MISSING, Event, Line
from accordant.conformance.logs.handlers import Handler, Input
from accordant.conformance.logs.network import Packet, Ranked, atoms
from accordant.conformance.logs.system import System
from accordant.conformance.logs.unsynced import Unsynced
from accordant.conformance.logs.values import Anonymous, Context, product
from accordant.conformance.logs.variables import assignment
from accordant.finite.domains import Row
from accordant.finite.steps import Change
from accordant.model.layout import Leaf, symbols_in
from accordant.model.sorts import SetSort
from accordant.model.system import Effect
from accordant.model.term import Sort, Symbol, Var

_HIDDEN = {"start": 0.1, "restart": 0.1, "receive": 1, "request": 1.5, "timeout": 2.5, "crash": 4}
"""The cost of a hidden step that cannot produce its node's next line."""

_PHASES = {"start": "Fresh", "restart": "Down"}
"""The phase in which a node has an event, unless that is `Up`."""

_GRANTED = 0.5
"""The cost of receiving a message that no step has sent."""

AHEAD = 1.5
"""The cost of explaining a line of another node first."""


class Due(NamedTuple):
    """An effect of a node's last step that its next lines can show, or if `required`, must.

    `receivers` has an entry for each copy, and `copies` is how many lines can still follow.
    """

    event: Event
    fields: Row
    receivers: tuple[Any, ...]
    copies: int
    required: bool

    def fits(self, line: Line) -> bool:
        """Whether a line can stand for one of the copies."""
        return (
            line.event is self.event
            and (line.peer is None or line.peer in self.receivers)
            and line.matches(self.fields)
        )


class Move(NamedTuple):
    """An attempt to extend an execution. Without a `handler`, the event changes no variable.

    `line` is the line of the trigger, or of the `due` effect at that index. `packet` leaves the
    network. If there are `ignorers`, the move is possible only if all of them can be disabled. A
    `granted` message is received or sent although no step of the execution sends it. A move with a
    `guess` only gives that unknown variable a value.
    """

    node: NodeId
    event: Event
    line: Line | None = None
    handler: Handler | None = None
    known: Mapping[Var, Any] = {}
    packet: Packet | None = None
    due: int | None = None
    ignorers: Sequence[tuple[Handler, Mapping[Var, Any]]] = ()
    granted: tuple[Packet, ...] = ()
    guess: str | None = None


@dataclass
class Trail:
    """What an execution has that the log does not show: hidden steps, losses and assumptions."""

    inferred: Counter[str] = field(default_factory=Counter)
    lost: list[str] = field(default_factory=list)
    assumed: list[str] = field(default_factory=list)


@dataclass(slots=True, eq=False)
class State:
    """The end of an execution, stored as the difference from its `parent`.

    `cursors` count each node's explained lines, `done` is their sum, and `level` is the position of
    the first unexplained line. `key` identifies the variables and the network, and each of `keys`
    the variables of one node; `anonymous` are the
    facts about them that hold an anonymous value. `picked` has the highest hidden ordered values.
    `unsynced` has the steps that the next crash of a node will undo. The `unknown` variables, each
    with its node, still have the value from before the log, which nothing has depended on.

    `arguments` are those of the last step. `returned` messages are in flight again, and `note` is
    for the report: `lost` or `assumed`, with a text. `facts` are those that changed the `key`.

    A state with a `past` stands for steps that were dropped, and has no `move`; see `forgetting`.
    """

    parent: State | None
    move: Move | None
    cursors: tuple[int, ...]
    dues: tuple[tuple[Due, ...], ...]
    keys: tuple[int, ...]
    depth: int = 0
    done: int = 0
    level: int = 0
    key: int = 0
    anonymous: frozenset[Any] = frozenset()
    picked: Mapping[Sort, Any] = field(default_factory=dict)
    change: Mapping[Symbol, Change] = field(default_factory=dict)
    undo: Mapping[Symbol, Change] = field(default_factory=dict)
    sent: Sequence[Packet] = ()
    unsynced: Mapping[NodeId, tuple[Unsynced, ...]] = field(default_factory=dict)
    unknown: frozenset[tuple[NodeId, str]] = frozenset()
    arguments: Mapping[Var, Any] = field(default_factory=dict)
    returned: Sequence[Packet] = ()
    note: tuple[str, str] | None = None
    taken: Sequence[Packet] = ()
    facts: Sequence[Hashable] = ()
    past: Trail | None = None

    def lacks(self, node: NodeId, names: Iterable[str]) -> str | None:
        """Return one of these variables that is unknown."""
        if not self.unknown:
            return None
        return min((name for name in names if (node, name) in self.unknown), default=None)


type Stream = Iterator[tuple[float, Move | None]]
"""None stands for moves of at least that cost, which are computed when the search gets there."""


def _merged(streams: Sequence[Stream]) -> Stream:
    return streams[0] if len(streams) == 1 else heapq.merge(*streams, key=itemgetter(0))


class Moves:
    """The moves of a system. The system must be in the given state whenever a stream resumes.

    With `alone`, only that node moves, and other nodes may send it anything at any time. From a
    `trusted` line on, any line may receive its message, and that line's node any hidden one.
    """

    def __init__(
        self,
        system: System,
        alone: NodeId | None = None,
        trusted: Line | None = None,
    ) -> None:
        self.system = system
        self.alone = alone
        self._trusted = trusted
        self.counters = Counters(system)
        self.awaited: dict[Hashable, list[tuple[Event, list[NodeId]]]] = {}
        self.bounds: dict[str, None] = {}
        self.index = {node: index for index, node in enumerate(system.members.roles)}
        self.order = system.order if alone is None else system.lines[alone]
        self._lengths = {node: len(lines) for node, lines in system.lines.items()}
        self._preconditions: dict[tuple[Handler, tuple[Var, ...]], Callable[..., Any]] = {}
        self._byzantine = {layout.role.name for layout in system.model.byzantine}
        self._hidden: dict[tuple[NodeId, bool], list[tuple[Event, list[NodeId]]]] = {}

    def next_line(self, state: State, node: NodeId, ahead: int = 0) -> Line | None:
        """Return a node's first unexplained line, or one after it."""
        lines, at = self.system.lines[node], state.cursors[self.index[node]] + ahead
        return lines[at] if at < self._lengths[node] else None

    def next_event(self, state: State, node: NodeId, ahead: int = 0) -> Line | None:
        """Return what `next_line` does, but pass over lines that only state variables."""
        while (line := self.next_line(state, node, ahead)) is not None and not line.acts:
            ahead += 1
        return line

    def differences(self, line: Line) -> dict[str, dict[Symbol, Change]]:
        """Return for each variable that is not as a line states it the change that makes it so."""
        now, stated = self.system.state.structure, self.system.stated(line)
        changes = {name: assignment(now, line.node, rows) for name, rows in stated.items()}
        return {name: change for name, change in changes.items() if change}

    def silent(self, state: State, node: NodeId) -> bool:
        """Whether the node's log was cut before this point, so that it shows nothing more."""
        return node in self.system.cut and self.next_line(state, node) is None

    def hidden(self, state: State, node: NodeId) -> list[tuple[Event, list[NodeId]]]:
        """Return the triggers that the node does not log; for a message, with its senders."""
        system, silent = self.system, self.silent(state, node)
        if (node, silent) not in self._hidden:
            role, found = system.members.roles[node], []
            for event in self._influential(node):
                peers: Sequence[Any] = system.senders(event) if event.kind == "receive" else [None]
                peers = [peer for peer in peers if silent or not system.logged(node, event, peer)]
                if peers and not (event.kind == "crash" and role in system.stops):
                    found.append((event, peers))
            self._hidden[node, silent] = found
        return self._hidden[node, silent]

    def _useful(self, state: State, node: NodeId) -> list[tuple[Event, list[NodeId]]]:
        """Return the hidden triggers, with only the senders whose messages may matter now."""
        system, index, hidden = self.system, self.index[node], self.hidden(state, node)
        if system.phase(node) != "Up":
            return hidden
        if (key := (node, state.keys[index], state.cursors[index])) not in self.awaited:
            found, line = [], self.next_line(state, node)
            for event, peers in hidden:
                own = system.handlers[system.members.roles[node]][event]
                unknown = any(state.lacks(node, handler.needs) for handler in own)
                if event.kind == "receive" and not (unknown or system.network.order(event.name)):
                    useful = self.counters.useful
                    peers = [
                        n
                        for n in peers
                        if n == node or any(True for h in own for _ in useful(h, node, n, line))
                    ]
                found += [(event, peers)] if peers else []
            self.awaited[key] = found
        return self.awaited[key]

    def _influential(self, node: NodeId) -> list[Event]:
        """Return the node's triggers whose steps can affect a line, directly or through variables.

        A step of any other trigger can be deleted from an execution, so it is never tried.
        """
        system = self.system
        handlers = system.handlers[system.members.roles[node]]
        shown = system.logged.others[node] | system.logged.optional[node]
        layouts = system.variables[system.members.roles[node]]
        names = system.stated_names[node]
        stated = {symbol for name in names for symbol in symbols_in(layouts[name].stored)}

        def visible(effect: tuple[str, str]) -> bool:
            return effect[0] == "send" or system.vocabulary.event("", *effect) in shown

        found = {
            event
            for event, own in handlers.items()
            if event in shown
            or event.kind not in ("request", "timeout")
            or any(visible(effect) for handler in own for effect in handler.emits)
        }
        while True:
            read = {s for event in found for handler in handlers[event] for s in handler.reads}
            read |= stated
            more = {e for e, own in handlers.items() if any(h.action.changed & read for h in own)}
            if more <= found:
                return [event for event in handlers if event in found]
            found |= more

    def of(self, state: State) -> Stream:
        """Yield the moves of a state."""
        target = self.order[state.level]
        if (forced := self._forced(state, target.node)) is not None:
            yield from forced
            return
        direct = self._direct(state, target.node, 0)
        for first in direct:  # usually one of these succeeds, and the rest is never computed
            if first[0] > 0:
                direct = chain([first], direct)
                break
            yield first
        streams = [direct]
        for node in self._relevant(state, target.node):
            if node != target.node:
                if (forced := self._forced(state, node)) is not None:
                    yield from forced
                    return
                streams.append(self._direct(state, node, AHEAD))
            streams += self.hidden_steps(state, node)
        yield from _merged(streams)

    def _forced(self, state: State, node: NodeId) -> Stream | None:
        """Return moves of a node that any execution can make first.

        These explain a line without a step, if no step could explain it instead; or they start or
        recover a node that is not up, if no line can show that.
        """
        system, phase = self.system, self.system.phase(node)
        role, line = system.members.roles[node], self.next_line(state, node)
        if line is not None and self._settled(state, line):
            return self._direct(state, node, 0)
        if phase == "Up" or (line is not None and not line.acts):
            return None
        event = system.vocabulary.event(role, "start" if phase == "Fresh" else "restart")
        handlers = system.handlers[role].get(event, [])
        effects = (system.vocabulary.event(role, *e) for h in handlers for e in h.emits)
        shown = system.logged.others[node] | system.logged.itself[node]
        shown |= system.logged.optional[node]
        if not handlers or event in shown or not shown.isdisjoint(effects):
            return None
        if phase == "Down" and line is not None and line.event.kind == "crash":
            return None
        return _merged([self._steps(state, Move(node, event, None, h), 0, None) for h in handlers])

    def _settled(self, state: State, line: Line) -> bool:
        """Whether a line is true now, so that hidden steps can as well come after it."""
        system, dues = self.system, state.dues[self.index[line.node]]
        if line.acts and (line.rank or line not in system.leftover):  # later ones may be of a step
            if not any(due.fits(line) for due in dues):
                return False
            own = system.handlers[system.members.roles[line.node]]
            others = (h for event, _ in self.hidden(state, line.node) for h in own[event])
            effect = line.event.kind, line.event.name
            if not any(due.required for due in dues) and any(effect in h.emits for h in others):
                return False
        stated = line.variables
        return not stated or not (state.lacks(line.node, stated) or self.differences(line))

    def _relevant(self, state: State, first: NodeId) -> list[NodeId]:
        system, found = self.system, [first]
        for node in found if self.alone is None else ():
            line, useful = self.next_line(state, node), list[tuple[Event, list[NodeId]]]()
            if system.phase(node) != "Up" or any(d.required for d in state.dues[self.index[node]]):
                line = None  # no message enables a move of this node
            elif not self._waits(state, node):
                useful = self._useful(state, node)
            senders = [n for event, ns in useful if event.kind == "receive" for n in ns]
            if line is not None and line.event.kind == "receive":
                peers = [n for n in system.senders(line.event) if line.peer in (None, n)]
                exact = MISSING not in line.fields
                packets = (Packet(line.event.name, peer, node, line.fields) for peer in peers)
                senders += [
                    p.sender for p in packets if not (exact and system.network.available(p))
                ]
            found += [sender for sender in dict.fromkeys(senders) if sender not in found]
            role = system.members.roles[node]
            if node in system.members.assumed:
                self.bounds[f"one node of {role} was assumed; give their number with --nodes"] = (
                    None
                )
            if role in self._byzantine and not system.lines[node]:
                self.bounds[f"{node}, which has no log, was assumed not to be Byzantine"] = None
        return found

    def _direct(self, state: State, node: NodeId, cost: float) -> Stream:
        """Yield the moves that explain the node's next line without a hidden step."""
        system, line = self.system, self.next_line(state, node)
        if line is None or system.impossible(line):
            return
        event, dues = line.event, state.dues[self.index[node]]
        if not line.acts or (line in system.leftover and not dues):
            yield cost, Move(node, event, line, granted=self._leftover(line))
            return
        if event.kind in EFFECTS:
            fitting = [index for index, due in enumerate(dues) if due.fits(line)]
            yield from ((cost, Move(node, event, line, due=index)) for index in fitting)
            return
        role, up = system.members.roles[node], system.phase(node) == "Up"
        if any(due.required for due in dues):
            return
        move = Move(node, event, line)
        if event.kind in ("start", "restart", "crash"):
            handlers = system.handlers[role].get(event, [])
            if event.kind == "crash" and node in state.unsynced:
                handlers = []  # see `Search._roll_back`
            if not handlers or (up and event.kind != "crash") or (not up and event.kind == "crash"):
                yield cost, move
            for handler in handlers:
                yield from self._steps(state, move._replace(handler=handler), cost, None)
        elif up and event.kind == "receive":
            senders = [n for n in system.senders(event) if line.peer in (None, n)]
            outside = [n for n in senders if self.alone not in (None, n)]
            inside = [n for n in senders if n not in outside]
            streams = [self._trigger(state, move, cost, line.fields, n) for n in outside]
            for sender in inside:
                packet = Packet(event.name, sender, node, line.fields)
                old = system.early(line) and sender in system.running
                trusted = self._trusts(line) and not system.network.available(packet)
                if trusted or (old and system.network.admits_older(packet)):
                    granted = move._replace(granted=(packet,))
                    streams.append(
                        self._trigger(state, granted, cost + _GRANTED, line.fields, sender)
                    )
            streams.append(
                self._deliveries(state, move, cost, system.network.matching(line, inside))
            )
            yield from _merged(streams)
        elif up:
            yield from self._trigger(state, move, cost, line.fields, None)

    def _trusts(self, line: Line | None) -> bool:
        return bool(self._trusted and line and line.position >= self._trusted.position)

    def _waits(self, state: State, node: NodeId) -> bool:
        """Whether a node must show a line before it takes a hidden step.

        Steps before the first line of a running node count as before the log.
        """
        index = self.index[node]
        first = not state.cursors[index] and node in self.system.running and self.system.lines[node]
        return bool(first) or any(due.required for due in state.dues[index])

    def _leftover(self, line: Line) -> tuple[Packet, ...]:
        """Return the messages of a line whose step began before the log."""
        if line.event.kind != "send":
            return ()
        if MISSING in line.fields and self.alone is None:
            self.bounds[f"{line.source} lacks fields of a message from before the log"] = None
        receivers = (n for n in self.system.senders(line.event) if line.peer in (None, n))
        return tuple(Packet(line.event.name, line.node, n, line.fields) for n in receivers)

    def hidden_steps(self, state: State, node: NodeId, guided: bool = True) -> list[Stream]:
        """Return the steps whose trigger is hidden; if not `guided`, whatever the next line is."""
        system, line = self.system, self.next_line(state, node)
        if self._waits(state, node) or not (useful := self._useful(state, node)):
            return []
        target, line = self.order[state.level], self.next_event(state, node) or line
        hints: list[Any] = []
        wanted = None if line is None else (line.event.kind, line.event.name)
        streams, phase = [], system.phase(node)
        for event, peers in useful:
            if phase != _PHASES.get(event.kind, "Up"):
                continue
            handlers = system.handlers[system.members.roles[node]][event]
            cost = 0.3 if any(wanted in h.emits for h in handlers) else _HIDDEN[event.kind]
            move, fields = Move(node, event), (MISSING,) * len(event.layouts)
            outside = [n for n in peers if n is None or self.alone not in (None, n)]
            if event.kind == "receive" and not system.network.order(event.name):
                streams += [
                    self._listed(state, move._replace(handler=h), cost, n, guided)
                    for n in outside
                    for h in handlers
                ]
            else:
                streams += [self._trigger(state, move, cost, fields, n, guided) for n in outside]
            if self._trusted is not None and node == self._trusted.node and self._trusts(line):
                streams += [
                    self._trigger(state, move, cost + 2, fields, n)
                    for n in peers
                    if n not in (None, node)
                ]
            if inside := [n for n in peers if n not in outside]:
                hints = hints or list(
                    islice(atoms((line.fields if line else (), target.fields)), 8)
                )
                packets = system.network.inbox(node, event.name, inside, hints)
                streams.append(self._deliveries(state, move, cost, packets, guided))
        return streams

    def _listed(
        self, state: State, move: Move, cost: float, sender: NodeId, guided: bool
    ) -> Stream:
        """Yield a handler's steps for any message of a sender; without samples if possible."""
        handler, node = move.handler, move.node
        assert handler is not None
        assert handler.sender is not None
        if handler.sender.sort.name != self.system.members.roles[sender]:
            return
        if name := state.lacks(node, handler.needs):
            yield cost, move._replace(guess=name)
            return
        for known in self.counters.useful(handler, node, sender, self.next_line(state, node)):
            given = known or {handler.action.node: node, handler.sender: sender}
            steps = self._steps(state, move, cost, dict(given), guided)
            if known is None:
                yield from steps
                return
            yield from ((cost, step) for _, step in steps)

    def _deliveries(
        self,
        state: State,
        move: Move,
        cost: float,
        packets: Ranked,
        guided: bool = True,
    ) -> Stream:
        """Merge the moves of each message, without looking at a message before its turn."""
        heap: list[tuple[float, int, Move | None, Stream]] = []
        for number, (extra, packet) in enumerate(chain(packets, [(inf, None)])):
            while heap and heap[0][0] <= cost + extra:
                least, order, first, rest = heapq.heappop(heap)
                yield least, first
                if (following := next(rest, None)) is not None:
                    heapq.heappush(heap, (following[0], order, following[1], rest))
            if packet is not None:
                taken = move._replace(packet=packet)
                rest = self._trigger(
                    state, taken, cost + extra, packet.fields, packet.sender, guided
                )
                heapq.heappush(heap, (cost + extra, number, None, rest))
            elif extra < inf:
                yield cost + extra, None

    def _trigger(
        self,
        state: State,
        move: Move,
        cost: float,
        fields: Row,
        sender: NodeId | None,
        guided: bool = True,
    ) -> Stream:
        """Yield the ways to handle or ignore an event, some of whose `fields` may be missing."""
        system = self.system
        handlers = [
            (handler, self.bound(handler, move.node, fields, sender))
            for handler in system.handlers[system.members.roles[move.node]].get(move.event, ())
            if handler.sender is None
            or handler.sender.sort.name == system.members.roles[sender or ""]
        ]
        streams = [
            self._steps(state, move._replace(handler=handler), cost, known, guided)
            for handler, known in handlers
        ]
        if move.line is not None or (move.packet and system.network.order(move.packet.name)):
            streams.append(self._ignored(state, move, cost, handlers))
        after = self.next_event(state, move.node, 1)
        if move.line is not None and after is not None and after.event.kind == "crash":
            # The node may have crashed between writing the line and finishing the step.
            streams.append(iter([(cost + 1, move._replace(packet=None))]))
        return _merged(streams)

    def bound(
        self, handler: Handler, node: NodeId, fields: Row, sender: NodeId | None
    ) -> dict[Var, Any]:
        """Return the parameters that an event determines."""
        system = self.system
        known: dict[Var, Any] = {handler.action.node: node}
        if handler.sender is not None:
            known[handler.sender] = sender
        value: Any
        for parameter, value in zip(handler.fields, fields, strict=True):
            variables = parameter.variables
            if value is MISSING:
                continue
            if parameter.present is not None:
                known[parameter.present] = bool(value)
                blank = (system.abstraction.some_element(v.sort) for v in variables)
                value = next(iter(value), blank)
            elif isinstance(value, frozenset):
                sort = variables[0].sort
                if isinstance(system.sorts[sort], SetSort):
                    if value not in system.state.members[sort]:
                        system.state.grow(sort, value)
                    value = (value,)
            known.update(zip(variables, value, strict=True))
        return known

    def _ignored(
        self,
        state: State,
        move: Move,
        cost: float,
        handlers: Sequence[tuple[Handler, dict[Var, Any]]],
    ) -> Stream:
        """Yield the move in which no handler takes the event, for each value of missing fields."""
        yield cost, None  # what follows is rarely needed
        if not handlers:
            yield cost, move
            return
        first, given = handlers[0]
        missing = [
            index
            for index, one in enumerate(first.trigger_inputs)
            if one.variables[0] not in given
            and any(h.trigger_inputs[index] in h.inputs for h, _ in handlers)
        ]
        inputs = [first.trigger_inputs[index] for index in missing]
        for extra, row in self._candidates(state, move, inputs):
            ignorers = []
            for handler, known in handlers:
                variables = [
                    v for index in missing for v in handler.trigger_inputs[index].variables
                ]
                ignorers.append((handler, known | dict(zip(variables, row, strict=True))))
            yield cost + extra, move._replace(ignorers=ignorers)

    def can_ignore(self, state: State, move: Move) -> bool:
        """Whether for some answers of the application, no handler accepts an event."""
        machine, now = self.system.machine, self.system.state.structure
        for handler, known in move.ignorers:
            variables = [v for one in handler.answers for v in one.variables]
            answers = self._candidates(state, move, handler.answers)
            given = ({**known, **dict(zip(variables, row, strict=True))} for _, row in answers)
            if all(
                any(True for taker in handler.takers for _ in machine.enabled(taker, now, one))
                for one in given
            ):
                return False
        return True

    def _steps(
        self,
        state: State,
        move: Move,
        cost: float,
        given: dict[Var, Any] | None,
        guided: bool = True,
    ) -> Stream:
        """Yield a handler's step for each choice of the inputs that are not `given`."""
        handler, system = move.handler, self.system
        assert handler is not None
        known = given or {handler.action.node: move.node}
        inputs = [one for one in handler.inputs if one.variables[0] not in known]
        if guided and not self.silent(state, move.node):
            shown = {id(e): self._line_of(state, move, handler, e) for e in handler.certain}
            if False in shown.values() and move.line is None:
                line = self.next_line(state, move.node)
                if line is None or (line.event.kind, line.event.name) not in handler.emits:
                    return
            for one in [one for one in inputs if len(one.variables) == 1]:
                logged = [
                    (copy.position, copy.fields[index][column])
                    for effect, index, column in handler.copies.get(one.variables[0], ())
                    if isinstance(copy := shown[id(effect)], Line)
                    and copy.fields[index] is not MISSING
                ]
                if logged:
                    known = known | {one.variables[0]: min(logged, key=itemgetter(0))[1]}
                    inputs.remove(one)
            if inputs and False in shown.values():
                # The step lacks a line whatever its inputs are; a few suffice to find where.
                guided = False
        inputs = [
            i
            for i in inputs
            if not (isinstance(i.shape, Leaf) and i.variables[0] in handler.stored)
        ]
        if not inputs:
            yield cost, move._replace(known=known)
            return
        key = (handler, tuple(known))
        if key not in self._preconditions:
            self._preconditions[key] = system.machine.compile(handler.precondition(known), key[1])
        unknown = state.lacks(move.node, handler.tests)
        if unknown or self._preconditions[key](system.state.structure, *known.values()):
            variables = [v for one in inputs for v in one.variables]
            rows = self._candidates(state, move, inputs, guided)
            for extra, row in rows if guided else islice(rows, 12):
                chosen = known | dict(zip(variables, row, strict=True))
                yield cost + extra, move._replace(known=chosen)

    def _line_of(self, state: State, move: Move, handler: Handler, effect: Effect) -> Line | bool:
        """Return the first line that shows an effect which every step of the handler has.

        False: the log should have one, and does not. True: it need not have one.
        """
        system, node = self.system, move.node
        event = system.vocabulary.event("", effect.kind, effect.name)
        to = effect.receiver
        if to is not None:
            role = (to if isinstance(to, Sort) else to.sort).name
            to_others = isinstance(to, Sort) and len(system.nodes[role]) > 1
            to_itself = role == system.members.roles[node] and not to_others
            if to_itself and not system.logged(node, event, node):
                return True
        if not system.logged(node, event):
            return True
        ahead = 0 if move.line is None else 1
        while (line := self.next_line(state, node, ahead)) is not None:
            if line.event is event:
                return line
            if line.acts and (line.event.kind, line.event.name) not in handler.emits:
                break
            ahead += 1
        return ahead > 0 and (line is None or line.event.kind == "crash")

    def _candidates(
        self, state: State, move: Move, inputs: Sequence[Input], complete: bool = True
    ) -> Iterator[tuple[float, Row]]:
        values = self.system.values
        for sort in (sort for one in inputs for sort in values.sampled(one.shape) if complete):
            name = sort.name.removesuffix(" value")
            self.bounds[f"only some values of {name} were tried in `{move.event}`"] = None
        context = self.context(state, move.node, sum(len(one.variables) for one in inputs))
        return product([values.rows(one.shape, context) for one in inputs])

    def context(self, state: State, node: NodeId, inputs: int) -> Context:
        """Return what the candidates for some inputs of a node depend on."""
        held = frozenset(a for a in atoms(state.anonymous) if isinstance(a, Anonymous))
        return Context(self.order[state.level].position, node, held, state.picked, inputs)
