"""Livelocks: lassos that repeat up to a renumbering of ordered values.

A node that raises its round for ever never returns to a state, so no finite instance has the cycle.
A *shift* keeps the values of a sort below a cut, and raises all others by the same distance. This
opens a *gap* of values at the cut. If some steps lead from a state to its shifted copy, apart from
leftovers in the gap such as old messages, then the shifted steps lead on to the next copy. Counters
that grow at different rates have a cut each.

**Search.** Each state that is the shifted copy of another gets a *rewind* edge to that one, and the
ordinary search for fair cycles does the rest. A rewind drops the messages in the gap. It is allowed
only if delivering them changes nothing: a protocol is not blamed for losing every one of infinitely
many different messages.

**Why a reported livelock is real.** A shift preserves order, zero and owners. `_searched` requires
that no quantifier depends on unused values other than neighbours of used ones, and finds the
symbols that are read at values which a step searches for; those must have no leftovers. A step then
sees only its parameters' values, those in use, and their neighbours. With n parameters and
neighbours it cannot tell apart gaps that are wider than n. The evaluator runs the cycle until the
gap is wider than that, and checks one more repetition: it is enabled, is fair, avoids the goal, and
ends in the shifted copy of its first state. So does every later one.

The search is not complete. An instance whose values run out before the goal is reported as open.

Needed by tests/modelcheck/liveness/livelock_passes.accord.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import chain, islice, pairwise, product

from accordant.deadline import Deadline
from accordant.finite import ActiveDomain, empty_before_use, needed_sorts
from accordant.finite.domains import (
    Row,
    Structure,
    Value,
    collection_sorts,
    constants,
    sorts_inside,
)
from accordant.finite.reference import element_names
from accordant.finite.runs import swept_above
from accordant.finite.steps import extend, machine
from accordant.model.formulas.forms import instantiate, lift_conditionals, negation_normal
from accordant.model.system import Action, Model
from accordant.model.term import (
    BOOL,
    And,
    Apply,
    Join,
    Or,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    Var,
    children,
    free_variables,
    subterms,
)
from accordant.modelcheck.executions import take
from accordant.modelcheck.liveness.fairness import GROUPS, Labelled
from accordant.modelcheck.liveness.graphs.fair_cycles import Edge, Kind, fair_part, loop
from accordant.modelcheck.liveness.graphs.labelled import Instance
from accordant.modelcheck.liveness.graphs.shifted_sets import (
    ShiftedSets,
    are_computed,
    sees_all_sets,
    sets_of,
)
from accordant.modelcheck.liveness.graphs.state_graph import NODE
from accordant.verdict import Step

_SHIFTS = 32
"""The most shifts with one cut that are tried in an instance, and the most observed ones."""

_PATHS = 1_000
"""The most states along whose paths `_observed` looks for shifts."""


@dataclass(frozen=True, slots=True)
class Livelock:
    """From `start`, the `prefix` leads to a `cycle`. The premise holds after `due` steps.

    `raised`: the sorts whose values are greater in each repetition.
    """

    start: Structure
    prefix: Sequence[Step]
    cycle: Sequence[Step]
    due: int
    raised: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Shift:
    """`moves`: by sort, ascending cuts with their distances. `searched`: see `_searched`."""

    moves: Mapping[Sort, Sequence[tuple[int, int]]]
    searched: frozenset[Symbol]
    sets: ShiftedSets | None = None

    def changes(self, sort: Sort) -> bool:
        """Whether values of a sort are moved, or are sets of such values."""
        return sort in self.moves or (self.sets is not None and sort in self.sets.sorts)

    def up(self, sort: Sort, index: int, times: int = 1) -> int:
        """Return the index of a value after so many shifts."""
        if self.sets is not None and sort in self.sets.sorts:
            return self.sets.image(sort, index, partial(self.up, times=times))
        return index + times * sum(d for cut, d in self.moves.get(sort, ()) if cut <= index)

    def is_moved(self, sort: Sort, index: int) -> bool:
        """Whether a value is at or above a cut."""
        return self.up(sort, index) != index

    def down(self, sort: Sort, index: int, times: int = 1) -> int:
        """Return the index that `up` maps to this one; -1 in a gap."""
        if self.sets is not None and sort in self.sets.sorts:
            return self.sets.image(sort, index, partial(self.down, times=times))
        for cut, distance in self.moves.get(sort, ()):
            if index >= cut and (index := index - times * distance) < cut:
                return -1
        return index


def find_livelock(instance: Instance, row: Row, deadline: Deadline) -> Livelock | None:
    """Return a livelock that avoids the goal for a row of the property's variables, or None."""
    shifts = list(islice(_shifts(instance, row), _SHIFTS))
    space, graph = instance.space, instance.space.failing(instance.row_number(row))
    pending = space.pending(instance.row_number(row)) if shifts else {}
    numbers = {space.states[state]: state for state in pending}
    for plain in chain(shifts, (s for s in _observed(instance, row, pending) if s not in shifts)):
        deadline.check(NODE * len(numbers))
        shift = replace(plain, sets=ShiftedSets(instance.asked.model, instance.start, plain.moves))
        rewinds = list(_rewinds(instance, shift, numbers))
        if not rewinds:
            continue
        kinds, targets, by = list(graph.kinds), list(graph.targets), list(graph.by)
        deliveries: dict[int, list[Edge]] = {}  # by the kind of a rewind
        for state, target, steps in rewinds:
            took = sent = 0
            for _, _, number in steps:
                took, sent = took | kinds[number].took, sent | kinds[number].sent
            targets[state], by[state] = [*targets[state], target], [*by[state], len(kinds)]
            deliveries[len(kinds)] = steps
            kinds.append(Kind(took, sent))
        finite = graph.finite & ~events_where(instance, shift.is_moved)  # each is a new one
        rewound = replace(graph, kinds=kinds, targets=targets, by=by, finite=finite)
        part = fair_part(rewound, pending, graph.can)
        if part is None:
            continue
        first = next(state for state in pending if state in part.states)
        cycle, times, took = list[tuple[Step, int]](), 0, 0
        for edge in loop(rewound, part, first, graph.can):
            for step in deliveries.get(edge[2], [edge]):
                if step == edge or kinds[step[2]].took & ~took:
                    cycle.append((instance.step(step), times))
                    took |= kinds[step[2]].took
            if edge[2] in deliveries:
                times, took = times + 1, 0
        path, due = instance.stem(pending, first)
        prefix = [instance.step(step) for step in path]
        run = _Run(instance, shift, times, cycle)
        if times and run.repeats(prefix, cycle, row):
            once = [run.shifted(step, offset) for step, offset in cycle]
            return Livelock(run.start, prefix, once, due, tuple(sort.name for sort in shift.moves))
    return None


