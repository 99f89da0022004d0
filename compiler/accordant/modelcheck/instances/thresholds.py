"""The sizes that a deep search needs before a model-checked claim may pass.

With two nodes, a majority is everyone, and with three jobs `size(open) <= 3` is always true. So the
search gets two different quorums of each kind, and one value more than each threshold on a size.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Set
from typing import Final

from accordant.model.sorts import ListSort
from accordant.model.system import Compared, Model, QuorumLayout
from accordant.model.term import (
    INT,
    Apply,
    Number,
    Operation,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    children,
)
from accordant.modelcheck.instances.scope import (
    is_single,
    meets,
    sized_sorts,
    voters_of,
    with_parameters,
)

MOST_VALUES: Final = 32
MOST_VOTERS: Final = 7
"""The greatest sizes. All quorums are listed, so there cannot be many voters."""


def beyond_thresholds(model: Model, of_claim: Compared = ()) -> dict[str, int]:
    """Return the least sizes, by the name of their sort, for the code and for one claim."""
    lists = {one.sort.name for one in model.sorts_of(ListSort)}
    growing = {name for name in sized_sorts(model) if not is_single(model, name)} | lists
    voters = voters_of(model)
    needs = [
        (one.of, _with_two_quorums(model, one)) for one in model.quorums if one.of.name in growing
    ]
    counters = _stored_sizes(model)
    compared = [
        action.unfolded(formula) for action in model.actions for formula, _ in action.compared
    ]
    for terms in (*compared, *((formula,) for formula, _ in of_claim)):
        threshold = max((number for term in terms for number in _literals(term)), default=0)
        needs += ((sort, threshold + 1) for term in terms for sort in _counted(term, counters))
    found: dict[str, int] = {}
    for sort, size in sorted(needs, key=lambda need: need[1]):
        if sort.name in growing and size <= (MOST_VOTERS if sort.name in voters else MOST_VALUES):
            found[sort.name] = size
    return found


def _with_two_quorums(model: Model, quorum: QuorumLayout) -> int:
    """Return the least number of voters of which a quorum can leave one out; 1 if it never can."""
    for number in range(2, MOST_VOTERS + 1):
        sizes = tuple((n, 1 if is_single(model, n) else number) for n in sized_sorts(model))
        if any(meets(quorum, scope, number - 1) for scope in with_parameters(model, sizes)):
            return number
    return 1


def _stored_sizes(model: Model) -> dict[Symbol, set[Sort]]:
    """Return the integer variables that may hold a size, each with the sorts that it counts."""
    found: dict[Symbol, set[Sort]] = {}
    known = -1
    while known != (known := sum(map(len, found.values()))):
        for action in model.actions:
            for update in (one for one in action.updates if one.symbol.result == INT):
                sorts = {s for term in action.unfolded(update.value) for s in _counted(term, found)}
                found[update.symbol] = sorts.union(found.get(update.symbol, ()))
    return found


def _counted(term: Term, stored: Mapping[Symbol, Set[Sort]]) -> Iterator[Sort]:
    """Yield the sorts whose values a term counts or adds up."""
    if isinstance(term, Sum | Quantified):  # lowering may state a size with a quantifier
        yield from (variable.sort for variable in term.variables)
    elif isinstance(term, Operation) and term.operator == "length":
        yield term.arguments[0].sort
    elif isinstance(term, Apply):
        yield from stored.get(term.symbol, ())
    else:
        for child in children(term):
            yield from _counted(child, stored)


def _literals(term: Term) -> Iterator[int]:
    """Yield the numbers that a size is compared with."""
    if isinstance(term, Number):
        yield abs(term.value)
    elif isinstance(term, Quantified):
        yield len(term.variables)
    elif not isinstance(term, Sum | Apply):
        for child in children(term):
            yield from _literals(child)
