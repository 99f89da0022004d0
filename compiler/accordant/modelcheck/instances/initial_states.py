"""Enumerates the initial states of a finite instance, and computes keys for sets of states.

There is one initial state for each interpretation (`Meaning`) of the constants that satisfies the
spec's assumptions. If there are too many, only the first are taken, and `are_all` is false.
"""

from collections import defaultdict
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from itertools import combinations, islice, product
from math import prod
from typing import cast

from accordant.deadline import Deadline, spend
from accordant.finite.domains import (
    OTHER,
    Range,
    Row,
    Structure,
    Value,
    computed_sorts,
    constants,
    evaluate_condition,
    is_keyed,
    with_own_integers,
)
from accordant.finite.reference import evaluate
from accordant.finite.steps import durations, initial_structure, rigid_structure
from accordant.model.formulas.forms import transform
from accordant.model.formulas.substitute import bound_variables
from accordant.model.sorts import RoleSort
from accordant.model.system import FaultyLayout, Model
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    Apply,
    Number,
    Quantified,
    Sort,
    Symbol,
    Term,
    subterms,
    symbols_of,
)
from accordant.modelcheck.instances.constant_values import Meaning, assumed_constants
from accordant.modelcheck.instances.shared_constants import (
    CLASSES,
    NAMED,
    can_list,
    has_shared,
    representatives,
)
from accordant.modelcheck.sizes import is_sized

_CONSTANTS = 16
"""The most interpretations of the roles' constants that are enumerated."""

_MEANING = 1e-4
"""The work of testing the assumptions on one meaning of the constants."""

type Fixed = Mapping[Symbol, Mapping[Row, Value]]


def starts(
    model: Model,
    carriers: Mapping[Sort, Sequence[Value]],
    parameters: Mapping[str, int],
    owners: Mapping[Sort, Mapping[Value, Value]] | None = None,
    faulty: Mapping[Symbol, Collection[Row]] | None = None,
    deadline: Deadline | None = None,
    fixed: Mapping[Symbol, Mapping[Row, Value]] = {},
    offsets: bool = True,
) -> Iterator[Structure]:
    """Yield the initial states of an instance, one for each meaning of the roles' constants.

    `carriers`: of all sorts but quorums. `owners`: see `rigid_structure`. `faulty`: by the relation
    that says so, the faulty nodes; if not given, they are any that the spec allows, and values of
    shared constants that differ only in the names of nodes count once. `fixed`: the values of
    some rows of constants; it needs `faulty` to be given, since it tells nodes apart. `offsets`:
    whether there are also states whose clocks are far apart.
    Raises `OutOfTime` if the solver has not found constants by the `deadline`.
    """
    given, assumed = _given(model, carriers), _assumed(model)
    limit = _limit(model, carriers, faulty)
    for meaning in _meanings_of_all(model, carriers, parameters, faulty, deadline, fixed)[:limit]:
        rigid = rigid_structure(
            model, given, parameters=parameters, owners=owners, constants=meaning
        )
        if all(evaluate(formula, rigid, {}) for formula in assumed):
            start = with_own_integers(initial_structure(model, rigid))
            yield from _with_offsets(model, start) if offsets else (start,)


def _given(model: Model, carriers: Mapping[Sort, Sequence[Value]]) -> dict[Sort, Sequence[Value]]:
    given = {d.sort: carriers[d.sort] for d in model.sorts if is_sized(d)}
    return given | {sort: carriers[sort] for sort in computed_sorts(model) if sort in carriers}


def _assumed(model: Model) -> list[Term]:
    return [axiom.formula for axiom in model.axioms if axiom.origin in ("assumption", "option")]


def _limit(model: Model, carriers: Mapping[Sort, Sequence[Value]], faulty: object) -> int:
    """Return the most interpretations of the constants that are enumerated."""
    if has_shared(model) and can_list(model, carriers):
        return CLASSES if faulty is None else NAMED
    return _CONSTANTS


def _with_offsets(model: Model, start: Structure) -> Iterator[Structure]:
    """Yield an initial state, and others whose clocks are as far apart as may matter.

    Under a bound on skew, the first or the last clock alone is ahead or behind, by the bound.
    """
    yield start
    if (layout := model.clocks) is None:
        return
    count = len(clock_starts(model, start))
    if layout.skew:
        ends = [[int(n == alone) for n in range(count)] for alone in (0, count - 1)]
        places, gap = [*ends, *([1 - n for n in one] for one in ends)] * (count > 1), layout.skew
    else:
        ascending = [*range(1, count + 1)]
        places = [ascending, ascending[::-1]] * bool(count)
        gap = 3 * max(durations(model), default=1000)
    for one in dict.fromkeys(map(tuple, places)):
        yield with_clocks_at(model, start, [place * gap * layout.units for place in one])


