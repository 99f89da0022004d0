"""Mutable relations and functions that maintain their own hash indexes.

A step updates them in place, at a cost proportional to the change. Each change also updates all
indexes, so an index is never stale.
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from functools import cache
from operator import itemgetter
from typing import Any

from accordant.finite.domains import Row, Value

type Bucket = Collection[Row]
"""The distinct rows with one key: a list, or the keys of a dict if there are many."""

type Table = dict[Value, Bucket]
"""The rows by their key: the value of one column, or the tuple of several. No bucket is empty."""

_MAX_LIST = 16
"""A larger bucket becomes a dict, since removing a row from a list takes linear time."""


class LiveRelation(set[Row]):
    """The rows of which a relation holds, changed by `change` alone."""

    __slots__ = ("_tables",)

    def __init__(self, rows: Iterable[Row] = ()) -> None:
        super().__init__(rows)
        self._tables: dict[tuple[int, ...], Table] = {}

    def table(self, columns: tuple[int, ...]) -> Table:
        """Return the index by `columns`: always the same object, which is kept up to date."""
        table = self._tables.get(columns)
        if table is None:
            table = self._tables[columns] = {}
            insert(table, columns, self)
        return table

    def change(self, gained: Collection[Row], lost: Collection[Row]) -> None:
        """Remove `lost`, which are here, and add `gained`, which are not."""
        if lost:
            self.difference_update(lost)
            for columns, table in self._tables.items():
                remove(table, columns, lost)
        if gained:
            self.update(gained)
            for columns, table in self._tables.items():
                insert(table, columns, gained)


class LiveFunction(dict[Row, Value]):
    """The values of a function, changed by `change` and `drop` alone."""

    __slots__ = ("_tables",)

    def __init__(self, values: Mapping[Row, Value] | Iterable[tuple[Row, Value]] = ()) -> None:
        super().__init__(values)
        self._tables: dict[tuple[int, ...], Table] = {}

    def table(self, columns: tuple[int, ...]) -> Table:
        """Return an index by `columns` of the graph (arguments, then value), kept up to date."""
        table = self._tables.get(columns)
        if table is None:
            table = self._tables[columns] = {}
            insert(table, columns, [(*row, value) for row, value in self.items()])
        return table

    def change(self, put: Mapping[Row, Value]) -> None:
        """Set the values in `put`, which differ from the old ones; rows may be new."""
        for columns, table in self._tables.items():
            remove(table, columns, [(*row, self[row]) for row in put if row in self])
            insert(table, columns, [(*row, value) for row, value in put.items()])
        self.update(put)

    def drop(self, rows: Collection[Row]) -> None:
        """Remove rows that are there."""
        for columns, table in self._tables.items():
            remove(table, columns, [(*row, self[row]) for row in rows])
        for row in rows:
            del self[row]


def insert(table: Table, columns: tuple[int, ...], rows: Iterable[Row]) -> None:
    """Put rows that are not there into a table."""
    key_of = _key(columns)
    for row in rows:
        key = key_of(row)
        bucket: Any = table.get(key)
        if bucket is None:
            table[key] = [row]
        elif isinstance(bucket, dict):
            bucket[row] = None
        elif len(bucket) < _MAX_LIST:
            bucket.append(row)
        else:
            table[key] = dict.fromkeys([*bucket, row])


def remove(table: Table, columns: tuple[int, ...], rows: Iterable[Row]) -> None:
    """Take rows that are there out of a table."""
    key_of = _key(columns)
    for row in rows:
        key = key_of(row)
        bucket: Any = table[key]
        if len(bucket) == 1:
            del table[key]
        elif isinstance(bucket, dict):
            del bucket[row]
        else:
            bucket.remove(row)


def projection(columns: Sequence[int]) -> Callable[[tuple[Any, ...]], tuple[Any, ...]]:
    """Return a function that projects a row onto some columns."""
    if len(columns) > 1:
        return itemgetter(*columns)
    return itemgetter(slice(columns[0], columns[0] + 1) if columns else slice(0))


@cache
def _key(columns: tuple[int, ...]) -> Callable[[Row], Value]:
    return itemgetter(*columns) if columns else lambda _: ()
