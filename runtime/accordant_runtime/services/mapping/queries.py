"""The queries of a mapped table. Their text has the names of columns, and no value of a call."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import islice, product
from typing import Any, Final

from accordant_runtime.services.mapping.columns import Column
from accordant_runtime.services.mapping.dialect import Row, Use, Wire
from accordant_runtime.services.mapping.layout import MappedTable
from accordant_runtime.services.mapping.statements import (
    Expression,
    Infix,
    Order,
    Select,
    Term,
    call,
)
from accordant_runtime.services.sql.transaction import Statement

PAGE: Final = 2000
"""So many rows are read at a time. A server ends a transaction that is idle for long."""


class Where:
    """The conditions of a query, and their parameters. It has no row with NULL in its key."""

    def __init__(self, table: MappedTable) -> None:
        self._table = table
        self._dialect = table.dialect
        self.values: list[Wire] = []
        self.conditions: list[Expression] = []
        self.leave_out_null(table.key)

    def leave_out_null(self, columns: Iterable[Column]) -> None:
        """Add the conditions that none of some columns is NULL."""
        nullable = (column for column in columns if column.stored.is_nullable)
        self.conditions += [is_null(column, holds=False) for column in nullable]

    def column(self, column: Column) -> Expression:
        """Return a column for a comparison or an order."""
        return self._dialect.compared(column.field)

    def parameter(self, column: Column | None, wire: Wire) -> Term:
        """Return a new parameter, which is compared with a column or a sum."""
        self.values.append(wire)
        cast = "numeric" if column is None else column.stored.cast
        return self._dialect.parameter(len(self.values), cast, Use.QUERY)

    def rows(self, order: Sequence[Order] = (), limit: int | None = None) -> Statement:
        """Return the query for the rows."""
        return self._statement(Select(self._table.selected, (*self.conditions,), (*order,), limit))

    def count(self) -> Statement:
        """Return the query for their number."""
        return self._statement(Select((call("count", Term("*")),), (*self.conditions,)))

    def totals(self, aggregates: Iterable[Expression]) -> Statement:
        """Return the query for some aggregates of them."""
        selected = map(self._dialect.selected, aggregates)
        return self._statement(Select((*selected,), (*self.conditions,)))

    def _statement(self, select: Select) -> Statement:
        return self._table.compiler.query(select, len(self.values)).bound(self.values)


def is_null(column: Column, *, holds: bool) -> Expression:
    """Return the condition that a column is NULL, or its opposite."""
    return Infix(column.field, "IS" if holds else "IS NOT", Term("NULL"))


def lookup(table: MappedTable, key: Sequence[Any]) -> Statement:
    """Return the query for the row with some values in the key's columns. Raises `Violation`."""
    pairs = zip(table.key, key, strict=True)
    return table.lookup.bound([column.encode_to_find(value) for column, value in pairs])


def among(table: MappedTable, column: Column, values: Sequence[Any]) -> Where:
    """Return the condition that a column has one of some values. Raises `Violation`."""
    wires = [*map(column.encode_to_find, values)]
    # A power of two keeps the number of different statements small.
    wires += wires[-1:] * ((1 << (len(wires) - 1).bit_length()) - len(wires))
    where = Where(table)
    listed = call("", *(where.parameter(column, wire) for wire in wires))
    where.conditions.append(Infix(where.column(column), "IN", listed))
    return where


def refuse_other_forms(table: MappedTable, shares: Mapping[Column, Any]) -> None:
    """Raise `Violation` if a row has some values of its key in a form that no query would find."""
    dialect = table.dialect
    if dialect.compares_values:
        return
    wires = {column: column.encode_to_find(value) for column, value in shares.items()}
    forms = [[wire, *dialect.other_forms(wire, column.field)] for column, wire in wires.items()]
    for values in islice(product(*forms), 1, None):
        where = Where(table)
        for column, wire in zip(wires, values, strict=True):
            where.conditions.append(Infix(where.column(column), "=", where.parameter(column, wire)))
        for row in dialect.rows(dialect.run([where.rows(limit=1)])[0]):
            table.row_id(row)


def pages(table: MappedTable, shares: Mapping[Column, Any]) -> Iterator[list[Row]]:
    """Yield all rows with some values in the key's columns, in the order of its index."""
    dialect = table.dialect
    last: Row | None = None
    while True:
        where = Where(table)
        for column, value in shares.items():
            parameter = where.parameter(column, column.encode_to_find(value))
            where.conditions.append(Infix(where.column(column), "=", parameter))
        key = [*map(where.column, table.key)]
        if last is not None:
            start = map(where.parameter, table.key, last)
            where.conditions.append(Infix(call("", *key), ">", call("", *start)))
        [result] = dialect.run([where.rows([*map(Order, key)], PAGE)])
        rows = dialect.rows(result)
        yield rows
        if len(rows) < PAGE:
            return
        last = rows[-1]
