"""The advisory locks of PostgreSQL, for what has no row that could be locked.

| what is locked            | exclusively by                     | shared by                     |
| ------------------------- | ---------------------------------- | ----------------------------- |
| a key of a mapped table   | whoever finds or leaves no row     |                               |
| values in some columns    | a query that selects by them all   | writers of a row with them    |
| a mapped table            | any other query                    | writers, and queries by value |
| the first keys in a table | whoever reads the rows below them, | writers of a row below them   |
| of the service's own      | or writes the row that has them    |                               |

All writers must know the groups of columns whose values are locked, so the stored identity lists
them. Each is the name of a column, or a list of several names.

Any list is sound. A query locks its values in one listed group for which it has all equalities, or
else the table. A write can change its answer only if the row has those values before or afterwards,
and a writer locks the values of both in every group. A writer that does not map some column of a
group locks the table, which every query shares. All versions of a spec follow the same list, since
it cannot change while a call's transaction is open.

A lock's number is a hash of 64 bits. Two names with one number would only wait for each other, and
no number that the application has chosen is likely to be among ours. advisory.py takes the locks.
"""

import json
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum
from functools import lru_cache
from hashlib import blake2b
from typing import Final

import msgspec

from accordant_runtime.services.mapping.columns import Column
from accordant_runtime.services.mapping.layout import MappedTable
from accordant_runtime.services.spellings.splitting import canonical
from accordant_runtime.services.sql.tables import Keys, Table, normal
from accordant_runtime.services.stored_identity import Identity
from accordant_runtime.types import BoolShape, EnumShape, Shape

_LOCKED_VALUES: Final = "locked values"


@dataclass(frozen=True, eq=False)
class Scope:
    """Locks with a `name`, one for each tuple of some `shapes`. Equal tuples have one `text`."""

    name: str
    shapes: Sequence[Shape]
    text: Callable[[Keys], str]

    def number(self, values: Keys) -> int:
        """Return the number of a lock, which is the same in every process."""
        return _number(self, values)


@lru_cache(maxsize=256)
def _number(scope: Scope, values: Keys) -> int:
    """A call asks several times for each."""
    name = f"accordant {scope.name} {scope.text(values)}".encode(errors="backslashreplace")
    return int.from_bytes(blake2b(name, digest_size=8).digest(), signed=True)


class Scopes:
    """Those of a service, whose own tables are in a `schema`."""

    def __init__(self, schema: str | None, own: str, identity: Identity) -> None:
        self.clock = Scope(repr((schema, own, "clock")), (), repr)
        self._schema = schema
        self._locked: Mapping[str, Sequence[str | list[str]]] = json.loads(
            identity.founding.get(_LOCKED_VALUES, "{}")
        )
        self._known: dict[tuple[object, ...], Scope] = {}

    def of_columns(self, table: MappedTable, *columns: Column) -> Scope:
        """Return the scope of the values in some columns; without any, that of the whole table."""
        if (scope := self._known.get((table, *columns))) is None:
            name = repr((*table.stored.location, *(one.stored.name for one in columns)))
            scope = Scope(name, [one.shape for one in columns], _text)
            self._known[table, *columns] = scope
        return scope

    def of_own(self, table: Table, keys: int) -> Scope:
        """Return the scope of so many first keys in a table of the service's own."""
        if (scope := self._known.get((table, keys))) is None:
            scope = Scope(repr((self._schema, table.name)), table.keys[:keys], table.id)
            self._known[table, keys] = scope
        return scope

    def locked_groups(self, table: MappedTable) -> list[Sequence[Column] | None]:
        """Return those whose values are locked. None has a column that only others map."""
        columns = {one.stored.name: one for one in table.positions}
        listed = self._locked.get(table.stored.own_name, ())
        return [
            [columns[name] for name in names] if columns.keys() >= {*names} else None
            for names in ([one] if isinstance(one, str) else one for one in listed)
        ]

    def narrowest(self, table: MappedTable, equal: Collection[Column]) -> Sequence[Column]:
        """Return the group that a query locks, if any. The order of its tests does not matter."""
        usable = (one for one in self.locked_groups(table) if one and {*one} <= {*equal})
        return max(usable, key=_selectivity, default=())


def _selectivity(group: Sequence[Column]) -> tuple[int, int]:
    return sum(not isinstance(one.shape, BoolShape | EnumShape) for one in group), len(group)


def with_locked_values(
    identity: Identity, groups: Iterable[tuple[MappedTable, *tuple[Column, ...]]]
) -> Identity:
    """Return an identity under which the values in some groups of a table's columns are locked."""
    named = {
        (table.stored.own_name, *sorted(one.stored.name for one in columns))
        for table, *columns in groups
    }
    listed: dict[str, list[str | list[str]]] = {}
    for name, *names in sorted(named):
        listed.setdefault(name, []).append(names if len(names) > 1 else names[0])
    founding = identity.founding | {_LOCKED_VALUES: json.dumps(listed)}
    return msgspec.structs.replace(identity, founding=founding)


def with_same_locks(identity: Identity, stored: Identity) -> Identity:
    """Return an identity with the list of another."""
    kept = {key: text for key, text in stored.founding.items() if key == _LOCKED_VALUES}
    return msgspec.structs.replace(identity, founding=identity.founding | kept)


def _text(values: Keys) -> str:
    """A column holds no collection, so the text does not depend on the order of one."""
    return repr([one.name if isinstance(one, Enum) else normal(canonical(one)) for one in values])
