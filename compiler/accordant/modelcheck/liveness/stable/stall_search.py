"""The search for a stall among the states of the second phase (see `phases`).

A *node* is a narrowed state (see `gaps`) in which a row of the claim is pending. A stall is

- a quiet node in which nothing has to happen;
- a fair cycle of deliveries, in which no time passes; or
- a fair cycle of *rounds* that the delays allow (see `zones`). A round leads from one quiet node to
  the next: a timeout or a request, and all the deliveries that follow.

Calls of public operations can come between any two steps. One in a quiet node is like a request.

Any execution can come before the network is stable, so every node is reachable with any times of
its timers. Only the cycle has to be feasible, and zones are needed only where there is a cycle
without them.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache, cached_property
from itertools import product
from typing import Final, NamedTuple

from accordant.deadline import Deadline
from accordant.model.clocks import TimerLayout
from accordant.modelcheck.liveness.fairness import CHOICES, FULL, Event
from accordant.modelcheck.liveness.graphs import (
    NODE,
    Edge,
    Graph,
    Instance,
    Kind,
    events_where,
    fair_part,
    fair_parts,
    loop,
)
from accordant.modelcheck.liveness.stable import zones
from accordant.modelcheck.liveness.stable.gaps import Gaps, Narrowing
from accordant.modelcheck.liveness.stable.phases import CROWDED, ENTRY, QUIET
from accordant.modelcheck.liveness.stable.zones import Delay, Zone
from accordant.native import TooLarge

_BOUND: Final = -1
"""The target of a move that enters a window, or of a round that the instance cuts short."""


class Move(NamedTuple):
    """A `step` of the instance, and the `narrowings` from its end to the node `target`."""

    target: int
    step: Edge
    narrowings: tuple[Narrowing, ...]


class Round(NamedTuple):
    """The `moves` that an `event` causes. `fired` and `kept`: see `zones.after`.

    `is_disturbed`: whether a public operation is called after the first move.
    """

    target: int
    event: int
    fired: int
    kept: tuple[int, ...]
    kind: Kind
    is_disturbed: bool
    moves: tuple[Move, ...]


@dataclass(frozen=True, slots=True)
class Stall:
    """From the state `entry`, the `stem` leads to a `cycle`, in which these `timers` are armed."""

    entry: int
    stem: Sequence[Move]
    cycle: Sequence[Move]
    timers: Collection[TimerLayout] = ()


@dataclass
class _Numbering:
    """A graph whose kinds are numbered as they occur."""

    graph: Graph
    kinds: dict[Kind, int] = field(default_factory=dict)
    can: list[int] = field(default_factory=list)
    targets: list[list[int]] = field(default_factory=list)
    by: list[list[int]] = field(default_factory=list)

    def add(self, can: int, edges: Sequence[tuple[int, Kind]]) -> None:
        self.can.append(can)
        self.targets.append([target for target, _ in edges])
        self.by.append([self.kinds.setdefault(kind, len(self.kinds)) for _, kind in edges])

    def finished(self) -> Graph:
        own = self.graph
        return Graph(own.awaited, list(self.kinds), self.can, self.targets, self.by, own.finite)


def _places(graph: Graph, cycle: Sequence[Edge]) -> Iterator[tuple[int, int]]:
    """Yield the source of each step of a cycle, and which of its edges the step is."""
    return ((source, list(graph.steps(source)).index((to, by))) for source, to, by in cycle)


class StallSearch:
    """The nodes for one row, as far as the instance is expanded.

    `comes`: whether the goal is reached from them. `timers`: those that keep their delays.
    `limit`: the most nodes, with or without zones. Beyond it `TooLarge` is raised, except that
    further nodes of an incomplete instance are left out. `tuned`: a timer whose delay is
    a setting, if a race excludes a cycle in which it runs. The faster timer may be able to win only
    with some values. `renewals`: for each such action, what becomes of the events that it renames
    (see `new_values`).
    """

    def __init__(
        self,
        instance: Instance,
        entries: Sequence[int],
        row: int,
        gaps: Gaps,
        timers: Mapping[Event, TimerLayout],
        limit: int,
        deadline: Deadline,
        renewals: Mapping[int, Mapping[int, int]] = {},
    ) -> None:
        self._renewals = renewals
        self._renamed_events = cache(self._events_above)
        self._instance, self._limit, self._deadline = instance, limit, deadline
        space, labels = instance.space, instance.labels
        self._kinds, self._awaited = space.graph.kinds, labels.awaited
        self._is_quiet, entry = (instance.rows_of(e.symbol("can")) for e in (QUIET, ENTRY))
        self._fails = 1 << labels.events  # awaited where a lasting goal holds, taken where not
        self._timers: dict[int, tuple[Event, tuple[int, ...], TimerLayout]] = {}
        for event, timer in timers.items():
            cells = instance.layout.cells.get(event.symbol("can"))
            for places in product(*map(range, cells.sizes)) if cells else ():
                assert cells is not None
                self._timers[1 << cells.bit(places) - labels.first] = event, places, timer
        self._timed = sum(self._timers)
        model = instance.asked.model
        public = tuple(f" {one.name}" for one in model.actions if model.is_public_call(one))
        calls = (event for event in instance.asked.events if event.name.endswith(public))
        self._public_events = sum(instance.rows_of(event.symbol("can")) for event in calls)
        self._is_public = [bool(kind.took & self._public_events) for kind in self._kinds]
        self._clocks = cache(lambda can: tuple(bit for bit in self._timers if bit & can))
        self._narrowed_timer = cache(self._timer_after)
        marks, expanded, narrowed = space.marks, len(space.marks), cache(gaps.narrowed)
        self._nodes = [
            (state, 0)
            for state in entries
            if marks[state].before >> row & 1
            if labels.always or not marks[state].after >> row & 1
        ]
        self.roots, self.comes = len(self._nodes), False
        self.tuned: TimerLayout | None = None
        self._can, self._missing = list[int](), list[int]()
        self._moves: list[list[Move]] = []
        self._parents: list[tuple[int, Move] | None] = [None] * self.roots
        numbers = {node: number for number, node in enumerate(self._nodes)}
        for number, (state, windows) in enumerate(self._nodes):
            deadline.check(NODE)
            mark, moves = marks[state], []
            self._can.append(mark.can | self._fails * (mark.after >> row & 1))
            self._missing.append(mark.can & ~mark.here & ~self._is_quiet & ~entry)
            for target, kind in space.graph.steps(state):
                if not self._kinds[kind].lasts or target >= expanded:
                    continue
                if marks[target].after >> row & 1:
                    self.comes = True
                    if not labels.always:
                        continue
                if (found := narrowed(target, windows)) is None:
                    moves.append(Move(_BOUND, (state, target, kind), ()))
                    continue
                if len(numbers) >= limit and found[:2] not in numbers:
                    if space.complete:
                        raise TooLarge(f"more than {limit:,} states once the network is stable")
                    continue
                to = numbers.setdefault(found[:2], len(self._nodes))
                moves.append(Move(to, (state, target, kind), found[2]))
                if to == len(self._nodes):
                    self._nodes.append(found[:2])
                    self._parents.append((number, moves[-1]))
            self._moves.append(moves)
        self._quiet = [node for node, can in enumerate(self._can) if can & self._is_quiet]
        self.comes |= any(self._can[node] & self._fails for node in self._quiet)

    def _stall(
        self, node: int, cycle: Sequence[Move], timers: Collection[TimerLayout] = ()
    ) -> Stall:
        stem = []
        while (parent := self._parents[node]) is not None:
            node = parent[0]
            stem.append(parent[1])
        return Stall(self._nodes[node][0], stem[::-1], cycle, timers)

    def standstill(self) -> Stall | None:
        """Return a stall in which nothing has to happen."""
        idle = (n for n in self._quiet if not self._can[n] & (self._awaited | self._fails))
        return next((self._stall(node, ()) for node in idle), None)

    def is_blocked(self) -> bool:
        """Whether messages are in flight somewhere of which none can be taken or ignored.

        That takes an `assume`. No timer fires there, so what would follow is not searched.
        """
        explained = self._is_quiet | self._awaited | self._instance.rows_of(CROWDED.symbol("can"))
        return not all(can & explained for can in self._can)

    def exchange(self) -> Stall | None:
        """Return a stall in which messages are exchanged for ever."""
        moving, finite = self._fails << 1, self._instance.labels.finite
        found = _Numbering(Graph(self._awaited | self._fails | moving, finite=finite))
        kinds = [
            Kind(kind.took if is_public else kind.took | moving, kind.sent & finite)
            for kind, is_public in zip(self._kinds, self._is_public, strict=True)
        ]
        for can, moves in zip(self._can, self._moves, strict=True):
            self._deadline.check(NODE)
            edges = []
            for move in moves:
                kind = kinds[move.step[2]]
                if move.narrowings:
                    kind = Kind(kind.took, kind.sent | self._excused(move))
                edges.append((move.target, kind))
            found.add(can | moving, edges)
        graph = found.finished()
        busy = [node for node, can in enumerate(self._can) if not can & self._is_quiet]
        if (part := fair_part(graph, busy, graph.can)) is None:
            return None
        cycle = loop(graph, part, first := min(part.states), graph.can)
        return self._stall(first, [self._moves[node][n] for node, n in _places(graph, cycle)])

    # --- rounds ----------------------------------------------------------------------------------

    def _armed(self, node: int) -> tuple[int, ...]:
        """Return the timers with delays that are armed in a quiet node, in order."""
        return self._clocks(self._can[node] & self._timed)

    def _timer_after(self, bit: int, narrowing: Narrowing) -> int:
        event, places, _ = self._timers[bit]
        lower = tuple(map(narrowing.shift.down, event.columns, places))
        return next(other for other, own in self._timers.items() if own[:2] == (event, lower))

    def _events_above(self, narrowing: Narrowing) -> int:
        return events_where(self._instance, narrowing.shift.is_moved)

    def _excused(self, move: Move) -> int:
        """Return the fair questions that are new ones after a move, since their values are."""
        found = 0
        for narrowing in move.narrowings:
            found |= self._renamed_events(narrowing)
        return found & self._instance.labels.finite

    def _ends(self, first: Move, armed: tuple[int, ...]) -> Iterator[Round]:
        """Yield the rounds that begin with a move from a node in which these timers are armed."""
        event, watched, fails = self._kinds[first.step[2]].took, self._watched, self._failing
        renamed = self._renewals.get(self._kinds[first.step[2]].action)
        if renamed is not None:  # it is no event, and the timers keep running under new names
            event = 0
            armed = tuple(renamed.get(bit, bit) for bit in armed)
        fired = next((n for n, bit in enumerate(armed, 1) if bit & event), 0)
        waiting: list[tuple[Sequence[Move], tuple[Move, ...], tuple[int, ...], int, int, bool]]
        waiting, seen = [((first,), (), armed, 0, 0, False)], set[object]()
        for moves, path, running, has_taken, has_sent, was_disturbed in waiting:
            for move in moves:
                node, kept, taken = move.target, running, (*path, move)
                disturbed = was_disturbed or (bool(path) and self._is_public[move.step[2]])
                took, sent = watched[move.step[2]]
                if renamed is None and (ended := (took | sent) & self._timed):
                    kept = tuple(bit * (not bit & ended) for bit in kept)
                for narrowing in move.narrowings:
                    kept = tuple(bit and self._narrowed_timer(bit, narrowing) for bit in kept)
                took, sent = took | has_taken | fails[node], sent | has_sent | self._excused(move)
                if (key := (node, kept, took, sent, disturbed)) in seen:
                    continue
                seen.add(key)
                if node != _BOUND and self._can[node] & self._is_quiet:
                    later = self._armed(node)
                    numbers = tuple(kept.index(bit) + 1 if bit in kept else 0 for bit in later)
                    sent |= sum(bit for bit in later if bit not in kept)
                    yield Round(node, event, fired, numbers, Kind(took, sent), disturbed, taken)
                    continue
                if node == _BOUND or self._missing[node]:
                    only_public = node != _BOUND and not self._missing[node] & ~self._public_events
                    kind = Kind(took, sent)
                    yield Round(_BOUND, event, fired, (), kind, disturbed or only_public, taken)
                if node != _BOUND:
                    waiting.append((self._moves[node], taken, kept, took, sent, disturbed))

    @cached_property
    def _watched(self) -> list[tuple[int, int]]:
        """By kind, the events that it takes and sends, apart from deliveries."""
        events = self._instance.labels.finite
        for node in self._quiet:
            events |= self._can[node] & self._awaited
        return [(kind.took & events, kind.sent & events) for kind in self._kinds]

    @cached_property
    def _failing(self) -> list[int]:
        """By node, the event of passing it without a goal that has to last; `_BOUND` is last."""
        fails = self._fails * self._instance.labels.always
        return [*(fails & ~can for can in self._can), 0]

    @cached_property
    def _rounds(self) -> dict[int, list[Round]]:
        found = {}
        for node in self._quiet:
            self._deadline.check(NODE)
            armed = self._armed(node)
            rounds = (one for move in self._moves[node] for one in self._ends(move, armed))
            found[node] = list({one[:-1]: one for one in reversed(list(rounds))}.values())
        return found

    @cached_property
    def _cycles(self) -> list[Collection[int]]:
        """The sets of quiet nodes that have a fair cycle if timers can fire at any time."""
        found = _Numbering(Graph(self._awaited | self._fails, finite=self._instance.labels.finite))
        for node, can in enumerate(self._can):
            found.add(can, [(one.target, one.kind) for one in self._rounds.get(node, ())])
        graph = found.finished()
        return sorted((part.states for part in fair_parts(graph, self._quiet, graph.can)), key=min)

    def _is_renewal(self, one: Round) -> bool:
        return self._kinds[one.moves[0].step[2]].action in self._renewals

    def _delays(self, node: int, changed: Mapping[TimerLayout, Delay]) -> tuple[Delay, ...]:
        timers = (self._timers[bit][2] for bit in self._armed(node))
        return tuple(changed.get(timer, timer.delay) for timer in timers)

    def livelock(self, changed: Mapping[TimerLayout, Delay] = {}) -> Stall | None:
        """Return a stall in which time passes; some timers may have `changed` delays."""
        found = (self._feasible(nodes, changed) for nodes in self._cycles)
        return next(filter(None, found), None)

    def _feasible(
        self, nodes: Collection[int], changed: Mapping[TimerLayout, Delay]
    ) -> Stall | None:
        """Search some quiet nodes for a fair cycle that the delays allow."""
        delays = {node: self._delays(node, changed) for node in nodes}
        inside = {n: [one for one in self._rounds[n] if one.target in nodes] for n in nodes}
        timed = [(node, zones.anytime(delays[node])) for node in sorted(nodes)]
        numbers = {pair: number for number, pair in enumerate(timed)}
        edges: list[list[tuple[int, Round]]] = []
        for node, zone in timed:
            self._deadline.check(NODE)
            if len(timed) > self._limit:
                if not self._instance.space.complete:
                    return None
                raise TooLarge(f"more than {self._limit:,} states with the times of timers")
            edges.append([])
            for one in inside[node]:
                low = delays[node][one.fired - 1][0] if one.fired else 0
                if later := zones.after(zone, one.fired, low, one.kept, delays[one.target]):
                    edges[-1].append((numbers.setdefault((one.target, later), len(timed)), one))
                    if len(numbers) > len(timed):
                        timed.append((one.target, later))

        def faster(node: int, timer: int) -> list[int]:
            """Return the timers that are faster than one whose own delay is random."""
            if timer and self._timers[self._armed(node)[timer - 1]][2].is_random:
                return zones.faster(delays[node], timer)
            return []

        def graph_with(races: Mapping[tuple[int, int], int]) -> Graph:
            """Return the graph in which races, given by a node and a fast timer, are events.

            Slower timers take such an event, and it is finite. The fast one sends it, and so does
            a request that comes in its place or restarts it.
            """
            finite = self._instance.labels.finite | sum(races.values())
            found = _Numbering(Graph(self._awaited | self._fails, finite=finite))

            @cache
            def marked(node: int, fired: int, kind: Kind, is_renewal: bool) -> Kind:
                if is_renewal:
                    return kind
                lost = sum(races.get((node, n), 0) for n in faster(node, fired))
                if fired:
                    return Kind(kind.took | lost, kind.sent | races.get((node, fired), 0))
                interrupted = (
                    bit
                    for (where, fast), bit in races.items()
                    if where == node or self._armed(where)[fast - 1] & kind.sent
                )
                return Kind(kind.took, kind.sent | sum(interrupted))

            for (node, _), own in zip(timed, edges, strict=True):
                kinds = [(to, marked(node, r.fired, r.kind, self._is_renewal(r))) for to, r in own]
                found.add(self._can[node], kinds)
            return found.finished()

        graph = graph_with({})
        recurring = [
            n for part in fair_parts(graph, range(len(timed)), graph.can) for n in part.states
        ]
        races = dict.fromkeys(
            (node, fast)
            for node, zone in map(timed.__getitem__, recurring)
            for slow in range(len(zone))
            for fast in faster(node, slow)
            if zones.can_win(zone, fast, delays[node])
        )
        if races:
            graph = graph_with({race: self._fails << n for n, race in enumerate(races, 1)})
        if (part := fair_part(graph, recurring, graph.can)) is None:
            if self.tuned is None:
                running = (self._timers[b][2] for n in recurring for b in self._armed(timed[n][0]))
                self.tuned = next((timer for timer in running if timer.tuned), None)
            return None
        first = min(part.states, key=lambda n: (timed[n][0], -sum(map(sum, timed[n][1]))))
        cycle = [edges[n][at][1] for n, at in _places(graph, loop(graph, part, first, graph.can))]
        armed = (self._timers[bit][2] for one in cycle for bit in self._armed(one.target))
        moves = [move for one in cycle for move in one.moves]
        return self._stall(timed[first][0], moves, dict.fromkeys(armed))

    # --- the bounds of the instance --------------------------------------------------------------

    def lacking(self, optional: bool, changed: Mapping[TimerLayout, Delay]) -> int | None:
        """Return the events that the instance lacks where a stable execution first needs one.

        None if there is no such execution, and 0 if it enters a window. Without `optional`, it
        takes only steps that fairness requires. Some timers may have `changed` delays.
        """
        entering = any(move.target == _BOUND for moves in self._moves for move in moves)
        if not entering and not any(self._missing):
            return None
        instance, known = self._instance, dict[int, list[Zone]]()
        parts = (e for e in instance.asked.events if e == FULL or e.name.startswith(CHOICES))
        required = self._awaited | sum(instance.rows_of(event.symbol("can")) for event in parts)
        allowed = (-1 if optional else required) & ~instance.labels.finite
        ignored = 0 if optional else self._public_events
        busy, waiting = dict.fromkeys(range(self.roots)), list[tuple[int, Zone]]()
        for node in (order := list(busy)):  # the deliveries before the first quiet node
            if self._can[node] & self._is_quiet:
                waiting.append((node, zones.anytime(self._delays(node, changed))))
                continue
            missing = self._missing[node] & ~ignored
            moves = [m for m in self._moves[node] if optional or not self._is_public[m.step[2]]]
            if missing or any(move.target == _BOUND for move in moves):
                return missing
            new = dict.fromkeys(move.target for move in moves if move.target not in busy)
            order += new
            busy |= new
        for node, zone in waiting:
            self._deadline.check(NODE)
            if any(zones.includes(other, zone) for other in known.setdefault(node, [])):
                continue
            known[node].append(zone)
            own = zip(self._armed(node), self._delays(node, changed), zone[1:], strict=True)
            possible = allowed & ~sum(bit for bit, (low, _), row in own if row[0] < low)
            if self._missing[node] & possible:
                return self._missing[node]
            rounds = (one for one in self._rounds[node] if optional or not one.is_disturbed)
            for one in (one for one in rounds if one.event & possible):
                if one.target == _BOUND:
                    last = one.moves[-1].target
                    return 0 if last == _BOUND else self._missing[last] & ~ignored
                low = self._delays(node, changed)[one.fired - 1][0] if one.fired else 0
                later = zones.after(
                    zone, one.fired, low, one.kept, self._delays(one.target, changed)
                )
                waiting += [(one.target, later)] if later else []
        return None
