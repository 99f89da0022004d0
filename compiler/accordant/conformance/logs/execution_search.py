"""The search for an execution that explains every line.

Lines are explained in causal order. A state that gets further than its parent starts an *episode*:
a cheapest-first search for the hidden steps that explain the next line. Earlier episodes wait. As
the furthest one gets expensive they are resumed, the nearest first, so that earlier choices are
revised. A log that conforms thus costs a roughly constant amount of work per line.

There is one mutable state of the system. The search moves it through the tree of executions by
undoing and redoing steps, so no step copies the variables of a node. States are compared by the
exclusive or of a random 128-bit number for each fact in which they differ from the initial state.
"""

import heapq
from collections import defaultdict
from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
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
from accordant.conformance.logs.unsynced import Changes, Unsynced, rolled_back
from accordant.conformance.logs.values import Anonymous
from accordant.conformance.logs.variables import assignment, candidates
from accordant.finite.domains import OTHER
from accordant.model.sorts import OrderedSort
from accordant.model.term import Var

_KEPT = 12
"""How many of the furthest states are kept, to explain a failure."""


_NEAR = 32
"""Episodes within so many lines of the furthest one are likely to be resumed."""

_OTHER_NODE = 2
"""The extra cost of revising a choice that was made for another node's line."""

_LOST = 3

_ASSUMPTION = Event("assumption")


@dataclass(slots=True)
class _Episode:
    """`queue` has states with their remaining moves, by the cost of the next one.

    `offset` is the cost of the revisions that lead to the episode.
    """

    level: int
    queue: list[tuple[float, int, float, State, Stream | None, Move | None]]
    offset: float = 0


@dataclass(slots=True)
class _Step:
    """What a move does. It explains `line`, and the variables in `known` cease to be unknown."""

    move: Move
    line: Line | None
    dues: tuple[Due, ...] = ()
    change: Changes = field(default_factory=dict)
    sent: Sequence[Packet] = ()
    arguments: Mapping[Var, Any] = field(default_factory=dict)
    known: frozenset[tuple[NodeId, str]] = frozenset()
    returned: Sequence[Packet] = ()
    note: tuple[str, str] | None = None


