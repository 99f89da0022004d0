"""Formulas about the messages in flight, written over the relations of `model.links`.

Lowering and inference both build them here, so an inferred lemma means what its text says.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import product
from typing import Literal, assert_never

from accordant.model.formulas.forms import Names, rename
from accordant.model.formulas.substitute import exists_conjunction
from accordant.model.links import Pending
from accordant.model.sorts import OrderedSort
from accordant.model.term import (
    BOOL,
    FALSE,
    ONE,
    ZERO,
    Apply,
    Sort,
    Symbol,
    Term,
    Truth,
    Var,
    arithmetic,
    at_most,
    conjunction,
    disjunction,
    equal,
    free_variables,
    ite,
    negation,
    summation,
)

type Row = tuple[Term, ...]

_SORT = Sort("link position")
POSITIONS = OrderedSort(
    _SORT,
    less=Symbol(f"{_SORT}.<", (_SORT, _SORT), BOOL, False, kind="less"),
    zero=Symbol(f"{_SORT}.zero", (), _SORT, False, kind="zero"),
)
"""The hidden sort of positions. Its name is no identifier, so no spec can declare it."""


def earlier_position(left: Term, right: Term) -> Term:
    """Return `left < right` of two positions."""
    return FALSE if left == right else Apply(POSITIONS.less, (left, right))


def same_row(left: Iterable[Term], right: Iterable[Term]) -> Term:
    """Return the formula that two rows are equal."""
    return conjunction(equal(a, b) for a, b in zip(left, right, strict=True))


def in_flight(pending: Pending, row: Row) -> Term:
    """Return the formula that a row is a pending copy.

    In a reachable state the history has every pending message. Saying so here spares every proof
    an invariant.
    """
    message = row[: pending.position]
    if len(pending.history.arguments) < len(message):
        message = (message[0], *message[2:])
    return conjunction((Apply(pending.symbol, row), Apply(pending.history, message)))


def same_loop(one: Pending, other: Pending) -> bool:
    """Whether copies of two relations can share a position on one link."""
    return bool(one.loops and other.loops) and one.loops[0].name == other.loops[0].name


def order_is_open(one: Pending, other: Pending) -> bool:
    """Whether one run of a loop over a set can add copies to both relations."""
    pairs = zip(one.loops, other.loops, strict=False)
    return any(a.name == b.name and not a.ordered for a, b in pairs)


def sent_earlier(
    one: Pending, first: Row, other: Pending, second: Row, certainly: bool = True
) -> Term:
    """Return the formula that one run of a loop sends `first` before `second`.

    That is so in every order of the iterations over a set if `certainly`, and else in some order.
    """
    found: Term = Truth(one.statement < other.statement)
    common = [(a, b) for a, b in zip(one.loops, other.loops, strict=False) if a.name == b.name]
    for mine, theirs in reversed(common):
        left, right = [first[i] for i in mine.columns], [second[i] for i in theirs.columns]
        found = conjunction((same_row(left, right), found))
        if mine.ordered:
            found = disjunction((negation(at_most(right[0], left[0])), found))
        elif not certainly:
            found = disjunction((negation(same_row(left, right)), found))
    return found


@dataclass(frozen=True, slots=True)
class Pattern:
    """The messages of one history that a formula speaks of.

    They are the values of `row` (sender, receiver, fields) for those values of `free` that satisfy
    `condition`. Each of `free` is a column of `row`. `weight` is what a copy adds to a sum.
    """

    history: Symbol
    row: Row
    free: tuple[Var, ...]
    condition: Term
    weight: Term = ONE


@dataclass(frozen=True, slots=True)
class _Copy:
    pending: Pending
    row: Row
    free: tuple[Var, ...]
    holds: Term
    weight: Term


type View = Callable[[Pending, Row], Term]
"""Says whether a row is pending, in some state or in the middle of a step."""


@dataclass(frozen=True, slots=True)
class Query:
    """A question about the copies that match `first`.

    Is there `some` copy; are there two (`twice`); is one `ahead` of a copy that matches `second`,
    which has the same sender and receiver; what is the `sum` of their weights?

    The order of a loop over a set is not in the state. Of two copies from different iterations,
    each may be ahead of the other, and neither is `certainly`.
    """

    kind: Literal["some", "twice", "ahead", "sum"]
    first: tuple[Pattern, ...]
    second: tuple[Pattern, ...] = ()
    certainly: bool = False

    @property
    def variables(self) -> tuple[Var, ...]:
        """The variables that the answer depends on."""
        found: set[Var] = set()
        for one in (*self.first, *self.second):
            terms = (*one.row, one.condition, one.weight)
            found |= set[Var]().union(*map(free_variables, terms)).difference(one.free)
        return tuple(sorted(found, key=lambda variable: variable.name))

    def is_open(self, relations: Sequence[Pending]) -> bool:
        """Whether the answer may depend on the order of a loop over a set."""
        first, second = (
            [one for one in relations if any(one.history == p.history for p in patterns)]
            for patterns in (self.first, self.second)
        )
        return any(order_is_open(*pair) for pair in product(first, second))

    def term(self, relations: Sequence[Pending], names: Names, view: View = in_flight) -> Term:
        """Return the answer. `names` must not make the names of `variables`."""

        def copies(patterns: Sequence[Pattern]) -> list[_Copy]:
            return list(_copies(patterns, relations, names, view))

        first = copies(self.first)
        match self.kind:
            case "some":
                return disjunction(exists_conjunction(c.free, [c.holds]) for c in first)
            case "twice":
                second = copies(self.first)
                return disjunction(
                    _both(a, b, negation(same_row(a.row, b.row) if i == 0 else FALSE))
                    for start, a in enumerate(first)
                    for i, b in enumerate(second[start:])
                )
            case "ahead":
                pairs = product(first, copies(self.second))
                return disjunction(_both(a, b, _ahead(a, b, self.certainly)) for a, b in pairs)
            case "sum":
                total: Term = ZERO
                for c in first:
                    total = arithmetic("+", total, summation(c.free, ite(c.holds, c.weight, ZERO)))
                return total
        assert_never(self.kind)


def _copies(
    patterns: Sequence[Pattern], relations: Sequence[Pending], names: Names, view: View
) -> Iterator[_Copy]:
    for pattern, pending in product(patterns, relations):
        if pending.history == pattern.history:
            own = {variable: names.again(variable) for variable in pattern.free}
            hidden = hidden_columns(pending, names)
            *row, condition, weight = (
                rename(term, names.again, own)
                for term in (*pattern.row, pattern.condition, pattern.weight)
            )
            holds = conjunction((view(pending, (*row, *hidden)), condition))
            yield _Copy(pending, (*row, *hidden), (*own.values(), *hidden), holds, weight)


def hidden_columns(pending: Pending, names: Names) -> tuple[Var, ...]:
    """Return variables for the position of a copy and the columns after it."""
    sorts = pending.symbol.arguments[pending.position + 1 :]
    return names.fresh("position", _SORT), *(names.fresh("round", sort) for sort in sorts)


def _both(one: _Copy, other: _Copy, condition: Term) -> Term:
    return exists_conjunction((*one.free, *other.free), (one.holds, other.holds, condition))


def _ahead(one: _Copy, other: _Copy, certainly: bool) -> Term:
    left, right = one.row[one.pending.position], other.row[other.pending.position]
    if not same_loop(one.pending, other.pending):
        return earlier_position(left, right)
    within = sent_earlier(one.pending, one.row, other.pending, other.row, certainly)
    return disjunction((earlier_position(left, right), conjunction((equal(left, right), within))))
