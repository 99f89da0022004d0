"""What a write reaches through partitions, foreign keys, triggers and rules.

A write that would delete or change other mapped rows is refused, also if they are another
service's. What a trigger writes is read off its code, which may be conditional. Its deletions
are always refused. Its other writes of a mapped table are refused unless the mapping accepts the
trigger, and so is code whose targets cannot be read off. A trigger that only other code fires must
be accepted too, if it names a mapped table.

Columns are compared without case, as SQLite does. In PostgreSQL that can only refuse more.
"""

import re
from collections.abc import Collection, Iterator, Sequence
from functools import cache
from itertools import permutations, product
from typing import Final, NamedTuple

from accordant_runtime.services.mapping.columns import Column
from accordant_runtime.services.mapping.dialect import Dialect, TableName, Trigger, Use
from accordant_runtime.services.mapping.layout import MappedTable
from accordant_runtime.services.mapping.models import Children, Misfit, Model
from accordant_runtime.types import OpaqueShape

_NAME: Final = r"""(?:"[^"]+"|'[^']+'|`[^`]+`|\[[^]]+\]|[\w$]+)"""
_WRITE: Final = re.compile(
    rf"\b(INTO|UPDATE|DELETE\s+FROM|TRUNCATE)\b\s*(?!\s|SET\b)(?:(?:OR\s+\w+|TABLE|ONLY)\s+)*"
    rf"(?:({_NAME})\.)?({_NAME})",
    re.IGNORECASE,
)
_REMARK: Final = re.compile(r"--[^\n]*|/\*.*?\*/|\bRAISE\b[^;]*", re.DOTALL | re.IGNORECASE)
_UNREADABLE: Final = re.compile(r"\bEXECUTE\b|^\w+$", re.IGNORECASE)
"""Dynamic SQL, or the name of a function in C."""
_USES: Final = {"I": Use.INSERT, "U": Use.UPDATE, "D": Use.DELETE, "T": Use.DELETE}
_WORDS: Final = {Use.INSERT: "creating", Use.UPDATE: "changing", Use.DELETE: "deleting"}


class _Write(NamedTuple):
    """A `use` of a `table` and its partitions. An update changes some `columns`, if they are known.

    `cause` is the last link that leads to it. It `is_certain` unless a trigger may make it only for
    another event. `trigger` is the last one that leads to it.
    """

    table: TableName
    use: Use
    columns: frozenset[str] | None = None
    cause: str = ""
    is_certain: bool = True
    trigger: str | None = None


