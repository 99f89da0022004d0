"""A clause as a lemma, in the most general form that the samples allow.

A clause is given by its *parts*, which never all hold: the guard of a context, and some literals.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import count, product

from accordant.inference.atoms.atom import occurrences
from accordant.inference.clauses.contexts import Context, reads_element
from accordant.inference.lemma import Lemma
from accordant.inference.numeric.candidate import GUARDED, Candidate
from accordant.inference.numeric.frames import variable
from accordant.inference.numeric.templates import Templates, direction
from accordant.model.forms import instantiate, rebuild
from accordant.model.sorts import SetSort
from accordant.model.term import (
    BOOL,
    INT,
    TRUE,
    ZERO,
    Apply,
    AtMost,
    Equal,
    Not,
    Quantified,
    Term,
    Var,
    at_most,
    children,
    disjunction,
    exists,
    free_variables,
    negation,
    symbols_of,
)


class Forms:
    """Turns clauses of a context into lemmas. `refuted`: whether some parts hold in a sample."""

    def __init__(
        self, templates: Templates, context: Context, refuted: Callable[[Sequence[Term]], object]
    ) -> None:
        self._templates, self._context, self._refuted = templates, context, refuted

    def of(self, literals: Sequence[Term]) -> list[Lemma]:
        """Return a clause in its most general form and as it is; none if a spec cannot say it."""
        parts = [*self._context.guard, *literals]
        for place in range(len(self._context.guard), len(parts)):
            match parts[place]:
                case Equal(left=Var() as kept, right=Var() as gone):
                    parts = [instantiate(part, {gone: kept}) for part in parts]
                    parts[place] = TRUE
                case Quantified(kind="exists", variables=hidden, body=Apply() as row):
                    names = {v: Var(f"{v.name} of part {place}", v.sort) for v in hidden}
                    parts[place] = instantiate(row, names)
                case _:
                    pass
        if (plain := self._lemma(parts)) is None:
            return []
        general = plain
        for place in range(len(parts)):
            waiting = [*self._weaker(parts, place)]
            while waiting:
                other = [*parts[:place], waiting.pop(0), *parts[place + 1 :]]
                if (lemma := self._lemma(other)) and not self._refuted(other):
                    parts, general, waiting = other, lemma, [*self._weaker(other, place)]
        return [general, plain]

    def _weaker(self, parts: Sequence[Term], place: int) -> Iterator[Term]:
        """Yield weaker forms of one part: a looser comparison, a known witness, a new variable."""
        part, model = parts[place], self._templates.model
        is_literal, times = place >= len(self._context.guard), Counter[Var]()
        times.update(v for one in parts for v in occurrences(one) if v in free_variables(one))
        if reads_element(part):
            return  # an index must stay in the range of its own list
        match part if is_literal else None:
            case Equal(left=left, right=right) if left.sort == INT:
                yield from (at_most(left, right), at_most(right, left))
            case Not(operand=AtMost(left=left, right=right)) if ZERO not in (left, right):
                yield from (at_most(right, left), Not(Equal(right, left)))
            case Equal(left=left, right=right) if less := model.orders.get(left.sort):
                yield from (Not(Apply(less, pair)) for pair in ((left, right), (right, left)))
            case Apply(symbol=less, arguments=pair) if less.kind == "less":
                yield from (Not(Apply(less, pair[::-1])), Not(Equal(*pair)))
            case Not(operand=Quantified(kind="exists", variables=hidden, body=body)):
                known = (t for t in self._context.terms if free_variables(t) <= times.keys())
                terms = [*dict.fromkeys((*times, *known))]
                for one, term in product(hidden, terms):
                    if one.sort == term.sort:
                        others = (v for v in hidden if v != one)
                        yield negation(exists(others, instantiate(body, {one: term})))
            case _:
                pass
        is_row = isinstance(part, Apply) and part.symbol.kind != "less"
        if model.byzantine or not (is_row or (is_literal and not reads_relation(part))):
            return
        sets = {d.sort for d in model.sorts_of(SetSort)}  # a sample has only those that were sent
        for old in dict.fromkeys(v for v in occurrences(part) if v.sort not in sets):
            if times[old] > 1 and (is_row or old.sort in dict(model.role_sorts())):
                fresh = (variable(old.sort, n) for n in count(len(self._context.variables)))
                yield from _with_one_replaced(part, old, next(v for v in fresh if v not in times))

    def _lemma(self, parts: Sequence[Term]) -> Lemma | None:
        literals = [part for part in parts[len(self._context.guard) :] if part != TRUE]
        parts = [part for part in dict.fromkeys(parts) if part != TRUE]
        rows = [part for part in parts if isinstance(part, Apply)]  # these guard even if negated
        then = [*filter(_is_absence, literals)] or literals[-1:] or [*rows[-1:]]
        if not then:
            return None
        given = tuple(part for part in parts if part not in then)
        lemma = Candidate(given, disjunction(map(negation, then)), GUARDED).lemma
        return lemma if self._templates.can_state(lemma) else None


def reads_relation(formula: Term) -> bool:
    """Whether a formula says more than how some values compare."""
    return any(symbol.result == BOOL and symbol.kind != "less" for symbol in symbols_of(formula))


def _with_one_replaced(term: Term, old: Var, new: Var) -> Iterator[Term]:
    """Yield a term with a new variable at each single place of an old one."""
    if term == old:
        yield new
    for number, child in enumerate(children(term)):
        for changed in _with_one_replaced(child, old, new):
            parts = iter((*children(term)[:number], changed, *children(term)[number + 1 :]))
            yield rebuild(term, partial(next, parts))


def _is_absence(literal: Term) -> bool:
    """Whether a literal says that a record is missing, or that two variables differ."""
    if not isinstance(literal, Not):
        return False
    atom = literal.operand
    if isinstance(atom, Equal):
        return isinstance(atom.right, Var)
    return not direction(atom) and not (isinstance(atom, Apply) and atom.symbol.kind == "less")
