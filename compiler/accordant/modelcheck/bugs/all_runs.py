"""Enumerates all runs of one instance that keep within a budget, and then raises the budget.

The budget counts requests, timeouts and ticks together, and apart from them faults: crashes,
unknown outcomes, delayed calls, duplicates, forgeries, and timers that fire without being armed.
Messages get lost and overtake each other for free. Inputs take all values of finite types. Integers
and ticks take the few with which novelty search has reached the most kinds of steps.

Two reductions leave out no violation:

- States that differ only in the names of nodes and keys count as one; see `native/symmetry.py`.
- Once no fault is left, a step of `private_steps` that changes nothing in a claim is taken alone.
  Any run can take it first, and then passes through states that no claim can tell from its own. No
  step is put off for ever, since each such step needs a call that has run, which is not private.

A step cannot be taken if the instance lacks the next or fresh values that it needs. So the instance
has as many spare values as one step can need. If a run uses one of them, its budget is enumerated
again with more values.

States are compared by fingerprints of 63 bits. A step that overflows ends the enumeration, and its
budget does not count. No verdict rests on this: a claim that it does not violate stays open.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Generator, Iterable, Iterator, Mapping, Sequence
from enum import IntEnum
from itertools import permutations, product
from math import factorial
from typing import Final

from accordant.deadline import OutOfTime, allowance, spend
from accordant.finite import needed_sorts
from accordant.finite.domains import (
    Structure,
    collection_sorts,
    computed_sorts,
    constants,
    sorts_inside,
)
from accordant.model.clocks import NANOSECONDS
from accordant.model.layout import leaves
from accordant.model.system import Model
from accordant.model.term import INT, Sort
from accordant.modelcheck.bugs.executions import Found
from accordant.modelcheck.bugs.instances import Instance, initial_states
from accordant.modelcheck.bugs.library import TURN, Library, libraries
from accordant.modelcheck.bugs.moves import Kind, Move
from accordant.modelcheck.bugs.search import NoveltySearch
from accordant.modelcheck.instances import SELECTED_TICKS, are_all, claim_needs, run_scope
from accordant.modelcheck.sizes import Scope, carriers, drawn_sorts, has_all_sets
from accordant.native import NoCompiler, symmetric_sorts
from accordant.turns import Turns
from accordant.verdict import Reachable, RunBound

_AMOUNTS, _MOST_AMOUNTS, _PAUSES = 2, 4, 2
"""The usual number of amounts, the most if inputs need different ones, and that of the ticks."""

_SEARCHED: Final = 400_000
"""The steps of novelty search from which they are chosen."""

_MOST_RENAMINGS: Final = 24
"""Each one makes a step slower."""

_SLOTS, _GROWTH, _BYTES = 1 << 16, 24, 10
"""The first table of states, the next one in relation to the last states, and a slot's size."""

_MOST_VALUES: Final = 64
"""A type whose values run out grows up to this size."""

_LARGEST: Final = 12
"""The most requests of a budget."""


class _State(IntEnum):
    """As in runs.c."""

    RUNNING, COMPLETE, VIOLATED, BEYOND, FULL, USED_UP = range(6)


