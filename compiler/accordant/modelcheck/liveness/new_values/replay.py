"""Confirms a cycle with renewals: the evaluator repeats it with values that are really new.

Each step must be enabled, and lead to the state of the graph once leftovers are ignored. In the
last repetition fairness may owe nothing to a retired value, and the state must change as in the
repetition before it, but with the next values.

**Why it then repeats for ever.** Each repetition adds the same leftovers, and leaves the older ones
as they are. Guards, updates and the claim are first-order formulas. With d nested quantifiers such
a formula cannot tell apart two states that each have more than 2^d equal blocks of leftovers, even
if the blocks are ordered or linked (the Ehrenfeucht-Fraisse theorem for chains). So the cycle is
repeated more often than that. A count that is only compared with a literal adds as many repetitions
as the literal says. Other sums can count leftovers without limit, and arithmetic can tell how far
an integer has come; with these the cycle stays `DOUBTFUL`.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto
from functools import cache
from typing import Final, cast

from accordant.deadline import Deadline
from accordant.finite.domains import (
    Row,
    Slot,
    Structure,
    Value,
    alternatives,
    leaves,
    renewed,
    result_of,
)
from accordant.finite.steps import machine
from accordant.model.sorts import SetSort
from accordant.model.system import Action, Model
from accordant.model.term import (
    BOOL,
    INT,
    Apply,
    Arithmetic,
    AtMost,
    Equal,
    Join,
    Number,
    Quantified,
    Sum,
    Symbol,
    Term,
    Var,
    children,
    free_variables,
    subterms,
)
from accordant.modelcheck.executions import chosen, take
from accordant.modelcheck.liveness.graphs import EXPANSION, Edge, Instance, grown
from accordant.modelcheck.liveness.new_values.families import (
    Family,
    Renaming,
    has_attributes,
    is_inside,
    is_keyed,
)
from accordant.modelcheck.liveness.new_values.renewals import Retirement
from accordant.verdict import Step

_DEPTH: Final = 4
"""The most nested quantifiers over a family with which a cycle is confirmed."""

_COUNT: Final = 20
"""The greatest literal with which a count of leftovers can be compared in such a cycle."""

type _Fact = tuple[Symbol, Row, Value]


class Failure(Enum):
    """Why a cycle is no counterexample."""

    SPURIOUS = auto()
    """Leftovers change what one of its steps does."""
    DOUBTFUL = auto()
    """It may be real, but is not known to be fair or to repeat for ever."""


@dataclass(frozen=True, slots=True)
class Cycle:
    """A lasso of a graph. After the first `due` edges of its `stem`, the goal is pending."""

    stem: Sequence[Edge]
    loop: Sequence[Edge]
    due: int


@dataclass(frozen=True, slots=True)
class Execution:
    """The steps of a `Cycle` from `start`, with one turn of the loop, which begins at `again`.

    `raised`: the names of the types that get new values in each turn.
    """

    start: Structure
    steps: Sequence[Step]
    due: int
    again: int
    raised: tuple[str, ...]


class Replay:
    """One run of a cycle. `retirements` has the renewals, by their numbers of actions.

    `offered` are rigid relations that must hold of each new value of their sort.
    """

    def __init__(
        self,
        instance: Instance,
        retirements: Mapping[int, Retirement],
        cycle: Cycle,
        offered: Collection[Symbol],
        deadline: Deadline,
    ) -> None:
        self._instance = instance
        self._retirements = retirements
        self._cycle = cycle
        self._offered = offered
        self._deadline = deadline
        self._model = instance.asked.model
        self._step = cache(instance.step)
        self._in_stem = self._counted(cycle.stem)
        self._in_loop = self._counted(cycle.loop)
        self._families = list(dict.fromkeys((*self._in_stem, *self._in_loop)))
        self._supply = dict[Family, Sequence[Value]]()
        self._created = dict[Family, int]()
        self._names = dict[Family, dict[Value, Value]]()
        self._retired = dict[Family, set[Value]]()

    def retirement(self, edge: Edge) -> Retirement | None:
        """Return the renewal that an edge is, unless it is a step."""
        return self._retirements.get(self._instance.space.graph.kinds[edge[2]].action)

    def _counted(self, edges: Sequence[Edge]) -> dict[Family, int]:
        """Return how many new values of each family some edges need."""
        found = dict[Family, int]()
        for one in filter(None, map(self.retirement, edges)):
            found[one.family] = found.get(one.family, 0) + len(one.new)
        return found

    def _is_possible(self, plain: Model) -> bool:
        """Whether the evaluator needs no constants or sets for the new values."""
        sets = [declaration.sort for declaration in plain.sorts_of(SetSort)]
        return not any(
            has_attributes(plain, family) or any(is_inside(plain, family, one) for one in sets)
            for family in self._families
        )

    def run(self, plain: Model, row: Row) -> Execution | Failure:
        """Return the execution if the cycle refutes a row of the claim. Raises `OutOfTime`.

        `plain` is the model without labels.
        """
        if not self._is_possible(plain):
            return Failure.DOUBTFUL
        depth = max((self._depth(action, term) for action, term in self._terms()), default=0)
        in_use = max(len(one.moved) + len(one.gone) for one in self._retirements.values())
        parts = (part for _, term in self._terms() for part in subterms(term))
        counted = max((limit for part in parts if (limit := _count_limit(part))), default=0)
        turns = in_use + 2 + counted + 2 ** min(depth, _DEPTH)
        start = self._start(turns)
        for family in self._families:
            self._created[family] = 0
            self._names[family] = {x: x for x in self._instance.layout.start.carriers[family.sort]}
            self._retired[family] = set()
        steps = list[Step]()
        state = self._follow(start, self._cycle.stem, row, steps)
        again = len(steps)
        ends = [state]
        for turn in range(turns):
            if isinstance(state, Failure):
                return state
            last = turn == turns - 1
            state = self._follow(state, self._cycle.loop, row, steps, check_fairness=last)
            ends.append(state)
        if isinstance(state, Failure):
            return state
        end = self._cycle.stem[-1][1] if self._cycle.stem else 0
        if not self._enables_no_more(state, self._instance.space.marks[end].can):
            return Failure.SPURIOUS  # this is the only check of a loop without steps
        facts = [self._facts(start, cast(Structure, one)) for one in ends[-3:]]
        if depth > _DEPTH or not self._is_periodic(facts) or self._can_count(facts[-1]):
            return Failure.DOUBTFUL
        shown = steps[: again + (len(steps) - again) // turns]
        due = sum(self.retirement(edge) is None for edge in self._cycle.stem[: self._cycle.due])
        raised = tuple(dict.fromkeys(family.sort.name for family in self._in_loop))
        return Execution(self._start(1), shown, due, again, raised)

    def _start(self, turns: int) -> Structure:
        """Return the initial state with the new values for the stem and some turns."""
        start = self._instance.layout.start
        for family in self._families:
            count = self._in_stem.get(family, 0) + turns * self._in_loop.get(family, 0)
            if family.sort == INT:
                own = cast(Sequence[int], self._instance.layout.start.carriers[INT])
                if family.falling:
                    new: Sequence[Value] = range(min(own) - 1, min(own) - 1 - count, -1)
                else:
                    new = range(max(own) + 1, max(own) + 1 + count)
                integers = tuple(sorted(cast(set[int], {*start.carriers[INT], *new})))
                start = replace(start, carriers={**start.carriers, INT: integers})
            else:
                size = len(start.carriers[family.sort])
                start = grown(self._model, start, family.sort, count)
                new = start.carriers[family.sort][size:]
            self._supply[family] = new
        relations = dict(start.relations)
        for symbol in self._offered:
            relations[symbol] = frozenset((x,) for x in start.carriers[symbol.arguments[0]])
        return Structure(renewed(start.carriers), relations, start.functions)

    def _follow(
        self,
        state: Structure,
        edges: Sequence[Edge],
        row: Row,
        steps: list[Step],
        check_fairness: bool = False,
    ) -> Structure | Failure:
        """Return the state after some edges, and append their steps to `steps`."""
        instance = self._instance
        space, look = instance.space, self._model.actions[-1]
        for edge in edges:
            self._deadline.check(EXPANSION)
            if (retirement := self.retirement(edge)) is not None:
                self._retire(retirement)
            else:
                step = self._step(edge)
                true_names = Renaming(self._model, {f: own.get for f, own in self._names.items()})
                given = true_names.arguments(step.action, chosen(step.action, step.arguments))
                taken = take(self._model, state, Step(step.action, given))
                if taken is None or instance.priority.take(state, step.action, taken[0].arguments):
                    return Failure.SPURIOUS
                if not self._has_labels(taken[1], edge):
                    return Failure.SPURIOUS
                if check_fairness and self._owes_retired(taken[1], "sent"):
                    return Failure.DOUBTFUL
                steps.append(taken[0])
                state = instance.unlabelled(taken[1])
            seen = machine(self._model).apply(look, state, {}).relations[instance.asked.after]
            reached = space.marks[edge[1]].after >> instance.row_number(row) & 1
            if self._packed(state) != space.states[edge[1]] or (row in seen) != bool(reached):
                return Failure.SPURIOUS
            if check_fairness and not self._enables_no_more(state, space.marks[edge[1]].can):
                return Failure.SPURIOUS
        return state

    def _retire(self, retirement: Retirement) -> None:
        family = retirement.family
        names = self._names[family]
        self._retired[family].update(names[value] for value in retirement.gone)
        names |= {new: names[old] for old, new in retirement.moved.items()}
        for value in retirement.new:
            names[value] = self._supply[family][self._created[family]]
            self._created[family] += 1

    def _packed(self, state: Structure) -> int | None:
        """Return the bits of a state without its leftovers; None if a variable has one."""
        layout = self._instance.layout
        places = {f: {x: place for place, x in own.items()} for f, own in self._names.items()}
        renaming = Renaming(self._model, {family: own.get for family, own in places.items()})
        relations = dict(layout.start.relations)
        functions = dict(layout.start.functions)
        for symbol in layout.cells:
            if symbol.result == BOOL:
                rows = (renaming.row(symbol, row) for row in state.relations[symbol])
                relations[symbol] = frozenset(row for row in rows if row is not None)
                continue
            functions[symbol] = table = dict(functions[symbol])
            for row, value in state.functions[symbol].items():
                if (own := renaming.row(symbol, row)) is not None:
                    if (result := renaming.result(symbol, value, prune=True)) is not None:
                        table[own] = result
                    elif not any(is_keyed(symbol, family) for family in self._families):
                        return None
        projected = Structure(layout.start.carriers, relations, functions)
        return layout.pack(projected) if layout.fits(projected) else None

    def _has_labels(self, after: Structure, edge: Edge) -> bool:
        """Whether a step takes and sends the events of its edge."""
        labels = self._instance.labels
        kind = self._instance.space.graph.kinds[edge[2]]
        bits = self._packed(after)
        expected = kind.sent << labels.events | kind.took
        return bits is not None and bits >> labels.first + labels.events == expected

    def _owes_retired(self, after: Structure, group: str) -> bool:
        """Whether a step has a label with a retired value, for which fairness may ask something."""
        live = {
            family: lambda value, gone=gone: None if value in gone else value
            for family, gone in self._retired.items()
        }
        renaming = Renaming(self._model, live)
        events = (e for e in self._instance.asked.events if e.awaited or group == "sent")
        symbols = (event.symbol(group) for event in events)
        return any(renaming.row(s, row) is None for s in symbols for row in after.relations[s])

    def _enables_no_more(self, state: Structure, enabled: int) -> bool:
        """Whether a state has no events that fairness asks for, beyond those of the graph."""
        instance, labels = self._instance, self._instance.labels
        rows = {event.symbol("can"): set[Row]() for event in instance.asked.events}
        for action, arguments, after in machine(self._model).successors(state):
            self._deadline.check(EXPANSION / 10)
            if not instance.priority.take(state, action, arguments):
                for symbol, own in rows.items():
                    own |= after.relations[symbol]
        frozen = {symbol: frozenset(own) for symbol, own in rows.items()}
        marked = replace(state, relations={**state.relations, **frozen})
        bits = self._packed(marked)
        if bits is None or self._owes_retired(marked, "can"):
            return False
        return not bits >> labels.first & (labels.awaited | labels.finite) & ~enabled

    # --- whether the turns go on for ever --------------------------------------------------------

    def _facts(self, start: Structure, state: Structure) -> set[_Fact]:
        """Return how a state differs from the initial one."""
        found = set[_Fact]()
        for symbol in self._instance.layout.cells:
            if symbol.result == BOOL:
                rows = state.relations[symbol] ^ start.relations[symbol]
                found.update((symbol, row, True) for row in rows)
            else:
                entries = state.functions[symbol].items() - start.functions[symbol].items()
                found.update((symbol, row, value) for row, value in entries)
        return found

    def _is_periodic(self, facts: Sequence[set[_Fact]]) -> bool:
        """Whether the last turn changes what the one before it did, with the next new values."""
        changes = {}
        for family, count in self._in_loop.items():
            new = self._supply[family][self._in_stem.get(family, 0) :]
            following = dict(zip(new, new[count:], strict=False))
            changes[family] = lambda value, following=following: following.get(value, value)
        renaming = Renaming(self._model, changes)

        def later(some: set[_Fact]) -> set[object]:
            return {(s, renaming.row(s, row), renaming.result(s, x)) for s, row, x in some}

        first, second, third = facts
        return later(second - first) == third - second and later(first - second) == second - third

    def _terms(self) -> Iterator[tuple[Action, Term]]:
        """Yield the terms that decide steps, labels and the claim."""
        for action in self._model.actions:
            values = (u.value for u in action.updates if u.symbol in self._instance.asked.kept)
            for term in (action.guard, *(c.formula for c in action.contents), *values):
                yield action, term

    def _is_renewed(self, action: Action, variable: Var) -> bool:
        return any(family.has((action.name, variable), variable.sort) for family in self._in_loop)

    def _depth(self, action: Action, term: Term) -> int:
        """Return how many quantifiers over new values are nested in a term."""
        inner = max((self._depth(action, child) for child in children(term)), default=0)
        variables = term.variables if isinstance(term, Quantified | Sum | Join) else ()
        return inner + sum(self._is_renewed(action, variable) for variable in variables)

    def _can_count(self, facts: Collection[_Fact]) -> bool:
        """Whether some term can tell how many turns there have been."""
        live = {f: {x: x for x in self._names[f].values()}.get for f in self._in_loop}
        renaming = Renaming(self._model, live)
        left = {symbol for symbol, row, _ in facts if renaming.row(symbol, row) is None}
        for action, term in self._terms():
            if isinstance(term, Sum | Join) and self._sums_over(action, term, left):
                return True
            for part in subterms(term):
                if isinstance(part, Arithmetic) and self._measures(action, part):
                    return True
                totals = (child for child in children(part) if isinstance(child, Sum | Join))
                if not _count_limit(part) and any(self._sums_over(action, t, left) for t in totals):
                    return True
        return False

    def _sums_over(self, action: Action, total: Sum | Join, left: Collection[Symbol]) -> bool:
        summed = {variable for variable in total.variables if self._is_renewed(action, variable)}
        atoms = (part for part in subterms(total.body) if isinstance(part, Apply))
        return any(atom.symbol in left and free_variables(atom) & summed for atom in atoms)

    def _measures(self, action: Action, term: Arithmetic) -> bool:
        """Whether a term computes with new integers, other than by adding or subtracting 1."""
        is_step = isinstance(term.right, Number) and abs(term.right.value) <= 1
        if term.operator in "+-" and is_step:
            return False
        slots: list[Slot] = [(action.name, leaf) for leaf in leaves(term) if isinstance(leaf, Var)]
        slots += [result_of(leaf.symbol) for leaf in leaves(term) if isinstance(leaf, Apply)]
        others = any(not isinstance(leaf, Var | Apply | Number) for leaf in leaves(term))
        integers = [family for family in self._in_loop if family.sort == INT]
        return any(others or family.has(slot, INT) for family in integers for slot in slots)


def _count_limit(term: Term) -> int:
    """Return from which count on a comparison with a small literal is decided; else 0."""
    if not isinstance(term, AtMost | Equal):
        return 0
    for total, literal in ((term.left, term.right), (term.right, term.left)):
        if isinstance(total, Sum) and isinstance(literal, Number) and abs(literal.value) <= _COUNT:
            summands = alternatives(total.body)
            if all(isinstance(one, Number) and one.value >= 0 for one in summands):
                return abs(literal.value) + 1
    return 0
