"""Asks the solver for sizes and values with which a part of the code can run.

First it looks for any state that enables one of the part's sensors, with ever more elements of the
types that their guards range over. Five reports need five users, whether or not that state can be
reached. Then it looks for an execution with about these sizes, which also shows the inputs and the
number of requests that lead there. The result is only a hint at the instance to check.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Final, NamedTuple

from msgspec.structs import replace

from accordant.deadline import Deadline, OutOfTime, allowance
from accordant.finite.domains import (
    LENGTH,
    Structure,
    Value,
    computed_sorts,
    has_integers,
    inputs,
    integer_range,
    timed_symbols,
    values_inside,
)
from accordant.model.sorts import IntegerSort, ListSort, OpaqueSort, OrderedSort, RoleSort
from accordant.model.system import Action, Crashed, Model, Requested
from accordant.model.term import INT, Sort, subterms, symbols_of
from accordant.modelcheck.exercise.code_parts import asserting
from accordant.modelcheck.instances import least_quorum, value_quorums
from accordant.modelcheck.sizes import (
    CRASHES,
    REQUESTS,
    Scope,
    is_single,
    longest,
    sized_sorts,
    voters_of,
    with_parameters,
)
from accordant.modelcheck.small_instance import (
    Instance,
    Layer,
    SymbolicSearch,
    moves_of,
    with_free_parameters,
)
from accordant.verdict import Step

_SIZES: Final = (1, 2, 3, 4, 6, 8, 12, 16, 32, 64)
"""The numbers of elements that are tried in turn."""

_MOST_VOTERS: Final = 8
"""All quorums are listed, so there cannot be many more voters."""

_DEPTH: Final = 12
"""The most steps, or rounds of steps, of an execution."""

_MOST_INTEGERS: Final = 16
"""More values outside the usual range would make any instance too large."""


class Need(NamedTuple):
    """The sizes, budgets and parameters that a part needs, and `integers` beside the usual ones."""

    scope: Scope
    integers: tuple[int, ...] = ()


def solved_need(model: Model, sensors: Sequence[Action], work: float) -> Need | None:
    """Return what one part needs, given its sensors; None if nothing is known to enable one."""
    state_end = allowance(work / 2)
    found = None
    with suppress(OutOfTime):
        found = _least(_Enabling(model, sensors, state_end))
    if found is None:
        return _of_quorums(model, sensors)
    # A step mostly needs a value beyond those that it has stored.
    roomy = _grown(model, found.scope, [sort.name for sort in model.orders])
    larger = _grown(model, found.scope, sized_sorts(model))
    scopes = (one for sizes in (roomy, larger) for one in _scopes(model, dict(sizes.sizes)))
    asserted = tuple(map(asserting, sensors))
    steps = tuple(replace(action, assertions=()) for action in model.actions)
    search = SymbolicSearch(
        replace(model, actions=(*steps, *asserted), properties=()),
        {scope: rank for rank, scope in enumerate(dict.fromkeys(scopes))},
        _DEPTH,
    )
    with suppress(OutOfTime):
        if execution := search.violation(sensors[0].handler, allowance(work / 2)):
            return need_of(model, sensors, execution.trace.states, execution.trace.steps, {})
    return need_of(model, sensors, [found.state], [found.step], dict(roomy.sizes))


def _of_quorums(model: Model, sensors: Sequence[Action]) -> Need | None:
    """Return the values for the quorums that some sensors test. The solver can list only few."""
    read = {symbol for one in sensors for symbol in symbols_of(one.guard)}
    quorums = [quorum for quorum in value_quorums(model) if quorum.met in read]
    if (scope := next(_scopes(model, {}), None)) is None:
        return None
    sizes = sorted((quorum.of.name, least_quorum(quorum, scope) or 0) for quorum in quorums)
    large = {name: size for name, size in sizes if size > _MOST_VOTERS}
    return Need(Scope((*large.items(),), scope.parameters)) if large else None


class _Solution(NamedTuple):
    scope: Scope
    state: Structure
    step: Step


class _Enabling:
    """The question whether some state of an instance enables one of the sensors."""

    def __init__(self, model: Model, sensors: Sequence[Action], deadline: Deadline) -> None:
        terms = [one.guard for one in sensors]
        terms += (content.formula for one in sensors for content in one.contents)
        read = frozenset().union(*map(symbols_of, terms))
        self.model = replace(
            model,
            symbols=tuple(one for one in model.symbols if one in read or not one.mutable),
            initial=tuple(update for update in model.initial if update.symbol in read),
            actions=tuple(sensors),
            properties=(),
        )
        sorts = {part.sort.name for term in terms for part in subterms(term)}
        self.growing = [n for n in sized_sorts(model) if n in sorts and not is_single(model, n)]
        self.growing += (name for name in sorted(voters_of(model)) if name not in self.growing)
        if has_integers(model):  # that size is the number of rows with integers as keys
            self.growing.append(INT.name)
        self._deadline = deadline

    def solution(self, sizes: Mapping[str, int]) -> _Solution | None:
        """Return a state with small integers and short lists. Raises `OutOfTime`."""
        for scope in _scopes(self.model, sizes):
            free = with_free_parameters(self.model, scope)
            rows = max(longest(self.model), 1 + max(sizes.values(), default=0))
            instance = Instance(self.model, free, rows, self._deadline)
            state, circuit = instance.any_state, instance.circuit
            layer = Layer(state, self.model.actions)
            if circuit.solve([layer.active], self._deadline):
                (move,) = moves_of([layer])
                kept = [layer.fires[move.action.name]]
                drawn = (move.drawn, instance.constants.drawn, state.drawn)
                with suppress(OutOfTime):
                    circuit.prefer(kept, [-f for one in drawn for f in one.flags], self._deadline)
                    circuit.shrink(kept, [n for one in drawn for n in one.unknowns], self._deadline)
                return _Solution(scope, instance.solution(state), move.step())
        return None


def _least(question: _Enabling) -> _Solution | None:
    """Return a solution in which no size can be lowered. Raises `OutOfTime` if none is known."""
    voters = voters_of(question.model)
    tried = dict.fromkeys(
        tuple((n, min(size, _MOST_VOTERS) if n in voters else size) for n in question.growing)
        for size in _SIZES
    )
    best = next(filter(None, (question.solution(dict(sizes)) for sizes in tried)), None)
    if best is None:
        return None
    with suppress(OutOfTime):
        for name in question.growing:
            low = 1
            while low < (high := best.scope.size(name)):
                middle = (low + high) // 2
                if smaller := question.solution({**dict(best.scope.sizes), name: middle}):
                    best = smaller
                else:
                    low = middle + 1
    return best


def _scopes(model: Model, sizes: Mapping[str, int]) -> Iterator[Scope]:
    """Yield the instances with some sizes, and one element of the other sorts."""
    return with_parameters(model, tuple((dict.fromkeys(sized_sorts(model), 1) | {**sizes}).items()))


def _grown(model: Model, scope: Scope, names: Iterable[str]) -> Scope:
    for name in names:
        if not is_single(model, name):
            scope = scope.resized(name, scope.size(name) + 1)
    return scope


def need_of(
    model: Model,
    sensors: Sequence[Action],
    states: Sequence[Structure],
    steps: Sequence[Step],
    least: Mapping[str, int],
) -> Need:
    """Return what some states and steps have beyond the smallest instance of a check."""
    sizes = {}
    fixed = {*model.singles, model.positions, model.call_sort}
    for one in model.sorts:
        if isinstance(one, RoleSort | OpaqueSort | OrderedSort) and one.sort not in fixed:
            size = max(len(states[0].carriers[one.sort]), least.get(one.sort.name, 1))
            if size > (2 if isinstance(one, OrderedSort) else 1):
                sizes[one.sort.name] = size
    lists = {one.sort for one in model.sorts_of(ListSort)}
    integers = set[int]()
    for whole in _values(model, states, steps):
        for sort, value in values_inside(states[0].carriers, *whole):
            if sort == INT and isinstance(value, int):
                integers.add(value)
            elif sort in lists and isinstance(value, tuple) and len(value) > LENGTH:
                sizes[sort.name] = max(len(value), sizes.get(sort.name, 0))
    of_calls = {name for site in model.calls for name in site.requests}
    triggers = [step.action.trigger for step in steps]
    requests = sum(isinstance(one, Requested) and one.request not in of_calls for one in triggers)
    sizes[REQUESTS] = requests + 1  # the sensor may stand for one more
    sizes[CRASHES] = sum(isinstance(trigger, Crashed) for trigger in triggers)
    read = frozenset().union(*(symbols_of(t) for s in sensors for t in s.unfolded(s.guard)))
    parameters = {}
    for symbol in (s for one in model.sorts_of(IntegerSort) for s in one.parameters if s in read):
        if isinstance(value := states[0].functions[symbol][()], int):
            parameters[symbol.declared] = value
    further = sorted(integers.difference(integer_range(model, parameters)))
    return Need(
        Scope(tuple(sizes.items()), tuple(parameters.items())),
        tuple(further) if len(further) <= _MOST_INTEGERS else (),
    )


def _values(
    model: Model, states: Sequence[Structure], steps: Sequence[Step]
) -> Iterator[tuple[Sort, Value]]:
    """Yield the inputs of steps and the values that states store, without readings of clocks."""
    computed = computed_sorts(model)
    for step in steps:
        given = (one for one in inputs(step.action, computed) if one in step.arguments)
        yield from ((one.sort, step.arguments[one]) for one in given)
    timed = timed_symbols(model)
    for state in states:
        for symbol, rows in (*state.relations.items(), *state.functions.items()):
            if symbol not in timed and symbol.kind in ("variable", "sent"):
                for row in rows:
                    yield from zip(symbol.arguments, row, strict=True)
                yield from ((symbol.result, x) for x in state.functions.get(symbol, {}).values())