def clock_starts(model: Model, start: Structure) -> list[tuple[Symbol, Row]]:
    """Return the symbol and the row of each clock's initial value."""
    symbols = model.clocks.starts if model.clocks else ()
    return [(s, (node,)) for s in symbols for node in start.carriers[s.arguments[0]]]


def with_clocks_at(model: Model, start: Structure, values: Iterable[int]) -> Structure:
    """Return an initial state with other `values` of its `clock_starts`."""
    tables = defaultdict[Symbol, dict[Row, Value]](dict)
    for (symbol, row), value in zip(clock_starts(model, start), values, strict=True):
        tables[symbol][row] = value
    functions = {**start.functions, **tables}
    return initial_structure(model, Structure(start.carriers, start.relations, functions))


def are_all(
    model: Model,
    carriers: Mapping[Sort, Sequence[Value]],
    parameters: Mapping[str, int],
    faulty: Mapping[Symbol, Collection[Row]] | None = None,
    deadline: Deadline | None = None,
    fixed: Mapping[Symbol, Mapping[Row, Value]] = {},
) -> bool:
    """Whether `starts` yields every initial state there is."""
    owners = set(model.owners.values())
    assumed = (symbols_of(a.formula) for a in model.axioms if a.origin == "assumption")
    if any(symbols & owners for symbols in assumed):
        return False  # who owns what was chosen before
    if any(INT in symbol.arguments for symbol in constants(model)):  # the solver tries few keys
        return (
            prod(map(len, _choices(model, carriers, parameters, faulty, fixed).values()))
            <= _CONSTANTS
        )
    meanings = _meanings_of_all(model, carriers, parameters, faulty, deadline, fixed)
    return len(meanings) <= _limit(model, carriers, faulty)


def widest_constant(model: Model, carriers: Mapping[Sort, Sequence[Value]]) -> Symbol | None:
    """Return the constant with the most interpretations, or one that has too many by itself."""
    counts = {
        symbol: len([*islice(_meanings(model, symbol, carriers, {}), _CONSTANTS + 1)])
        for symbol in constants(model)
    }
    return max(counts, key=counts.__getitem__, default=None)


def _meanings_of_all(
    model: Model,
    carriers: Mapping[Sort, Sequence[Value]],
    parameters: Mapping[str, int],
    faulty: Mapping[Symbol, Collection[Row]] | None,
    deadline: Deadline | None,
    fixed: Fixed,
) -> list[dict[Symbol, Meaning]]:
    """Return interpretations of all constants together, up to one more than the limit.

    If there are more, and the constants have assumptions, the solver finds some that satisfy them.
    """
    if has_shared(model) and can_list(model, carriers):
        allowed = _allowed(model, carriers, parameters, faulty, deadline or Deadline(None), fixed)
        return list(islice(allowed, _limit(model, carriers, faulty) + 1))
    choices = _choices(model, carriers, parameters, faulty, fixed)
    each = islice(product(*choices.values()), _CONSTANTS + 1)
    found = [dict(zip(choices, chosen, strict=True)) for chosen in each]
    searched = has_shared(model) or any(axiom.origin == "assumption" for axiom in model.axioms)
    # The unused integer fields of a union are 0, which is not the first value of their range.
    searched = searched or any(s.result == INT for f in _assumed(model) for s in symbols_of(f))
    if len(found) <= _CONSTANTS or not searched:
        return found
    given = {symbol: frozenset(rows) for symbol, rows in (faulty or {}).items()}
    meanings = assumed_constants(model, carriers, parameters, deadline)
    return [_with_fixed(meaning, fixed) | given for meaning in islice(meanings, _CONSTANTS + 1)]


def _with_fixed(meanings: Mapping[Symbol, Meaning], fixed: Fixed) -> dict[Symbol, Meaning]:
    """Return meanings with some rows overwritten. They may no longer meet the assumptions."""
    found = dict(meanings)
    for symbol, rows in fixed.items():
        if isinstance(old := found[symbol], Mapping):
            found[symbol] = {**old, **rows}
        else:
            found[symbol] = old.difference(rows).union(row for row in rows if rows[row])
    return found


