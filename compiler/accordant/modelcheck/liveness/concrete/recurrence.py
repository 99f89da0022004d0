"""Shows that a fair execution avoids a goal for ever, from a state in which nothing is in flight.

The witness is a *recurrent set* (Gupta, Henzinger, Majumdar, Rybalchenko and Xu: Proving
Non-Termination, 2008): a set of states that has the first one, in which the goal is false, and in
which a scheduler can stay. So the execution need not be periodic. A poll every 100 ms and a sweep
every hour cost two rounds, and a backoff may grow without bound.

**The set** is a finite union of *regions*. A region has a *shape*, which is a state without its
numbers (see `paths`), and bounds on these numbers and on their differences. In addition no timer is
past its deadline and its slack. Nothing else limits `now` from above, so a region has all readings
up to the next deadline, however far away that is. Without timers, it has all later ones.

**What Z3 shows,** for each region. The goal is false in all of it. For each timer, in every state
in which it is due, some round (see `runs`) can be taken that begins with its timeout. The goal is
false after each step, and the last state is in the set. The same holds for each fair request,
unless no handler accepts it. The rounds are found by running them from the solver's
counterexamples, and the bounds are widened until there is none. That is only a search: what counts
is the last pass, in which each query is unsatisfiable. Each round is also taken by two evaluators,
which must agree.

**The execution.** From a state of the set, make each fair request. Then let time pass until the
next timer fires, or for a millisecond if none runs, and take that timer's round. Repeat.

- *It is one of the model.* Each guard is evaluated, and no earlier handler accepts the event. All
  clocks run slow, which the drift allows, and so they agree. A tick reaches any later reading.
- *It is stable.* No node crashes, and all are up unless they have stopped or the claim excuses
  them. A round answers each call and delivers each message once, before any time passes. Calls that
  were delayed earlier never land, and earlier messages have arrived or were lossy. A timer fires at
  its deadline, which is its least delay, or within its slack.
- *It is fair.* A stable execution owes no call or message. Each armed timer fires by its deadline
  and slack unless it is restarted or stopped, whenever it was armed: each region has its own
  timers, and the rounds are shown for all readings. A guard that becomes true later is therefore
  seen.
- *A faster timer wins its races.* If some timer has a random delay and another is faster, the slack
  of each is its whole range. The set is then closed under any delays, and so under those that let
  the faster one win.
- *Fair questions get each answer.* The set is closed under every sequence of answers to them within
  a round. So each question can get its answers in turn, for each of its arguments.
- *Time diverges.* At the end of a round, each timer is either as it was or not yet due. So only
  finitely many rounds take place at one reading.
- *Fresh values never run out.* Steps only compare them with the values in the state. So a shape
  names them by their order of appearance, and forgets those that it no longer has.
- *Counters never run out,* since they are natural numbers here.
- A variable that the shape lacks is read by no step, or has only messages that have arrived.
"""

from bisect import bisect_left
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import permutations
from math import inf
from typing import Final, NamedTuple, cast

from accordant.deadline import Deadline
from accordant.finite import with_further_value
from accordant.finite.domains import Row, Structure, Value, canonical, rank
from accordant.finite.steps import initial_structure
from accordant.model.term import BOOL, INT, Sort, Symbol
from accordant.modelcheck.circuits import TRUE_LITERAL, IntegerCircuit, Literal, Node
from accordant.modelcheck.liveness.concrete.events import Event, Timer, Unsuited
from accordant.modelcheck.liveness.concrete.path_steps import follow
from accordant.modelcheck.liveness.concrete.paths import Path, Quantity, Tables
from accordant.modelcheck.liveness.concrete.runs import Environment, Run

_REGIONS: Final = 64
_ANSWERS: Final = 16
_ORDERED: Final = 256
"""The most regions, sequences of fair answers in a round, and values of an ordered type."""

_ROOM: Final = 4
"""A counterexample should need no more further values of an ordered type."""

_NUMBERS: Final = 48
"""The most numbers of a region. It has a bound for each pair, and these take the solver minutes."""

_WIDENINGS: Final = 5
"""A bound is dropped when it has been moved so often."""

