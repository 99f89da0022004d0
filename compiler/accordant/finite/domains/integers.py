"""Integers in finite structures.

An integer is a Python `int` of any size, and terms have their mathematical value. The carrier of
`INT` is only the range of an instance: the values that are tried for inputs, and that a model
checker can store. Quantifiers and sums do not range over it. They are guarded, so only the values
that `sources` describes can matter to them.

A function with integers or lists as arguments is *keyed*. Its table has the entries that differ
from the default, and the default itself in the row with `OTHER` for these arguments. No step
changes the default, since only a map that begins at that of its type is assigned as a whole. So
`OTHER` is never tried for a list, on which operations would fail.
"""

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass
from typing import Final

from msgspec.structs import replace

from accordant.finite.domains.clock_taint import timed_symbols
from accordant.finite.domains.collections import (
    Lists,
    collection_sorts,
    computed_sorts,
    renewed,
    sorts_inside,
    stored_collections,
    values_inside,
)
from accordant.finite.domains.probes import generalised, is_key_probe, probe_names
from accordant.finite.domains.structure import OTHER as OTHER
from accordant.finite.domains.structure import Row, Structure, Value
from accordant.model.sorts import OrderedSort
from accordant.model.system import Action, Forged, Model, Property, Requested, Ticked, TimedOut
from accordant.model.term import (
    BOOL,
    INT,
    TRUE,
    Apply,
    Arithmetic,
    AtMost,
    Equal,
    Number,
    Operation,
    Sort,
    Symbol,
    Term,
    Var,
    calculate,
    children,
    conjunction,
    conjuncts,
    free_among,
    free_variables,
    is_nonlinear,
    subterms,
    symbols_of,
)

RADIUS: Final = 2
"""The `radius` of an instance that does not state one; see `integer_range`."""


def has_integers(model: Model) -> bool:
    """Whether a model uses integers."""
    return any(declaration.sort == INT for declaration in model.sorts)


def has_computed_values(model: Model) -> bool:
    """Whether a model has integers, lists or nested maps, which only Z3 can ground, not SAT."""
    return has_integers(model) or bool(collection_sorts(model))


def needs_range(model: Model) -> bool:
    """Whether the range matters to an instance: integers are stored or chosen, not only counted."""
    timed = timed_symbols(model)
    symbols = (s for s in model.symbols if s.kind != "parameter" and s not in timed)
    stored = {sort for symbol in symbols for sort in (*symbol.arguments, symbol.result)}
    computed = computed_sorts(model)
    chosen = {v.sort for action in model.actions for v in inputs(action, computed)}
    return INT in sorts_inside(model, *stored, *chosen)


# --- keyed functions ---------------------------------------------------------------------------


def is_keyed(symbol: Symbol) -> bool:
    """Whether a symbol is a function with an integer or a list as an argument."""
    return any(map(symbol.is_sparse_in, symbol.arguments)) and symbol.result != BOOL


def lookup(symbol: Symbol, table: Mapping[Row, Value], row: Row) -> Value:
    """Return the value of a function, keyed or not."""
    if row in table:
        return table[row]
    more_general = _more_general(symbol, row)
    if more_general is None:
        raise KeyError(row)
    return lookup(symbol, table, more_general)


def _more_general(symbol: Symbol, row: Row) -> Row | None:
    """Return the row with `OTHER` for its last integer or list; None if it has none."""
    for column in reversed(range(len(row))):
        if symbol.is_sparse_in(symbol.arguments[column]) and row[column] != OTHER:
            return (*row[:column], OTHER, *row[column + 1 :])
    return None


def canonical(symbol: Symbol, table: Mapping[Row, Value]) -> Mapping[Row, Value]:
    """Return a table without entries that repeat the default, so that equal functions are equal."""
    if not is_keyed(symbol):
        return table
    return {row: value for row, value in table.items() if not repeats_default(symbol, table, row)}


def repeats_default(symbol: Symbol, table: Mapping[Row, Value], row: Row) -> bool:
    """Whether a function would be the same without an entry of its table."""
    general = _more_general(symbol, row)
    return general is not None and lookup(symbol, table, general) == table[row]


# --- guarded variables -------------------------------------------------------------------------


@dataclass(frozen=True, slots=True)
class Sources:
    """Where the values that matter for a guarded variable come from.

    `columns`: of relations and keyed functions. `equals`: the terms that it is compared with.
    `members`: lists and maps, each with the column of its elements or keys in which the variable is
    looked up. `prefixes`: lists that it is said to be a prefix of. See also `bounds`.
    """

    columns: tuple[tuple[Symbol, int], ...]
    equals: tuple[Term, ...]
    members: tuple[tuple[Term, int], ...] = ()
    prefixes: tuple[Term, ...] = ()

    def terms_for(self, variable: Var, terms: Sequence[Term]) -> Sequence[Term]:
        """Return where a variable of these sources has its own, if they were found in `terms`."""
        if not is_key_probe(variable):
            return terms
        return [*terms, *self.equals, *(whole for whole, _ in self.members)]


