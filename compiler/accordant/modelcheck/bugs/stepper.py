"""Takes single steps from the points of a search, and checks the claims that they may break.

A point has more than the model's state: the messages that have not arrived yet. The model lets any
message that was ever sent arrive again, but most such steps change nothing.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from operator import eq
from random import Random
from typing import NamedTuple, cast

from accordant.deadline import spend
from accordant.finite.domains import Row, Structure, Value, computed_sorts, is_huge
from accordant.finite.steps import Change, HandlerPriority, changed, machine
from accordant.model.system import Action, Model
from accordant.model.term import Sort, Symbol, Var, size_of, symbols_of
from accordant.modelcheck.bugs.clocks import Clocks
from accordant.modelcheck.bugs.moves import Kind, Move
from accordant.modelcheck.bugs.sparse import CAPACITY, data_symbols, sparse_actions, sparse_start
from accordant.modelcheck.bugs.values import Inputs
from accordant.modelcheck.sizes import drawn_sorts
from accordant.verdict import Step

_CLAIM, _SUBTERM, _SOLUTION, _PRIORITY = 4e-6, 2e-7, 3e-6, 2e-5
"""The work of a claim and of each of its subterms, a guard's solution, and the earlier handlers."""


class Message(NamedTuple):
    """A `row` of the relation `channel`, with its receiver appended. `link`: if that is fifo.

    On a link that may duplicate it, it has no `position`.
    """

    channel: Symbol
    row: Row
    link: tuple[Value, Value] | None
    position: Value


@dataclass(slots=True, eq=False)
class Point:
    """A state, and the step that leads to it from the point `before`.

    `flying`: the messages under way, oldest first. `sent`: those that may arrive again. `disabled`
    and `gated` have a bit for each move that is known to have no step, by its guard or by its
    label. `position`: the next one on links. `faults`: how many the path has.
    `broken`: a claim that the step has violated.
    """

    state: Structure
    flying: tuple[Message, ...] = ()
    sent: tuple[Message, ...] = ()
    disabled: int = 0
    gated: int = 0
    position: int = 0
    faults: int = 0
    before: Point | None = None
    move: Move | None = None
    values: Row = ()
    changes: tuple[Symbol, ...] = ()
    message: Message | None = None
    broken: str | None = None

    def path(self) -> list[Point]:
        """Return the points after the initial one, up to this one."""
        points, point = [], self
        while point.before is not None:
            points.append(point)
            point = point.before
        return points[::-1]


type _Receivers = dict[Sort, list[tuple[Move, tuple[Var, ...], tuple[int, ...]]]]


