"""Enumerates the values of shared constants up to symmetry.

A set of founders or a leader per view has many values even in a small instance, but most are
permutations of each other. A model names no node, so one representative of each orbit is enough.
"""

from collections.abc import Hashable, Iterator, Mapping, Sequence
from itertools import permutations, product
from math import factorial, prod

from accordant.finite.domains import Row, Value, constants
from accordant.model.system import Model
from accordant.model.term import BOOL, Sort, Symbol
from accordant.modelcheck.instances.constant_values import Meaning

CLASSES, NAMED = 32, 256
"""The most values that are checked: up to symmetry, and where a scenario names the nodes."""

_LISTED = 20_000
"""The most values that are enumerated to find the orbits."""

_RENAMINGS = 5_040
"""The most permutations that are applied to each representative: 7!."""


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
    """Yield the combinations of `choices`, one per orbit unless the elements are `named`.

    Large sets and functions with many values come first, since they enable the most behaviour.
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
    """Return the permutations of the sorts whose elements only the constants distinguish."""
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