type _Shape = tuple[tuple[Row, ...], ...]
"""The rows of each variable of `_Proof._symbols`, with the class `Quantity` for each number."""

type _Pair = tuple[int | None, int | None]
"""The places of two numbers, of which the second is subtracted from the first. None is zero."""


class _Outcome(NamedTuple):
    """The end of a round: a region, and the values of its numbers."""

    region: _Region
    numbers: Sequence[Quantity]


class _Rounds(NamedTuple):
    """Where `condition` holds, a round has one of these `outcomes`, by the fair answers."""

    condition: Literal
    outcomes: Sequence[_Outcome]


@dataclass(slots=True)
class _Obligation:
    """An event at a row of the shape, and the rounds that are known for it.

    `due` says that it can happen. Without an event, the round is empty.
    """

    event: Event | None
    row: Row
    due: Literal
    rounds: list[_Rounds] = field(default_factory=list)


@dataclass(slots=True, eq=False)
class _Region:
    """The first of the `unknowns` is `now`. `bounds` has the most for each difference."""

    shape: _Shape
    sorts: Sequence[Sort]
    unknowns: Sequence[Node]
    bounds: dict[_Pair, int]
    widenings: dict[_Pair, int] = field(default_factory=dict)
    invariant: Literal = TRUE_LITERAL
    obligations: list[_Obligation] = field(default_factory=list)


def avoids_for_ever(
    run: Run, row: Row, environment: Environment, literals: Collection[int], deadline: Deadline
) -> bool:
    """Whether a settled run is shown to have a fair continuation in which a goal stays false.

    `row` has the values of the claim's variables. Bounds are widened to the spec's `literals`.
    Raises `OutOfTime`.
    """
    try:
        _Proof(run, row, environment, literals, deadline).complete()
    except Unsuited:
        return False
    return True