def _allowed(
    model: Model,
    carriers: Mapping[Sort, Sequence[Value]],
    parameters: Mapping[str, int],
    faulty: Mapping[Symbol, Collection[Row]] | None,
    deadline: Deadline,
    fixed: Fixed,
) -> Iterator[dict[Symbol, Meaning]]:
    """Yield the meanings that meet the assumptions, in a model whose constants can be listed."""
    choices = _choices(model, carriers, parameters, faulty, fixed, most=None)
    first = {symbol: meanings[0] for symbol, meanings in choices.items()}
    rigid = rigid_structure(model, _given(model, carriers), parameters=parameters, constants=first)
    assumed = _assumed(model)
    for meaning in representatives(model, carriers, choices, named=faulty is not None):
        spend(_MEANING)
        deadline.check()
        relations, functions = dict(rigid.relations), dict(rigid.functions)
        for symbol, table in meaning.items():
            if isinstance(table, Mapping):
                functions[symbol] = table
            else:
                relations[symbol] = table
        if all(evaluate(f, Structure(rigid.carriers, relations, functions), {}) for f in assumed):
            yield meaning


def _choices(
    model: Model,
    carriers: Mapping[Sort, Sequence[Value]],
    parameters: Mapping[str, int],
    faulty: Mapping[Symbol, Collection[Row]] | None,
    fixed: Fixed,
    most: int | None = _CONSTANTS + 1,
) -> dict[Symbol, list[Meaning]]:
    """Return each constant's interpretations, by default up to one more than the limit."""
    meanings = {s: _meanings(model, s, carriers, fixed.get(s, {})) for s in constants(model)}
    for byzantine in model.byzantine:
        symbol = byzantine.faulty
        allowed = _faulty(model, byzantine, carriers, parameters)
        meanings[symbol] = allowed if faulty is None else iter([frozenset(faulty[symbol])])
    return {symbol: list(islice(found, most)) for symbol, found in meanings.items()}


def _faulty(
    model: Model,
    byzantine: FaultyLayout,
    carriers: Mapping[Sort, Sequence[Value]],
    parameters: Mapping[str, int],
) -> Iterator[frozenset[Row]]:
    """Yield the sets of nodes that may be the faulty ones, small ones first."""
    totals = {d.sort.name: len(carriers[d.sort]) for d in model.sorts_of(RoleSort)}
    nodes = carriers[byzantine.role]
    for size in range(len(nodes) + 1):
        if evaluate_condition(byzantine.limit, size, totals, parameters):
            yield from (frozenset((n,) for n in chosen) for chosen in combinations(nodes, size))


def assuming(model: Model, symbol: Symbol, value: int) -> list[Term]:
    """Return what is left of the assumptions about a constant whose rows all have a value."""
    return [
        transform(formula, lambda atom: Number(value) if atom.symbol == symbol else atom)
        for formula in _assumed(model)
        if symbol in symbols_of(formula)
    ]


def _meanings(
    model: Model,
    symbol: Symbol,
    carriers: Mapping[Sort, Sequence[Value]],
    fixed: Mapping[Row, Value],
) -> Iterator[Meaning]:
    if symbol.kind == "start":  # of a clock; see `_with_offsets`
        yield {(node,): 0 for node in carriers[symbol.arguments[0]]}
        return
    other = (OTHER,) if is_keyed(symbol) else ()

    def some(sort: Sort) -> Sequence[Value]:  # no more of a range can be among the first meanings
        return (
            carriers[sort][: _CONSTANTS + 1]
            if isinstance(carriers[sort], Range)
            else carriers[sort]
        )

    rows = list(product(*((*some(s), *(other * (s == INT))) for s in symbol.arguments)))
    results = some(symbol.result)
    if symbol.result == INT and all(_is_pointwise(f, symbol) for f in _assumed(model)):
        results = [v for v in results if FALSE not in assuming(model, symbol, cast(int, v))]
    for values in product(*((fixed[r],) if r in fixed else results for r in rows)):
        if symbol.result == BOOL:
            yield frozenset(row for row, value in zip(rows, values, strict=True) if value)
        else:
            yield dict(zip(rows, values, strict=True))


def _is_pointwise(formula: Term, symbol: Symbol) -> bool:
    """Whether a formula constrains every row of a symbol in the same way, or none."""
    atoms = {t for t in subterms(formula) if isinstance(t, Apply) and t.symbol == symbol}
    bound = (
        formula.variables if isinstance(formula, Quantified) and formula.kind == "forall" else ()
    )
    return not atoms or (atoms == {Apply(symbol, bound)} and bound_variables(formula) == {*bound})


class Keys:
    """Hashable keys of states: their mutable symbols. The others are fixed in an instance."""

    def __init__(self, model: Model) -> None:
        changed = {update.symbol for update in model.initial}
        self._relations = [s for s in model.symbols if s in changed and s.result == BOOL]
        self._functions = [s for s in model.symbols if s in changed and s.result != BOOL]

    def __call__(self, state: Structure) -> Hashable:
        """Return a key that is unique within the instance."""
        relations, functions = state.relations, state.functions
        return (
            *(relations[symbol] for symbol in self._relations),
            *(frozenset(functions[symbol].items()) for symbol in self._functions),
        )