def raised_sorts(asked: Labelled) -> list[Sort]:
    """Return the sorts of which steps take greater or fresh values, but not positions on links."""
    model = asked.model
    needed = dict.fromkeys(sort for one in model.actions for sort in needed_sorts(model, one))
    return [sort for sort in needed if sort != model.positions]


def shiftable(asked: Labelled, *, in_sets: bool = False) -> dict[Sort, frozenset[Symbol]]:
    """Return the sorts that steps raise and that may be shifted, each with `_searched`.

    Those that occur `in_sets` are shifted only to refute, so no verdict of "holds" rests on that.
    """
    raised = (sort for sort in raised_sorts(asked) if sort in asked.model.orders)
    ordered = (sort for sort in raised if in_sets or not sets_of(asked.model, [sort]))
    return {sort: found for sort in ordered if (found := _searched(asked, sort)) is not None}


def can_shift_all(asked: Labelled) -> bool:
    """Whether the search covers every ordered sort that steps raise."""
    return shiftable(asked).keys() >= asked.model.orders.keys() & raised_sorts(asked)


def _searched(asked: Labelled, sort: Sort) -> frozenset[Symbol] | None:
    """Return the symbols that must have no leftovers; None if the sort cannot be shifted."""
    model = asked.model
    sets = sets_of(model, [sort])
    sorts = {sort, *sets}
    if (
        any(sort in symbol.arguments for symbol in constants(model))
        or not (are_computed(model, sets) and sets.keys().isdisjoint(asked.before.arguments))
        or sort in sorts_inside(model, *collection_sorts(model))
        or swept_above(model) & asked.kept
    ):
        return None
    empty = empty_before_use(model)
    members = empty.union(one.member for one in sets.values())
    domain = ActiveDomain(frozenset((sort,)), members, model.counters.get(sort))
    found = {timer.armed for timer in model.timers}

    def visit(term: Term, searched: frozenset[Var], own: Term | None) -> None:
        if isinstance(term, Quantified | Sum | Join):
            searched |= {v for v in term.variables if v.sort in sorts}
        elif isinstance(term, Apply) and term != own and free_variables(term) & searched:
            found.add(term.symbol)
        elif isinstance(term, And):
            # A pending message has no value in the gap, so the other conjuncts see none either.
            for atom in (o for o in term.operands if isinstance(o, Apply) and o != own):
                if atom.symbol.kind == "pending":
                    visit(atom, searched, own)
                    searched = searched.difference(atom.arguments)
        for child in children(term):
            visit(child, searched, own)

    for action in (*model.actions[: asked.actions], model.actions[-1]):
        chosen = {v for c in action.choices for v in c.variables if v not in action.fresh}
        chosen |= {v for content in action.contents for v in content.variables}
        formulas = (action.guard, *(content.formula for content in action.contents))
        terms: list[tuple[Term, Sequence[Var], Term | None]] = [(f, (), None) for f in formulas]
        for update in action.updates:
            if update.symbol in (asked.before, asked.after):  # read at one row, below the cut
                terms.append((update.value, (), None))
            elif update.symbol in asked.kept:
                terms.append((update.value, update.formals, Apply(update.symbol, update.formals)))
        for term, formals, own in terms:
            if _sees_unused(domain, term, action.parameters) or sees_all_sets(term, sets, empty):
                return None
            visit(term, frozenset(v for v in (*chosen, *formals) if v.sort in sorts), own)
    return frozenset(found)


