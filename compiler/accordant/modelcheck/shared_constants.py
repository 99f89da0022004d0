"""The values of shared constants with which the instances of a model begin.

A set of founders or a leader per view has many values even in a small instance, but most differ
only in the names of the nodes. A model names no node, so one value of each such class is enough.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Mapping, Sequence
from itertools import permutations, product
from math import factorial, prod

from accordant.finite.rigid import constants
from accordant.finite.structure import Row, Value
from accordant.model.system import Model
from accordant.model.term import BOOL, Sort, Symbol
from accordant.modelcheck.assumed import Meaning

CLASSES, NAMED = 32, 256
"""How many values are gone through: up to symmetry, and where a scenario names the nodes."""

_LISTED = 20_000
"""How many values are listed at most to find the classes."""

_RENAMINGS = 5_040
"""How many renamings are applied to each class at most."""


def has_shared(model: Model) -> bool:
    """Whether a model has shared constants."""
    return any(variable.kind == "const" for variable in model.ghosts.variables)


def can_list(model: Model, carriers: Mapping[Sort, Sequence[Value]]) -> bool:
    """Whether all constants are over nodes, names and enums, and have few values together."""
    plain = {BOOL, *model.enums, *(d.sort for d in model.sorts if d.atomic)}
    count = 1
    for symbol in (s for s in constants(model) if s.kind != "start"):
        if not plain.issuperset((*symbol.arguments, symbol.result)):
            return False
        rows = prod(len(carriers[sort]) for sort in symbol.arguments)
        count *= len(carriers[symbol.result]) ** min(rows, _LISTED.bit_length())
    return count <= _LISTED


def representatives(
    model: Model,
    carriers: Mapping[Sort, Sequence[Value]],
    choices: Mapping[Symbol, Sequence[Meaning]],
    named: bool,
) -> Iterator[dict[Symbol, Meaning]]:
    """Yield the combinations of `choices`, one of each class unless the elements are `named`.

    Large sets and functions with many values come first: most can happen with them.
    """
    renamings = [{}] if named else _renamings(model, carriers, choices)
    seen: set[Hashable] = set()
    for chosen in sorted(product(*choices.values()), key=lambda row: -sum(map(_variety, row))):
        meaning = dict(zip(choices, chosen, strict=True))
        if _renamed(meaning, {}) not in seen:
            seen.update(_renamed(meaning, renaming) for renaming in renamings)
            yield meaning


def _variety(meaning: Meaning) -> int:
    return len({*meaning.values()}) if isinstance(meaning, Mapping) else len(meaning)


def _renamings(
    model: Model,
    carriers: Mapping[Sort, Sequence[Value]],
    choices: Mapping[Symbol, Sequence[Meaning]],
) -> list[dict[tuple[Sort, Value], Value]]:
    """Return the permutations of the sorts that nothing but the constants tells apart."""
    used = {sort for symbol in choices for sort in (*symbol.arguments, symbol.result)}
    fixed = {owner.result for owner in model.owners.values()}
    fixed.update(declaration.sort for declaration in model.sorts if declaration.blank is not None)
    sorts, count = [], 1
    for sort in (d.sort for d in model.sorts if d.symmetric and d.sort in used - fixed):
        if count * factorial(len(carriers[sort])) <= _RENAMINGS:
            count *= factorial(len(carriers[sort]))
            sorts.append(sort)
    elements = [(sort, element) for sort in sorts for element in carriers[sort]]
    return [
        dict(zip(elements, (new for order in orders for new in order), strict=True))
        for orders in product(*(permutations(carriers[sort]) for sort in sorts))
    ]


def _renamed(
    meanings: Mapping[Symbol, Meaning], renaming: Mapping[tuple[Sort, Value], Value]
) -> Hashable:
    def rows(symbol: Symbol, meaning: Meaning) -> Iterator[Row]:
        sorts = symbol.arguments
        if isinstance(meaning, Mapping):
            sorts = (*sorts, symbol.result)
            meaning = frozenset((*row, value) for row, value in meaning.items())
        for row in meaning:
            yield tuple(renaming.get(pair, pair[1]) for pair in zip(sorts, row, strict=True))

    return tuple(frozenset(rows(*pair)) for pair in meanings.items())
