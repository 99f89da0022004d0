"""The numbers of new rows, which come from the sequence of their table's key.

An operation draws one with `fresh`, and then inserts a row with it like any other. No other key may
be inserted into such a table: its sequence would later give that number to the application.
"""

import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Final
from uuid import uuid4

from accordant_runtime.payloads import pack
from accordant_runtime.services.mapping.columns import Column
from accordant_runtime.services.mapping.dialect import Row
from accordant_runtime.services.mapping.layout import MappedTable, RowId, Variable
from accordant_runtime.services.mapping.models import Kind, Misfit
from accordant_runtime.services.sql.transaction import Violation

_MOST_SKIPPED: Final = 100
"""A sequence that gives so many numbers of existing rows has not been set after an import."""

_UUID: Final = re.compile("[0-9a-f]{8}(-[0-9a-f]{4}){4}[0-9a-f]{8}")


def is_numbered(column: Column) -> bool:
    """Whether the database gives a column its values."""
    return column.field.is_automatic or column.stored.is_numbered


def plan_numbers(table: MappedTable) -> None:
    """Find the sequence of a table whose keys an operation draws, if any. Raises `Misfit`."""
    [key] = table.key
    if is_numbered(key):
        table.next_number = table.dialect.next_number(table.stored, key.stored, key.field)


def check_numbers(variables: Mapping[str, Variable], drawn: Iterable[Sequence[str]]) -> None:
    """Raise `Misfit` unless each type has one source. `drawn` are the variables of each type."""
    for names in drawn:
        tables = _tables(variables, names)
        numbered = [table.stored.name for table in tables if table.next_number]
        if len(numbered) > 1:
            raise Misfit(
                f"{numbered[0]} and {numbered[1]} number their rows separately, but their keys "
                "have one type in the spec; declare an opaque type for each"
            )
        for [key] in () if numbered else (table.key for table in tables):
            if key.field.kind not in (Kind.TEXT, Kind.UUID):
                raise Misfit(
                    f"`fresh` has no value for {key.stored.label}, which the database does not "
                    "number, and which cannot hold a UUID; make the key a parameter"
                )


def refuse_uuid(table: MappedTable, row_id: RowId) -> None:
    """Raise `Violation` if a numbered key has a value from a `fresh` that draws no numbers."""
    key, value = table.key[0], row_id[0]
    is_uuid = isinstance(value, str) and _UUID.fullmatch(value)
    if is_uuid and is_numbered(key) and key.field.kind is Kind.INTEGER and not key.field.is_custom:
        raise Violation(
            f"the database numbers {key.stored.label}, and a UUID is no such number; draw the key "
            "with `fresh` in a `public operation`"
        )


def _tables(variables: Mapping[str, Variable], names: Iterable[str]) -> list[MappedTable]:
    return [*dict.fromkeys(variables[name].table for name in names if name in variables)]


class Numbers:
    """The numbers that a transaction has drawn. `row` looks a row up in that transaction."""

    def __init__(
        self, variables: Mapping[str, Variable], row: Callable[[MappedTable, RowId], Row | None]
    ) -> None:
        self._variables = variables
        self._row = row
        self._drawn: dict[MappedTable, set[Any]] = defaultdict(set)
        self._last: dict[MappedTable, int] = {}

    def draw(self, names: Sequence[str]) -> object:
        """Return a key for a new row of some variables. Raises `Violation`."""
        tables = _tables(self._variables, names)
        table = next((table for table in tables if table.next_number), None)
        if table is None:
            is_uuid = any(one.key[0].field.kind is Kind.UUID for one in tables)
            return pack(uuid4()) if is_uuid else str(uuid4())
        for _ in range(_MOST_SKIPPED):
            number = self._next(table)
            if self._row(table, (number,)) is None:
                self._drawn[table].add(number)
                return number
        raise Violation(
            f"the sequence of {table.key[0].stored.label} gives the numbers of existing rows; "
            "set it to the greatest of them"
        )

    def _next(self, table: MappedTable) -> Any:
        dialect = table.dialect
        assert table.next_number is not None
        found: Any = dialect.run([table.next_number])[0][0][0]
        if not dialect.has_sequences:  # the query knows only of rows that have been written
            found = self._last[table] = max(int(found), self._last.get(table, 0) + 1)
        return table.read((found,), table.key[0])

    def check_new_row(self, table: MappedTable, row_id: RowId) -> None:
        """Raise `Violation` if the database numbers a table's rows, and has not given this key."""
        if table.next_number and row_id[0] not in self._drawn[table]:
            raise Violation(
                f"the database numbers {table.key[0].stored.label}, so the key of a new row must "
                "come from `fresh`; test that a row exists before you assign to it",
                table.described(row_id),
            )