class Relations:
    """The relations around the `mapped` tables of all services in a database.

    The user has `accepted` the triggers with some names.
    """

    def __init__(
        self, dialect: Dialect, mapped: Sequence[MappedTable], accepted: Collection[str]
    ) -> None:
        self._accepted = accepted
        self._column_names = cache(dialect.column_names)
        self._mapped = mapped
        self._references = dialect.references({one.stored.schema for one in mapped})
        self._partitions = cache(dialect.partitions)
        self._triggers = cache(lambda table: dialect.triggers(self._partitions(table)))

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
        inserts = self._reached(_Write(location, Use.INSERT))
        updates = self._reached(_Write(location, Use.UPDATE, written))
        deletes = self._reached(_Write(location, Use.DELETE))
        for write in *inserts, *updates, *deletes:
            table.reached |= self._partitions(write.table)
        # An assignment may create a row or change one.
        unaccepted = self._unaccepted(table, [*inserts, *(updates if written else ())])
        table.no_insert = table.no_insert or self._harm(table, inserts) or unaccepted
        table.no_update = table.no_update or self._harm(table, updates) or unaccepted
        table.no_delete = (
            self._harm(table, deletes) or table.no_delete or self._unaccepted(table, deletes)
        )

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

    def check_other_triggers(
        self, tables: Sequence[MappedTable], others: Sequence[Trigger]
    ) -> None:
        """Refuse triggers that write some tables, and that no operation fires. Raises `Misfit`."""
        reached = {one for table in tables for one in table.reached}
        for table in tables:
            own = self._of(table)
            names = {one.name.lower() for one in own}
            missing = {
                trigger.name
                for trigger in others
                if trigger.table not in reached and trigger.name not in self._accepted
                for _, target in _writes(trigger)
                # A name without a schema usually means the table of the trigger's own tenant.
                if target.name.lower() in names
                and own & (self._beside(trigger, target) or self._partitions(target))
            }
            if missing:
                raise Misfit(
                    f"triggers of other tables write {table.stored.name}. Drop them, or if they "
                    "only create rows or change no mapped column, give its `Rows` "
                    f"accept={sorted(missing)}"
                )

    def _beside(self, trigger: Trigger, target: TableName) -> set[TableName]:
        return self._partitions(TableName(target.schema or trigger.table.schema, target.name))

    def _of(self, table: MappedTable) -> set[TableName]:
        return self._partitions(table.stored.location)

    def _reached(self, first: _Write) -> list[_Write]:
        """Return a write, and then all that it may cause."""
        reached = [first]
        for write in reached:
            following = dict.fromkeys(self._following(write, self._fired(write)))
            reached += [one for one in following if one not in reached]
        return reached

    def _fired(self, write: _Write) -> list[Trigger]:
        return [one for one in self._triggers(write.table) if write.use in one.events]

    def _harm(self, start: MappedTable, writes: Sequence[_Write]) -> str | None:
        """Explain if the first of some writes changes mapped rows besides."""
        first, *caused = writes
        for write, table in product(caused, self._mapped):
            if self._of(table) & self._partitions(write.table) and _changes(write, table):
                return (
                    f"{_WORDS[first.use]} a row of {start.stored.name} would also change "
                    f"`{table.variables[0].name}`, through {write.cause}"
                )
        return None

    def _unaccepted(self, start: MappedTable, writes: Sequence[_Write]) -> str | None:
        """Explain if some writes fire triggers that may write a mapped table."""
        names = {one.trigger for one in writes if one.trigger and self._may_be_mapped(one.table)}
        for trigger in (one for write in writes for one in self._fired(write)):
            if _UNREADABLE.search(_REMARK.sub(" ", trigger.code)):
                names.add(trigger.name)
        if not (missing := sorted(names.difference(self._accepted))):
            return None
        return (
            f"a write of {start.stored.name} fires triggers that may write a mapped table. Drop "
            f"them, or if they change no mapped column, give its `Rows` accept={missing}"
        )

    def _may_be_mapped(self, table: TableName) -> bool:
        """A view has no columns of its own, and may pass a write on to any table."""
        own = self._partitions(table)
        is_view = not all(map(self._column_names, own))
        return is_view or any(own & self._of(one) for one in self._mapped)

    def _following(self, write: _Write, triggers: Sequence[Trigger]) -> Iterator[_Write]:
        tables = self._partitions(write.table)
        for one in (one for one in self._references if one.target in tables):
            action = "ON DELETE" if write.use is Use.DELETE else "ON UPDATE"
            cause = (
                f"the foreign key of {one.table}.{one.columns[0]}; take its {action} action out, "
                "or keep the row"
            )
            columns = frozenset(map(str.lower, one.columns))
            if write.use is Use.DELETE and one.deletes:
                yield _Write(one.table, Use.DELETE, None, cause, write.is_certain, write.trigger)
            elif (write.use is Use.DELETE and one.resets) or (
                one.follows and _overlap(write.columns, one.referenced)
            ):
                yield _Write(one.table, Use.UPDATE, columns, cause, write.is_certain, write.trigger)
        for trigger in triggers:
            code = _REMARK.sub(" ", trigger.code)
            is_shared = len(trigger.events) > 1 and "tg_op" in code.lower()
            is_plain = write.use is Use.DELETE or not is_shared
            cause = f"{trigger.name} on {trigger.table}; drop that, and let the operation do it"
            for use, table in _writes(trigger):
                yield _Write(table, use, None, cause, write.is_certain and is_plain, trigger.name)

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


def _writes(trigger: Trigger) -> Iterator[tuple[Use, TableName]]:
    for verb, schema, name in _WRITE.findall(_REMARK.sub(" ", trigger.code)):
        yield _USES[verb[0].upper()], TableName(_unquoted(schema) or None, _unquoted(name))


def _changes(write: _Write, table: MappedTable) -> bool:
    names = [column.stored.name for column in table.positions]
    return write.is_certain and (write.use is Use.DELETE or _overlap(write.columns, names))


def _overlap(columns: frozenset[str] | None, names: Collection[str]) -> bool:
    return columns is not None and not columns.isdisjoint(map(str.lower, names))


def _unquoted(name: str) -> str:
    return name[1:-1] if name.startswith(tuple("\"'`[")) else name.lower()
