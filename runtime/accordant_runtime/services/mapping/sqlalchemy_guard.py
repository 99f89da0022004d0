"""The write guard for SQLAlchemy. It sees every statement that is built on a mapped `Table`.

A flush writes only the columns that were changed, so a stale object does no harm by itself.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from importlib import import_module
from typing import Any, Final

from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.mapping.sqlalchemy_cascades import Write, caused
from accordant_runtime.services.mapping.sqlalchemy_tables import table_of
from accordant_runtime.services.mapping.write_guard import Guard

_sql: Final[Any] = import_module("sqlalchemy")
_session: Final[Any] = import_module("sqlalchemy.orm").Session
_GUARDS: Final = "_accordant_guards"
"""The attribute of a table that has its guards. Its `info` would be copied into migrations."""
_GUARDED: Final = "_accordant_guarded"
"""The attribute of a `MetaData` that has those tables."""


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
    table = table_of(model)
    vars(table).setdefault(_GUARDS, {})[guard.service, guard.variable] = guard
    vars(table.metadata).setdefault(_GUARDED, set()).add(table)


def _guards_of(table: Any) -> Collection[Guard]:
    return [guard for guard in getattr(table, _GUARDS, {}).values() if guard.is_on]


def _check(connection: Any, statement: Any, many: Any, one: Any, _options: Any) -> None:
    if not getattr(statement, "is_dml", False):
        return
    statement = getattr(statement, "element", statement)  # of `from_statement`
    # A bulk update of a subclass names its table, and is sent for each table that it inherits.
    table = statement._annotations.get("_emit_update_table", statement.table)
    table = getattr(table, "element", table)._deannotate()  # also of an alias
    if not (guarded := getattr(getattr(table, "metadata", None), _GUARDED, None)):
        return
    keys = {getattr(key, "key", key) for key in _assigned(statement, table, [*many, one])}
    columns = None if statement.is_delete else [c.name for c in table.columns if c.key in keys]
    if error := _refusal(table, columns):
        raise error
    if columns == []:
        return
    where = getattr(statement, "whereclause", None)
    write = Write(columns, _sql.true() if where is None else where)
    for other in guarded:
        for effect in caused(other, table, write):
            if error := _refusal(other, effect.columns):
                # The lock keeps a call from adding a row that refers to these meanwhile.
                lock = _sql.select(1).select_from(table).where(write.condition)
                query = _sql.select(1).select_from(other).where(effect.condition).limit(1)
                for values in many or [one]:
                    connection.execute(lock.with_for_update(of=table), values).close()
                    if connection.scalar(query, values):
                        raise error


def _refusal(table: Any, columns: Collection[str] | None) -> ServiceError | None:
    """Return the error for setting some columns of a row, or else for deleting it."""
    for guard in _guards_of(table):
        if columns is None and guard.forbids("delete"):
            return guard.delete_error(table.name)
        for column in columns or ():
            if column in guard.columns and guard.forbids("update"):
                return guard.update_error(table.name, column)
    return None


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
