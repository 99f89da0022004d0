"""Has the database add up the rows that a query selects, if it gets exactly what the code would.

On each of its paths (symbolic.py), a summand is a constant plus multiples of columns. One statement
returns the number of rows on each path, and the sums of those columns there. The rest is computed
here, where nothing overflows.

SQL passes over a NULL or an unknown member, and rounds a decimal, where the code would refuse the
row. So a row counts for a path only if its values plainly fit the spec. Unless all selected rows
count, there is no total, and the code reads those rows. It also does so if SQL has no form of the
summand, such as a product of columns or an entry of another table.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from decimal import Decimal
from functools import reduce
from typing import Any, Final

from accordant_runtime.services.mapping.columns import Column
from accordant_runtime.services.mapping.dialect import Dialect
from accordant_runtime.services.mapping.layout import MappedTable
from accordant_runtime.services.mapping.models import Kind
from accordant_runtime.services.mapping.queries import Where, is_null
from accordant_runtime.services.mapping.searching import symbolic
from accordant_runtime.services.mapping.searching.search_queries import condition
from accordant_runtime.services.mapping.searching.selections import Paths, columns_in, scope_of
from accordant_runtime.services.mapping.searching.symbolic import (
    Bound,
    Number,
    Test,
    UnknownRow,
    identity,
)
from accordant_runtime.services.mapping.statements import NEVER, Expression, Infix, Term, call
from accordant_runtime.services.sql.transaction import Failure, Result, Statement
from accordant_runtime.types import IntShape

_ADDED: Final = (Kind.INTEGER, Kind.DECIMAL)
_MOST_AGGREGATES: Final = 200
_HALF: Final = 32
"""SQLite's sums overflow at 64 bits, so it adds up the upper and the lower bits separately."""


def total(
    table: MappedTable,
    selected: Paths,
    summand: Callable[[UnknownRow], Any],
    run: Callable[[Statement], Result],
) -> int | None:
    """Return the sum of a summand over the stored rows, unless they must be read.

    It is 0 apart from the `selected` paths.
    """
    counts: list[tuple[Expression, int]] = []
    sums: list[tuple[Expression, int]] = []
    try:
        paths = symbolic.paths(table, summand)
        adding = [tests for tests, value in paths if isinstance(value, Number) or value]
        scope = scope_of(adding or selected, any_member=True)
        where = Where(table)
        where.conditions += [condition(table, where, test) for test in scope]
        where.conditions += [] if selected else [NEVER]
        for tests, value in paths:
            if not any(_excludes(one, test) for one in scope for test in tests):
                own = [test for test in tests if identity(test) not in map(identity, scope)]
                count, *others = _aggregates(table, where, own, value)
                counts.append(count)
                sums += others
    except Failure, MemoryError, RecursionError:
        raise
    except Exception:  # the code may do anything with a stand-in
        return None
    if len(counts) + len(sums) > _MOST_AGGREGATES:
        return None
    aggregates, factors = zip(*counts, *sums, strict=True)
    [row] = table.dialect.rows(run(where.totals([call("count", Term("*")), *aggregates])))
    found = [Decimal(value or 0) for value in row]
    if sum(found[1 : 1 + len(counts)]) != found[0]:
        return None
    return sum(int(value) * factor for value, factor in zip(found[1:], factors, strict=True))


def _aggregates(
    table: MappedTable, where: Where, tests: Sequence[Test], value: Number | int
) -> Iterator[tuple[Expression, int]]:
    """Yield the count of a path's rows and then its sums, each with its factor."""
    dialect = table.dialect
    terms, constant = (value.terms, value.constant) if isinstance(value, Number) else ((), value)
    if any(column.field.kind not in _ADDED for column, _ in terms):
        raise TypeError("SQL has no exact sum of times")
    holds = [condition(table, where, test) for test in tests]
    used = [column for test in tests if isinstance(test, Bound) for column in columns_in(test)]
    used += [column for column, _ in terms]
    fits = [one for column in dict.fromkeys(used) for one in _fits(dialect, column)]
    yield call("count", _if([*holds, *fits], Term("1"))), int(constant)
    for column, factor in terms:
        for part, weight in _parts(dialect, column):
            yield call("sum", _if(holds, part)), factor * weight


def _excludes(one: Test, other: Test) -> bool:
    """The last part of a test is the answer to what the others ask."""
    return type(one) is type(other) and one[:-1] == other[:-1] and one[-1] != other[-1]


def _if(conditions: Iterable[Expression], value: Expression) -> Expression:
    if not (parts := [*conditions]):
        return value
    return call("CASE", reduce(lambda left, right: Infix(left, "AND", right), parts), value)


def _fits(dialect: Dialect, column: Column) -> Iterator[Expression]:
    """Yield conditions under which a row has a value of the spec, and `_parts` gives that."""
    field, places = column.field, column.places
    yield is_null(column, holds=False)
    if field.kind not in _ADDED:
        return
    if isinstance(column.shape, IntShape):
        yield Infix(field, ">=", Term("0"))
    if dialect.has_exact_sums:
        if field.kind is Kind.DECIMAL:  # this also rules out NaN and infinity
            yield Infix(call("mod", dialect.number(field, places), Term("1")), "=", Term("0"))
    elif field.kind is Kind.INTEGER:
        yield Infix(call("typeof", field), "=", Term("'integer'"))
    else:
        before, after = column.float_digits
        unit = Term(f"1e{min(after, places)}")
        nearest = Infix(call("round", Infix(field, "*", unit)), "/", unit)
        yield Infix(call("typeof", field), "IN", Term("('integer', 'real')"))
        yield Infix(call("abs", nearest), "<", Term(f"1e{before}"))
        # This is half of the drift that sqlite.py accepts.
        drift = call("abs", Infix(field, "-", nearest))
        yield Infix(drift, "<=", Term(f"5e{-5 - max(after, places)}"))


def _parts(dialect: Dialect, column: Column) -> list[tuple[Expression, int]]:
    """Return integers with weights, whose sum is the spec's value in a column."""
    field = column.field
    if dialect.has_exact_sums:
        return [(field if field.kind is Kind.INTEGER else dialect.number(field, column.places), 1)]
    units = dialect.sorted(field, column.places)
    upper = Infix(units, ">>", Term(str(_HALF)))
    return [(upper, 2**_HALF), (Infix(units, "&", Term(str(2**_HALF - 1))), 1)]
