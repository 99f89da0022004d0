"""Rewriting of terms over lists and maps into equal ones that need fewer laws.

- A lookup in a constructed map is a lookup in its parts. So a map that a handler builds is read as
  directly as a variable.
- A sum or comprehension over the positions of `a + b` is the one over `a` plus the one over `b`.
  After an append, the one over `a` is the term that the hypothesis has.
- A sum over the positions of a list and over other variables is a sum of sums over the positions.
  The inner sum is then the term that a handler has, which adds up one of these lists.
- The size of a map is a sum, so that the lemmas about sums apply.

Each rule keeps the value of a term in every structure.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import count

from accordant.model.formulas.forms import instantiate, rebuild, rename, replace
from accordant.model.formulas.operations import (
    at,
    contains,
    empty,
    get,
    is_empty,
    joined,
    length,
    plus,
)
from accordant.model.layout import leaves
from accordant.model.sorts import ListSort, MapSort
from accordant.model.term import (
    ONE,
    ZERO,
    AtMost,
    Ite,
    Join,
    Not,
    Operation,
    Sort,
    Sum,
    Term,
    Var,
    arithmetic,
    at_most,
    conjunction,
    conjuncts,
    disjunction,
    equal,
    exists,
    free_among,
    ite,
    negation,
    subterms,
    summation,
)

Collections = Mapping[Sort, ListSort | MapSort]


def all_equal(one: Iterable[Term], other: Iterable[Term]) -> Term:
    """Return the formula that two rows are equal."""
    return conjunction(equal(a, b) for a, b in zip(one, other, strict=True))


def less(left: Term, right: Term) -> Term:
    """Return `left < right`, of integers."""
    return negation(at_most(right, left))


def bounds_of(index: Var, condition: Term) -> tuple[list[Term], list[Term], list[Term]]:
    """Split a conjunction into terms with `start <= index`, with `index < stop`, and the rest."""
    starts, stops, rest = list[Term](), list[Term](), list[Term]()
    for part in conjuncts(condition):
        match part:
            case AtMost(left=left, right=right) if _only(index, right, left):
                starts.append(left)
            case AtMost(left=left, right=right) if _only(index, left, right):
                stops.append(arithmetic("+", right, ONE))
            case Not(operand=AtMost(left=left, right=right)) if _only(index, right, left):
                stops.append(left)
            case Not(operand=AtMost(left=left, right=right)) if _only(index, left, right):
                starts.append(arithmetic("+", right, ONE))
            case _:
                rest.append(part)
    return starts, stops, rest


def _only(index: Var, side: Term, other: Term) -> bool:
    return side == index and not free_among((index,), other)


class Rewriter:
    """Rewrites terms in which no variable is both bound and free."""

    def __init__(self, sorts: Collections) -> None:
        self._sorts = sorts
        self._numbers = count(1)

    def __call__(self, term: Term) -> Term:
        """Return the rewritten term."""
        term = rebuild(term, self)
        if isinstance(term, Sum | Join):
            return self._fold(term)
        if not isinstance(term, Operation) or not term.arguments:
            return term
        whole, *rest = term.arguments
        of = self._sorts.get(whole.sort)
        if not isinstance(of, MapSort):
            return term
        if term.operator == "contains":
            return self._has(whole, rest)
        if term.operator == "get":
            return self._get(of, whole, rest[:-1], term.position, rest[-1])
        if term.operator == "length":
            key = [self._fresh(Var("", sort)) for sort in leaves(of.key)]
            return summation(key, ite(self._has(whole, key), ONE, ZERO))
        return term

    def _fresh(self, variable: Var) -> Var:
        return Var(f"rewritten {next(self._numbers)}", variable.sort)

    # --- maps -------------------------------------------------------------------------------

    def _has(self, whole: Term, key: Sequence[Term]) -> Term:
        match whole:
            case Ite(condition=condition, then=then, otherwise=otherwise):
                return ite(condition, self._has(then, key), self._has(otherwise, key))
            case Operation(operator="entry", arguments=columns):
                return all_equal(key, columns[: len(key)])
            case Operation(operator="+", arguments=parts):
                return disjunction(self._has(part, key) for part in parts)
            case Join():
                if (body := self._at_key(whole, key)) is not None:
                    return self._has(body, key)
                variables, body = self._apart(whole)
                return exists(variables, self._has(body, key))
            case _:
                return contains(whole, key)

    def _get(
        self, of: MapSort, whole: Term, key: Sequence[Term], position: int, default: Term
    ) -> Term:
        def inside(part: Term, otherwise: Term = default) -> Term:
            return self._get(of, part, key, position, otherwise)

        match whole:
            case Ite(condition=condition, then=then, otherwise=otherwise):
                return ite(condition, inside(then), inside(otherwise))
            case Operation(operator="empty"):
                return default
            case Operation(operator="entry", arguments=columns):
                return ite(self._has(whole, key), columns[len(key) + position], default)
            case Operation(operator="+", arguments=(old, new)):
                return inside(new, inside(old))
            case Join() if (body := self._at_key(whole, key)) is not None:
                return inside(body)
        plain = get(whole, key, position, of.default[position])
        if default == of.default[position]:
            return plain
        return ite(self._has(whole, key), plain, default)

    def _apart(self, join: Join) -> tuple[list[Var], Term]:
        """Return the variables and body of a join, with names that capture nothing."""
        variables = {variable: self._fresh(variable) for variable in join.variables}
        return [*variables.values()], rename(join.body, self._fresh, variables)

    def _at_key(self, join: Join, key: Sequence[Term]) -> Term | None:
        """Return the only body that can have a key, if the key determines the variables."""
        variables, body = self._apart(join)
        inner = body
        while isinstance(inner, Ite) and (is_empty(inner.then) or is_empty(inner.otherwise)):
            inner = inner.otherwise if is_empty(inner.then) else inner.then
        if not (isinstance(inner, Operation) and inner.operator == "entry"):
            return None
        given = dict(zip(inner.arguments, key, strict=False))
        if not all(variable in given for variable in variables):
            return None
        return instantiate(body, {variable: given[variable] for variable in variables})

    # --- sums and comprehensions over a list ------------------------------------------------

    def _fold(self, fold: Sum | Join) -> Term:
        if isinstance(fold, Sum) and len(fold.variables) > 1:
            return self._nested(fold)
        index, body = fold.variables[0], fold.body
        nothing = ZERO if isinstance(fold, Sum) else empty(fold.sort)
        if len(fold.variables) > 1 or not isinstance(body, Ite) or body.otherwise != nothing:
            return fold
        starts, stops, rest = bounds_of(index, body.condition)
        match stops:
            case [Operation(operator="length", arguments=(whole,))] if starts == [ZERO]:
                item = ite(conjunction(rest), body.then, nothing)
                return self._over(fold, whole, item, whole, ZERO)
        return fold

    def _nested(self, sum_: Sum) -> Term:
        """Move a position in a list to an inner sum, which the list's length keeps finite."""
        body = sum_.body
        if not isinstance(body, Ite) or body.otherwise != ZERO:
            return sum_
        for index in reversed(sum_.variables):
            match bounds_of(index, body.condition):
                case [start], [Operation(operator="length")], _ if start == ZERO:
                    parts = conjuncts(body.condition)
                    inside = conjunction(one for one in parts if free_among((index,), one))
                    outside = conjunction(one for one in parts if not free_among((index,), one))
                    inner = self._fold(Sum((index,), ite(inside, body.then, ZERO)))
                    others = (variable for variable in sum_.variables if variable != index)
                    outer = summation(others, ite(outside, inner, ZERO))
                    return self._fold(outer) if isinstance(outer, Sum) else outer
        return sum_

    def _over(self, fold: Sum | Join, whole: Term, item: Term, part: Term, offset: Term) -> Term:
        """Return the fold of `item` over the positions of `part`, at `offset` in `whole`."""
        (index,), summing = fold.variables, isinstance(fold, Sum)

        def over(inner: Term, start: Term = offset) -> Term:
            return self._over(fold, whole, item, inner, start)

        def moved(position: Term, read: Callable[[Operation], Term]) -> Term:
            changes: dict[Term, Term] = {index: arithmetic("+", offset, position)}
            for term in subterms(item):
                if isinstance(term, Operation) and term.operator == "at":
                    changes |= {term: read(term)} if term.arguments == (whole, index) else {}
            return replace(item, changes)

        nothing = ZERO if summing else empty(fold.sort)
        match part:
            case Ite(condition=condition, then=then, otherwise=otherwise):
                return ite(condition, over(then), over(otherwise))
            case Operation(operator="+", arguments=(first, second)):
                both = over(first), over(second, arithmetic("+", offset, length(first)))
                return arithmetic("+", *both) if summing else plus(*both)
            case Operation(operator="empty"):
                return nothing
            case Operation(operator="unit", arguments=columns):
                return moved(ZERO, lambda read: columns[read.position])
        new = self._fresh(index)
        body = moved(new, lambda read: at(part, new, read.position, read.sort))
        body = ite(conjunction((at_most(ZERO, new), less(new, length(part)))), body, nothing)
        return summation((new,), body) if summing else joined((new,), body)
