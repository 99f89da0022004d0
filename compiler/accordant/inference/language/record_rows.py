"""Records: the rows of messages, requests, outputs and variables that lemmas quantify over.

All sources start from these. Some extend a row, as by the request that a vote answers.
"""

from collections.abc import Callable, Iterable, Iterator
from itertools import chain, islice, product
from typing import Literal

from accordant.inference.language.shapes import argument_shapes, cases_of
from accordant.model.formulas.forms import replace
from accordant.model.layout import FieldLayout
from accordant.model.slicing import relevant
from accordant.model.system import Model
from accordant.model.term import FALSE, TRUE, Apply, Sort, Symbol, Term, Var, symbols_of

_CASES = 32
"""The most combinations of the cases of the options and unions in one row."""

type Split = Literal["", "fields", "unions"]
"""Where to split into cases: nowhere, at optional fields, or at all options and unions."""


def records(
    model: Model,
    symbols: Iterable[Symbol],
    variable: Callable[[int, Sort], Var],
    split: Split = "unions",
) -> Iterator[Apply]:
    """Yield the symbols of the state among some, applied to a `variable` for each column.

    The language cannot mention tags or blanks, so a row comes once for each case; see `Split`.
    """
    shapes = argument_shapes(model)
    for symbol in (symbol for symbol in symbols if symbol.mutable):
        row = tuple(map(variable, range(len(symbol.arguments)), symbol.arguments))
        if symbol in shapes:
            cases = cases_of(shapes[symbol], row) if split == "unions" else [row]
        else:
            choices = [_cases(*one, split) for one in fields(model, symbol, row) if split]
            chosen = (dict(chain(*case)) for case in islice(product(*choices), _CASES))
            cases = [tuple(replace(column, case) for column in row) for case in chosen]
        yield from (Apply(symbol, case) for case in cases)


def fields(
    model: Model, symbol: Symbol, row: tuple[Var, ...]
) -> Iterator[tuple[FieldLayout, Var | bool, tuple[Var, ...]]]:
    """Yield each field in a row of a history, with its tag or whether it is there, and columns."""
    for signature in (*model.messages, *model.requests, *model.outputs):
        for history in (one for one in signature.histories if one.symbol == symbol):
            yield from signature.split(history, row)


def _cases(
    field: FieldLayout, tag: Var | bool, columns: tuple[Var, ...], split: Split
) -> list[tuple[tuple[Term, Term], ...]]:
    """Return for each case of a field the values of its columns."""
    values = cases_of(field.shape, columns) if columns and split == "unions" else [columns]
    if not isinstance(tag, bool):
        values = [(FALSE, *field.blanks), *((TRUE, *value) for value in values)]
        columns = (tag, *columns)
    return [tuple(zip(columns, value, strict=True)) for value in values]


def cone(model: Model) -> list[Symbol]:
    """Return the cone of influence of the properties, assertions and guards, in model order."""
    claims = [property_.formula for property_ in model.properties]
    for action in model.actions:
        claims += action.unfolded(*(assertion.formula for assertion in action.assertions))
    ghosts = {s for s in model.symbols if s.mutable and not (s.holder or s.is_history)}
    found = relevant(model, ghosts.union(*map(symbols_of, claims)))
    structural = {symbol for declaration in model.sorts for symbol in declaration.symbols}
    return [symbol for symbol in model.symbols if symbol in found - structural]
