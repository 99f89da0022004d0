"""Finds the spec's tests of integers, ordered values and quorums in the model's terms.

A filter or a conditional value is lowered only where it is used, and with other variables. So
lowering just lists what it has compared, with the places in the spec. Here each term is matched
with that list, by the symbols and literals on its sides. The compiler's own comparisons, such as
those that keep an index within its list, are not on the list.
"""

from collections.abc import Hashable, Iterator, Sequence, Set
from typing import Final, NamedTuple

from accordant.diagnostics import Span
from accordant.finite.domains import is_determined, spans
from accordant.model.formulas.forms import numbered, rename
from accordant.model.formulas.substitute import bound_variables
from accordant.model.system import Compared
from accordant.model.term import (
    BOOL,
    INT,
    ONE,
    And,
    Apply,
    Arithmetic,
    AtMost,
    Equal,
    Implies,
    Ite,
    Join,
    Not,
    Number,
    Operation,
    Or,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    Var,
    arithmetic,
    children,
    conjunction,
    conjuncts,
    equal,
    free_variables,
    negation,
    subterms,
    symbols_of,
)

_CUTTING: Final = ("slice", "//", "%")


class Occurrence(NamedTuple):
    """The comparison at `span` is evaluated for the values of `rounds` that satisfy `reached`.

    `part`: its number from 1, if that place makes several, as `x in 5..9` does; else 0.
    `claimed`: the outcome without which a safety claim is violated there, unless it is a premise.
    `beside`: the later operands of the `and` that it stands in.
    """

    span: Span
    part: int
    formula: Term
    reached: Term
    rounds: tuple[Var, ...]
    claimed: bool | None = None
    beside: tuple[Term, ...] = ()

    def cases(self) -> Iterator[Occurrence]:
        """Yield it once for each value that a conditional operand can have, such as a limit."""
        atom = self.formula.operand if isinstance(self.formula, Not) else self.formula
        choice = next((one for one in children(atom) if isinstance(one, Ite)), None)
        if choice is None or not isinstance(atom, AtMost | Equal):
            yield self
            return
        arms = (choice.condition, choice.then), (negation(choice.condition), choice.otherwise)
        for condition, arm in arms:
            own = type(atom)(*(arm if one is choice else one for one in (atom.left, atom.right)))
            formula = own if atom is self.formula else negation(own)
            reached = conjunction((self.reached, condition))
            yield from self._replace(formula=formula, reached=reached).cases()

    def first_excluded(self) -> Occurrence | None:
        """Return that a bound excludes the next integer, which the other conditions allow."""
        match self.formula:
            case Not(operand=AtMost(left=left, right=right)):
                boundary = equal(left, right)
            case AtMost(left=left, right=right):
                boundary = equal(left, arithmetic("+", right, ONE))
            case _:
                return None
        return self._replace(formula=conjunction((boundary, *self.beside)))

    def test(self, outcome: bool, computed: Set[Sort]) -> Term | None:
        """Return when it has an outcome; None if that would range over all integers or lists."""
        test = conjunction((self.reached, self.formula if outcome else negation(self.formula)))
        free = free_variables(test)
        for variable in (one for one in self.rounds if one.sort in computed and one in free):
            bounds = spans(variable, conjuncts(test), free - {variable}, computed)
            if not (bounds or is_determined(variable, test)):
                return None
        return test


class _Place(NamedTuple):
    span: Span
    part: int
    is_positive: bool


