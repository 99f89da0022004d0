"""The sums that a formula compares, and how to compare those that range over different sorts.

The content of an option is a further variable of a sum that reads it. So a spec that compares two
sums over nodes can have one over nodes and contents in its model.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from functools import reduce
from operator import and_

from accordant.model.term import INT, Arithmetic, AtMost, Equal, Number, Sum, Term, children


def factors(term: Term, factor: int = 1) -> Iterator[tuple[int, Sum]]:
    """Yield the sums in a linear term, each with its factor."""
    match term:
        case Sum():
            yield factor, term
        case Arithmetic(operator="+" | "-" as operator, left=left, right=right):
            yield from factors(left, factor)
            yield from factors(right, factor if operator == "+" else -factor)
        case Arithmetic(operator="*", left=left, right=Number(value=value)):
            yield from factors(left, factor * value)
        case _:
            pass


def mixed_comparisons(term: Term) -> Iterator[tuple[tuple[int, Sum], ...]]:
    """Yield the linear combinations that comparisons make of sums over different sorts."""
    if isinstance(term, AtMost | Equal) and term.left.sort == INT:
        parts = tuple(factors(Arithmetic("-", term.left, term.right)))
        if len({tuple(sorted(v.sort.name for v in sum_.variables)) for _, sum_ in parts}) > 1:
            yield parts
    elif not isinstance(term, Sum):
        for child in children(term):
            yield from mixed_comparisons(child)


def shared_positions(sums: Sequence[Sum]) -> list[tuple[int, ...]]:
    """Return for each sum its variables of the sorts that all have, by position, ordered by sort.

    The result is empty if they share no sort.
    """
    counts = [Counter(variable.sort.name for variable in one.variables) for one in sums]
    if not counts or not (shared := reduce(and_, counts)):
        return []

    def positions(one: Sum) -> Iterator[int]:
        for sort in sorted(shared):
            own = [index for index, v in enumerate(one.variables) if v.sort.name == sort]
            yield from own[: shared[sort]]

    return [tuple(positions(one)) for one in sums]


def regrouped(one: Sum, outer: Sequence[int]) -> Sum:
    """Return an equal sum over the variables at some positions, with the others in an inner sum."""
    inner = tuple(variable for index, variable in enumerate(one.variables) if index not in outer)
    body = Sum(inner, one.body) if inner else one.body
    return Sum(tuple(one.variables[index] for index in outer), body)