def _sees_unused(domain: ActiveDomain, term: Term, parameters: Sequence[Var]) -> bool:
    """Whether a quantifier depends on values that neither the state nor a step's parameters use."""
    named = {p: Apply(Symbol(p.name, (), p.sort, False), ()) for p in parameters}
    for part in subterms(instantiate(term, {p: named[p] for p in named if p.sort in domain.sorts})):
        if isinstance(part, Quantified) and domain.open(part):
            # A witness is needed for one disjunct only, and only for the variables in it.
            body = negation_normal(lift_conditionals(part.body), part.kind == "exists")
            for case in body.operands if isinstance(body, Or) else (body,):
                if domain.open(Quantified("exists", part.variables, case)) & free_variables(case):
                    return True
    return False


def _movable(instance: Instance, row: Row, sort: Sort) -> tuple[int, int]:
    """Return the least cut above zero, the constants and the property's row, and the period."""
    model, layout = instance.asked.model, instance.layout
    fixed = [v for s, v in zip(instance.asked.before.arguments, row, strict=True) if s == sort]
    for symbol in constants(model):
        fixed += instance.start.functions[symbol].values() if symbol.result == sort else ()
    least = 1 + max((layout.places[sort][value] for value in fixed), default=0)
    return least, period(model, sort, layout.size)


def period(model: Model, sort: Sort, size: Callable[[Sort], int]) -> int:
    """Return after how many values the owners of a sort, which take turns, repeat."""
    return size(model.owners[sort].result) if sort in model.owners else 1


