"""The search for an execution that explains every line.

Lines are explained in causal order. A state that gets further than its parent starts an *episode*:
a cheapest-first search for the hidden steps that explain the next line. Earlier episodes wait. As
the furthest one gets expensive they are resumed, the nearest first, so that earlier choices are
revised. A log that conforms thus costs a roughly constant amount of work per line.

There is one mutable state of the system. The search moves it through the tree of executions by
undoing and redoing steps, so no step copies the variables of a node. States are compared by the
exclusive or of a random 128-bit number for each fact in which they differ from the initial state.
"""

from __future__ import annotations

import heapq
from collections import Counter, defaultdict
from collections.abc import Hashable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from itertools import count
from math import ceil, log2
from random import Random
from typing import Any

from accordant_runtime.contract import NodeId

from accordant.conformance.logs.events import Event, Line
from accordant.conformance.logs.handlers import Handler
from accordant.conformance.logs.moves import AHEAD, Due, Move, Moves, State, Stream
from accordant.conformance.logs.network import Packet, atoms
from accordant.conformance.logs.system import System
from accordant.conformance.logs.values import Anonymous
from accordant.finite.integers import OTHER
from accordant.model.sorts import OrderedSort
from accordant.model.term import Var

_KEPT = 12
"""How many of the furthest states are kept, to explain a failure."""


_NEAR = 32
"""Episodes within so many lines of the furthest one are likely to be resumed."""

_OTHER_NODE = 2
"""The extra cost of revising a choice that was made for another node's line."""


@dataclass(slots=True)
class _Episode:
    """`queue` has states with their remaining moves, by the cost of the next one.

    `offset` is the cost of the revisions that lead to the episode.
    """

    level: int
    queue: list[tuple[float, int, float, State, Stream | None, Move | None]]
    offset: float = 0


