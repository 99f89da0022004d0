"""The declaration chooses what to try: the ways in which each operation behaves, and the races.

Short sequences of calls lead to the states in which an operation does something new. In each of
those, two calls form a race if one writes a row that the other touches. Of the cases that look
alike, one is kept. The plan follows from the seed alone, so a schedule can be run again.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import count, product, zip_longest
from random import Random
from typing import Any, Final, NamedTuple

from accordant_runtime.calls import draws
from accordant_runtime.contract import Role
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.state_rows import Row, rows_in
from accordant_runtime.types import IntegerShape, IntShape, OpaqueShape, Shape, within

from accordant.testing.adapters.arguments import Call, Drawing, Shaped, is_placeholder, mapped
from accordant.testing.adapters.footprints import ABSENT, Footprint
from accordant.testing.adapters.rehearsal import Rehearsal, Step
from accordant.testing.adapters.snapshots import Comparison
from accordant.testing.adapters.turns import Detour, Limit, Limits, detour, path, rough

_STATES: Final = 20
"""How many states are explored, besides two for each operation."""

_DRAWS: Final = 16
"""How many calls of each operation are tried in a state."""

_WALK: Final = 6
"""The length of a random sequence of calls."""

_STARTS: Final = 3
"""From how many starts each kind of limit or detour is looked for."""


@dataclass(frozen=True, slots=True)
class Case:
    """After the calls of `setup`, one of the `calls` is disturbed, or two of them race.

    `effects` says which of them have one. `probes` read what they write. A pair may have to be at
    a `limit`. Three calls are a held one and a `detour`.
    """

    setup: tuple[Call, ...]
    calls: tuple[Call, ...]
    effects: tuple[bool, ...]
    probes: tuple[Call, ...]
    limit: Limit | None = None
    detour: Detour | None = None


class _State(NamedTuple):
    """A state, the calls that lead to it, and the calls that were tried in it."""

    setup: tuple[Call, ...]
    code: Role
    steps: list[Step]


class _Candidate(NamedTuple):
    state: _State
    steps: tuple[Step, ...]


class Plan:
    """The cases of a service, of which the most telling come first.

    `singles` have each behaviour of an operation, and `faults` each kind of effect. `turns` are the
    races at limits and with detours. `is_separate` says that every call has touched only rows whose
    keys have one of its schedule's new values.
    """

    def __init__(self, declaration: Declaration, seed: int) -> None:
        self._declaration = declaration
        self._seed = seed
        self._random = Random(seed)
        self.rehearsal = Rehearsal(declaration, self._random)
        self._keys = Comparison(declaration, (), {}).keys_of
        self._key_parameters = self._find_key_parameters()
        self.drawing = Drawing(declaration, self._random, self._key_parameters)
        self.is_separate = not draws(declaration.module)
        states = self._explore()
        alone = [_Candidate(state, (step,)) for state in states for step in state.steps]
        self.has_outputs = any(one.steps[0].footprint.outputs for one in alone)
        self.singles = self._cases(_spread(_best(alone, self._behaviour)))
        self.faults = self._cases(_spread(_best(alone, _kind_of_effect)))
        pairs = self._pairs(states)
        self.races = self._cases(self._races(states, pairs))
        self.limits = Limits(self.rehearsal, self.drawing)
        turns = zip_longest(self._at_limits(pairs), self._detours(states))
        self.turns = [case for pair in turns for case in pair if case is not None]

    def walk(self, number: int) -> list[Call]:
        """Return a random sequence of calls."""
        random = Random(f"{self._seed} walk {number}")
        return self._sequence(random, random.choices([*self._declaration.operations], k=_WALK))

    def opening(self, number: int) -> list[Call]:
        """Return a call of each operation."""
        return self._sequence(Random(f"{self._seed} {number}"), [*self._declaration.operations])

    def _sequence(self, random: Random, operations: Sequence[str]) -> list[Call]:
        """Return calls that the declaration allows, and prefer those with an effect."""
        drawing = Drawing(self._declaration, random, self._key_parameters)
        rehearsal = Rehearsal(self._declaration, random)
        state = self._declaration.code()
        calls: list[Call] = []
        for name in operations:
            seen = rehearsal.seen(state, calls)
            tried = (rehearsal.step(state, drawing.call(name, seen)) for _ in range(_DRAWS))
            allowed = filter(None, tried)
            step = next(allowed, None)
            if step and not step.footprint.has_effect and random.random() < 0.5:
                step = next(allowed, step)
            if step is not None:
                state = step.after
                calls.append(step.call)
        return calls

    def _find_key_parameters(self) -> set[tuple[str, str]]:
        """Give each parameter a number of its own, and see which of those turn up in keys."""
        operations = self._declaration.operations
        parameters = [(name, one) for name in operations for one in operations[name].parameters]
        numbers = dict(zip(parameters, count(2**30, 1000), strict=False))
        drawing = Drawing(self._declaration, self._random, ())
        state = self._declaration.code()
        found: set[int] = set()
        calls: list[Call] = []
        for name in [*operations] * 6:
            drawn = drawing.call(name, self.rehearsal.seen(state, calls[-3:]))
            pairs = zip(operations[name].parameters.items(), drawn.arguments, strict=True)
            arguments = tuple(
                mapped(shape, value, partial(_numbered, numbers[name, parameter]))
                for (parameter, shape), value in pairs
            )
            if step := self.rehearsal.step(state, Call(name, arguments)):
                state = step.after
                calls.append(step.call)
                keys = (key for row in step.footprint.rows for _, key in self._keys(row))
                found.update(key for key in keys if type(key) is int)
        return {parameter for parameter, number in numbers.items() if number in found}

    def _explore(self) -> list[_State]:
        """Try calls in each state. A call that behaves in a new way leads to another state."""
        states = [_State((), self._declaration.code(), [])]
        waiting: dict[Hashable, _State] = {}
        explored: set[Hashable] = set()
        kinds: Counter[Hashable] = Counter()
        for state in states:
            seen = self.rehearsal.seen(state.code, state.setup)
            calls = [
                self.drawing.call(name, seen)
                for name in self._declaration.operations
                for _ in range(_DRAWS)
            ]
            for call in dict.fromkeys(calls):
                if (step := self.rehearsal.step(state.code, call)) is None:
                    continue
                state.steps.append(step)
                self.is_separate &= self._is_separate(step.footprint)
                reveals = any(
                    isinstance(value[0], OpaqueShape) and value not in seen
                    for value in self.rehearsal.result_values(step.call)
                )
                if step.footprint.written or reveals:
                    one = _Candidate(state, (step,))
                    key = _kind_of_effect(one), self._behaviour(one), len(state.setup)
                    after = _State((*state.setup, step.call), step.after, [])
                    if key not in explored and (
                        key not in waiting or _cost(after.setup) < _cost(waiting[key].setup)
                    ):
                        waiting[key] = after
            if waiting and len(states) < _STATES + 2 * len(self._declaration.operations):
                states.append(self._next_state(waiting, explored, kinds))
        return states

    def _next_state(
        self, waiting: dict[Any, _State], explored: set[Hashable], kinds: Counter[Hashable]
    ) -> _State:
        """Take a state whose last call has the kind of effect that was explored least."""
        key = min(waiting, key=lambda key: (kinds[key[0]], _cost(waiting[key].setup)))
        kinds[key[0]] += 1
        explored.add(key)
        return waiting.pop(key)

    def _is_separate(self, footprint: Footprint) -> bool:
        shape_of = self._declaration.codec.types.of_class
        groups: list[Iterable[Shaped]] = [self._keys(row) for row in footprint.rows]
        groups += [within(shape_of(type(output)), output) for output in footprint.outputs]
        return all(any(is_placeholder(*value) for value in group) for group in groups)

    def _behaviour(self, candidate: _Candidate) -> Hashable:
        """Return roughly which path a call takes: what it reads, returns and writes."""
        [step] = candidate.steps
        written = {row[0] for row in step.footprint.written}
        rows = rows_in(self._declaration, step.after, written)
        return (
            step.call.operation,
            rough(step.call.arguments),
            rough(step.call.result),
            frozenset((row[0], rough(value)) for row, value in step.footprint.read.items()),
            frozenset((row[0], rough(rows.get(row, ABSENT))) for row in step.footprint.written),
        )

    def _pairs(self, states: Sequence[_State]) -> dict[Hashable, list[_Candidate]]:
        """Return the pairs of calls of which one affects the other, by their kinds."""
        alike: dict[Hashable, list[_Candidate]] = defaultdict(list)
        for state in states:
            steps = self._distinct(state)
            writers = [step for step in steps if step.footprint.has_effect]
            for writer, other in product(writers, steps):
                if writer is other or writer.footprint.affects(other.footprint):
                    for pair in ((writer, other), (other, writer)):
                        alike[_kind_of_race(*pair)].append(_Candidate(state, pair))
        return alike

    def _races(
        self, states: Sequence[_State], alike: Mapping[Hashable, list[_Candidate]]
    ) -> list[_Candidate]:
        found: dict[Hashable, _Candidate] = {}
        for kind, candidates in alike.items():
            for one in sorted(candidates, key=_cost_of)[:4]:
                if (commutes := self._commutes(one)) is not None:
                    found.setdefault((kind, commutes), one)
        races = _spread([*found.values(), *self._idle_races(states, found.values())])
        operations = self._declaration.operations
        return _covering(races, (name for name, one in operations.items() if one.changes))

    def _at_limits(self, alike: Mapping[Hashable, list[_Candidate]]) -> list[Case]:
        """Return a case for each pair of operations with a limit. Equal calls come first."""
        found: dict[Hashable, Case] = {}
        # An amount of 0 or less needs the shortest setup, but uses nothing up.
        races = [
            race
            for candidates in alike.values()
            for race in sorted(candidates, key=lambda one: _cost_of(one)[::-1])[:_STARTS]
        ]
        for race in sorted(races, key=lambda race: not _is_twice(race)):
            kind = _operations(race), _is_twice(race), _written(race.steps[0])
            if kind in found or _idle(race):
                continue
            for limit in self.limits.of(race.state.code, [step.call for step in race.steps]):
                if limit.renamed is not None and not limit.setup:  # the race is there already
                    continue
                if moved := self._moved(race.state, limit):
                    [case] = self._cases([moved])
                    found[kind] = replace(case, limit=limit)
                    break
        return list(found.values())

    def _moved(self, state: _State, limit: Limit) -> _Candidate | None:
        setup = self.rehearsal.steps(state.code, limit.setup)
        if setup is None:
            return None
        code = setup[-1].after if setup else state.code
        first, second = (self.rehearsal.step(code, call) for call in limit.calls)
        if first is None or second is None:
            return None
        return _Candidate(_State((*state.setup, *limit.setup), code, []), (first, second))

    def _detours(self, states: Sequence[_State]) -> list[Case]:
        """Return a case for each kind of detour. Those that outdate an effect come first."""
        starts: Counter[Hashable] = Counter()
        found: dict[tuple[tuple[str, ...], Detour], _Candidate] = {}
        for state in sorted(states, key=lambda state: _cost(state.setup)):
            steps = self._distinct(state)
            writers = [_Candidate(state, (step,)) for step in steps if step.footprint.written]
            for writer in _best(writers, _kind_of_effect):
                starts[_kind_of_effect(writer)] += 1
                if starts[_kind_of_effect(writer)] > _STARTS:
                    continue
                [leaving] = writer.steps
                turned = [
                    step
                    for step in steps
                    if leaving.footprint.affects(step.footprint)
                    and path(self.rehearsal.step(leaving.after, step.call)) != path(step)
                ]
                followers = self._followers(state, leaving) if turned else []
                for taking, held in product(followers, turned):
                    one = _Candidate(state, (held, leaving, taking))
                    if kind := detour(self.rehearsal, state.code, [s.call for s in one.steps]):
                        found.setdefault((_operations(one), kind), one)
        turns: Counter[Hashable] = Counter()
        ranked: list[tuple[tuple[bool, int, bool], Case]] = []
        for (operations, kind), one in sorted(found.items(), key=lambda item: item[0][1]):
            [case] = self._cases([one])
            rank = not kind.has_effect, turns[operations[0], kind.has_effect], kind.is_restored
            ranked.append((rank, replace(case, detour=kind)))
            turns[operations[0], kind.has_effect] += 1
        return [case for _, case in sorted(ranked, key=lambda pair: pair[0])]

    def _followers(self, state: _State, first: Step) -> list[Step]:
        """Return calls for which another makes way in a row, and which need none of its results."""
        seen = self.rehearsal.seen(state.code, state.setup)
        seen += self.rehearsal.argument_values(first.call) * 3
        changing = [name for name, one in self._declaration.operations.items() if one.changes]
        calls = [self.drawing.call(name, seen) for name in changing for _ in range(2 * _DRAWS)]
        steps = filter(None, (self.rehearsal.step(first.after, c) for c in dict.fromkeys(calls)))
        kept: dict[Hashable, Step] = {}
        for step in sorted(steps, key=lambda step: _cost([step.call])):
            if {*step.footprint.written} & {*first.footprint.written}:
                # Whether the same owner comes back decides what a stale write does.
                shared = tuple(value in first.call.arguments for value in step.call.arguments)
                kept.setdefault((step.call.operation, _written(step), shared), step)
        before = partial(self.rehearsal.step, state.code)
        return [step for step in kept.values() if path(before(step.call)) != path(step)]

    def _distinct(self, state: _State) -> list[Step]:
        """Return two calls for each behaviour on the same rows, which may write other values."""
        kept: Counter[Hashable] = Counter()
        steps = []
        for step in sorted(state.steps, key=lambda step: _cost([step.call])):
            key = self._behaviour(_Candidate(state, (step,))), frozenset(step.footprint.rows)
            kept[key] += 1
            if kept[key] <= (2 if step.footprint.has_effect else 1):
                steps.append(step)
        return steps

    def _idle_races(
        self, states: Sequence[_State], races: Iterable[_Candidate]
    ) -> list[_Candidate]:
        """Let a call race with itself if its operation is in no other race."""
        operations = self._declaration.operations
        raced = {step.call.operation for race in races for step in race.steps}
        left = {name for name, one in operations.items() if one.changes or not raced} - raced
        pairs = (_Candidate(state, (step, step)) for state in states for step in state.steps)
        idle = [one for one in pairs if _operations(one)[0] in left]
        return [one for one in _best(idle, _operations) if self._commutes(one) is not None]

    def _commutes(self, race: _Candidate) -> bool | None:
        """Whether both orders give the same results; None if the declaration excludes one."""
        first, second = race.steps
        second_later = self.rehearsal.step(first.after, second.call)
        first_later = self.rehearsal.step(second.after, first.call)
        if second_later is None or first_later is None:
            return None
        return (first_later.call, second_later.call) == (first.call, second.call)

    def _cases(self, candidates: Iterable[_Candidate]) -> list[Case]:
        return [
            Case(
                one.state.setup,
                tuple(step.call for step in one.steps),
                tuple(step.footprint.has_effect for step in one.steps),
                self._probes(one),
            )
            for one in candidates
        ]

    def _probes(self, candidate: _Candidate) -> tuple[Call, ...]:
        """Return calls whose results show the written rows: those that only read come first."""
        operations = self._declaration.operations
        calls = [step.call for step in candidate.steps]
        state = (self.rehearsal.steps(candidate.state.code, calls) or candidate.steps)[-1].after
        seen = self.rehearsal.seen(state, calls) * 3 + self.rehearsal.seen(
            state, candidate.state.setup
        )
        written = Footprint(written=[r for s in candidate.steps for r in s.footprint.written])
        probes: dict[tuple[str, Row], Call] = {}
        for name in sorted(operations, key=lambda name: operations[name].changes):
            if operations[name].result is None or not written.written:
                continue
            tries = _DRAWS // 4 if operations[name].changes else _DRAWS
            for call in dict.fromkeys(self.drawing.call(name, seen) for _ in range(tries)):
                step = self.rehearsal.step(state, call)
                reader = "" if operations[name].changes else name
                for row in written.affects(step.footprint) if step else ():
                    if step and (reader or all(row != shown for _, shown in probes)):
                        probes.setdefault((reader, row), step.call)
        return tuple({call[:2]: call for call in probes.values()}.values())


def _numbered(number: int, shape: Shape, value: Any) -> Any:
    return number if isinstance(shape, IntShape | IntegerShape) else value


def _operations(candidate: _Candidate) -> tuple[str, ...]:
    return tuple(step.call.operation for step in candidate.steps)


def _is_twice(race: _Candidate) -> bool:
    return race.steps[0].call == race.steps[1].call


def _written(step: Step) -> frozenset[str]:
    return frozenset(row[0] for row in step.footprint.written)


def _kind_of_effect(candidate: _Candidate) -> Hashable:
    """Calls without an effect differ by their results, which a swallowed error may get wrong."""
    [step] = candidate.steps
    footprint = step.footprint
    if not footprint.has_effect:
        return step.call.operation, rough(step.call.result)
    rows = frozenset((row[0], footprint.read.get(row) is ABSENT) for row in footprint.written)
    return step.call.operation, rows, bool(footprint.outputs)


def _shared(first: Step, second: Step) -> frozenset[tuple[str, bool]]:
    """Return the variables in which one call affects another, and whether the row is new."""
    rows = first.footprint.affects(second.footprint)
    return frozenset((row[0], first.footprint.read.get(row) is ABSENT) for row in rows)


def _kind_of_race(first: Step, second: Step) -> Hashable:
    return tuple(
        (one.call.operation, _written(one), _shared(one, other), one.call == other.call)
        for one, other in ((first, second), (second, first))
    )


def _cost(calls: Sequence[Call]) -> tuple[int, int]:
    """Prefer few calls, and few numbers such as 0 and 1, which a wrong formula gives too."""
    numbers = [value for call in calls for value in call.arguments if type(value) is int]
    return len(calls), sum(number <= 1 for number in numbers) + len(numbers) - len(set(numbers))


def _cost_of(candidate: _Candidate) -> tuple[int, int]:
    return _cost([*candidate.state.setup, *(step.call for step in candidate.steps)])


def _best(
    candidates: Iterable[_Candidate], kind: Callable[[_Candidate], Hashable]
) -> list[_Candidate]:
    """Return the simplest candidate of each kind."""
    best: dict[Hashable, _Candidate] = {}
    for one in sorted(candidates, key=_cost_of):
        best.setdefault(kind(one), one)
    return list(best.values())


def _spread(candidates: Iterable[_Candidate]) -> list[_Candidate]:
    """Let the operations, or pairs of them, take turns. Calls with an effect come much earlier.

    So do races that share few variables, since a lock on one may hide that another has none.
    """
    turns: Counter[Hashable] = Counter()
    ranked: list[tuple[int, _Candidate]] = []
    for one in sorted(candidates, key=lambda one: (_idle(one), _width(one), _cost_of(one))):
        ranked.append((turns[_operations(one)] + 2 * _idle(one), one))
        turns[_operations(one)] += 1
    return [one for _, one in sorted(ranked, key=lambda pair: pair[0])]


def _idle(candidate: _Candidate) -> int:
    return sum(not step.footprint.has_effect for step in candidate.steps)


def _width(candidate: _Candidate) -> int:
    first = candidate.steps[0]
    last = candidate.steps[-1]
    return len(_shared(first, last) | _shared(last, first)) + (first.call == last.call)


def _covering(races: Sequence[_Candidate], operations: Iterable[str]) -> list[_Candidate]:
    """Put first a race for each of some operations: if possible, one that holds its effect."""

    def rank(name: str, index: int) -> tuple[bool, bool]:
        held = races[index].steps[0]
        return held.call.operation != name, not held.footprint.has_effect

    first: set[int] = set()
    for name in operations:
        own = [index for index, race in enumerate(races) if name in _operations(race)]
        first.update(sorted(own, key=partial(rank, name))[:1])
    order = sorted(range(len(races)), key=lambda index: index not in first)
    return [races[index] for index in order]