def _shifts(instance: Instance, row: Row) -> Iterator[Shift]:
    """Yield the shifts with at most one cut in each sort."""
    sorts, choices = shiftable(instance.asked, in_sets=True), []
    for sort in sorts:
        (least, turn), size = _movable(instance, row, sort), instance.layout.size(sort)
        moves = [((c, d),) for d in (turn, 2 * turn) for c in range(least, size - d)]
        choices.append([None, *moves])
    for chosen in product(*choices):
        if moved := {sort: move for sort, move in zip(sorts, chosen, strict=True) if move}:
            yield Shift(moved, frozenset[Symbol]().union(*(sorts[sort] for sort in moved)))


def _observed(instance: Instance, row: Row, pending: Mapping[int, Edge | None]) -> Iterator[Shift]:
    """Yield the commonest shifts by which variables grow along paths, each at its own rate.

    The ends of such a path agree in all that has no value of a shiftable sort.
    """
    sorts = shiftable(instance.asked, in_sets=True)
    others = 0
    fields = list[tuple[Sort, int, int]]()
    for symbol, cells in instance.layout.cells.items():
        if cells.start < instance.labels.first and sorts.keys().isdisjoint(symbol.arguments):
            end, ones = cells.start + cells.width * cells.count, (1 << cells.width) - 1
            if symbol.result in sorts:
                fields += ((symbol.result, b, ones) for b in range(cells.start, end, cells.width))
            else:
                others |= (1 << end) - (1 << cells.start)
    states, movable = instance.space.states, {s: _movable(instance, row, s) for s in sorts}
    counts = Counter[tuple[tuple[Sort, tuple[tuple[int, int], ...]], ...]]()
    for state in islice(pending, _PATHS) if len(fields) > 1 else ():
        last, step = states[state], pending[state]
        while step is not None:
            first, step = states[step[0]], pending[step[0]]
            if (first ^ last) & others:
                continue
            moves = []
            for sort, (least, turn) in movable.items():
                own = {(first >> b & m, last >> b & m) for s, b, m in fields if s == sort}
                growth = pairwise(((0, 0), *((old, new - old) for old, new in sorted(own))))
                cuts = tuple(
                    (cut, more - less) for (_, less), (cut, more) in growth if more != less
                )
                if any(cut < least or distance < 0 or distance % turn for cut, distance in cuts):
                    break
                moves += [(sort, cuts)] * bool(cuts)
            else:
                counts[tuple(moves)] += bool(moves)
    for moved, _ in (+counts).most_common(_SHIFTS):
        yield Shift(dict(moved), frozenset[Symbol]().union(*(sorts[sort] for sort, _ in moved)))


# --- rewind edges ------------------------------------------------------------------------------


def _rewinds(
    instance: Instance, shift: Shift, numbers: Mapping[int, int]
) -> Iterator[tuple[int, int, list[Edge]]]:
    """Yield each rewind among some states: from, to, and deliveries of what it would drop."""
    graph, lowered = instance.space.graph, lowering(instance, shift)
    dropped = events_where(instance, lambda sort, index: shift.down(sort, index) < 0)
    for bits, state in numbers.items():
        target = numbers.get(lowered(bits), state)
        if target == state:
            continue
        waiting, steps = graph.can[state] & dropped, []
        for to, number in graph.steps(state):
            if to == state and graph.kinds[number].took & waiting:
                waiting &= ~graph.kinds[number].took
                steps.append((state, state, number))
        if not waiting:
            yield state, target, steps


def events_where(instance: Instance, test: Callable[[Sort, int], bool]) -> int:
    """Return the events that have a value, given by its sort and index, that passes a test."""
    found = 0
    for event in instance.asked.events:
        cells = instance.layout.cells[event.symbol("can")]
        for indices in product(*map(range, cells.sizes)):
            if any(map(test, event.columns, indices)):
                found |= 1 << cells.bit(indices) - instance.labels.first
    return found


