"""Expires what a call has outdated in a session of SQLAlchemy.

A written row has the primary key of its own object, and that of the parent in whose relationship it
is, before or after the write. So a large session is asked only for those. If a relationship has
another kind of join, all objects of its class are examined.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from importlib import import_module
from typing import Any, Final

from accordant_runtime.services.mapping.layout import MappedTable, RowId
from accordant_runtime.services.mapping.locking.borrowed import Written
from accordant_runtime.services.mapping.orms.sqlalchemy_relationships import (
    all_mappers,
    relationships_of,
)

_sql: Final[Any] = import_module("sqlalchemy")
_orm: Final[Any] = import_module("sqlalchemy.orm")
_IN_SAVEPOINTS: Final = "accordant.in_savepoints"
"""The key in a session's `info` of the tables that calls have written inside its savepoints."""

_FEW: Final = 100
"""Examining so many objects for each written row costs less than a query for its keys may."""


class Objects:
    """Those of a `session`, during one call. If it is `eager`, it loads outdated ones again."""

    def __init__(self, session: Any, connection: Any, *, eager: bool) -> None:
        self._session = session
        self._connection = connection
        self._eager = eager
        self._identities: set[Any] = set()

    def find(self, rows: Written) -> None:
        """Note at least the objects that depend on some rows, as those are stored now."""
        known = self._session.identity_map
        if len(known) <= _FEW * sum(map(len, rows.values())):
            self._identities.update(known.keys())
            return
        for table, row_ids in rows.items():
            for mapper, columns in _dependents(table.key[0].field.source.table):
                identity = mapper.identity_key_from_primary_key
                if columns:
                    self._identities.update(map(identity, self._values(table, row_ids, columns)))
                else:
                    class_, *_ = identity(())
                    self._identities.update(one for one in known if one[0] is class_)

    def _values(self, table: MappedTable, row_ids: Collection[RowId], columns: list[Any]) -> Any:
        """Return the application's values in some columns of some rows."""
        key = [column.field.source for column in table.key]
        keys = [[c.outwards(v) for c, v in zip(table.key, one, strict=True)] for one in row_ids]
        if {*columns} <= {*key}:
            rows = (dict(zip(key, one, strict=True)) for one in keys)
            return [[row[column] for column in columns] for row in rows]
        return self._connection.execute(_sql.select(*columns).where(_sql.tuple_(*key).in_(keys)))

    def expire(self, rows: Written) -> None:
        """Expire the found objects of some rows, and the found relationships to their tables."""
        session = self._session
        tables = {table.stored.own_name for table in rows}
        if session.in_nested_transaction():
            if _IN_SAVEPOINTS not in session.info:
                _sql.event.listen(session, "after_soft_rollback", _expire_undone)
            session.info.setdefault(_IN_SAVEPOINTS, set()).update(tables)
        outdated: list[tuple[Any, list[str] | None]] = []
        for instance in map(session.identity_map.get, self._identities):
            if instance is None:
                continue
            state = _sql.inspect(instance)
            exists = [found for table in rows for found in _written(state, table, rows[table])]
            if exists and not all(exists):
                outdated.append((instance, None))
            elif names := [*(_loaded(state) if exists else _related(state, tables))]:
                outdated.append((instance, names))
        for instance, stale in outdated:
            if self._eager and stale:
                session.refresh(instance, stale)
            else:
                session.expire(instance, stale)


def _dependents(table: Any) -> Iterator[tuple[Any, list[Any]]]:
    """Yield the mappers that depend on a table, each with the columns that have its key, if any."""
    for mapper in all_mappers():
        if any(one.name == table.name for one in mapper.tables):
            yield mapper, _key_in(mapper, {column: column for column in table.columns})
        for one in relationships_of(mapper) if mapper.configured else ():
            if _is_decided_by(one, [table.name]):
                pairs = (pair for pair in one.synchronize_pairs if _demands(one.primaryjoin, pair))
                yield mapper, _key_in(mapper, {own: to for own, to in pairs if to.table is table})


def _demands(join: Any, pair: Sequence[Any]) -> bool:
    """Whether a join holds only where two columns have the same value."""
    operator = getattr(join, "operator", None)
    if operator is _sql.sql.operators.and_:
        return any(_demands(part, pair) for part in join.clauses)
    is_alike = len({column.type.python_type for column in pair}) == 1
    return is_alike and operator is _sql.sql.operators.eq and {join.left, join.right} == {*pair}


def _key_in(mapper: Any, equal: Mapping[Any, Any]) -> list[Any]:
    """Return the columns that are `equal` to a mapper's primary key; none unless each part has."""
    parts = (mapper.get_property_by_column(one).columns for one in mapper.primary_key)
    found = [[equal[column] for column in columns if column in equal] for columns in parts]
    return [first for first, *_ in found] if all(found) else []


def _expire_undone(session: Any, _: object) -> None:
    """When a savepoint is rolled back, a session expires only what it has written itself."""
    tables = session.info.get(_IN_SAVEPOINTS, ())
    for instance in session.identity_map.values():
        state = _sql.inspect(instance)
        if any(one.name in tables for one in state.mapper.tables):
            session.expire(instance)
        elif names := [*_related(state, tables)]:
            session.expire(instance, names)


def _written(state: Any, table: MappedTable, rows: Mapping[RowId, bool]) -> list[bool]:
    """Return whether an object's row still exists, if it may have been written."""
    mapper = state.mapper
    own = [one for one in mapper.tables if one.name == table.stored.own_name]
    if not own:
        return []
    try:
        columns = {one.name: one for one in own[0].columns}
        attributes = (mapper.get_property_by_column(columns[c.stored.name]) for c in table.key)
        values = [state.dict[one.key] for one in attributes]
        wires = [
            table.dialect.wire(c.field.to_driver(v)) for c, v in zip(table.key, values, strict=True)
        ]
        row_id = tuple([column.decode(wire) for column, wire in zip(table.key, wires, strict=True)])
    except Exception:  # its key is not loaded, or its type raises anything
        return [*rows.values()]
    return [rows[row_id]] if row_id in rows else []


def _loaded(state: Any) -> Iterator[str]:
    return (one.key for one in state.mapper.attrs if one.key in state.dict)


def _related(state: Any, tables: Collection[str]) -> Iterator[str]:
    """Yield the loaded collections and references whose members some tables decide."""
    loaded = (one for one in state.mapper.relationships if one.key in state.dict)
    return (one.key for one in loaded if _is_decided_by(one, tables))


def _is_decided_by(relationship: Any, tables: Collection[str]) -> bool:
    deciding = *relationship.mapper.tables, relationship.secondary
    is_to_many = relationship.direction is not _orm.MANYTOONE
    return is_to_many and any(getattr(one, "name", None) in tables for one in deciding)
