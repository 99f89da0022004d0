"""Comparisons of counters with offsets, such as `i + 2 <= j`, where `.next` is not a term.

`i + k <= j` says that there are `k - 1` values between the two. That needs only the order, and only
values below `j`, so it is exact in an instance that truncates the counter.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from accordant.model.formulas.forms import Names
from accordant.model.sorts import OrderedSort
from accordant.model.term import (
    FALSE,
    Apply,
    Term,
    conjunction,
    disjunction,
    exists,
    negation,
)

type Chain = tuple[Term, Sequence[str]]
"""A value, and the steps that are taken from it: `next` or `previous`."""


@dataclass(frozen=True, slots=True)
class Distances:
    """Writes comparisons of one counter."""

    order: OrderedSort
    names: Names

    def compare(self, operator: str, left: Chain, right: Chain) -> Term:
        """Return `left operator right`."""
        if operator in ("=", "!="):
            same = conjunction((self._at_most(left, right), self._at_most(right, left)))
            return same if operator == "=" else negation(same)
        holds = self._at_most(*((left, right) if operator in ("<=", ">") else (right, left)))
        return holds if operator in ("<=", ">=") else negation(holds)

    def _at_most(self, left: Chain, right: Chain) -> Term:
        return conjunction(
            disjunction(self._apart(a, b, i - j) for b, j in self._maximum(right))
            for a, i in self._maximum(left)
        )

    def _maximum(self, chain: Chain) -> list[tuple[Term, int]]:
        """Return sums `term + offset` whose maximum the chain is: `previous` stops at zero."""
        start, steps = chain
        offset = floor = 0
        for step in steps:
            change = 1 if step == "next" else -1
            offset, floor = offset + change, max(floor + change, 0)
        if floor == offset:
            return [(start, offset)]
        return [(start, offset), (Apply(self.order.zero, ()), floor)]

    def _apart(self, low: Term, high: Term, distance: int) -> Term:
        """Return `low + distance <= high`."""
        if distance <= 0:
            return negation(self._apart(high, low, 1 - distance))
        if high in (low, Apply(self.order.zero, ())):
            return FALSE
        if distance == 1:
            return Apply(self.order.less, (low, high))
        between = self.names.fresh("between", self.order.sort)
        first = Apply(self.order.less, (low, between))
        return exists((between,), conjunction((first, self._apart(between, high, distance - 1))))