class Search:
    """One search. `furthest` are states that explain the most lines, and `work` counts attempts.

    `reach` is the most lines of each node that any state explains. `mismatch` is a line whose
    variables are not those after a change in a state. See `Moves` for the arguments.

    No state before the line at `floor` has moves left. If the search `forgot` some that had, it is
    not exhaustive.
    """

    def __init__(
        self,
        system: System,
        alone: NodeId | None = None,
        trusted: Line | None = None,
    ) -> None:
        self.system = system
        self.moves = Moves(system, alone, trusted)
        self.total = len(self.moves.order)
        self.forgot = False
        self.work = 0
        self.stalled = 0  # the work since `furthest` last got further
        self.reach = dict.fromkeys(system.members.roles, 0)
        self.mismatch: tuple[Line, State, Changes] | None = None
        self.unstated: str | None = None  # the last bound that is due to an unknown variable
        self._random = Random(0)
        self._serial = count()
        roles = system.members.roles
        zeros = (0,) * len(roles)
        unknown = frozenset(
            (n, name) for n in system.running for name in system.variables[roles[n]]
        )
        self._at = State(None, None, zeros, ((),) * len(roles), zeros, unknown=unknown)
        self.start_at(self._at)

    def start_at(self, root: State) -> None:
        """Forget all states, and search only for executions that continue this one."""
        self._move_root(root)
        self.furthest, self.floor, self.mismatch = [root], root.level, None
        self._seen: dict[Hashable, int] = {(root.key, root.cursors, root.dues): root.level}
        self._numbers: dict[Hashable, int] = {}
        self._anonymous: set[Hashable] = set()
        self._episodes: dict[int, list[_Episode]] = defaultdict(list)  # by level
        self._active: list[tuple[float, int, int, _Episode]] = []
        self._waiting = root.level - 1  # the episodes up to this level are not active
        self._paid: dict[int, float] = {}  # what the first explanation of each line cost
        self._begin(root, 0)

    def _move_root(self, root: State) -> None:
        self.goto(root)
        self.root, root.parent, root.move = root, None, None
        self.moves.awaited.clear()
        self.system.network.shorten(sum(map(len, root.unsynced.values())))

    def exhaust(self, level: int, each: int, attempts: int) -> bool:
        """Try all moves that are left before a line. Return False if that takes too many attempts.

        `each` is the limit for one episode. The order is depth first, which keeps `goto` short.
        """
        end, stalled, self._waiting = self.work + attempts, self.stalled, self.total
        stack = [e for at in range(self.floor, level) for e in self._episodes.get(at, ())]
        while stack and not self.moves.bounds:
            episode, limit, more = stack[-1], min(end, self.work + each), list[_Episode]()
            while episode.queue and self.work < limit:
                for state, _ in self._advance(episode):
                    self._begin(state, 0)
                    more += self._episodes[state.level][-1:] if state.level < level else []
            if episode.queue:
                break
            stack[-1:] = more
        self._active, self._waiting, self.stalled = [], self.level, stalled
        return not stack

    def waiting(self, level: int) -> Iterator[State]:
        """Yield the states from a line on that the search may return to."""
        yield from self.furthest
        if self.mismatch is not None and self.mismatch[1].level >= level:
            yield self.mismatch[1]
        for at, episodes in self._episodes.items():
            yield from (entry[3] for e in episodes if at >= level for entry in e.queue)

    def drop_before(self, level: int, root: State, facts: Collection[Hashable]) -> None:
        """Drop what is known about exhausted lines. The remaining states differ in these facts.

        Any other fact gets a new number if it comes up again. Equal keys still mean equal states.
        """
        self._move_root(root)
        for at in range(self.floor, level):
            self._episodes.pop(at, None)
            self._paid.pop(at, None)
        if self.mismatch is not None and self.mismatch[1].level < level:
            self.mismatch = None
        self.floor = level
        self._seen = {key: at for key, at in self._seen.items() if at >= level}
        self._numbers = {fact: x for fact, x in self._numbers.items() if fact in facts}
        self._anonymous.intersection_update(facts)

    @property
    def level(self) -> int:
        """How many lines, from the first, some execution explains."""
        return self.furthest[0].level

    @property
    def line(self) -> Line | None:
        """The first line that is not explained; None if all are."""
        return self.moves.order[self.level] if self.level < self.total else None

    @property
    def exhausted(self) -> bool:
        """Whether there is no move left to try."""
        return not self._active and self._waiting < self.floor

    def run(self, attempts: int) -> None:
        """Continue until all lines are explained, no move is left, or `attempts` are made."""
        end, total = self.work + attempts, self.total
        while not self.exhausted and self.work < end and self.level < total:
            top, order = self.level, self.moves.order
            offset = 1.5 * log2(1 + top - self._waiting)
            if self._waiting >= self.floor and (not self._active or offset <= self._active[0][0]):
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
        if state.level < self.total:
            cost = _surcharge(state)
            episode = _Episode(state.level, [(cost, 0, cost, state, None, None)], offset)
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
                for rank, child in reversed(list(enumerate(children))):
                    if child.level > state.level:
                        self._paid.setdefault(state.level, cost)
                        reached.append((child, cost))
                        continue
                    # Getting ahead in another node's log is progress too, so its cost starts over.
                    own = (
                        AHEAD + log2(child.done - child.level) if child.done > state.done else cost
                    )
                    own += _surcharge(child) + (log2(1 + rank) / 2 if child.note else 0)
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
                live.move(here.undo)
                for packet in reversed(here.sent):
                    network.unsend(packet)
                for packet in here.taken:
                    network.undeliver(packet)
                for packet in here.returned:
                    network.deliver(packet)
                here = here.parent
            else:
                assert there.parent is not None
                redo.append(there)
                there = there.parent
        for state in reversed(redo):
            live.move(state.change)
            for packet in state.returned:
                network.undeliver(packet)
            for packet in state.taken:
                network.deliver(packet)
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
        system = self.system
        sent: list[Packet] = []
        groups: dict[tuple[Event, Any], list[Any]] = {}
        for event, fields, receiver in system.effects(handler, arguments):
            groups.setdefault((event, fields), []).append(receiver)
            if receiver is not None and self.moves.alone in (None, receiver):
                sent.append(Packet(event.name, node, receiver, fields))
        dues: list[Due] = []
        for (event, fields), receivers in () if self.moves.silent(state, node) else groups.items():
            required = any(system.logged(node, event, receiver) for receiver in receivers)
            shown = required or system.logged(node, event) or event in system.logged.optional[node]
            if event.kind == "output":
                dues += [Due(event, fields, (), 1, required)] * len(receivers) * shown
            elif shown:
                dues.append(Due(event, fields, tuple(receivers), len(receivers), required))
        return sent, tuple(dues)

    def _children(self, state: State, move: Move) -> Iterator[State]:
        """Yield the new states that a move leads to."""
        system, moves, handler, node = self.system, self.moves, move.handler, move.node
        tested = [handler] if handler else [one for one, _ in move.ignorers]
        if name := move.guess or state.lacks(node, (name for one in tested for name in one.tests)):
            yield from self._guess(state, node, name)
            return
        line = moves.next_line(state, node)
        if handler is None:
            step = _Step(move, move.line)
            if move.due is not None and move.line is not None:
                step.dues = _shown(state.dues[moves.index[node]], move.due, move.line)
            elif move.line is not None and not move.line.acts:
                step.dues = state.dues[moves.index[node]]
            elif move.line is not None and move.event.kind == "crash" and node in state.unsynced:
                self._roll_back(state, step)
            if moves.can_ignore(state, move):
                yield from self._taken(state, step)
            return
        now = system.state.structure
        for arguments in list(system.machine.enabled(handler.action, now, move.known)):
            if name := state.lacks(node, handler.needs):
                yield from self._guess(state, node, name)
                return
            sent, dues = self.effects(state, node, handler, arguments)
            ways = [(move.line, dues)]
            if move.line is None:  # the step shows in the next line, or in none
                fitting = [i for i, due in enumerate(dues) if line is not None and due.fits(line)]
                ways = [(line, _shown(dues, index, line)) for index in fitting if line is not None]
                ways += [(line, dues)] if dues and line is not None and not line.acts else []
                ways += [] if any(due.required for due in dues) else [(None, ())]
            if ways:
                change = system.machine.changes(handler.action, now, arguments)
                if move.line is None and moves.counters.overshoots(line, change):
                    continue
                own = {(node, name) for name in handler.overwrites} & state.unknown
                for shown, left in ways:
                    step = _Step(move, shown, left, change, sent, arguments, frozenset(own))
                    yield from self._taken(state, step)

    def _guess(self, state: State, node: NodeId, name: str) -> Iterator[State]:
        """Yield a state for each value that an unknown variable may have had before the log."""
        system = self.system
        stored = system.variables[system.members.roles[node]][name].stored
        values, complete = candidates(system.values, stored, self.moves.context(state, node, 1))
        if not complete:
            reason = f"only some values of `{name}` at the start of the log were tried"
            self.unstated = f"{reason}; state it in the first line of {node}"
            self.moves.bounds[self.unstated] = None
        for rows in values:
            change = assignment(system.state.structure, node, rows)
            yield from self._assume(state, node, name, change)

    def _assume(self, state: State, node: NodeId, name: str, change: Changes) -> Iterator[State]:
        step = _Step(Move(node, _ASSUMPTION), None, state.dues[self.moves.index[node]], change)
        step.known, step.note = frozenset([(node, name)]), ("assumed", name)
        return self._child(state, step, None)

    def _roll_back(self, state: State, step: _Step) -> None:
        """Make a crash undo the node's unsynced steps first."""
        system, node = self.system, step.move.node
        lost = state.unsynced[node]
        crashes = system.handlers[system.members.roles[node]].get(step.move.event, [])
        step.change = rolled_back(system.machine, system.state, lost, crashes, node)
        step.returned = [one.packet for one in lost if one.packet is not None]
        known = {(node, name) for handler in crashes for name in handler.overwrites}
        unknown = state.unknown.union(*(one.known for one in lost)) - known
        step.known = state.unknown ^ unknown
        lines = system.lines[node]
        first, last = lines[lost[0].rank].source, lines[state.cursors[self.moves.index[node]] - 1]
        end = str(last.source.line if last.source.file == first.file else last.source)
        step.note = "lost", f"{node}: {first}" + (f" to {end}" if last.source != first else "")

    def _taken(self, state: State, step: _Step) -> Iterator[State]:
        """Yield the state after a step if its line is true of it, also as one that will be lost."""
        system, node, line = self.system, step.move.node, step.line
        if line is not None and line.variables:
            if name := state.lacks(
                node, (n for n in line.variables if (node, n) not in step.known)
            ):
                yield from self._assume(
                    state, node, name, self.moves.differences(line).get(name, {})
                )
                return
            undo = system.state.inverse(step.change)
            system.state.move(step.change)
            differences = self.moves.differences(line)
            system.state.move(undo)
            if differences:
                if line == self.line and (self.mismatch is None or self.mismatch[0] != line):
                    self.mismatch = line, state, step.change
                return
        if node in state.unsynced and step.note is None:
            yield from self._child(state, step, state.unsynced[node])
            return
        yield from self._child(state, step, None)
        if step.note is None and self._losable(state, step):
            yield from self._child(state, step, ())

    def _losable(self, state: State, step: _Step) -> bool:
        """Whether the steps that a crash undoes can begin with this one.

        Unless it writes a durable variable or changes a link that counts messages, it can as well
        count as synced: the crash then leaves the same variables, and more messages in flight.
        """
        system, move = self.system, step.move
        if self.moves.next_line(state, move.node) not in system.losable:
            return False
        packets = [*step.sent, *([move.packet] if move.packet else [])]
        writes = (s for s, one in step.change.items() if one.put or one.gained or one.lost)
        return move.event.kind not in ("start", "crash") and (
            not system.durable.isdisjoint(writes)
            or any(system.network.order(packet.name) for packet in packets)
        )

    def _child(
        self, state: State, step: _Step, unsynced: tuple[Unsynced, ...] | None
    ) -> Iterator[State]:
        """Yield the state after a step if it is new. The step is lost if it follows `unsynced`."""
        system, move, explains, dues = self.system, step.move, step.line is not None, step.dues
        node, index = move.node, self.moves.index[move.node]
        following = self.moves.next_event(state, node, explains)
        if following is None or following.event.kind == "crash":
            # The node stopped before it wrote them. Until then, they keep it from another step.
            stated = self.moves.next_line(state, node, explains) is not following
            dues = dues if stated and any(due.required for due in dues) else ()
        elif not any(due.required or due.fits(following) for due in dues):
            dues = ()
        undo, pending = system.state.inverse(step.change), state.unsynced
        sent = [p for p in move.granted if system.keeps(p, move.event)]
        sent += step.sent if unsynced is None else ()
        facts = [*self._facts(step, undo), *step.known]
        local = len(facts)
        if unsynced is not None:
            # What a crash would restore is part of the state.
            marks = [("unsynced", fact) for fact in facts] + [("unsynced", node)] * (not unsynced)
            marks += [("unsynced", f) for f in self._traffic(move.packet, (), ())]
            own = Unsynced(state.cursors[index], undo, move.packet, step.known, marks)
            pending, facts = {**pending, node: (*unsynced, own)}, facts + marks
        elif step.note is not None and step.note[0] == "lost":
            facts += [mark for one in pending[node] for mark in one.marks]
            pending = {other: steps for other, steps in pending.items() if other != node}
        key, own_key, anonymous = state.key, state.keys[index], state.anonymous
        facts += self._traffic(move.packet, sent, step.returned)
        for at, fact in enumerate(facts):
            if (number := self._numbers.get(fact)) is None:
                ignored = type(fact) is Packet and system.unreceived(fact)
                number = self._numbers[fact] = 0 if ignored else self._random.getrandbits(128)
                if system.values.anonymous and any(type(a) is Anonymous for a in atoms(fact)):
                    self._anonymous.add(fact)
            key ^= number
            own_key ^= number if at < local else 0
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
        self.reach[node] = max(self.reach[node], cursors[index])
        level, order = state.level, self.moves.order
        while explains and level < self.total:
            if (line := order[level]).rank >= cursors[self.moves.index[line.node]]:
                break
            level += 1
        self._seen[key, cursors, all_dues] = level
        picked = state.picked
        for variable in move.handler.action.fresh if move.handler else ():
            if isinstance(system.sorts[variable.sort], OrderedSort):
                # This also extends the carrier of a counter, so that the next step can count on.
                value: Any = system.abstraction.element(variable.sort, step.arguments[variable])
                picked = {**picked, variable.sort: max(value, picked.get(variable.sort, value))}
        child = State(
            state,
            move,
            cursors,
            all_dues,
            (*state.keys[:index], own_key, *state.keys[index + 1 :]),
            state.depth + 1,
            state.done + explains,
            level,
            key,
            anonymous,
            picked,
            step.change,
            undo,
            sent,
            pending,
            state.unknown ^ step.known if step.known else state.unknown,
            step.arguments,
            step.returned,
            step.note,
            () if move.packet is None else (move.packet,),
            facts,
        )
        if level > self.level:
            self.furthest, self.stalled = [child], 0
        elif level == self.level and len(self.furthest) < _KEPT:
            self.furthest.append(child)
        yield child

    def _facts(self, step: _Step, undo: Changes) -> Iterator[Hashable]:
        """Yield the facts about variables that a step adds or removes."""
        for symbol, one in step.change.items():
            for row in (*one.gained, *one.lost):
                yield symbol.name, row
            for row, value in one.put.items():
                yield symbol.name, row, value
                yield symbol.name, row, undo[symbol].put[row]
                if OTHER in row:  # a new default hides which other rows differ: never merge it
                    yield next(self._serial)

    def _traffic(
        self, taken: Packet | None, sent: Sequence[Packet], returned: Sequence[Packet]
    ) -> list[Hashable]:
        """Return the facts about the network that a step adds or removes."""
        network, facts = self.system.network, list[Hashable]()
        for packet in returned:
            network.undeliver(packet)
        for packet in returned:
            facts += network.deliver(packet)
        if taken is not None:
            facts += network.deliver(taken)
        for packet in sent:
            facts += network.send(packet)
        for packet in reversed(sent):
            network.unsend(packet)
        if taken is not None:
            network.undeliver(taken)
        return facts


def _surcharge(state: State) -> float:
    """Return the cost of supposing that the last step is the first one that a crash will undo."""
    return _LOST if state.parent and len(state.unsynced) > len(state.parent.unsynced) else 0


def _shown(dues: tuple[Due, ...], index: int, line: Line) -> tuple[Due, ...]:
    """Return what is due after a line has shown one copy of an effect."""
    due, receivers = dues[index], list(dues[index].receivers)
    if line.peer is not None:
        receivers.remove(line.peer)
    left = Due(due.event, due.fields, tuple(receivers), due.copies - 1, False)
    return (*dues[:index], *([left] if left.copies else []), *dues[index + 1 :])


def path(state: State) -> Iterator[tuple[State, Move]]:
    """Yield the states of an execution with the moves that lead to them, the last one first."""
    while state.parent is not None and state.move is not None:
        yield state, state.move
        state = state.parent