def lowering(instance: Instance, shift: Shift) -> Callable[[int], int]:
    """Return the function from a shifted copy to its original; -1 for any other state."""
    layout = instance.layout
    initial = top = layout.pack(instance.start)
    clean, masks, fields = 0, {0: 0}, list[tuple[int, int, int, Sort]]()
    for symbol, cells in layout.cells.items():
        if cells.start >= instance.labels.first:
            continue
        ones = (1 << cells.width) - 1
        for indices in product(*map(range, cells.sizes)):
            lower, source = list(map(shift.down, symbol.arguments, indices)), cells.bit(indices)
            if -1 in lower:
                clean |= ones << source if symbol in shift.searched else 0
                continue
            target = cells.bit(lower)
            top &= ~(ones << target)
            if shift.changes(symbol.result):
                fields.append((source, target, ones, symbol.result))
            else:
                masks[source - target] = masks.get(source - target, 0) | ones << source

    def lowered(bits: int) -> int:
        if (bits ^ initial) & clean:
            return -1
        found = top
        for source, target, ones, sort in fields:
            if (value := shift.down(sort, bits >> source & ones)) < 0:
                return -1
            found |= value << target
        for distance, mask in masks.items():
            found |= (bits & mask) >> distance
        return found

    return lowered


# --- confirmation by the evaluator ---------------------------------------------------------------


def grown(model: Model, start: Structure, sort: Sort, more: int) -> Structure:
    """Return an initial state with `more` values of an ordered sort, whose owners take turns."""
    size, owner = len(start.carriers[sort]), model.owners.get(sort)
    for name in element_names(model, sort, size + more)[size:]:
        node = None
        if owner is not None:
            nodes = list(start.carriers[owner.result])
            last = start.functions[owner][start.carriers[sort][-1],]
            node = nodes[(nodes.index(last) + 1) % len(nodes)]
        start = extend(model, start, sort, name, owner=node)
    return start


def neighbour_count(model: Model, terms: Iterable[Term], sort: Sort) -> int:
    """Return a bound on how far some terms look beyond the values of a counter that are in use."""
    following = model.counters.get(sort)
    parts = (part for term in terms for part in subterms(term))
    return len({part for part in parts if isinstance(part, Apply) and part.symbol == following})


def _reach(model: Model, action: Action, sorts: Collection[Sort]) -> int:
    """Return the widest gap in some sorts that a step can tell from a wider one."""
    formulas = (action.guard, *(content.formula for content in action.contents))
    terms = (*formulas, *(update.value for update in action.updates))
    binders = [part for term in terms for part in subterms(term) if isinstance(part, Quantified)]
    bound = sum(neighbour_count(model, binders, sort) for sort in sorts)
    return bound + sum(parameter.sort in sorts for parameter in action.parameters)


