"""A model whose states know which ordered values their execution has used (see `cutoff`).

These are history variables. They show, once the native engine has seen all states, whether each
execution leaves enough spare values. A step uses its arguments, and the values in the rows that it
changes. Symbols outside the cone of influence do not count, since no step depends on them.
"""

from collections.abc import Collection, Iterator, Mapping

from msgspec.structs import replace

from accordant.finite.domains import Value, assume
from accordant.finite.reference import carrier
from accordant.finite.steps import event_fields
from accordant.model.formulas.forms import instantiate
from accordant.model.system import Action, Model, Update
from accordant.model.term import (
    BOOL,
    TRUE,
    Apply,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    disjunction,
    equal,
    exists,
    negation,
)
from accordant.modelcheck.sizes import Used
from accordant.native import Engine


def with_usage(
    model: Model, kept: Collection[Symbol], sorts: Collection[Sort]
) -> tuple[Model, Mapping[Sort, Symbol]]:
    """Return the model with a relation for each of these sorts: of which values it holds."""
    used = {sort: Symbol(f"used {sort}", (sort,), BOOL, mutable=True) for sort in sorts}
    actions = (
        replace(action, updates=(*action.updates, *_uses(action, kept, used)))
        for action in model.actions
    )
    symbols = (*model.symbols, *used.values())
    return replace(model, symbols=symbols, actions=tuple(actions)), used


def _uses(
    action: Action, kept: Collection[Symbol], used: Mapping[Sort, Symbol]
) -> Iterator[Update]:
    """Yield what a step adds to the values that are used."""
    options = {v: f.present for f in event_fields(action) for v in f.variables}
    defined = action.definitions
    for sort, symbol in used.items():
        value = Var("used value", sort)
        ways: list[Term] = [Apply(symbol, (value,))]
        for parameter in action.parameters:
            if parameter.sort == sort and parameter not in defined:
                there = options.get(parameter) or TRUE
                ways.append(conjunction((there, equal(value, parameter))))
        for update in action.updates:
            if update.symbol in kept:
                ways += _in_changed_rows(update, value)
        yield Update(symbol, (value,), disjunction(ways))


def _in_changed_rows(update: Update, value: Var) -> Iterator[Term]:
    """Yield when a value is in a row that an update changes."""
    symbol, formals = update.symbol, update.formals
    old = Apply(symbol, formals)
    if symbol.result == BOOL:
        gained = conjunction((assume(update.value, old, False), negation(old)))
        lost = conjunction((old, negation(assume(update.value, old, True))))
        changes = [gained, lost]
    else:
        changes = [negation(equal(update.value, old))]
        if symbol.result == value.sort:
            yield exists(formals, conjunction((changes[0], equal(value, update.value))))
    for formal in formals:
        if formal.sort == value.sort:
            others = [other for other in formals if other != formal]
            for change in changes:
                yield exists(others, instantiate(change, {formal: value}))


def used_sets(engine: Engine, used: Mapping[Sort, Symbol]) -> Iterator[Used]:
    """Yield which values the executions have used that a visit has gone through, each set once.

    Sets with more values come first, and there can be very many: the caller may stop early. The
    engine must keep its states (see `Limits`), and cannot continue afterwards.
    """
    layout, states = engine.program.layout, engine.keep_all()
    columns: list[tuple[tuple[Sort, Value], int]] = []
    for sort, symbol in used.items():
        cells = layout.cells[symbol]
        found = engine.columns(cells.start, cells.count, states)
        columns += zip(((sort, value) for value in carrier(layout.start, sort)), found, strict=True)

    def among(rows: int, place: int, known: Used) -> Iterator[Used]:
        """Yield the sets of some states, of which the values before a place are known."""
        if not rows:
            return
        if place == len(columns):
            yield known
            return
        value, column = columns[place]
        yield from among(rows & column, place + 1, known | {value})
        yield from among(rows & ~column, place + 1, known)

    yield from among((1 << states) - 1, 0, frozenset())