class Finder:
    """Finds what is `compared` in the terms of one action or claim, with these `parameters`."""

    def __init__(self, compared: Compared, parameters: Sequence[Var] = ()) -> None:
        self._exact: dict[Term, _Place] = {}
        self._alike: dict[Hashable, _Place] = {}
        self._open: list[tuple[Term, _Place]] = []
        atoms = [(one.operand if isinstance(one, Not) else one, one, at) for one, at in compared]
        # Lowering may have simplified a slice or a quotient to any other term.
        atoms = [one for one in atoms if one[0].sort == BOOL or _kind(one[0]) in _CUTTING]
        for atom, formula, span in atoms:
            # The calls of a function compare other variables at the same place, with equal numbers.
            kinds = [*dict.fromkeys(_limits(other) for other, _, at in atoms if at == span)]
            part = kinds.index(_limits(atom)) + 1 if kinds[1:] else 0
            place = _Place(span, part, atom is formula)
            self._exact.setdefault(atom, place)
            self._alike.setdefault(_shape(atom), place)
            if any(one.sort == INT for one in free_variables(atom).difference(parameters)):
                self._open.append((atom, place))
        self._kinds = {type(atom) for atom in self._exact}
        self._fresh = numbered("round ")

    def occurrences(
        self, term: Term, bound: Sequence[Var] = (), claimed: bool | None = None
    ) -> Iterator[Occurrence]:
        """Yield the comparisons in a term, which is evaluated for all values of `bound`.

        `claimed` is true if it is a safety claim.
        """
        if self._exact:
            rounds = {variable: self._fresh(variable) for variable in bound}
            renamed = rename(term, self._fresh, rounds)
            yield from self._within(renamed, (), (*rounds.values(),), claimed)

    def _within(
        self,
        term: Term,
        reached: tuple[Term, ...],
        rounds: tuple[Var, ...],
        claimed: bool | None,
        beside: tuple[Term, ...] = (),
    ) -> Iterator[Occurrence]:
        if type(term) in self._kinds and (place := self._place(term)) is not None:
            formula = term if place.is_positive else negation(term)
            outcome = None if claimed is None else claimed == place.is_positive
            yield Occurrence(
                place.span, place.part, formula, conjunction(reached), rounds, outcome, beside
            )
        if isinstance(term, Quantified | Sum | Join):
            rounds += term.variables
        for child, conditions in _evaluated(term):
            own = None if claimed is None else _claimed(term, child, claimed)
            later = term.operands[len(conditions) + 1 :] if isinstance(term, And) else ()
            later = beside if isinstance(term, Not) else later
            yield from self._within(child, (*reached, *conditions), rounds, own, later)

    def _place(self, term: Term) -> _Place | None:
        sides = _sides(term)
        if found := self._exact.get(term) or self._alike.get(_shape(term)):
            return found
        # A term may have taken the place of a bound integer, as of `n` in `{n in s where n > 9}`.
        for atom, place in self._open:
            pairs = zip(_sides(atom), sides, strict=False)
            if _kind(atom) == _kind(term) and all(own <= other for own, other in pairs):
                return place
        return None


def _numbers(term: Term) -> frozenset[Number]:
    return frozenset(part for part in subterms(term) if isinstance(part, Number))


def _limits(term: Term) -> Hashable:
    """Return what a test compares with. A counter's literal has a quantifier for each value."""
    return _numbers(term), len(bound_variables(term)) if isinstance(term, Quantified) else 0


def _kind(term: Term) -> Hashable:
    match term:
        case Operation() | Arithmetic():
            return term.operator
        case Apply():
            return term.symbol
        case _:
            return type(term)


def _shape(term: Term) -> Hashable:
    return _kind(term), _sides(term), _limits(term)


def _claimed(term: Term, child: Term, value: bool) -> bool | None:
    """Return the value that a claim needs of a subterm, given the term's; None for a premise."""
    match term:
        case Not():
            return not value
        case And(operands=operands) | Or(operands=operands):
            return value if isinstance(term, And) == value or child is operands[-1] else None
        case Implies(right=right):
            return value if child is right else None if value else True
        case Ite(condition=condition):
            return None if child is condition else value
        case _:
            return value


def _sides(term: Term) -> tuple[frozenset[Symbol | Term | Sort], ...]:
    """Return what each operand of a term has, whatever its variables are."""
    return tuple(
        frozenset((side.sort, *_numbers(side), *(s for s in symbols_of(side) if s.kind != "the")))
        for side in children(term)
    )


def _evaluated(term: Term) -> Iterator[tuple[Term, Sequence[Term]]]:
    """Yield the direct subterms, each with the conditions under which its value matters."""
    match term:
        case And(operands=operands):
            yield from ((operand, operands[:n]) for n, operand in enumerate(operands))
        case Or(operands=operands):
            failed = [*map(negation, operands)]
            yield from ((operand, failed[:n]) for n, operand in enumerate(operands))
        case Implies(left=left, right=right):
            yield from ((left, ()), (right, (left,)))
        case Ite(condition=condition, then=then, otherwise=otherwise):
            yield from ((condition, ()), (then, (condition,)), (otherwise, (negation(condition),)))
        case _:
            yield from ((child, ()) for child in children(term))
