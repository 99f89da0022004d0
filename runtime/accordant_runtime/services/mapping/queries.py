"""The queries of a mapped table. Their text has the names of columns, and no value of a call."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final

from accordant_runtime.services.mapping.columns import Column
from accordant_runtime.services.mapping.dialect import Row, Wire
from accordant_runtime.services.mapping.layout import MappedTable
from accordant_runtime.services.sql.transaction import Statement

PAGE: Final = 2000
"""So many rows are read at a time. A server ends a transaction that is idle for long."""


class Where:
    """The conditions of a query, and their parameters. It has no row with NULL in its key."""

    def __init__(self, table: MappedTable) -> None:
        self._dialect = table.dialect
        self.values: list[Wire] = []
        self.conditions: list[str] = []
        self.leave_out_null(table.key)

    def leave_out_null(self, columns: Iterable[Column]) -> None:
        """Add the conditions that none of some columns is NULL."""
        nullable = (column for column in columns if column.stored.is_nullable)
        self.conditions += [f"{self.column(column)} IS NOT NULL" for column in nullable]

    def column(self, column: Column) -> str:
        """Return the SQL for a column."""
        return self._dialect.compared(column.stored)

    def parameter(self, column: Column | None, wire: Wire) -> str:
        """Return the SQL for a new parameter, which is compared with a column or a sum."""
        self.values.append(wire)
        return self._dialect.parameter(len(self.values), column.stored if column else None)

    def statement(self, head: str, tail: str = "") -> Statement:
        """Return the query with these parts around its conditions."""
        return f"{head} WHERE {' AND '.join(self.conditions) or 'true'}{tail}", self.values


def having(table: MappedTable, shares: Mapping[Column, Any]) -> Where:
    """Return the conditions for some values in the key's columns. Raises `Violation`."""
    where = Where(table)
    for column, value in shares.items():
        parameter = where.parameter(column, column.encode_to_find(value))
        where.conditions.append(f"{where.column(column)} = {parameter}")
    return where


def pages(table: MappedTable, shares: Mapping[Column, Any]) -> Iterator[list[Row]]:
    """Yield all rows with some values in the key's columns, in the order of its index."""
    dialect = table.dialect
    last: Row | None = None
    while True:
        where = having(table, shares)
        order = ", ".join(map(where.column, table.key))
        if last is not None:
            start = ", ".join(map(where.parameter, table.key, last))
            where.conditions.append(f"({order}) > ({start})")
        [result] = dialect.run([where.statement(table.select, f" ORDER BY {order} LIMIT {PAGE}")])
        rows = dialect.rows(result)
        yield rows
        if len(rows) < PAGE:
            return
        last = rows[-1]