class _Run:
    """Repetitions of a cycle that shifts `times` times, in an instance with enough values."""

    def __init__(
        self, instance: Instance, shift: Shift, times: int, cycle: Sequence[tuple[Step, int]]
    ) -> None:
        self._instance = instance
        self._times = times
        model, start = instance.asked.model, instance.start
        reach = max(_reach(model, action, shift.moves) for action in model.actions)
        self._last = reach + 1
        for sort, cuts in shift.moves.items():
            distance = sum(distance for _, distance in cuts)
            start = grown(model, start, sort, ((self._last + 1) * times + reach) * distance)
        sets = ShiftedSets(model, start, shift.moves)
        for (step, offset), repetition in product(cycle, range(self._last + 1)):
            values = ((variable.sort, value) for variable, value in step.arguments.items())
            sets.add(values, partial(shift.up, times=offset + repetition * times))
        self._shift = replace(shift, sets=sets)
        self.start = sets.start

    def shifted(self, step: Step, times: int) -> Step:
        """Return a step with its arguments shifted so many times."""
        arguments = dict(step.arguments)
        for variable, value in arguments.items():
            if self._shift.changes(variable.sort):
                values = self.start.carriers[variable.sort]
                arguments[variable] = values[
                    self._shift.up(variable.sort, values.index(value), times)
                ]
        return Step(step.action, arguments)

    def repeats(self, prefix: Sequence[Step], cycle: Sequence[tuple[Step, int]], row: Row) -> bool:
        """Whether the cycle, each step with its own number of shifts, is a livelock."""
        instance, asked = self._instance, self._instance.asked
        steps = list(prefix)
        for repetition in range(self._last + 1):
            steps += [self.shifted(step, n + repetition * self._times) for step, n in cycle]
        states = [self.start]  # each with the labels of the step before it
        for step in steps:
            state = instance.unlabelled(states[-1])
            taken = take(asked.model, state, step)
            if taken is None or instance.priority.take(state, step.action, taken[0].arguments):
                return False
            states.append(taken[1])
        look, evaluator = asked.model.actions[-1], machine(asked.model)
        looks = (evaluator.apply(look, state, {}) for state in states[len(prefix) :])
        reached = [row in state.relations[asked.after] for state in looks]
        if all(reached[-len(cycle) :]) if asked.always else any(reached):
            return False
        last, times = states[-len(cycle) - 1 :], self._last * self._times
        lowered = [self._lowered(state, times) for state in last]
        return (
            None not in lowered
            and lowered[0] == self._lowered(last[-1], times + self._times)
            and self._is_fair(last[1:])
        )

    def _down(self, sorts: Sequence[Sort], row: Row, times: int) -> Row | None:
        found: list[Value] = []
        for sort, value in zip(sorts, row, strict=True):
            if self._shift.changes(sort):
                value = self._shift.down(sort, self.start.carriers[sort].index(value), times)
                if value < 0:
                    return None
            found.append(value)
        return tuple(found)

    def _lowered(self, state: Structure, times: int) -> set[tuple[Symbol, Row]] | None:
        """Return how a state differs from the start, shifted down; None if it uses the gap."""
        found = set()
        for symbol in self._instance.layout.cells.keys() - self._instance.asked.labels:
            changes: Sequence[tuple[Row, Value]]
            if symbol.result == BOOL:
                changes = [
                    (r, True) for r in state.relations[symbol] ^ self.start.relations[symbol]
                ]
            else:
                changes = [*state.functions[symbol].items() - self.start.functions[symbol].items()]
            for row, value in changes:
                whole = self._down((*symbol.arguments, symbol.result), (*row, value), times)
                if whole is not None:
                    found.add((symbol, whole))
                elif (
                    symbol in self._shift.searched
                    or self._down(symbol.arguments, row, times) is not None
                ):
                    return None
        return found

    def _is_fair(self, states: Sequence[Structure]) -> bool:
        """Whether one repetition is fair. An event with a shifted value occurs finitely often."""
        instance, asked = self._instance, self._instance.asked
        successors = [
            [
                after
                for action, arguments, after in machine(asked.model).successors(state)
                if not instance.priority.take(state, action, arguments)
            ]
            for state in map(instance.unlabelled, states)
        ]
        for event in asked.events:
            can, took, sent = map(event.symbol, GROUPS)
            always = set.intersection(*(_rows(some, can) for some in successors))
            again = _rows(states, sent)
            if any(self._down(event.columns, r, self._last * self._times) is None for r in again):
                return False
            for row in _rows(states, took) - again if event.finite else ():
                places = (
                    self.start.carriers[s].index(v) if self._shift.changes(s) else 0
                    for s, v in zip(event.columns, row, strict=True)
                )
                if not any(map(self._shift.is_moved, event.columns, places)):
                    return False
            if any((row in again) != event.awaited for row in always - _rows(states, took)):
                return False
        return True


def _rows(states: Sequence[Structure], symbol: Symbol) -> set[Row]:
    return {row for state in states for row in state.relations[symbol]}