class Search:
    """One search. `furthest` are states that explain the most lines, and `work` counts attempts."""

    def __init__(self, system: System, alone: NodeId | None = None) -> None:
        self.system = system
        self.moves = Moves(system, alone)
        nodes = len(system.members.roles)
        self.root = self._at = State(None, None, (0,) * nodes, ((),) * nodes)
        self.furthest = [self.root]
        self.work = 0
        self.stalled = 0  # the work since `furthest` last got further
        self._ranks = {id(x): rank for own in system.lines.values() for rank, x in enumerate(own)}
        self._seen: set[Hashable] = {(0, self.root.cursors, self.root.dues)}
        self._numbers: dict[Hashable, int] = {}
        self._anonymous: set[Hashable] = set()
        self._random = Random(0)
        self._serial = count()
        self._episodes: dict[int, list[_Episode]] = defaultdict(list)  # by level
        self._active: list[tuple[float, int, int, _Episode]] = []
        self._waiting = -1  # the episodes up to this level are not active
        self._paid: dict[int, float] = {}  # what the first explanation of each line cost
        self._begin(self.root, 0)

    @property
    def level(self) -> int:
        """How many lines, from the first, some execution explains."""
        return self.furthest[0].level

    @property
    def line(self) -> Line | None:
        """The first line that is not explained; None if all are."""
        return self.moves.order[self.level] if self.level < len(self.moves.order) else None

    @property
    def exhausted(self) -> bool:
        """Whether there is no move left to try."""
        return not self._active and self._waiting < 0

    def run(self, attempts: int) -> None:
        """Continue until all lines are explained, no move is left, or `attempts` are made."""
        end, total = self.work + attempts, len(self.moves.order)
        while not self.exhausted and self.work < end and self.level < total:
            top, order = self.level, self.moves.order
            offset = 1.5 * log2(1 + top - self._waiting)
            if self._waiting >= 0 and (not self._active or offset <= self._active[0][0]):
                offset += _OTHER_NODE * (order[self._waiting].node != order[top].node)
                episodes = self._episodes[self._waiting]
                episodes[:] = [episode for episode in episodes if episode.queue]
                for episode in episodes:
                    episode.offset = offset
                    self._activate(episode)
                self._waiting -= 1
                continue
            episode = heapq.heappop(self._active)[-1]
            reached = self._advance(episode)
            if self.level > top:
                self._active, self._waiting = [], self.level - 1
                for level in range(top, self.level):
                    self._release(level - _NEAR)
                for state, _ in reached:
                    self._begin(state, 0)
                continue
            self._activate(episode)
            for state, cost in reached:
                self._begin(state, self._priority(episode, cost))

    def _priority(self, episode: _Episode, cost: float) -> float:
        """Count only the cost above that of the line's first explanation, within limits."""
        return episode.offset + max(0, cost - min(3, self._paid.get(episode.level, 0)))

    def _activate(self, episode: _Episode) -> None:
        if episode.queue:
            priority = self._priority(episode, episode.queue[0][0])
            if self.level - episode.level > _NEAR:
                # Moving between distant states is slow, so those of similar cost go in one sweep.
                priority = 4 * ceil(priority / 4)
            heapq.heappush(self._active, (priority, -episode.level, -next(self._serial), episode))

    def _release(self, level: int) -> None:
        """Free the half-used streams of old episodes. If they are resumed, they start over."""
        for episode in self._episodes.get(level, ()):
            episode.queue = sorted(
                (base, serial, base, state, None, None)
                for _, serial, base, state, _, _ in episode.queue
            )

    def _begin(self, state: State, offset: float) -> None:
        if state.level < len(self.moves.order):
            episode = _Episode(state.level, [(0, 0, 0, state, None, None)], offset)
            self._episodes[state.level].append(episode)
            if state.level > self._waiting:
                self._activate(episode)

    def _advance(self, episode: _Episode) -> list[tuple[State, float]]:
        """Try the cheapest moves of an episode, and return the states that got further."""
        queue, reached = episode.queue, []
        cost, serial, base, state, stream, move = heapq.heappop(queue)
        self.goto(state)
        stream, limit = stream or self.moves.of(state), cost + 0.25
        for _ in range(50):
            if move is not None:
                self.work += 1
                self.stalled += 1
                children, move = list(self._children(state, move)), None
                for child in reversed(children):
                    if child.level > state.level:
                        self._paid.setdefault(state.level, cost)
                        reached.append((child, cost))
                        continue
                    # Getting ahead in another node's log is progress too, so its cost starts over.
                    own = (
                        AHEAD + log2(child.done - child.level) if child.done > state.done else cost
                    )
                    entry = (own, next(self._serial), own, child, None, None)
                    heapq.heappush(queue, entry)
                if reached:
                    break
            if (following := next(stream, None)) is None:
                return reached
            cost, move = base + following[0], following[1]
            if cost > limit:
                break
        heapq.heappush(queue, (cost, serial, base, state, stream, move))
        return reached

    def goto(self, target: State) -> None:
        """Put the system into a state."""
        live, network = self.system.state, self.system.network
        here, there, redo = self._at, target, []
        self.stalled += abs(here.depth - there.depth) // 8  # a long way takes time too
        while here is not there:
            if here.depth >= there.depth:
                assert here.parent is not None
                assert here.move is not None
                live.move(here.undo)
                for packet in reversed(here.sent):
                    network.unsend(packet)
                if here.move.packet is not None:
                    network.undeliver(here.move.packet)
                here = here.parent
            else:
                assert there.parent is not None
                redo.append(there)
                there = there.parent
        for state in reversed(redo):
            assert state.move is not None
            live.move(state.change)
            if state.move.packet is not None:
                network.deliver(state.move.packet)
            for packet in state.sent:
                network.send(packet)
        self._at = target

    def effects(
        self, state: State, node: NodeId, handler: Handler, arguments: Mapping[Var, Any]
    ) -> tuple[list[Packet], tuple[Due, ...]]:
        """Return the messages of a step, and those of its effects that the node logs.

        Each output needs a line. A message needs one for at least one of its receivers: a copy that
        a program does not send is like one that is lost.
        """
        system, action = self.system, handler.action
        values = tuple([arguments[parameter] for parameter in action.parameters])
        sent: list[Packet] = []
        groups: dict[tuple[Event, Any], list[Any]] = {}
        receiver: Any
        for compiled in system.machine.effects(action):
            event = system.vocabulary.event("", compiled.effect.kind, compiled.effect.name)
            for fields, receiver in compiled(system.state.structure, values):
                groups.setdefault((event, fields), []).append(receiver)
                if receiver is not None and self.moves.alone in (None, receiver):
                    sent.append(Packet(event.name, node, receiver, fields))
        dues: list[Due] = []
        for (event, fields), receivers in () if self.moves.silent(state, node) else groups.items():
            required = any(system.logged(node, event, receiver) for receiver in receivers)
            if event.kind == "output":
                dues += [Due(event, fields, (), 1, True)] * len(receivers) * required
            elif required or system.logged(node, event):
                dues.append(Due(event, fields, tuple(receivers), len(receivers), required))
        return sent, tuple(dues)

    def _children(self, state: State, move: Move) -> Iterator[State]:
        """Yield the new states that a move leads to."""
        system, moves, handler = self.system, self.moves, move.handler
        if handler is None:
            dues: tuple[Due, ...] = ()
            if move.due is not None and move.line is not None:
                dues = _shown(state.dues[moves.index[move.node]], move.due, move.line)
            if moves.can_ignore(state, move):
                yield from self._child(state, move, move.line is not None, dues, {}, [], {})
            return
        now, line = system.state.structure, moves.next_line(state, move.node)
        for arguments in list(system.machine.enabled(handler.action, now, move.known)):
            sent, dues = self.effects(state, move.node, handler, arguments)
            ways = [(move.line is not None, dues)]
            if move.line is None:  # the step shows in the next line, or in none
                fitting = [i for i, due in enumerate(dues) if line is not None and due.fits(line)]
                ways = [(True, _shown(dues, index, line)) for index in fitting if line is not None]
                ways += [] if any(due.required for due in dues) else [(False, ())]
            if ways:
                change = system.machine.changes(handler.action, now, arguments)
                for explains, left in ways:
                    yield from self._child(state, move, explains, left, change, sent, arguments)

    def _child(
        self,
        state: State,
        move: Move,
        explains: bool,
        dues: tuple[Due, ...],
        change: Any,
        sent: list[Packet],
        arguments: Mapping[Var, Any],
    ) -> Iterator[State]:
        system, index = self.system, self.moves.index[move.node]
        following = self.moves.next_line(state, move.node, explains)
        if following is None or following.event.kind == "crash":
            dues = ()  # the node stopped before it wrote them
        elif not any(due.required or due.fits(following) for due in dues):
            dues = ()
        undo = system.state.inverse(change)
        facts = list(self._facts(move, change, undo, sent))
        key, anonymous = state.key, state.anonymous
        for fact in facts:
            if (number := self._numbers.get(fact)) is None:
                number = self._numbers[fact] = self._random.getrandbits(128)
                if system.values.anonymous and any(type(a) is Anonymous for a in atoms(fact)):
                    self._anonymous.add(fact)
            key ^= number
            if self._anonymous and fact in self._anonymous:
                anonymous ^= {fact}
        cursors = (
            *state.cursors[:index],
            state.cursors[index] + explains,
            *state.cursors[index + 1 :],
        )
        all_dues = (*state.dues[:index], dues, *state.dues[index + 1 :])
        if (key, cursors, all_dues) in self._seen:
            return
        self._seen.add((key, cursors, all_dues))
        level, order = state.level, self.moves.order
        while level < len(order):
            if self._ranks[id(order[level])] >= cursors[self.moves.index[order[level].node]]:
                break
            level += 1
        picked = state.picked
        for variable in move.handler.action.fresh if move.handler else ():
            if isinstance(system.sorts[variable.sort], OrderedSort):
                # This also extends the carrier of a counter, so that the next step can count on.
                value: Any = system.abstraction.element(variable.sort, arguments[variable])
                picked = {**picked, variable.sort: max(value, picked.get(variable.sort, value))}
        child = State(
            state,
            move,
            cursors,
            all_dues,
            state.depth + 1,
            state.done + explains,
            level,
            key,
            anonymous,
            picked,
            change,
            undo,
            sent,
        )
        if level > self.level:
            self.furthest, self.stalled = [child], 0
        elif level == self.level and len(self.furthest) < _KEPT:
            self.furthest.append(child)
        yield child

    def _facts(self, move: Move, change: Any, undo: Any, sent: list[Packet]) -> Iterator[Hashable]:
        """Yield the facts that a step adds or removes."""
        for symbol, one in change.items():
            for row in (*one.gained, *one.lost):
                yield symbol.name, row
            for row, value in one.put.items():
                yield symbol.name, row, value
                yield symbol.name, row, undo[symbol].put[row]
                if OTHER in row:  # a new default hides which other rows differ: never merge it
                    yield next(self._serial)
        network = self.system.network
        if move.packet is not None:
            yield from network.deliver(move.packet)
        for packet in sent:
            yield from network.send(packet)
        for packet in reversed(sent):
            network.unsend(packet)
        if move.packet is not None:
            network.undeliver(move.packet)


def _shown(dues: tuple[Due, ...], index: int, line: Line) -> tuple[Due, ...]:
    """Return what is due after a line has shown one copy of an effect."""
    due, receivers = dues[index], list(dues[index].receivers)
    if line.peer is not None:
        receivers.remove(line.peer)
    left = Due(due.event, due.fields, tuple(receivers), due.copies - 1, False)
    return (*dues[:index], *([left] if left.copies else []), *dues[index + 1 :])


def path(state: State) -> Iterable[Move]:
    """Yield the moves that lead to a state, the last one first."""
    while state.parent is not None and state.move is not None:
        yield state.move
        state = state.parent


def hidden_steps(state: State) -> Counter[str]:
    """Count the steps of an execution whose trigger has no line."""
    return Counter(str(move.event) for move in path(state) if move.line is None)
