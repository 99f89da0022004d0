"""Difference bounds, `low + gap <= high`, between integers or values of an ordered type.

In an ordered type a gap of one or more means `<`. Only a counter's successor gives a negative gap.
"""

from collections.abc import Iterable, Iterator
from functools import lru_cache
from typing import NamedTuple

from accordant.model.formulas.operations import length
from accordant.model.system import Model
from accordant.model.term import (
    INT,
    ZERO,
    Apply,
    Arithmetic,
    AtMost,
    Equal,
    Not,
    Number,
    Operation,
    Sort,
    Term,
    arithmetic,
    at_most,
    negation,
)

type Gaps = dict[tuple[Term, Term], int]
"""The greatest known gap between a lower and a higher term."""


class Bound(NamedTuple):
    """`low + gap <= high`."""

    low: Term
    high: Term
    gap: int


@lru_cache(50_000)
def offset_of(term: Term) -> tuple[Term, int]:
    """Return a term without the literal that is added to it, and that literal."""
    match term:
        case Number(value=value):
            return ZERO, value
        case Arithmetic(operator="+" | "-" as sign, left=left, right=Number(value=value)):
            base, offset = offset_of(left)
            return base, offset + value if sign == "+" else offset - value
        case Arithmetic(operator="+", left=Number(value=value), right=right):
            base, offset = offset_of(right)
            return base, offset + value
        case Operation(operator="length", arguments=(Operation(operator="empty"),)):
            return ZERO, 0
        case Operation(
            operator="length",
            arguments=(Operation(operator="+", arguments=(start, Operation(operator="unit"))),),
        ):
            base, offset = offset_of(length(start))
            return base, offset + 1
        case _:
            return term, 0


def between(low: Term, high: Term, gap: int) -> Bound:
    """Return a bound between two terms, with their literals moved into the gap."""
    lower, added = offset_of(low)
    higher, taken = offset_of(high)
    return Bound(lower, higher, gap + added - taken)


def closed(bounds: Iterable[Bound]) -> Gaps:
    """Return all that follows from some bounds by transitivity (Floyd and Warshall)."""
    above: dict[Term, dict[Term, int]] = {}
    for low, high, gap in bounds:
        own = above.setdefault(low, {})
        own[high] = max(gap, own.get(high, gap))
    for middle, further in above.items():
        for own in above.values():
            if own is not further and (first := own.get(middle)) is not None:
                for high, second in further.items():
                    own[high] = max(first + second, own.get(high, first + second))
    return {(low, high): g for low, own in above.items() for high, g in own.items() if low != high}


def signs(gaps: Gaps) -> Iterator[Bound]:
    """Yield lower bounds of the sums and products in some gaps whose operands are not negative."""

    def least(term: Term) -> int | None:
        base, offset = offset_of(term)
        known = 0 if base == ZERO else gaps.get((ZERO, base), computed(base))
        return None if known is None else known + offset

    def computed(term: Term) -> int | None:
        if not isinstance(term, Arithmetic) or term.operator not in ("+", "*"):
            return None
        left, right = least(term.left), least(term.right)
        if left is None or right is None or min(left, right) < 0:
            return None
        return left + right if term.operator == "+" else left * right

    for term in dict.fromkeys(term for pair in gaps for term in pair):
        if (ZERO, term) not in gaps and (gap := computed(term)) is not None:
            yield Bound(ZERO, term, gap)


class Orders:
    """Translates between the comparisons of a model and bounds."""

    def __init__(self, model: Model) -> None:
        self._less, self._next = model.orders, {*model.counters.values()}
        self._bounds: dict[Term, tuple[Bound, ...]] = {}

    def has(self, sort: Sort) -> bool:
        """Whether the values of a sort are ordered."""
        return sort == INT or sort in self._less

    def is_comparison(self, literal: Term) -> bool:
        """Whether a literal says no more than its bounds."""
        atom = literal.operand if type(literal) is Not else literal
        return type(atom) is AtMost or (type(atom) is Apply and atom.symbol.kind == "less")

    def bounds(self, literal: Term) -> tuple[Bound, ...]:
        """Return the bounds that a literal states."""
        found = self._bounds.get(literal)
        if found is None:
            found = self._bounds[literal] = tuple(self._stated(literal))
        return found

    def _stated(self, literal: Term) -> Iterator[Bound]:
        match literal:
            case AtMost(left=low, right=high):
                yield between(low, high, 0)
            case Not(operand=AtMost(left=high, right=low)):
                yield between(low, high, 1)
            case Apply(symbol=symbol, arguments=(low, high)) if symbol.kind == "less":
                yield Bound(low, high, 1)
            case Not(operand=Apply(symbol=symbol, arguments=(high, low))) if symbol.kind == "less":
                yield Bound(low, high, 0)
            case Apply(symbol=symbol, arguments=(low, high)) if symbol in self._next:
                yield from (Bound(low, high, 1), Bound(high, low, -1))
            case Equal(left=left, right=right) if self.has(left.sort):
                yield from (between(left, right, 0), between(right, left, 0))
            case _:
                pass

    def formula(self, bound: Bound) -> Term:
        """Return a bound as a formula. In an ordered type, its gap must not be negative."""
        low, high, gap = bound
        if low.sort != INT:
            less = self._less[low.sort]
            return Apply(less, (low, high)) if gap else negation(Apply(less, (high, low)))
        if high == ZERO or (gap < 0 and low != ZERO):
            return at_most(low, arithmetic("+", high, Number(-gap)))
        return at_most(arithmetic("+", low, Number(gap)), high)
