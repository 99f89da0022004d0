"""Hash indexes over relations and functions, maintained incrementally from state to state.

A structure's rows are immutable, so an index remembers the object that it was built from, and
applies the difference when given another. Mutable rows (see `rows`) maintain their own tables,
which the index passes on. Either way, the result depends only on the rows.
"""

from collections.abc import Iterable, Mapping
from collections.abc import Set as AbstractSet
from typing import cast

from accordant.finite.domains import Order, OrderTable, Row, Value
from accordant.finite.fast.rows import LiveFunction, LiveRelation, Table, insert, remove
from accordant.model.term import Symbol


class RelationIndex:
    """The rows of a relation by the values of `columns`."""

    __slots__ = ("_columns", "_own", "source", "table")

    def __init__(self, columns: tuple[int, ...]) -> None:
        self._columns = columns
        self._own = True  # whether the table is this index's, and not the rows' own
        self.source: AbstractSet[Row] | None = frozenset()
        self.table: Table = {}

    def refresh(self, rows: AbstractSet[Row]) -> Table:
        """Return the table of `rows`."""
        if rows is self.source:
            return self.table
        old = self.source if self._own else None
        self.source = None  # a time limit may interrupt this, and the index outlives that
        if isinstance(rows, LiveRelation):
            self.table, self._own = rows.table(self._columns), False
        elif isinstance(rows, Order):
            self.table, self._own = cast(Table, OrderTable(rows, self._columns)), False
        else:
            self._follow(old, rows)
        self.source = rows
        return self.table

    def _follow(self, last: AbstractSet[Row] | None, rows: AbstractSet[Row]) -> None:
        """Make the table of the last rows that of `rows`."""
        old = last or frozenset()
        added: Iterable[Row] = rows - old
        removed = old - rows
        # Past this point removing rows one by one costs more than starting from scratch.
        if last is None or 2 * len(removed) > len(rows):
            self.table, self._own = {}, True
            added, removed = rows, frozenset()
        remove(self.table, self._columns, removed)
        insert(self.table, self._columns, added)


class FunctionIndex:
    """The graph of a function, arguments and then the value, by the values of `columns`."""

    __slots__ = ("_columns", "source", "table")

    def __init__(self, columns: tuple[int, ...]) -> None:
        self._columns = columns
        self.source: Mapping[Row, Value] | None = None
        self.table: Table = {}

    def refresh(self, rows: Mapping[Row, Value]) -> Table:
        """Return the table of the graph of `rows`."""
        if rows is not self.source:
            self.source = None
            if isinstance(rows, LiveFunction):
                self.table = rows.table(self._columns)
            else:
                self.table = {}
                insert(self.table, self._columns, ((*row, value) for row, value in rows.items()))
            self.source = rows
        return self.table


class Indexes:
    """All indexes that the programs compiled together use."""

    def __init__(self) -> None:
        self._relations: dict[tuple[Symbol, tuple[int, ...]], RelationIndex] = {}
        self._functions: dict[tuple[Symbol, tuple[int, ...]], FunctionIndex] = {}

    def relation(self, symbol: Symbol, columns: tuple[int, ...]) -> RelationIndex:
        """Return the index of a relation by `columns`."""
        return self._relations.setdefault((symbol, columns), RelationIndex(columns))

    def function(self, symbol: Symbol, columns: tuple[int, ...]) -> FunctionIndex:
        """Return the index of a function's graph by `columns`."""
        return self._functions.setdefault((symbol, columns), FunctionIndex(columns))