class Stepper:
    """The steps of one model.

    `moves`: those that need no message; bit n of a mask stands for the n-th. `taken`: the names of
    the actions so far. `outputs`: the names of those that no step has made yet. `work`: not yet
    spent. `data`: what views may show. `deciding`: the variables that code reads. `consumed`: the
    opaque sorts whose values steps use up. `awaits`: the variables that say where tasks wait. Of
    the `channels`, the `pending` ones are those of links, the messages of `resent` ones can arrive
    again, and those of `broadcast` ones name no receiver.
    """

    def __init__(
        self,
        model: Model,
        rng: Random,
        priority: HandlerPriority | None = None,
        observed: Collection[str] = (),
    ) -> None:
        """`observed`: outputs whose fields matter, and whose steps count even without a change."""
        self.model, self._rng, self._observed = model, rng, frozenset(observed)
        self._priority = priority or HandlerPriority(model)
        self._contested = {
            a.name for a in model.actions if self._priority.earlier[a.name] and not a.skips
        }
        rivals = (one for name in self._contested for one in self._priority.earlier[name])
        read = (s for one in rivals for term in one.unfolded(one.guard) for s in symbols_of(term))
        moves = [Move(model, *form) for form in sparse_actions(model, read, observed)]
        self.data = data_symbols(model, (move.action for move in moves))
        self.consumed = {*drawn_sorts(model), model.call_sort}
        self.moves = [move for move in moves if move.kind is not Kind.DELIVERY]
        self.deliveries = [move for move in moves if move.kind is Kind.DELIVERY]
        self._named = {move.origin.name: move for move in moves if move.kind is not Kind.UNARMED}
        hidden = model.hidden_outputs
        self.outputs = dict.fromkeys(o.name for o in model.outputs if o.name not in hidden)
        self.inputs = Inputs(model, rng)
        self.tick = next((move for move in moves if move.kind is Kind.TICK), None)
        self.clocks = None if self.tick is None else Clocks(model, self.tick.origin, rng)
        awaits = {(task.role, task.variables[0]) for task in model.tasks}
        self.awaits = dict.fromkeys(s for s in model.symbols if (s.holder, s.declared) in awaits)
        self.deciding = {s for move in moves for s in move.decides} - self.awaits.keys()
        self.taken: set[str] = set()
        self.work = 0.0
        self._bits = {move: 1 << number for number, move in enumerate(self.moves)}
        self._readers: dict[Symbol, int] = defaultdict(int)
        self._labels: dict[Symbol, dict[Value, int]] = {}
        for move, bit in self._bits.items():
            for symbol in move.reads:
                self._readers[symbol] |= bit
            if (label := move.label) is not None:
                self._labels.setdefault(label[0], defaultdict(int))[label[1]] |= bit
        self.channels: dict[Symbol, _Receivers] = {}
        for move in moves:
            for symbol, columns in move.channels.items():
                handlers = self.channels.setdefault(symbol, {}).setdefault(
                    move.action.node.sort, []
                )
                handlers.append((move, *columns))
        self.pending = {p.symbol: (p, link.order) for link in model.links for p in link.pending}
        histories = (history for message in model.messages for history in message.histories)
        self.broadcast = {h.symbol for h in histories if h.receiver is None}
        self.resent = self.channels.keys() - self.pending
        computed = computed_sorts(model)
        self._growing = {s for s in model.symbols if computed & {*s.arguments, s.result}}
        self._asked: Collection[str] = ()
        self._claims: list[tuple[str, frozenset[Symbol], float]] = []
        self._holds = machine(model).properties

    def watch(self, names: Collection[str]) -> None:
        """Check these claims from now on."""
        self._asked = frozenset(names)
        self._claims = [
            (claim.name, symbols_of(claim.formula), _CLAIM + _SUBTERM * size_of(claim.formula))
            for claim in self.model.properties
            if claim.name in self._asked
        ]

    def spend(self) -> None:
        """Count the work of the steps so far."""
        work, self.work = self.work, 0.0
        spend(work)

    def rivals(self, move: Move) -> Sequence[Action]:
        """Return the earlier handlers that take the event of a move if they accept it."""
        return (
            self._priority.takers[move.origin.name] if move.origin.name in self._contested else ()
        )

    def first(self, start: Structure) -> Point:
        """Return the point of an initial state of the model."""
        point = Point(sparse_start(self.model, start))
        for symbol in self._labels:
            point.gated = self._gated(point.gated, symbol, point.state)
        broken = (name for name, _, _ in self._claims if not self._holds[name](point.state))
        point.broken = next(broken, None)
        return point

    # --- events -------------------------------------------------------------------------------

    def attempt(self, point: Point, move: Move, like: Point | None = None) -> Point | None:
        """Take a random step of a move, or one that is most `like` another, if that changes much.

        Time passes before a timer that is not due.
        """
        if move.kind is Kind.TICK:
            assert self.clocks is not None
            return self._after_tick(point, like.values if like else self.clocks.drawn(point.state))
        if move.deadlines is None:
            return self._step(point, move, (), (), like)
        assert self.clocks is not None
        timers = sorted(point.state.relations[move.deadlines], key=repr)
        if like is not None:
            own = tuple(like.values[move.places[variable]] for variable in move.bound)
            timers = [timer for timer in timers if timer[:-1] == own]
        elif not timers:
            point.disabled |= self._bits[move]
        if not timers:
            return None
        timer = self._rng.choice(timers)
        role, deadline = move.action.node.sort, cast(int, timer[-1])
        if (tick := self.clocks.until(point.state, role, timer[0], deadline)) is not None:
            if move.action.skips and like is None:
                return None  # that is no reason to wait
            if (later := self._after_tick(point, tick)) is None or later.broken:
                return later
            point = later
        return self._step(point, move, move.bound, timer[:-1], like)

    def deliver(self, point: Point, message: Message, like: Point | None = None) -> Point | None:
        """Deliver a message, or the one at the head of its link, if a handler takes it."""
        if message.link is not None:
            queue = [other for other in point.flying if other.link == message.link]
            first = min(cast(int, other.position) for other in queue)
            head = [other for other in queue if other.position == first]
            message = message if message in head else head[0]
        row = message.row
        for role, handlers in self.channels[message.channel].items():
            if row[-1] in point.state.carriers[role]:
                first = self._rng.randrange(len(handlers)) if like is None else 0
                for move, bound, columns in (*handlers[first:], *handlers[:first]):
                    if like is None or move is like.move or message.link is not None:
                        given = tuple([row[column] for column in columns])
                        if after := self._step(point, move, bound, given, like, message):
                            return after
        return None

    def again(self, point: Point, like: Point, newest: bool = False) -> Point | None:
        """Take the step that is most like the one that has led to another point; see again.c."""
        assert like.move is not None
        if (old := like.message) is None:
            return self.attempt(point, like.move, like)
        ends = (old.channel, old.row[0], old.row[-1])
        known = (*point.sent, *point.flying)[::-1] if newest else (*point.flying, *point.sent)
        messages = [one for one in known if (one.channel, one.row[0], one.row[-1]) == ends]
        if not messages:
            return None
        fields = self.pending[old.channel][0].position if old.channel in self.pending else -1
        closest = max(messages, key=lambda one: sum(map(eq, one.row, old.row[:fields])))
        return self.deliver(point, closest, like)

    def follow(self, point: Point, steps: Iterable[Step]) -> Iterator[Point]:
        """Yield the points of an execution that is like some steps, as far as they can be taken."""
        for step in steps:
            if (move := self._named.get(step.action.name)) is None:
                continue
            values = tuple(step.arguments.get(v) for v in move.action.parameters)
            if None in values:
                return
            like = self._like(point, move, values, self.model.positions)
            if (like.message or not move.channels) and (after := self.again(point, like)):
                yield (point := after)

    def take(self, point: Point, move: Move, values: Row) -> Point | None:
        """Take exactly this step, if that is possible."""
        like = self._like(point, move, values)
        if move.kind is Kind.TICK:
            after = self._after_tick(point, values)
        elif like.message is not None or not move.channels:
            bound = move.bound if like.message is None else move.channels[like.message.channel][0]
            given = tuple(values[move.places[variable]] for variable in bound)
            after = self._step(point, move, bound, given, like, like.message)
        else:
            return None
        return after if after is not None and after.values == values else None

    def _like(self, point: Point, move: Move, values: Row, free: Sort | None = None) -> Point:
        """Return a step that is yet to be taken, with its message. `free` values may differ."""
        like = Point(point.state, move=move, values=values)
        for message in (*point.sent, *reversed(point.flying)):
            bound, columns = move.channels.get(message.channel, ((), ()))
            pairs = zip(bound, columns, strict=True)
            if bound and all(
                v.sort == free or values[move.places[v]] == message.row[column]
                for v, column in pairs
            ):
                like.message = message
        return like

    def _after_tick(self, point: Point, values: Row) -> Point | None:
        assert self.tick is not None
        assert self.clocks is not None
        guard, _ = self.tick.guard(self.tick.action.parameters)
        self.work += self.tick.guard_work
        if not guard(point.state, values):
            if (allowed := self.clocks.allowed(point.state)) is None:
                return None
            values = allowed
        return self._after(point, self.tick, values, None)

    # --- one action ---------------------------------------------------------------------------

    def _step(
        self,
        point: Point,
        move: Move,
        bound: tuple[Var, ...],
        given: Row,
        like: Point | None,
        message: Message | None = None,
    ) -> Point | None:
        state = point.state
        like = like if like is not None and like.move is move else None
        for variables, source in move.drawn:
            if like is not None:
                given += tuple(like.values[move.places[variable]] for variable in variables)
            elif isinstance(source, str):
                given += (self.inputs.setting(source),)
            else:
                given += self.inputs.row(source, state)
        if move.positions:
            if point.position + len(move.positions) > CAPACITY:
                return None
            given += tuple(range(point.position, point.position + len(move.positions)))
        guard, order = move.guard(bound)
        rows: Sequence[Row] = guard(state, [given[place] for place in order])
        self.work += move.guard_work + _SOLUTION * len(rows)
        if not rows:
            if not (bound or move.is_random):
                point.disabled |= self._bits[move]
            return None
        if like is not None:
            values = max(rows, key=lambda row: sum(map(eq, row, like.values)))
        else:
            values = self._chosen(move, rows)
        if move.origin.name in self._contested:
            self.taken.add(move.origin.name)
            self.work += _PRIORITY
            if self._priority.take(state, move.origin, dict(zip(move.places, values, strict=True))):
                return None
        return self._after(point, move, values, message)

    def _chosen(self, move: Move, rows: Sequence[Row]) -> Row:
        """Choose among the solutions of a guard, which are in the order of the carriers."""
        chosen = self._rng.choice(rows)
        if move.least and self._rng.random() < 0.9:
            own = chosen[: min(move.least)]
            alike = [row for row in rows if row[: len(own)] == own]
            least = [alike[0][place] for place in move.least]
            return self._rng.choice([r for r in alike if [r[n] for n in move.least] == least])
        return chosen

    def _after(
        self, point: Point, move: Move, values: Row, message: Message | None
    ) -> Point | None:
        """Return the point after a step; None if it only changes nothing or stores a huge value."""
        self.taken.add(move.origin.name)
        self.work += move.step_work
        state, broken = point.state, None
        if not move.outputs.isdisjoint(self.outputs):
            self._note_outputs(move, state, values)
        for name, holds in move.assertions.items():
            if name in self._asked:
                self.work += _CLAIM
                if not holds.function(state, *values):
                    broken = broken or name
        changes = move.updates.changes(state, values, self.resent)
        if not changes and broken is None and move.outputs.isdisjoint(self._observed):
            return None
        for symbol in self._growing.intersection(changes) if broken is None else ():
            if any(map(is_huge, (*changes[symbol].gained, *changes[symbol].put.items()))):
                return None
        state = changed(state, changes)
        after = Point(
            state,
            point.flying,
            point.sent,
            point.disabled,
            point.gated,
            point.position + len(move.positions),
            point.faults + move.is_fault,
            point,
            move,
            values,
            tuple(changes),
            message,
            broken,
        )
        if message is not None:
            after.flying = tuple([other for other in point.flying if other != message])
        for symbol, change in changes.items():
            after.disabled &= ~self._readers[symbol]
            if symbol in self._labels:
                after.gated = self._gated(after.gated, symbol, state)
            elif symbol in self.channels:
                self._transmit(after, symbol, change)
        for name, read, work in self._claims if broken is None else ():
            if not read.isdisjoint(changes):
                self.work += work
                if not self._holds[name].function(state):
                    after.broken = name
                    break
        return after

    def _note_outputs(self, move: Move, state: Structure, values: Row) -> None:
        self.work += _CLAIM
        for name, occurs in move.output_tests:
            if name in self.outputs and occurs.function(state, *values):
                del self.outputs[name]

    def _gated(self, gated: int, symbol: Symbol, state: Structure) -> int:
        present = state.functions[symbol].values()
        for label, bits in self._labels[symbol].items():
            gated = gated & ~bits if label in present else gated | bits
        return gated

    def _transmit(self, point: Point, channel: Symbol, change: Change) -> None:
        """Update the messages of a new point."""
        if change.lost:
            lost = change.lost
            stay = [m for m in point.flying if m.channel != channel or m.row[:-1] not in lost]
            point.flying = tuple(stay)
        if not change.gained:
            return
        new = [*self._messages(point.state, channel, change.gained)]
        if channel in self.resent:
            new = [message for message in new if message not in point.flying]
            point.sent += tuple([message for message in new if message not in point.sent])
        point.flying += tuple(new)

    def _messages(
        self, state: Structure, channel: Symbol, rows: Collection[Row]
    ) -> Iterator[Message]:
        for row in sorted(rows, key=repr) if len(rows) > 1 else rows:
            if channel in self.pending:
                pending, order = self.pending[channel]
                link = (row[0], row[1]) if order == "fifo" else None
                yield Message(channel, (*row, row[1]), link, row[pending.position])
            elif channel in self.broadcast:
                nodes = (n for role in self.channels[channel] for n in state.carriers[role])
                yield from (Message(channel, (*row, node), None, None) for node in nodes)
            else:
                yield Message(channel, (*row, row[1]), None, None)
