"""The statements that lock rows of the application's, and the order of those rows.

A table that guards others precedes them, as in code that is written by hand. Other tables are in
the order of their names. One statement waits for all planned rows of a table, sorted by their key.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final, NamedTuple

from accordant_runtime.services.mapping import queries
from accordant_runtime.services.mapping.columns import Column
from accordant_runtime.services.mapping.dialect import Wire, quoted
from accordant_runtime.services.mapping.layout import Guard, MappedTable, RowId
from accordant_runtime.services.mapping.locking.plan import Plan
from accordant_runtime.services.mapping.statements import Infix, Order, Term, call
from accordant_runtime.services.sql.transaction import Statement, Violation

LOCKING: Final = " FOR NO KEY UPDATE"
"""Unlike FOR UPDATE, this lets other code insert rows that refer to the locked one."""

type Encoded = Mapping[RowId, Sequence[Wire]]
"""Keys, each with its form in a statement."""


class Waiting(NamedTuple):
    """A `statement` that waits for rows. With a `table`, it returns those that have some `keys`."""

    statement: Statement
    table: MappedTable | None = None
    keys: Collection[RowId] = ()


class RowLocks:
    """Those of a service with some mapped `tables`."""

    def __init__(self, tables: Iterable[MappedTable]) -> None:
        self.tables = {table.stored.sql: table for table in tables}
        self.guards = {name: one.guard for name, one in self.tables.items() if one.guard}
        names = {*self.tables, *(guard.table for guard in self.guards.values())}
        self._order = sorted(names, key=lambda name: (-self._height(name, {name}), name))

    def _height(self, name: str, above: set[str]) -> int:
        below = {one.guarded for one in self.guards.values() if one.table == name} - above
        return max((1 + self._height(one, above | {one}) for one in below), default=0)

    def waiting(self, plan: Plan) -> list[Waiting]:
        """Return what waits for the rows of a plan, in order."""
        found = []
        for name in self._order:
            table = self.tables.get(name)
            keys = possible(table.key, plan.rows.get(name, ())) if table else {}
            guards = [one for one in self.guards.values() if one.table == name]
            values: list[str] = []
            conditions = [
                _referred_to(guard, wanted, values)
                for guard in guards
                if (wanted := possible([guard.column], zip(plan.guards.get(guard.guarded, ()))))
            ]
            if conditions:
                order = min(quoted(guard.referenced) for guard in guards)
                if table:
                    order = ", ".join(quoted(column.stored.name) for column in table.key)
                if table and keys:
                    conditions.append(" ".join((f"({order})", *_among(table.key, keys, values))))
                query = f"SELECT 1 FROM {name} WHERE {' OR '.join(conditions)} ORDER BY {order}"
                found.append(Waiting((query + LOCKING, values)))
            elif table and keys:
                found.append(Waiting(_lookups(table, keys, LOCKING), table, keys))
        return found

    def guarding(self, guards: Mapping[str, Collection[Any]], clause: str) -> list[Statement]:
        """Return queries for whether a clause has locked all rows that guard some values."""
        statements: list[Statement] = []
        for name, guard in self.guards.items():
            if wanted := possible([guard.column], zip(guards.get(name, ()))):
                values: list[str] = []
                rows = f"FROM {guard.table} WHERE {_referred_to(guard, wanted, values)}"
                locked = f"SELECT count(*) FROM (SELECT {rows}{clause}) AS locked"
                statements.append((f"SELECT ({locked}) = count(*) {rows}", values))
        return statements


def lookups(table: MappedTable, keys: Collection[RowId], clause: str = "") -> Statement:
    """Return the query for the rows with some keys, which ends in a clause. Raises `Violation`."""
    return _lookups(table, {key: _encoded(table.key, key) for key in keys}, clause)


def _lookups(table: MappedTable, keys: Encoded, clause: str) -> Statement:
    if len(keys) == 1:
        text, values = table.lookup.bound(*keys.values())
    else:
        where = queries.Where(table)
        columns = [*map(where.column, table.key)]
        operator, operand = _among(table.key, keys, where.values)
        where.conditions.append(Infix(call("", *columns), operator, Term(operand)))
        text, values = where.rows([*map(Order, columns)])
    return text + clause, values


def possible(columns: Sequence[Column], keys: Iterable[RowId]) -> Encoded:
    """Return the keys that some columns can hold. Another counts only if an operation uses it."""
    found = {}
    for key in keys:
        with suppress(Violation):
            found[key] = _encoded(columns, key)
    return found


def _encoded(columns: Sequence[Column], key: RowId) -> Sequence[Wire]:
    return [column.encode_to_find(value) for column, value in zip(columns, key, strict=True)]


def _referred_to(guard: Guard, keys: Encoded, values: list[str]) -> str:
    return " ".join((quoted(guard.referenced), *_among([guard.column], keys, values)))


def _among(columns: Sequence[Column], keys: Encoded, values: list[Any]) -> tuple[str, str]:
    """Return the operator and operand of a test for some keys, and add its `values`."""
    arrays = []
    for column, parts in zip(columns, zip(*keys.values(), strict=True), strict=True):
        values.append(array(parts))
        arrays.append(f"${len(values)}::{column.stored.cast}[]")
    if len(arrays) == 1:
        return "=", f"ANY ({arrays[0]})"
    return "IN", f"(SELECT * FROM unnest({', '.join(arrays)}))"


def array(texts: Sequence[str]) -> str:
    """Return the text of an array."""
    escaped = (one.replace("\\", "\\\\").replace('"', '\\"') for one in texts)
    return "{" + ",".join(f'"{one}"' for one in escaped) + "}"
