"""Evaluation of quorum thresholds for concrete sizes, and enumeration of the quorums."""

import operator
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import combinations
from math import comb
from typing import Any, assert_never

from accordant.finite.domains.structure import Value
from accordant.model.system import (
    Arithmetic,
    Boolean,
    Comparison,
    Condition,
    Linear,
    Number,
    Quantity,
    QuorumLayout,
)

COMPARE: Mapping[str, Callable[[Any, Any], bool]] = {
    "=": operator.eq,
    "!=": operator.ne,
    "<": operator.lt,
    "<=": operator.le,
    ">": operator.gt,
    ">=": operator.ge,
}
COMPUTE: Mapping[str, Callable[[Any, Any], int]] = {
    "+": operator.add,
    "-": operator.sub,
    "*": operator.mul,
    "//": operator.floordiv,
}


def evaluate_linear(
    term: Linear, size: int, totals: Mapping[str, int], parameters: Mapping[str, int]
) -> int:
    """Return the value of a linear term.

    `size`: of the set in question; `totals`: nodes by the role's name; `//` rounds down.
    Raises `KeyError` for a total or parameter that is not given.
    """
    match term:
        case Number(value=value):
            return value
        case Quantity(kind="size"):
            return size
        case Quantity(kind="total", name=name):
            return totals[name]
        case Quantity(kind="parameter", name=name):
            return parameters[name]
        case Arithmetic(operator=symbol, left=left, right=right):
            return COMPUTE[symbol](
                evaluate_linear(left, size, totals, parameters),
                evaluate_linear(right, size, totals, parameters),
            )
        case Quantity():
            raise AssertionError(f"no such quantity: {term.kind}")
    assert_never(term)


def evaluate_condition(
    condition: Condition, size: int, totals: Mapping[str, int], parameters: Mapping[str, int]
) -> bool:
    """Return whether a threshold or assumption holds; arguments as of `evaluate_linear`."""
    match condition:
        case Comparison(operator=symbol, left=left, right=right):
            return COMPARE[symbol](
                evaluate_linear(left, size, totals, parameters),
                evaluate_linear(right, size, totals, parameters),
            )
        case Boolean(operator=connective, operands=operands):
            values = [evaluate_condition(o, size, totals, parameters) for o in operands]
            match connective:
                case "and" | "true":
                    return all(values)
                case "or":
                    return any(values)
                case "not":
                    return not values[0]
            assert_never(connective)
    assert_never(condition)


def quorum_number(
    quorum: QuorumLayout, totals: Mapping[str, int], parameters: Mapping[str, int]
) -> int:
    """Return how many sets of elements meet the threshold, without making them.

    For the quorums of a set, which are not listed in a large instance, those of all nodes count.
    """
    nodes = totals[quorum.of.name]
    return sum(
        comb(nodes, size)
        for size in range(nodes + 1)
        if evaluate_condition(quorum.threshold, size, totals, parameters)
    )


def quorum_sets(
    quorum: QuorumLayout,
    nodes: Sequence[Value],
    totals: Mapping[str, int],
    parameters: Mapping[str, int],
) -> Iterator[frozenset[Value]]:
    """Yield the sets of `nodes` that meet the threshold, small ones first.

    Where there may be none, the empty set is there in any case, so that there is an element.
    """
    if quorum.met is not None and not evaluate_condition(quorum.threshold, 0, totals, parameters):
        yield frozenset()
    for size in range(len(nodes) + 1):
        if evaluate_condition(quorum.threshold, size, totals, parameters):
            for chosen in combinations(nodes, size):
                yield frozenset(chosen)
