"""The write guard for SQLAlchemy. It sees every statement that is built on a mapped `Table`.

A flush writes only the columns that were changed, so a stale object does no harm by itself.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from importlib import import_module
from typing import Any, Final

from accordant_runtime.services.mapping.sqlalchemy_tables import table_of
from accordant_runtime.services.mapping.write_guard import Guard, check_update

_sql: Final[Any] = import_module("sqlalchemy")
_session: Final[Any] = import_module("sqlalchemy.orm").Session
_GUARDS: Final = "_accordant_guards"
"""The attribute of a table that has its guards. Its `info` would be copied into migrations."""


def column_names(model: Any, given: Collection[object]) -> list[str]:
    """Return the columns of the primary key and of some columns, attributes or names."""
    table = table_of(model)
    by_name = {column.name: column for column in table.columns}
    by_name |= dict(_sql.inspect(model).columns.items())
    named = (by_name.get(one) if isinstance(one, str) else one for one in given)
    columns = [*table.primary_key, *(getattr(one, "expression", one) for one in named)]
    return [column.name for column in columns if hasattr(column, "name")]


def add(model: Any, guard: Guard) -> None:
    """Guard a model's table."""
    vars(table_of(model)).setdefault(_GUARDS, {})[guard.service, guard.variable] = guard


def _guards_of(table: Any) -> Collection[Guard]:
    return [guard for guard in getattr(table, _GUARDS, {}).values() if guard.is_on]


def _check(_connection: Any, statement: Any, many: Any, one: Any, _options: Any) -> None:
    if not getattr(statement, "is_dml", False):
        return
    statement = getattr(statement, "element", statement)  # of `from_statement`
    table = getattr(statement.table, "element", statement.table)._deannotate()  # also of an alias
    if not (guards := _guards_of(table)):
        return
    for guard in guards if statement.is_delete else ():
        if guard.forbids("delete"):
            raise guard.delete_error(table.name)
    keys = {getattr(key, "key", key) for key in _assigned(statement, table, [*many, one])}
    check_update(guards, table.name, [col.name for col in table.columns if col.key in keys])


def _assigned(statement: Any, table: Any, rows: Sequence[Mapping[str, Any]]) -> Iterator[Any]:
    """Yield the columns that a statement sets in existing rows, or their keys."""
    if statement.is_update:
        yield from statement._values or ()
        yield from dict(getattr(statement, "_ordered_values", None) or ())
        yield from (key for row in rows for key in row)
        yield from (column for column in table.columns if column.onupdate is not None)
    elif statement.is_insert:
        clause = statement._post_values_clause
        for conflict in getattr(clause, "clauses", [clause]):
            yield from dict(getattr(conflict, "update_values_to_set", ()))
        if any("REPLACE" in str(prefix).upper() for prefix, _ in statement._prefixes):
            yield from table.columns


_merge: Final = _session._merge


def _merge_existing(session: Any, state: Any, *arguments: Any, **options: Any) -> Any:
    """`merge` creates the row of a detached object again, and has no event."""
    merged = _merge(session, state, *arguments, **options)
    if state.has_identity and not _sql.inspect(merged).has_identity:
        for table in state.mapper.tables:
            for guard in _guards_of(table):
                session.expunge(merged)
                raise guard.revival_error(table.name)
    return merged


_sql.event.listen(_sql.Engine, "before_execute", _check)
_session._merge = _merge_existing
