"""Turns a simulated run that seems to be stuck into a confirmed, short lasso.

The model takes the run's steps (see `following`), and then fair rounds (see `tails`). If the goal
is still owed, `recurrence` decides.

The reported loop is an excerpt of the execution that `recurrence` has shown to exist.
"""

from collections.abc import Collection, Hashable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property
from random import Random
from typing import Final, NamedTuple

from msgspec import structs

from accordant.deadline import Deadline, OutOfTime, allowance
from accordant.finite.domains import Row, Structure, Value, has_ticks
from accordant.finite.reference import carrier
from accordant.finite.steps import initial_structure
from accordant.model.clocks import is_clock, rounded
from accordant.model.sorts import OpaqueSort, RoleSort
from accordant.model.system import Eventuality, Model, Ticked
from accordant.model.term import BOOL, Number, Term, children, subterms
from accordant.modelcheck.executions import replay, shrunk
from accordant.modelcheck.instances import starts
from accordant.modelcheck.liveness.concrete.deadlines import with_deadlines, without_ticks
from accordant.modelcheck.liveness.concrete.events import Event, Events, Unsuited
from accordant.modelcheck.liveness.concrete.following import (
    CHOICES,
    Follower,
    SimulatedStep,
    settings_of,
)
from accordant.modelcheck.liveness.concrete.periods import repeats_for_ever
from accordant.modelcheck.liveness.concrete.runs import Environment, Happen, Lose, Move, Run, Wait
from accordant.modelcheck.liveness.concrete.tails import Instant, Tail
from accordant.modelcheck.liveness.graphs import violation
from accordant.modelcheck.liveness.survey import with_sets
from accordant.modelcheck.sizes import Scope, Sizes, with_parameters, with_range
from accordant.verdict import Endless, Reachable
lazy from accordant.modelcheck.liveness.concrete.recurrence import avoids_for_ever

_INSTANCES: Final = ((1, 1), (1, 2), (2, 1), (2, 2), (1, 3), (2, 3), (3, 2))
"""The nodes of each role and the values of each opaque type."""

_INSTANTS: Final = 60
"""A tail that has not reached the goal after so many instants is a candidate."""

_GLANCE: Final = 16
"""The same while moves are removed, if the state never comes to rest."""

_HASTY: Final = 4
"""The patience of most tails. The others never let a heartbeat be late."""

_CONFIRMATION, _SHORTENING = 3.0, 1.0
"""The most work for one recurrent set, and for removing moves."""

_ENVIRONMENTS: Final = 3
"""How often the choices of the fair rounds are drawn, until they miss the goal as the run did."""

_TRIES: Final = 2
"""How often one kind of state is given to the solver."""


class _Start(NamedTuple):
    scope: Scope
    state: Structure


@dataclass(frozen=True, slots=True)
class _Walk:
    """The moves before a tail, and all else that decides it."""

    start: _Start
    settings: Mapping[str, int]
    moves: Sequence[Move]
    excused: frozenset[str]
    choices: Mapping[Event, int]
    patience: int


class _Checkpoint(NamedTuple):
    run: Run
    instant: Instant
    shape: Hashable