class AllRuns:
    """The enumeration for some claims, with what a `search` has found.

    `bound`: the largest budget that is complete. `sizes`: fixed ones. `memory`: bytes for states.
    """

    def __init__(
        self,
        search: NoveltySearch,
        names: Collection[str],
        sizes: Mapping[str, int] = {},
        memory: int = 256 << 20,
        is_reduced: bool = True,
    ) -> None:
        self.names, self._search, self._sizes = frozenset(names), search, sizes
        self._most_slots, self._is_reduced = memory // _BYTES, is_reduced
        self.bound: RunBound | None = None
        self._turns = self._all_turns()
        self.has_ended = False

    def violation(self, work: float) -> Reachable | None:
        """Continue for some work, once the search has chosen the inputs. Raises `ReplayError`."""
        search, deadline = self._search, allowance(work)
        is_ready = search.compiled is not None and (search.steps >= _SEARCHED or search.idle)
        try:
            while is_ready and deadline.remaining > 0 and not self.has_ended:
                if (found := next(self._turns)) is not None:
                    self.has_ended = True
                    return search.shortened(*search.in_model(found))
        except StopIteration, NoCompiler, OutOfTime:
            self.has_ended = True
        return None

    def close(self) -> None:
        """End it. Until then a reference cycle keeps its memory in C, and that of the search."""
        self._turns.close()

    def _all_turns(self) -> Turns[Found]:
        search, model = self._search, self._search.model
        assert search.compiled is not None
        known = search.compiled.seeds[0].library
        scope = run_scope(model, [*claim_needs(model, self.names).values()], self._sizes)
        if scope is None:
            return
        with libraries(known.described) as new:
            library = new(0)
        budgets = [*_budgets(_has_faults(library))]
        while (sort := (yield from self._turns_in(library, scope, budgets))) is not None:
            size = 2 * scope.size(sort.name)
            if sort.name in self._sizes or size > _MOST_VALUES:
                return
            scope = scope.resized(sort.name, size)
            library.restart()

    def _turns_in(
        self, library: Library, scope: Scope, budgets: list[tuple[int, int]]
    ) -> Generator[Found | None, None, Sort | None]:
        """Remove the budgets that are complete. Return the type whose values ran out, if any."""
        search, model, sorts = self._search, self._search.model, library.described.unit.sorts
        assert search.compiled is not None
        spare, whole = _spare_values(model, scope), scope
        for sort, count in spare.items():
            whole = whole.resized(sort.name, scope.size(sort.name) + count)
        if not (starts := initial_states(model, whole, allowance(1.0))):
            return None
        instance, (amounts, pauses) = Instance(whole), _inputs(search.compiled.seeds[0].library)
        shown = scope if model.positions is None else scope.without(model.positions.name)
        sizes, without = shown.describe(model), (*_left_out(library, whole, starts[0]),)
        slots, states, stored = _SLOTS, 0, [self._stored(library, instance, s) for s in starts]
        values = library.values(instance, starts[0])
        inputs = values.cells(amounts), values.cells(pauses)
        unused = values.cells(spare.get(sort, 0) for sort in sorts)
        while budgets:
            before, states = states, 0
            for start, renamings in stored:
                state = _State.FULL
                while state == _State.FULL:
                    claims = library.flags(self.names)  # C keeps the pointer
                    given = *budgets[0], slots, self._is_reduced, *inputs, renamings, unused
                    state = library.c.begin_runs(start, claims, *given)
                    while state == _State.RUNNING:
                        state = library.c.continue_runs(TURN)
                        spend(library.unspent())
                        yield None
                    if state == _State.FULL and slots == self._most_slots:
                        return None
                    wanted = max(slots, _GROWTH * library.c.states_seen())
                    slots = min(self._most_slots, wanted)
                if state == _State.VIOLATED:
                    yield search.certain(library.violation(library.c.violating_point()))
                if state != _State.COMPLETE:
                    return [*sorts][state - _State.USED_UP] if state >= _State.USED_UP else None
                states += library.c.states_seen()
            budget = budgets.pop(0)
            if states > len(stored) or before:
                self.bound = RunBound(*budget, sizes, amounts, pauses, states, without)
        return None

    def _stored(self, library: Library, instance: Instance, start: Structure) -> tuple[int, int]:
        """Return the ids of an initial state with clocks of one rate, and of its renamings."""
        stepper, sorts = self._search.stepper, library.described.unit.sorts
        stepper.inputs.renew(instance.scope.parameters)
        start = self._search.in_search(start, drifts=False)
        values, sizes, total = library.values(instance, start), {}, 1
        for sort in symmetric_sorts(stepper.model, start) if self._is_reduced else ():
            # Steps take the first unused value of a consumed sort, which is not symmetric.
            more = total * factorial(size := len(start.carriers[sort]))
            if sort in sorts and sort not in stepper.consumed and more <= _MOST_RENAMINGS:
                sizes[sort], total = size, more
        orders = ([*map(values.cells, permutations(range(sizes.get(sort, 0))))] for sort in sorts)
        return library.stored(instance, 0, start), values.store(len(sorts), [*product(*orders)])


