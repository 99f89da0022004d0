"""What a write reaches through partitions and foreign keys.

A write that would delete or change other mapped rows is refused at the start, also if they are
another service's. Their triggers would only refuse each call that finds such a row.

Columns are compared without case, as SQLite does. In PostgreSQL that can only refuse more.
"""

from collections.abc import Collection, Iterator, Sequence
from functools import cache
from itertools import permutations, product
from typing import NamedTuple

from accordant_runtime.services.mapping.columns import Column
from accordant_runtime.services.mapping.dialect import Dialect, TableName, Use
from accordant_runtime.services.mapping.layout import MappedTable
from accordant_runtime.services.mapping.models import Children, Misfit, Model
from accordant_runtime.types import OpaqueShape


class _Write(NamedTuple):
    """A `use` of a `table` and its partitions. An update changes some `columns`.

    `cause` is the last foreign key that leads to it.
    """

    table: TableName
    use: Use
    columns: frozenset[str] = frozenset()
    cause: str = ""


class Relations:
    """The relations around the `mapped` tables of all services in a database."""

    def __init__(self, dialect: Dialect, mapped: Sequence[MappedTable]) -> None:
        self._column_names = cache(dialect.column_names)
        self._mapped = mapped
        self._references = dialect.references({one.stored.schema for one in mapped})
        self._partitions = cache(dialect.partitions)

    def restrict(self, table: MappedTable) -> None:
        """Note why a table cannot be written, and what a write reaches. Raises `Misfit`."""
        location = table.stored.location
        own = self._partitions(location)
        for other in self._mapped:
            if other.stored.sql != table.stored.sql and own & self._of(other):
                raise Misfit(
                    f"{table.stored.name} and {other.stored.name} have the same rows, since one is "
                    "a partition of the other; map only one of them"
                )
        written = frozenset(column.stored.name.lower() for column in table.values)
        for one in (one for one in self._references if one.follows and one.target in own):
            for name in written.intersection(map(str.lower, one.referenced)):
                raise Misfit(
                    f"writing {table.stored.name}.{name} would also change "
                    f"{one.table}.{one.columns[0]}; take the ON UPDATE action out of that foreign "
                    "key, or leave the column unmapped"
                )
        deletes = self._reached(_Write(location, Use.DELETE))
        for write in deletes:
            table.reached |= self._partitions(write.table)
        table.no_delete = self._harm(table, deletes[1:]) or table.no_delete

    def restrict_by_children(self, table: MappedTable, models: Sequence[Model]) -> None:
        """A foreign key refuses to leave a child behind. Without one, nothing would."""
        writes = self._reached(_Write(table.stored.location, Use.DELETE))
        for parent, model in product(
            [one.table for one in writes if one.use is Use.DELETE], models
        ):
            for one in model.children_of(parent.name):
                if not table.no_delete and self._would_stay(one, parent):
                    table.no_delete = (
                        f"the relationship {one.relationship} has no foreign key on {one.table}."
                        f"{one.columns[0]} in the database, so a deletion would leave rows behind "
                        "for the next row with that key; add the foreign key, or make the "
                        "relationship `viewonly` if they are meant to stay"
                    )

    def _would_stay(self, children: Children, parent: TableName) -> bool:
        """A table that is missing, or is a view, has no rows of its own."""
        tables = self._partitions(TableName(children.schema, children.table))
        columns = {*map(str.lower, children.columns)}
        keys = (
            {*map(str.lower, one.columns)}
            for one in self._references
            if one.table in tables and one.target in self._partitions(parent)
        )
        has_key = any(key <= columns or key >= columns for key in keys)
        return not has_key and any(map(self._column_names, tables))

    def _of(self, table: MappedTable) -> set[TableName]:
        return self._partitions(table.stored.location)

    def _reached(self, first: _Write) -> list[_Write]:
        """Return a write, and then all that it may cause."""
        reached = [first]
        for write in reached:
            reached += [one for one in dict.fromkeys(self._following(write)) if one not in reached]
        return reached

    def _harm(self, start: MappedTable, caused: Sequence[_Write]) -> str | None:
        """Explain if the writes that a deletion causes change mapped rows."""
        for write, table in product(caused, self._mapped):
            names = [column.stored.name for column in table.positions]
            changes = write.use is Use.DELETE or _overlap(write.columns, names)
            if changes and self._of(table) & self._partitions(write.table):
                return (
                    f"deleting a row of {start.stored.name} would also change "
                    f"`{table.variables[0].name}`, through {write.cause}"
                )
        return None

    def _following(self, write: _Write) -> Iterator[_Write]:
        tables = self._partitions(write.table)
        for one in (one for one in self._references if one.target in tables):
            action = "ON DELETE" if write.use is Use.DELETE else "ON UPDATE"
            cause = (
                f"the foreign key of {one.table}.{one.columns[0]}; take its {action} action out, "
                "or keep the row"
            )
            if write.use is Use.DELETE and one.deletes:
                yield _Write(one.table, Use.DELETE, cause=cause)
            elif (write.use is Use.DELETE and one.resets) or (
                one.follows and _overlap(write.columns, one.referenced)
            ):
                yield _Write(one.table, Use.UPDATE, frozenset(map(str.lower, one.columns)), cause)

    def check_opaque_types(self, tables: Sequence[MappedTable]) -> None:
        """Refuse a type whose columns identify rows in different ways. Raises `Misfit`."""
        keys = {column for table in tables for column in table.key}
        columns = [
            (column, self._targets(table, column))
            for table in tables
            for column in table.positions
            if isinstance(column.shape, OpaqueShape)
        ]
        for (one, ones), (other, others) in permutations(columns, 2):
            is_foreign_key = len(others) > 1
            if one.shape != other.shape or not is_foreign_key or set(ones) & set(others):
                continue
            is_other_key = one in keys and ones[0][0] in dict(others[1:])
            if len(ones) > 1 or is_other_key or one.field.is_automatic or one.stored.is_numbered:
                assert isinstance(one.shape, OpaqueShape)
                raise Misfit(
                    f"the type {one.shape.name} stands for {'.'.join(ones[-1])} in "
                    f"{one.stored.label}, and for {'.'.join(others[-1])} in {other.stored.label}; "
                    "map columns that refer to the same column, or use two types"
                )

    def _targets(self, table: MappedTable, column: Column) -> list[tuple[str, str]]:
        """Return a column, and then those to which it refers, by the model or by the catalog."""
        named = (table.stored.own_name, column.stored.name), *column.field.targets
        found = [(own.lower(), name.lower()) for own, name in named]
        places = [(self._of(table), found[0][1])]
        for tables, name in places:
            for one in self._references:
                if one.table in tables and [*map(str.lower, one.columns)] == [name]:
                    for target in map(str.lower, one.referenced[:1]):
                        if (place := ({one.target}, target)) not in places:
                            places.append(place)
                            found.append((one.target.name.lower(), target))
        return [*dict.fromkeys(found)]


def _overlap(columns: frozenset[str], names: Collection[str]) -> bool:
    return not columns.isdisjoint(map(str.lower, names))
