"""Records: the kinds of rows that a state has, each as a formula over its columns.

A record is a message, request or output, an element of a set or list that a node holds or a message
carries, a number up to a counter, or a message whose number its receiver has reached.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import permutations
from typing import NamedTuple

from accordant.inference.numeric.frames import sources
from accordant.inference.numeric.inner import element_at
from accordant.inference.numeric.templates import Templates
from accordant.inference.shapes import cases_of
from accordant.model.forms import instantiate
from accordant.model.layout import Flat, leaves
from accordant.model.operations import contains
from accordant.model.sorts import ListSort, MapSort, OrderedSort, SetSort
from accordant.model.system import Action
from accordant.model.term import (
    INT,
    ONE,
    ZERO,
    Apply,
    AtMost,
    Equal,
    Not,
    Term,
    Var,
    at_most,
    conjunction,
    conjuncts,
    free_variables,
    negation,
    subterms,
)


class Record(NamedTuple):
    """The values of `variables` at which `formula` holds. `size`: how many atoms a reader sees."""

    variables: tuple[Var, ...]
    formula: Term
    size: int = 1

    def at(self, row: Sequence[Term]) -> Term:
        """Return the formula for some arguments."""
        return instantiate(self.formula, dict(zip(self.variables, row, strict=True)))


class Records:
    """The records of a model, and the memberships in sets and lists that are values.

    `rows` are stored or sent. `ranges` have a number between 0 and a counter. `processed` are
    messages whose number is at most the one that their handler compares it with. `differences` are
    the elements of one set of a node that another of its sets lacks, such as adds not yet removed.
    """

    def __init__(self, templates: Templates) -> None:
        self._templates, self._model = templates, templates.model
        atoms = [_record(atom) for atom in sources(templates, every=True)]
        self.rows = [*atoms, *(one for atom in atoms for one in self._with_elements(atom))]
        for template in (t for t in templates.wholes if isinstance(t.term, Apply)):
            self.rows += map(_record, self._elements(template.term))
        self.ranges = [_record(formula, 2) for formula in self._ranges()]
        processed = (f for action in self._model.actions for f in self._processed(action, atoms))
        self.processed = [_record(formula, 2) for formula in dict.fromkeys(processed)]
        self.differences = [_record(formula, 2) for formula in _differences(atoms)]
        wholes = (*(d.sort for d in self._model.sorts_of(SetSort)), *templates.collections)
        self.wholes = frozenset(wholes)
        self.memberships = [_record(f) for s in wholes for f in self._elements(Var("whole", s))]

    def _with_elements(self, record: Record) -> Iterator[Record]:
        for whole in record.variables:
            for member in self._elements(whole):
                yield _record(conjunction((record.formula, member)), 2)

    def _elements(self, whole: Term) -> Iterator[Term]:
        """Yield that a set or list has an element, for each case of the element."""

        def cases(shape: Flat) -> list[tuple[Term, ...]]:
            return cases_of(shape, [Var(f"element {i}", s) for i, s in enumerate(leaves(shape))])

        match next((d for d in self._model.sorts if d.sort == whole.sort), None):
            case SetSort(element=shape, member=member):
                yield from (Apply(member, (*case, whole)) for case in cases(shape))
            case MapSort(key=shape, value=None):
                yield from (contains(whole, case) for case in cases(shape))
            case ListSort(element=shape):
                yield from (element_at(whole, Var("index", INT), case) for case in cases(shape))
            case _:
                pass

    def _ranges(self) -> Iterator[Term]:
        number = Var("number", INT)
        for template in self._templates.values:
            count, kind = template.term, self._model.sort(template.term.sort.name)
            if isinstance(count, Apply) and isinstance(kind, OrderedSort) and kind.next is not None:
                value = Var("number", count.sort)
                below, above = Apply(kind.less, (value, count)), Apply(kind.less, (count, value))
                yield below
                yield conjunction((Apply(kind.less, (Apply(kind.zero, ()), value)), Not(above)))
        for template in self._templates.counters:
            count = template.term
            yield conjunction((at_most(ZERO, number), negation(at_most(count, number))))
            yield conjunction((at_most(ONE, number), at_most(number, count)))

    def _processed(self, action: Action, atoms: Sequence[Record]) -> Iterator[Term]:
        parts = conjuncts(action.enabling)
        for message in (p for p in parts if isinstance(p, Apply) and p.symbol.is_history):
            for field, mark in (pair for part in parts for pair in self._compared(part)):
                known = {*message.arguments, action.node}
                if field not in message.arguments or not known >= free_variables(mark):
                    continue
                less = self._model.orders.get(field.sort)
                reached = negation(Apply(less, (mark, field))) if less else at_most(field, mark)
                for atom in (record.formula for record in atoms):
                    if isinstance(atom, Apply) and atom.symbol == message.symbol:
                        pairs = zip(message.arguments, atom.arguments, strict=True)
                        names = {old: new for old, new in pairs if isinstance(old, Var)}
                        if isinstance(names[field], Var):
                            names.setdefault(action.node, Var("receiver", action.node.sort))
                            yield conjunction((atom, instantiate(reached, names)))

    def _compared(self, condition: Term) -> Iterator[tuple[Var, Term]]:
        """Yield the variable and the stored number that a condition compares."""
        atom = condition.operand if isinstance(condition, Not) else condition
        if isinstance(atom, Equal | AtMost) or (
            isinstance(atom, Apply) and not atom.symbol.mutable
        ):
            numbers = [t for t in subterms(atom) if t.sort == INT or t.sort in self._model.orders]
            for mark in (t for t in numbers if isinstance(t, Apply) and t.symbol.mutable):
                yield from (
                    (v, mark) for v in numbers if isinstance(v, Var) and v.sort == mark.sort
                )


def _differences(atoms: Sequence[Record]) -> Iterator[Term]:
    sets = [a for a in (r.formula for r in atoms) if isinstance(a, Apply) and a.symbol.holder]
    for one, other in permutations((a for a in sets if not a.symbol.unique), 2):
        (node, *columns), sorts = one.arguments, other.symbol.arguments
        row = (node, *columns[len(columns) + 1 - len(sorts) :])
        fits = one.symbol != other.symbol and sorts == tuple(term.sort for term in row)
        if fits and len(row) > 1 and all(isinstance(term, Var) for term in columns):
            yield conjunction((one, Not(Apply(other.symbol, row))))


def _record(formula: Term, size: int = 1) -> Record:
    free = free_variables(formula)
    variables = [*dict.fromkeys(t for t in subterms(formula) if isinstance(t, Var) and t in free)]
    names = tuple(Var(f"x{i}", v.sort) for i, v in enumerate(variables))
    return Record(names, instantiate(formula, dict(zip(variables, names, strict=True))), size)