class Lassos:
    """The counterexamples to one claim. `sizes` are those that the user has set."""

    def __init__(
        self, model: Model, claim: Eventuality, rng: Random, sizes: Mapping[str, int] = {}
    ) -> None:
        self._original = model
        self._model = model if has_ticks(model) else with_deadlines(model)
        self._claim = claim
        self._rng = rng
        self._sizes = sizes
        self._tries: dict[Hashable, int] = {}
        self._diverged = 0
        self._starts: list[_Start] = []

    def instances(self, deadline: Deadline) -> list[Scope]:
        """Return those in which runs are of use; none if nothing could be confirmed."""
        found = (self._added(nodes, values, self._sizes, deadline) for nodes, values in _INSTANCES)
        return [*dict.fromkeys(filter(None, found))]

    def like(self, scope: Scope, deadline: Deadline) -> Scope | None:
        """Return the instance with the nodes, opaque values and parameters of another, if any."""
        if not self._is_suited:
            return None
        hidden = {*self._events.used, self._model.call_sort}
        sorts = (d.sort for d in self._model.sorts if isinstance(d, RoleSort | OpaqueSort))
        sizes = {sort.name: scope.size(sort.name) for sort in sorts if sort not in hidden}
        return self._added(1, 1, sizes | dict(scope.parameters), deadline)

    @cached_property
    def _is_suited(self) -> bool:
        try:
            self._events = Events(self._model, self._claim)
        except Unsuited:
            return False
        self._literals = sorted(_literals(self._model, self._claim))
        return True

    @cached_property
    def _empty(self) -> Run:
        return Run(self._events, self._starts[0].state, {})

    def _added(
        self, nodes: int, values: int, given: Mapping[str, int], deadline: Deadline
    ) -> Scope | None:
        """Return an instance with some sizes, once its initial states are known."""
        model = self._model
        sizes = Sizes(nodes, values, ordered=2, fresh=1, call=1).by_name(model, given)
        scope = next(with_parameters(model, tuple(sizes.items()), given=given), None)
        if scope is None or not self._is_suited:
            return None
        if all(one.scope != scope for one in self._starts):
            if (known := with_sets(model, with_range(model, scope))) is None:
                return None
            first = starts(model, known, dict(scope.parameters), deadline=deadline, offsets=False)
            self._starts += (_Start(scope, state) for state in list(first)[:4])
        return scope if any(one.scope == scope for one in self._starts) else None

    def values_in(self, scope: Scope) -> int:
        """Return the most values that an instance has of a type which clients can use."""
        hidden = {*self._events.used, self._model.call_sort}
        opaque = (one.sort for one in self._model.sorts_of(OpaqueSort) if one.sort not in hidden)
        return max((scope.size(sort.name) for sort in opaque), default=1)

    def after(
        self,
        scope: Scope,
        steps: Sequence[SimulatedStep],
        excused: Collection[str],
        is_exact: bool = False,
    ) -> Reachable | None:
        """Return a lasso that begins like a run. See `Environment` and `Follower`."""
        rng = self._rng
        events = self._events
        start = rng.choice([one for one in self._starts if one.scope == scope])
        settings = settings_of(self._model, steps)
        run = self._empty.anew(start.state, settings)
        every = [*events.of_action.values(), *(one.event for one in events.channels.values())]
        may_idle = frozenset(self._claim.without).difference(self._model.services)
        with suppress(Unsuited):
            Follower(run, rng, is_exact).follow(steps)
            if run.flying:
                run.play(Lose())
            for _ in range(_ENVIRONMENTS):
                walk = _Walk(
                    start,
                    settings,
                    tuple(run.moves),
                    may_idle.intersection(excused),
                    choices={event: rng.randrange(CHOICES) for event in dict.fromkeys(every)},
                    patience=_HASTY if rng.random() < 0.6 else _INSTANTS,
                )
                if tail := self._tail(walk, run.fork()):
                    return self._attempt(walk, tail)
        return None

    def _attempt(self, walk: _Walk, tail: list[_Checkpoint]) -> Reachable | None:
        kind = tail[-1].shape, walk.excused, walk.patience
        self._tries[kind] = self._tries.get(kind, 0) + 1
        if self._tries[kind] > _TRIES:
            return None
        if tail[-1].instant.has_changed:  # the solver's work then grows steeply with the instance
            walk, tail = self._in_least_instance(walk, tail)
        if (found := self._confirmed(walk, tail[-1:])) is None:
            return None
        entry, row = found
        short = self._shortened(walk)
        if (tail := self._tail(short, self._replayed(short))) and (
            found := self._confirmed(short, _entries(tail))
        ):
            walk = short
            entry, row = found
        return self._lasso(walk, entry, row)

    def _replayed(self, walk: _Walk) -> Run:
        """Return the execution of those moves of a walk that are possible."""
        run = self._empty.anew(walk.start.state, walk.settings)
        for move in walk.moves:
            run.play(_fitted(run.state, move) if isinstance(move, Happen) else move)
        return run

    # --- tails ------------------------------------------------------------------------------------

    def _longest(self, walk: _Walk) -> int:
        ends = {end for _, bounds in self._model.settings for end in bounds}
        return max((1, *walk.settings.values(), *(n for n in self._literals if n not in ends)))

    def _environment(self, walk: _Walk) -> Environment:
        answers = Random(0)

        def answer(values: Sequence[Value]) -> Value:
            return answers.choice(values)

        return Environment(walk.excused, walk.choices, answer)

    def _tail(self, walk: _Walk, run: Run, most: int = _INSTANTS) -> list[_Checkpoint]:
        """Return the instants of a tail, if one goal is owed in all of its second half."""
        tail = Tail(run, self._environment(walk), self._longest(walk), walk.patience)
        found = []
        for instant in tail.instants(most):
            if not run.owed():
                return []
            found.append(_Checkpoint(run.fork(), instant, tail.shape()))
        middle = len(found[(len(found) - 1) // 2].run.steps)
        return found if any(run.since[row] <= middle for row in run.owed()) else []

    def _confirmed(self, walk: _Walk, entries: Sequence[_Checkpoint]) -> tuple[Run, Row] | None:
        """Return the first of some states from which a goal never comes, and that goal's values."""
        literals = [*self._literals, *walk.settings.values()]
        for run, _, _ in entries:
            rows = run.owed()
            if any(map(is_clock, subterms(self._claim.after))):  # it may have held during a tick
                rows = [row for row in rows if row in run.anew(run.state).since]
            for row in rows[:2]:
                reads_clocks = self._model is self._original
                if not reads_clocks and repeats_for_ever(run, row, self._environment(walk)):
                    return run, row
                deadline = allowance(_CONFIRMATION / (1 + self._diverged) ** 2)
                try:
                    if avoids_for_ever(run, row, self._environment(walk), literals, deadline):
                        return run, row
                except OutOfTime:  # the next attempt is likely to diverge too
                    self._diverged = min(2, self._diverged + 1)
        return None

    def _in_least_instance(
        self, walk: _Walk, tail: list[_Checkpoint]
    ) -> tuple[_Walk, list[_Checkpoint]]:
        """Return a walk and its tail in the first instance in which its moves miss a goal too."""
        for start in self._starts[: self._starts.index(walk.start)]:
            with suppress(Unsuited):
                run = self._replayed(replace(walk, start=start))
                smaller = replace(walk, start=start, moves=tuple(run.moves))
                if found := self._tail(smaller, run):
                    return smaller, found
        return walk, tail

    def _shortened(self, walk: _Walk) -> _Walk:
        """Return a walk with fewer moves, in a smaller instance, whose tail still misses a goal."""
        budget = allowance(_SHORTENING)

        def possible(other: _Walk) -> list[Move] | None:
            if budget.remaining <= 0:
                return None
            try:
                run = self._replayed(other)
                moves = list(run.moves)
                tail = self._tail(other, run, _GLANCE if is_moving else _INSTANTS)
            except Unsuited:
                return None
            # A state that keeps changing may still be on its way to the goal.
            return moves if tail and (is_moving or not tail[-1].instant.has_changed) else None

        def with_fewer_moves(one: _Walk) -> _Walk:
            return replace(one, moves=shrunk(one.moves, lambda m: possible(replace(one, moves=m))))

        is_moving = self._tail(walk, self._replayed(walk))[-1].instant.has_changed
        for _ in range(2):  # fewer moves may need fewer nodes
            for start in self._starts[: self._starts.index(walk.start)]:
                if (moves := possible(replace(walk, start=start))) is not None:
                    walk = replace(walk, start=start, moves=moves)
                    break
            walk = with_fewer_moves(walk)
        return walk

    # --- the report -------------------------------------------------------------------------------

    def _lasso(self, walk: _Walk, entry: Run, row: Row) -> Reachable | None:
        model = self._model
        run = self._loop(walk, entry, row)
        start = initial_structure(model, run.state)
        again = len(entry.steps)
        trace = replay(model, start, run.steps)
        if trace is None or not self._is_same(entry.state, trace.states[again]):
            return None  # a step depends on the values that were added later
        is_timed = any(map(is_clock, subterms(self._claim.after)))
        since = again if is_timed else entry.since[row]
        if model is not self._original:
            is_shown = [not isinstance(step.action.trigger, Ticked) for step in trace.steps]
            since = sum(is_shown[:since])
            again = sum(is_shown[:again])
            if (trace := without_ticks(self._original, trace)) is None:
                return None
        endless = Endless(since, again, stable=self._claim.stable, is_excerpt=True)
        sizes = dict(walk.start.scope.sizes)
        for sort in (*model.orders, *self._events.used):
            del sizes[sort.name]
        if model.call_sort is not None:
            del sizes[model.call_sort.name]
        scope = Scope(tuple(sizes.items()), walk.start.scope.parameters)
        trace = structs.replace(trace, parameters=scope.parameters)
        bound = f"with concrete times and {scope.describe(model)}"
        return violation(self._original, self._claim, trace, row, endless, bound)

    def _is_same(self, state: Structure, larger: Structure) -> bool:
        """Whether a state with further values has the variables of another."""
        return all(
            state.relations[symbol] == larger.relations[symbol]
            if symbol.result == BOOL
            else state.functions[symbol].items() <= larger.functions[symbol].items()
            for symbol in self._events.kept
        )

    def _loop(self, walk: _Walk, entry: Run, row: Row) -> Run:
        """Return a run that goes on until each timer has fired, and the state is as it was.

        It shows a round that changes something, if there is one.
        """
        environment = self._environment(walk)
        armed = entry.armed(walk.excused)
        timers = {(one.timer.event, one.row) for one in armed}

        def tail_of(run: Run) -> Tail:
            return Tail(run, environment, self._longest(walk), _INSTANTS)

        def is_owed(run: Run) -> bool:
            return row in run.owed() and run.since[row] == entry.since[row]

        def is_whole(run: Run) -> bool:
            fired = {move[:2] for move in run.moves[len(entry.moves) :] if isinstance(move, Happen)}
            return timers <= fired and tail_of(run).shape() == tail_of(entry).shape()

        candidates: list[tuple[Run, bool]] = []
        with suppress(Unsuited):
            run = entry.fork()
            run.play(Wait(max((one.deadline for one in armed), default=run.now) - run.now))
            candidates.append((run, tail_of(run).fire_due()))
        with suppress(Unsuited):
            run = entry.fork()
            has_changed = False
            for number, instant in enumerate(tail_of(run).instants(_INSTANTS)):
                has_changed |= instant.has_changed and number > 0
                if len(run.steps) > len(entry.steps):
                    candidates.append((run.fork(), has_changed))
        owed = [(run, has_changed) for run, has_changed in candidates if is_owed(run)]
        ranked = (
            (not is_whole(run), not has_changed, number)
            for number, (run, has_changed) in enumerate(owed)
        )
        return owed[min(ranked)[-1]][0] if owed else entry


def _entries(tail: Sequence[_Checkpoint]) -> list[_Checkpoint]:
    """Return where a loop may begin: after the last new state, and best after all deadlines."""
    last_new = max(number for number, one in enumerate(tail) if one.instant.is_new)
    jumped = [one for one in tail[last_new : last_new + _HASTY + 2] if one.instant.jumped]
    numbered = {id(one): one for one in (*jumped[:1], tail[last_new], tail[-1])}
    return list(numbered.values())


def _fitted(state: Structure, move: Happen) -> Happen:
    """Return an event with the first node or value in place of each that a state lacks."""
    row = tuple(
        carrier(state, sort)[0]
        if isinstance(value, str) and value not in carrier(state, sort)
        else value
        for sort, value in zip(move.event.sorts, move.row, strict=True)
    )
    return move._replace(row=row)


def _literals(model: Model, claim: Eventuality) -> set[int]:
    """Return the magnitudes of the integers that a spec mentions."""
    terms: list[Term] = [claim.before, claim.after]
    for action in model.actions:
        if not isinstance(action.trigger, Ticked):
            terms += (action.guard, *(content.formula for content in action.contents))
            terms += (update.value for update in action.updates)
    seen = set(terms)
    for term in terms:
        new = [] if rounded(term) else [child for child in children(term) if child not in seen]
        seen.update(new)
        terms += new
    found = {abs(term.value) for term in seen if isinstance(term, Number)}
    return found.union(*(timer.delay for timer in model.timers))