class _Proof:
    """The search for a recurrent set. It raises `Unsuited` if it finds none."""

    def __init__(
        self,
        run: Run,
        row: Row,
        environment: Environment,
        literals: Collection[int],
        deadline: Deadline,
    ) -> None:
        events = run.events
        self._run = run
        self._events = events
        self._row = row
        self._environment = Environment(environment.excused, environment.choices, _first)
        self._deadline = deadline
        self._circuit = IntegerCircuit()
        self._rigid = run.state
        self._symbols = [symbol for symbol in events.kept if symbol not in events.transient]
        near = {value + step for value in (0, *literals) for step in (-1, 0, 1)}
        self._thresholds = sorted({*near, *(-value for value in near)})
        self._regions: dict[_Shape, _Region] = {}
        self._built: dict[object, Literal] = {}
        self._timers: dict[Symbol, Timer] = {
            timer.deadlines: timer
            for timer in events.timers
            if {timer.layout.name, timer.layout.role.name}.isdisjoint(environment.excused)
        }
        self._named = set(zip((v.sort for v in events.claim.variables), row, strict=True))
        self._named.update((sort, run.state.carriers[sort][0]) for sort in events.renamed)
        for symbol, table in run.state.functions.items():
            if not symbol.mutable:
                self._named.update((symbol.result, value) for value in table.values())

    def complete(self) -> None:
        """Find the set, and show that it is closed."""
        run = self._run
        times = {
            t for clock in self._events.clocks.clocks for t in run.state.functions[clock].values()
        }
        armed = run.armed(self._environment.excused)
        before = len(run.steps)
        settled = run.fork()
        settled.settle(self._environment, armed)
        if (
            len(times) > 1
            or len(settled.steps) > before
            or any(one.deadline < run.now for one in armed)
        ):
            raise Unsuited("the network is not stable yet")
        self._include(self._read(run.state, run.now))
        is_closed = False
        while not is_closed:
            is_closed = True
            for region in list(self._regions.values()):
                for obligation in region.obligations:
                    while (numbers := self._uncovered(region, obligation)) is not None:
                        is_closed = False
                        obligation.rounds.append(self._rounds(region, obligation, numbers))

    # --- regions ----------------------------------------------------------------------------------

    def _path(self, now: Quantity) -> Path:
        return Path(self._events, self._circuit, self._rigid, now)

    def _read(self, state: Structure, now: int) -> Path:
        path = self._path(Quantity(now, self._circuit.number(now)))
        path.tables = {symbol: path.table(symbol, state) for symbol in self._symbols}
        return path

    def _split(self, path: Path) -> tuple[_Shape, list[Sort], list[Quantity]]:
        """Return the shape of a state, and the sorts and values of its numbers."""
        names: dict[tuple[Sort, Value], Value] = {}
        numbers = [path.now]
        sorts = [INT]

        def is_renamed(sort: Sort, value: Value) -> bool:
            return sort in self._events.renamed and (sort, value) not in self._named

        def masked(sort: Sort, value: Value) -> Value:
            if isinstance(value, Quantity):
                numbers.append(value)
                sorts.append(sort)
                return Quantity
            if is_renamed(sort, value) and (sort, value) not in names:
                taken = {(own, name) for (own, _), name in names.items()}
                free = (one for one in self._rigid.carriers[sort] if is_renamed(sort, one))
                names[sort, value] = next(one for one in free if (sort, one) not in taken)
            return names.get((sort, value), value)

        def order(columns: Sequence[Sort], row: Row) -> tuple[object, ...]:
            pairs = list(zip(columns, row, strict=True))
            plain = (x for s, x in pairs if not isinstance(x, Quantity) and not is_renamed(s, x))
            return rank(tuple(plain)), [x.value for x in row if isinstance(x, Quantity)], repr(row)

        shape = []
        for symbol in self._symbols:
            columns = _columns(symbol)
            rows = sorted(path.tables[symbol], key=lambda row: order(columns, row))
            shape.append(tuple(tuple(map(masked, columns, row)) for row in rows))
        return tuple(shape), sorts, numbers

    def _filled(self, shape: _Shape, numbers: Sequence[Quantity]) -> Tables:
        rest = iter(numbers[1:])
        return {
            symbol: [tuple(next(rest) if x is Quantity else x for x in row) for row in rows]
            for symbol, rows in zip(self._symbols, shape, strict=True)
        }

    def _include(self, path: Path) -> _Outcome:
        """Add a state to the set."""
        shape, sorts, numbers = self._split(path)
        region = self._regions.get(shape) or self._new_region(shape, sorts, numbers)
        for pair, most in list(region.bounds.items()):
            if (difference := _difference(pair, numbers)) > most:
                region.widenings[pair] = region.widenings.get(pair, 0) + 1
                above = bisect_left(self._thresholds, difference)
                # Only a run from the bound could move it again, and none has so great a value.
                is_ordered = any(place is not None and sorts[place] != INT for place in pair)
                last = bisect_left(self._thresholds, _ORDERED // 2 if is_ordered else inf)
                if above >= last or region.widenings[pair] >= _WIDENINGS:
                    del region.bounds[pair]
                else:
                    region.bounds[pair] = self._thresholds[above]
        return _Outcome(region, numbers)

    def _new_region(self, shape: _Shape, sorts: list[Sort], numbers: list[Quantity]) -> _Region:
        if len(self._regions) >= _REGIONS or len(numbers) > _NUMBERS:
            raise Unsuited("the state keeps growing")
        circuit = self._circuit
        places = range(len(numbers))
        pairs: list[_Pair] = [(a, b) for a, b in permutations(places, 2) if sorts[a] == sorts[b]]
        pairs += (pair for place in places for pair in ((place, None), (None, place)))
        bounds = {pair: _difference(pair, numbers) for pair in pairs if pair[0] != 0}
        region = _Region(shape, sorts, [circuit.unknown() for _ in numbers], bounds)
        self._regions[shape] = region
        now = region.unknowns[0]
        zero = circuit.number(0)
        ordered = (node for node, sort in zip(region.unknowns, sorts, strict=True) if sort != INT)
        facts = [circuit.at_most(zero, node) for node in ordered]
        region.obligations.append(_Obligation(None, (), TRUE_LITERAL))
        tables = self._filled(shape, [Quantity(0, node) for node in region.unknowns])
        for symbol, timer in self._timers.items():
            for *key, deadline in tables[symbol]:
                assert isinstance(deadline, Quantity)
                last = circuit.operation("+", deadline.node, circuit.number(timer.slack))
                facts.append(circuit.at_most(now, last))
                due = circuit.at_most(deadline.node, now)
                region.obligations.append(_Obligation(timer.event, tuple(key), due))
        for event, row in self._events.offers(self._rigid):
            if event.first.role not in self._environment.excused:
                region.obligations.append(_Obligation(event, row, TRUE_LITERAL))
        region.invariant = circuit.conjunction(facts)
        return region

    def _within(self, region: _Region, nodes: Sequence[Node]) -> Literal:
        """Return that some numbers satisfy the bounds of a region."""
        key = (*region.bounds.items(),), (*nodes,)
        if key not in self._built:  # each query repeats those of all earlier rounds
            self._built[key] = self._bounded(region, nodes)
        return self._built[key]

    def _bounded(self, region: _Region, nodes: Sequence[Node]) -> Literal:
        circuit = self._circuit
        zero = circuit.number(0)
        parts = []
        for (first, second), most in region.bounds.items():
            if not _is_implied(region.bounds, first, second):
                low = zero if first is None else nodes[first]
                high = zero if second is None else nodes[second]
                parts.append(
                    circuit.at_most(low, circuit.operation("+", high, circuit.number(most)))
                )
        return circuit.conjunction(parts)

    # --- closure ----------------------------------------------------------------------------------

    def _uncovered(self, region: _Region, obligation: _Obligation) -> list[Quantity] | None:
        """Return a state in which an event is due, and no known round leads into the set."""
        circuit = self._circuit
        query = [region.invariant, self._within(region, region.unknowns), obligation.due]
        for condition, outcomes in obligation.rounds:
            ends = [self._within(one.region, [n.node for n in one.numbers]) for one in outcomes]
            query.append(-circuit.conjunction([condition, *ends]))
        whole = circuit.conjunction(query)
        if not circuit.solve([whole], self._deadline):
            return None
        # A run needs all ordered values up to its greatest, so small ones are preferred.
        sizes = [
            (node, len(self._rigid.carriers[sort]) + _ROOM)
            for node, sort in zip(region.unknowns, region.sorts, strict=True)
            if sort != INT
        ]
        if any(circuit.assignment[node] > size for node, size in sizes):
            small = [circuit.at_most(node, circuit.number(size)) for node, size in sizes]
            circuit.solve([whole, circuit.conjunction(small)], self._deadline)
        return [Quantity(circuit.assignment[node], node) for node in region.unknowns]

    def _rounds(self, region: _Region, obligation: _Obligation, numbers: list[Quantity]) -> _Rounds:
        """Take the rounds of an event from a state, one for each sequence of fair answers."""
        conditions: list[Literal] = []
        outcomes: list[_Outcome] = []
        prefixes: list[list[int]] = [[]]
        for prefix in prefixes:
            if len(prefixes) > _ANSWERS:
                raise Unsuited("a round has too many fair questions")
            given: list[int] = []

            def answer(
                values: Sequence[Value], prefix: list[int] = prefix, given: list[int] = given
            ) -> Value:
                if len(given) < len(prefix):
                    given.append(prefix[len(given)])
                else:
                    prefixes.extend([*given, other] for other in range(1, len(values)))
                    given.append(0)
                return values[given[-1]]

            path = self._round(
                region, obligation, numbers, replace(self._environment, answer=answer)
            )
            conditions += path.conditions
            outcomes.append(self._include(path))
        return _Rounds(self._circuit.conjunction(conditions), outcomes)

    def _round(
        self,
        region: _Region,
        obligation: _Obligation,
        numbers: Sequence[Quantity],
        environment: Environment,
    ) -> Path:
        """Take a round with both evaluators, and return its end."""
        self._deadline.check()
        for sort, number in zip(region.sorts, numbers, strict=True):
            while sort != INT and len(self._rigid.carriers[sort]) <= number.value:
                if number.value >= _ORDERED:
                    raise Unsuited(f"a value of {sort} is too large")
                self._rigid = with_further_value(self._events.model, self._rigid, sort)
        path = self._path(numbers[0])
        path.tables = self._with_transient(self._filled(region.shape, numbers))
        run = self._run.anew(self._structure(path))
        values = {number.node: number for number in numbers}
        row = tuple(values[x.node] if isinstance(x, Quantity) else x for x in obligation.row)
        unfired = self._deadlines(path, but=(obligation.event, row))
        if obligation.event is not None:
            key = tuple(map(path.concrete, obligation.event.sorts, row))
            run.round(obligation.event, key, environment)
        self._rigid = run.state
        path.rigid = run.state
        self._require_no_goal(path)
        for position, taken in enumerate(run.taken):
            follow(self._events, path, taken, row if position == 0 else None)
            self._require_no_goal(path)
        for one in self._deadlines(path):  # a `Quantity` is equal only to itself
            if one not in unfired and path.at_most(one[-1], path.now):
                raise Unsuited("time may not pass")
        if self._contents(path) != self._contents(self._read(run.state, run.now)):
            raise Unsuited("the evaluators disagree")
        return path

    def _deadlines(
        self, path: Path, but: tuple[Event | None, Row] | None = None
    ) -> list[tuple[Symbol, Quantity]]:
        """Return the deadlines of the timers that must fire."""
        return [
            (symbol, cast(Quantity, row[-1]))
            for symbol, timer in self._timers.items()
            for row in path.tables[symbol]
            if (timer.event, row[:-1]) != but
        ]

    def _require_no_goal(self, path: Path) -> None:
        claim = self._events.claim
        pairs = zip(claim.variables, self._row, strict=True)
        if path.value(claim.after, {v: path.constant(v.sort, value) for v, value in pairs}):
            raise Unsuited("the goal is reached")

    def _with_transient(self, tables: Tables) -> Tables:
        """Add that no message was sent, and that only the values of the state are used."""
        held = set(self._named)
        for symbol, rows in tables.items():
            held.update(pair for row in rows for pair in zip(_columns(symbol), row, strict=True))
        added: Tables = {symbol: [] for symbol in self._events.transient}
        for sort in self._events.renamed:
            values = self._rigid.carriers[sort]
            added[self._events.used[sort]] = [(one,) for one in values if (sort, one) in held]
        return tables | added

    def _structure(self, path: Path) -> Structure:
        first = initial_structure(self._events.model, self._rigid)
        relations = dict(first.relations)
        functions = dict(first.functions)
        for symbol, table in path.tables.items():
            rows = [tuple(map(path.concrete, _columns(symbol), row)) for row in table]
            if symbol.result == BOOL:
                relations[symbol] = frozenset(rows)
            else:
                entries = {row[:-1]: row[-1] for row in rows}
                functions[symbol] = canonical(symbol, {**functions[symbol], **entries})
        clocks = self._events.clocks
        for clock in clocks.clocks:
            functions[clock] = dict.fromkeys(functions[clock], path.now.value * clocks.units)
        return Structure(first.carriers, relations, functions)

    def _contents(self, path: Path) -> list[set[Row]]:
        return [
            {tuple(map(path.concrete, _columns(symbol), row)) for row in path.tables[symbol]}
            for symbol in self._symbols
        ]


def _first(values: Sequence[Value]) -> Value:
    return values[0]


def _columns(symbol: Symbol) -> tuple[Sort, ...]:
    return symbol.arguments if symbol.result == BOOL else (*symbol.arguments, symbol.result)


def _difference(pair: _Pair, numbers: Sequence[Quantity]) -> int:
    first, second = (0 if place is None else numbers[place].value for place in pair)
    return first - second


def _is_implied(bounds: Mapping[_Pair, int], first: int | None, second: int | None) -> bool:
    """Whether the bound on a difference follows from those on the two numbers."""
    if first is None or second is None:
        return False
    return bounds.get((first, None), inf) + bounds.get((None, second), inf) <= bounds[first, second]