def sources(
    variable: Var,
    terms: Iterable[Term],
    known: Set[Var] = frozenset(),
    computed: Container[Sort] = (),
) -> Sources:
    """Return the sources of a guarded variable in terms whose bound variables are all distinct.

    Other variables of `computed` sorts that are not `known` yet give way to `probes` if possible.
    """
    columns: dict[tuple[Symbol, int], None] = {}
    equals: dict[Term, None] = {}
    members: dict[tuple[Term, int], None] = {}
    prefixes: dict[Term, None] = {}
    for part in (part for term in terms for part in subterms(term)):
        if type(part) is Apply and part.symbol.kind != "counted":  # those have no rows
            columns |= {
                (part.symbol, i): None for i, a in enumerate(part.arguments) if a == variable
            }
        elif type(part) is Equal:
            for side, other in ((part.left, part.right), (part.right, part.left)):
                if side == variable:
                    equals[other] = None
        elif type(part) is Operation and variable in part.arguments:
            whole, *rest = part.arguments
            if part.operator in ("contains", "get"):
                row = rest[:-1] if part.operator == "get" else rest
                members |= {(whole, i): None for i, a in enumerate(row) if a == variable}
            elif part.operator == "prefix" and not free_among((variable,), rest[0]):
                prefixes[rest[0]] = None
    names, known = probe_names(variable), known - {variable}

    def usable(term: Term) -> tuple[Term, ...]:
        general = generalised(term, known, computed, names)
        return () if free_among((variable,), general) else (general,)

    return Sources(
        tuple(columns),
        tuple(general for term in equals for general in usable(term)),
        tuple((general, column) for term, column in members for general in usable(term)),
        tuple(prefixes),
    )


def inputs(action: Action, sorts: Container[Sort] = (INT,)) -> tuple[Var, ...]:
    """Return the parameters of an action, of some sorts, that the environment chooses.

    Those that are read from the state do not count: they need no range.
    """
    found = [v for choice in action.choices if choice.kind == "ask" for v in choice.variables]
    if isinstance(action.trigger, Requested | Forged | TimedOut):
        found += [v for field in action.trigger.fields for v in field.variables]
    others = {v for content in action.contents for v in content.variables}
    for part in conjuncts(action.assumption):  # such as the arguments of a delayed call
        if type(part) is Apply and part.symbol.mutable:
            others.update(v for v in part.arguments if type(v) is Var and v.sort == INT)
    return tuple(v for v in found if v.sort in sorts and v in action.parameters and v not in others)


# --- the range of an instance ------------------------------------------------------------------


