"""A data-flow analysis: which columns of the state a handler or a property relates.

Two columns are related if one term occurs in both, or if their terms are compared. A literal that
compares unrelated columns costs more.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import product

from accordant.inference.denial.acknowledgements import comparisons, terms_of
from accordant.model.formulas.forms import branches
from accordant.model.system import Model, Update
from accordant.model.term import BOOL, TRUE, Apply, Symbol, Term, subterms

Column = tuple[Symbol, int]
"""An argument of a symbol, or its `RESULT`."""

RESULT = -1


def related_columns(model: Model) -> set[tuple[Column, Column]]:
    """Return the pairs of columns that are related, in both orders."""
    found: set[tuple[Column, Column]] = set()
    for action in model.actions:
        contents = (content.formula for content in action.contents)
        found.update(_pairs(model, [*terms_of(action), *contents], action.updates))
    for property_ in model.properties:
        found.update(_pairs(model, [property_.formula], ()))
    return found


def _pairs(
    model: Model, terms: Sequence[Term], updates: Iterable[Update]
) -> Iterator[tuple[Column, Column]]:
    columns: defaultdict[Term, set[Column]] = defaultdict(set)
    compared: defaultdict[Term, set[Term]] = defaultdict(set)
    pairs = [(left, right) for left, right, _ in comparisons(terms)]
    for update in updates:
        for number, formal in enumerate(update.formals):
            columns[formal].add((update.symbol, number))
        for value in _cases(update.value) if update.symbol.result != BOOL else ():
            columns[value].add((update.symbol, RESULT))
    for term in {part for whole in terms for part in subterms(whole) if isinstance(part, Apply)}:
        if term.symbol in model.counters.values():
            pairs += [
                (term.arguments[0], term.arguments[1]),
                (term.arguments[1], term.arguments[0]),
            ]
        elif term.symbol.kind not in ("less", "zero"):
            columns[term].add((term.symbol, RESULT))
            for number, argument in enumerate(term.arguments):
                columns[argument].add((term.symbol, number))
    for left, right in pairs:
        for one in _cases(left):
            compared[one].update(_cases(right))
    for value in [*columns, *compared]:
        if not (isinstance(value, Apply) and value.symbol.kind == "zero"):
            group = columns[value].union(*(columns[other] for other in compared[value]))
            yield from product(group, repeat=2)


def _cases(term: Term) -> list[Term]:
    """Return the values that a conditional term chooses from, but constants."""
    values = (value for _, value in branches(term, TRUE))
    return [x for x in values if not (isinstance(x, Apply) and x.symbol.kind == "zero")]
