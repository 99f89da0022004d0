"""Keys for sums over pending messages; see `sum_lemmas`.

Such a sum has a variable for each column of a message, so the product of all terms is far too
large. But a step touches few copies: the one it receives and those it sends. The choice of keys
affects only whether a proof is found.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import chain, combinations
from typing import TypeAlias

from accordant.model.pending import POSITIONS
from accordant.model.term import And, Apply, Equal, Not, Or, Sort, Term, children, subterms
from accordant.prove.sums import outermost_sums

Copy: TypeAlias = tuple[tuple[Sort, Term | None], ...]
"""The columns of a copy, ordered by sort: each with its value, if that is known."""


def touched(formulas: Sequence[Term], is_ground: Callable[[Term], bool]) -> list[Copy]:
    """Return the copies that sums single out by equations, and those in ground atoms."""
    found: list[Iterable[tuple[Sort, Term | None]]] = []
    for sum_ in chain.from_iterable(map(outermost_sums, formulas)):
        for part in subterms(sum_.body):
            if isinstance(part, And | Or):
                values = dict(_equations(part.operands, is_ground))
                if any(variable.sort == POSITIONS.sort for variable in values):
                    bound = (v for s in subterms(sum_) for v in getattr(s, "variables", ()))
                    found.append([(v.sort, values.get(v)) for v in bound])
    for part in chain.from_iterable(map(subterms, formulas)):
        if isinstance(part, Apply) and part.symbol.kind == "pending" and is_ground(part):
            found.append([(argument.sort, argument) for argument in part.arguments])
    return [*dict.fromkeys(tuple(sorted(row, key=lambda c: c[0].name)) for row in found)]


def projections(copies: Iterable[Copy], sorts: tuple[Sort, ...]) -> list[Copy]:
    """Return each way to choose columns of these sorts from one of the copies."""
    chosen = (some for copy in copies for some in combinations(copy, len(sorts)))
    return [*dict.fromkeys(one for one in chosen if tuple(sort for sort, _ in one) == sorts)]


def _equations(
    literals: Iterable[Term], is_ground: Callable[[Term], bool]
) -> Iterator[tuple[Term, Term]]:
    for literal in literals:
        atom = literal.operand if isinstance(literal, Not) else literal
        if isinstance(atom, Equal):
            for side, other in (children(atom), children(atom)[::-1]):
                if is_ground(other) and not is_ground(side):
                    yield side, other