def integer_range(
    model: Model, parameters: Mapping[str, int], radius: int = RADIUS, further: Iterable[Term] = ()
) -> tuple[int, ...]:
    """Return the integers within `radius` of zero and of the model's constants, ascending.

    The constants are its literals and parameters, since behaviour changes near them. The literal 1
    is left out: it is mostly an increment. The constants of `further` terms count as well, and so
    do the values at which a test of an input such as `amount < limit + 100` can change, and the
    default and both ends of each setting that is an input.
    """
    centres = {0}
    for term in (*_terms(model), *further):
        centres.update(_constants(term, parameters))
    literals = tuple(centres)
    for operator, k in {*_applied_to_inputs(model)} if model.clocks is None else ():
        moved = ((c + k, c - k) if operator in "+-" else (c * k,) for c in literals)
        centres.update(*moved)
    if model.clocks is not None and model.clocks.within:  # ages are in the units of exact clocks
        centres = {c if c % model.clocks.units else c // model.clocks.units for c in centres}
    centres.update(setting_values(model))
    return tuple(sorted({c + d for c in centres for d in range(-radius, radius + 1)}))


def with_integers(model: Model, values: Iterable[int]) -> Model:
    """Return a model whose range also surrounds some values: a true invariant mentions them."""
    named = conjunction(Equal(Number(value), Number(value)) for value in values)
    if named == TRUE:
        return model
    mention = Property("invariant", "further integers", named)
    return replace(model, properties=(*model.properties, mention))


def setting_inputs(model: Model, action: Action) -> dict[Var, str]:
    """Return the `inputs` of an action that stand for settings, with the names of these."""
    names = dict(model.settings)
    asked = {
        variable: choice.name
        for choice in action.choices
        if choice.kind == "ask" and choice.name in names
        for variable in choice.variables
    }
    return {one: asked[one] for one in inputs(action) if one in asked} if asked else {}


def setting_values(model: Model) -> Iterator[int]:
    """Yield the values that operators are most likely to use. A default is in no term."""
    ends = dict(model.settings)
    asked = {name for action in model.actions for name in setting_inputs(model, action).values()}
    for name, default in model.setting_defaults:
        if name in asked:
            yield from (*ends[name], default)


def _applied_to_inputs(model: Model) -> Iterator[tuple[str, int]]:
    """Yield the operators and constants in the comparisons of an input with the state."""
    for action in model.actions:
        given = set(inputs(action))
        terms = action.unfolded(action.guard, *(u.value for u in action.updates)) if given else ()
        for test in (p for term in terms for p in subterms(term) if type(p) in (AtMost, Equal)):
            if given & free_variables(test) and any(s.mutable for s in symbols_of(test)):
                for part in (p for p in subterms(test) if type(p) is Arithmetic):
                    k = _constant(part.right, {}) or _constant(part.left, {}) or 0
                    if abs(k) > 1 and part.operator != "%":
                        yield part.operator, k


def thresholds(model: Model) -> set[int]:
    """Return the values at which a counter's test may change: `n < 30`, `n % 7`, `n // 7 < 2`."""
    literals = set(integer_range(model, {}, 0))
    found = set(literals)
    for part in (p for term in _terms(model) for p in subterms(term) if type(p) is Arithmetic):
        if (k := abs(_constant(part.right, {}) or 0)) > 1 and part.operator != "*":
            sums = part.operator in "+-"
            found.update(k + n if sums else k * (n + 1) for n in (0, 1, *literals))
    return found


def counter_literals(model: Model) -> dict[str, int]:
    """Return the greatest literal of each counter, which is a chain of successors from zero."""
    found = {}
    for counter in model.sorts_of(OrderedSort):
        parts = (part for term in _terms(model) for part in subterms(term))
        links = {p.arguments for p in parts if type(p) is Apply and p.symbol == counter.next}
        reached: set[Term] = {Apply(counter.zero, ())}
        for length in range(len(links) + 1):
            found[counter.sort.name] = length
            if not (reached := {after for before, after in links if before in reached}):
                break
    return found


def _terms(model: Model) -> Iterator[Term]:
    yield from (update.value for update in model.initial)
    yield from (axiom.formula for axiom in model.axioms if axiom.origin == "assumption")
    yield from (p.formula for p in model.properties)
    yield from (p.formula for p in model.possibilities)
    yield from (term for e in model.eventualities for term in (e.before, e.after))
    for action in (a for a in model.actions if not isinstance(a.trigger, Ticked)):
        yield action.guard
        yield from (content.formula for content in action.contents)
        yield from (update.value for update in (*action.updates, *action.arming))
        yield from (assertion.formula for assertion in action.assertions)


def _constants(term: Term, parameters: Mapping[str, int]) -> Iterator[int]:
    """Yield the values of the largest constant integer subterms, without factors and divisors."""
    stack = [term]
    while stack:
        part = stack.pop()
        if (value := _constant(part, parameters)) is not None:
            if abs(value) > 1 or type(part) is not Number:
                yield value
        elif type(part) is Arithmetic and part.operator not in "+-" and not is_nonlinear(part):
            stack.append(part.left)
        else:
            stack += children(part)


def _constant(term: Term, parameters: Mapping[str, int]) -> int | None:
    if type(term) is Number:
        return term.value
    if type(term) is Apply and term.symbol.kind == "parameter":
        return parameters.get(term.symbol.declared)
    if type(term) is Arithmetic and (right := _constant(term.right, parameters)) is not None:
        left = _constant(term.left, parameters)
        return None if left is None else calculate(term.operator, left, right)
    return None


def intervals(values: Sequence[int]) -> list[tuple[int, int]]:
    """Return ascending integers as intervals, each with its least and its greatest value."""
    found: list[tuple[int, int]] = []
    for value in values:
        low = found.pop()[0] if found and found[-1][1] == value - 1 else value
        found.append((low, value))
    return found


def stored_integers(
    symbol: Symbol, rows: Iterable[Row], values: Iterable[Value] = ()
) -> Iterator[int]:
    """Yield the integers in some rows of a symbol, and among some of its values."""
    if INT in symbol.arguments:
        columns = [i for i, sort in enumerate(symbol.arguments) if sort == INT]
        yield from (key for row in rows for i in columns if isinstance(key := row[i], int))
    if symbol.result == INT:
        yield from (value for value in values if isinstance(value, int))


def with_own_integers(state: Structure) -> Structure:
    """Return a state whose ranges, of integers and of lists, include all that it stores."""
    if INT not in state.carriers:
        return state
    found = {value for value in state.carriers[INT] if isinstance(value, int)}
    for symbol, rows in state.relations.items():
        found.update(stored_integers(symbol, rows))
    for symbol, table in state.functions.items():
        found.update(stored_integers(symbol, table, table.values()))
    lengths: dict[Sort, int] = {}
    for stored in stored_collections(state):
        for sort, value in values_inside(state.carriers, *stored):
            if sort == INT and isinstance(value, int):
                found.add(value)
            elif isinstance(state.carriers.get(sort), Lists) and isinstance(value, tuple):
                lengths[sort] = max(len(value), lengths.get(sort, 0))
    carriers = renewed({**state.carriers, INT: tuple(sorted(found))}, lengths)
    return Structure(carriers, state.relations, state.functions)