def _spare_values(model: Model, scope: Scope) -> dict[Sort, int]:
    """Return how many values above those in use one step can need, of each type that it uses up."""
    found = Counter[Sort]()
    for action in model.actions:
        for sort in {*needed_sorts(model, action), *drawn_sorts(model)}:
            if sort not in (model.positions, model.call_sort):
                chosen = (v for choice in action.choices for v in choice.variables)
                count = sum(variable.sort == sort for variable in {*action.fresh, *chosen})
                owners = scope.size(model.owners[sort].result.name) if sort in model.owners else 1
                found[sort] = max(found[sort], max(1, count) * owners)
    return found


def _left_out(library: Library, scope: Scope, start: Structure) -> Iterator[str]:
    """Yield in words what the spec allows within the sizes and amounts, and no run has."""
    stepper, moves = library.described.stepper, library.described.moves
    model, known = stepper.model, {**carriers(stepper.model, scope), **start.carriers}
    free = (symbol for symbol in constants(model) if symbol.kind != "start")
    is_unbounded = any(computed_sorts(model) & {*s.arguments, s.result} for s in free)
    if is_unbounded or not are_all(model, known, dict(scope.parameters), deadline=allowance(1.0)):
        yield "some values of constants"
    if any(low < high for _, (low, high) in model.settings):
        yield "other settings than the defaults"
    if not collection_sorts(model).keys().isdisjoint(_drawn_sorts(moves)):
        yield "inputs with lists or maps of several elements"
    if not has_all_sets(model, known):
        yield "some sets in inputs and messages"
    picks = (one for move in moves for one in move.action.choices if one.kind == "pick")
    if any(variable.sort in model.orders for one in picks for variable in one.variables):
        yield "picks above the least value"
    if stepper.clocks is not None:
        yield SELECTED_TICKS
        if len({*stepper.clocks.layout.rates}) > 1:
            yield "clock drift"


def _drawn_sorts(moves: Iterable[Move]) -> list[Sort]:
    shapes = (shape for move in moves for _, shape in move.drawn)
    return [sort for shape in shapes if not isinstance(shape, str) for sort in leaves(shape)]


def _has_faults(library: Library) -> bool:
    stepper = library.described.stepper
    kinds = Kind.DELAY, Kind.FORGERY
    return bool(stepper.resent) or any(m.is_fault or m.kind in kinds for m in stepper.moves)


def _budgets(has_faults: bool) -> Iterator[tuple[int, int]]:
    """Yield requests and faults. Each budget contains the one before."""
    faults = 0
    for requests in range(1, _LARGEST + 1):
        yield requests, faults
        if has_faults and requests // 2 > faults:
            yield requests, (faults := faults + 1)


def _inputs(library: Library) -> tuple[tuple[int, ...], tuple[int, ...]]:
    """Return the amounts and the nanoseconds of ticks that a search has used most.

    Each input gets its own first choice, since its guard may refuse the others.
    """
    described, stepper = library.described, library.described.stepper
    of_input, ticks = defaultdict[Sequence[int], Counter[int]](Counter), Counter[int]()
    for move, place, value in library.c.value_at(library.c.inputs_used()).contents.rows():
        if described.moves[move] is stepper.tick:
            ticks[-(-value // NANOSECONDS) * NANOSECONDS] += 1
        else:
            of_input[move, place][value] += 1
    inputs = sorted(of_input.values(), key=lambda counts: -counts.total())
    amounts: dict[int, None] = {}
    for counts in inputs:
        if not any(counts[known] * 10 >= counts.total() for known in amounts):
            amounts[counts.most_common(1)[0][0]] = None
    others = (value for value, _ in sum(inputs, Counter[int]()).most_common())
    wanted = min(_MOST_AMOUNTS, max(_AMOUNTS, len(amounts)))
    chosen = [*dict.fromkeys((*amounts, *others, 1, 2))][:wanted]
    pauses = (amount for amount, _ in ticks.most_common(_PAUSES))
    has_amounts = INT in sorts_inside(stepper.model, *_drawn_sorts(described.moves))
    return tuple(sorted(chosen)) if has_amounts else (), tuple(sorted(pauses))
