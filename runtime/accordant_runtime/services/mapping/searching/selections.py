"""Reads at least the stored rows that match a search, given the paths on which they do.

A test that is on all paths holds for each such row, so a query may have any of these, and leaves
the others to the code. If the most selective are about a row that the code looks up, that table is
searched first. For `orders[lines[l].order].customer = c`, one query finds the customer's orders,
and another their lines.
"""

from collections.abc import Callable, Collection, Iterable, Sequence
from typing import Final

from accordant_runtime.services.mapping import queries
from accordant_runtime.services.mapping.columns import Column
from accordant_runtime.services.mapping.layout import MappedTable, RowId
from accordant_runtime.services.mapping.queries import Where
from accordant_runtime.services.mapping.searching.search_queries import condition, equations
from accordant_runtime.services.mapping.searching.symbolic import (
    Bound,
    Equals,
    Is,
    Join,
    Plain,
    Test,
    Within,
    identity,
)
from accordant_runtime.services.mapping.transaction import MappedTransaction
from accordant_runtime.services.sql.transaction import Result, Statement
from accordant_runtime.types import BoolShape

type Paths = Sequence[Sequence[Test]]

_MOST_VALUES: Final = 1024
"""A query has so many keys of another table at most."""


class Selector:
    """Reads into the `rows` of a transaction, which has `changed` some of each table."""

    def __init__(
        self,
        rows: MappedTransaction,
        changed: Callable[[MappedTable], set[RowId]],
        run: Callable[[MappedTable, Sequence[Statement]], list[Result]],
    ) -> None:
        self._rows = rows
        self._changed = changed
        self._run = run

    def candidates(self, table: MappedTable, paths: Paths, *, any_member: bool) -> set[RowId]:
        """Return at least the rows that are now on some paths. Raises `TypeError` if that is all.

        With `any_member`, those of a group are read even if they have an unknown member of an enum.
        """
        if not paths:
            return set()
        join = max(_joins(table, paths), key=lambda one: _rank(_inner(one, paths)), default=None)
        if join is not None and _rank(_inner(join, paths)) > _own_rank(paths):
            keys = self.candidates(join.table, _inner(join, paths), any_member=any_member)
            found = self._referring(table, join.columns, keys)
        else:
            groups = [paths] if equations(scope_of(paths)) else [[path] for path in paths]
            found = self._selected(table, [scope_of(one, any_member=any_member) for one in groups])
        self._rows.see_group(table, found)
        return found | self._changed(table)

    def _selected(self, table: MappedTable, scopes: Iterable[Sequence[Plain]]) -> set[RowId]:
        wheres, equal = [], []
        for scope in scopes:
            where = Where(table)
            tests = [test for test in scope if _is_added(table, where, test)]
            if not tests:
                raise TypeError("a scan reads all rows, and does so by pages")
            wheres.append(where)
            equal.append(equations(tests))
        self._rows.selecting(table, *equal)
        return self._read(table, wheres)

    def _referring(
        self, table: MappedTable, columns: Sequence[Column], keys: Collection[RowId]
    ) -> set[RowId]:
        """Return at least the stored rows that have one of some keys in some columns."""
        if [*columns] == table.key:
            self._rows.load(table, keys)
            return {*keys}
        [column] = columns
        values = [value for (value,) in keys]
        self._rows.selecting(table, *({column: value} for value in values))
        parts = (values[at : at + _MOST_VALUES] for at in range(0, len(values), _MOST_VALUES))
        return self._read(table, [queries.among(table, column, part) for part in parts])

    def _read(self, table: MappedTable, wheres: Sequence[Where]) -> set[RowId]:
        results = self._run(table, [where.rows() for where in wheres])
        return {self._rows.keep(table, row) for one in results for row in table.dialect.rows(one)}


def _is_added(table: MappedTable, where: Where, test: Plain) -> bool:
    """Add a test to a query, unless it has a limit for which its column has no value."""
    before = len(where.values)
    try:
        where.conditions.append(condition(table, where, test))
    except TypeError:
        del where.values[before:]
        return False
    return True


def _joins(table: MappedTable, paths: Paths) -> Iterable[Join]:
    """Return the joins that a query can follow back, in an order that is not that of the tests."""
    joins = {test.join for test in paths[0] if isinstance(test, Within)}
    usable = (one for one in joins if [*one.columns] == table.key or len(one.columns) == 1)
    return sorted(usable, key=lambda one: (one.table.stored.sql, one.columns[0].stored.name))


def _inner(join: Join, paths: Paths) -> Paths:
    """A path has no test of a row that is missing, so a shared test also says that it exists."""
    return [[t.test for t in path if isinstance(t, Within) and t.join == join] for path in paths]


def _own_rank(paths: Paths) -> int:
    """Estimate how few rows the shared tests select: a value is better than a member or a range."""
    scope = scope_of(paths)
    if any(map(_is_equation, scope)):
        return 3
    return 2 if equations(scope) else int(any(isinstance(test, Bound) for test in scope))


def _rank(paths: Paths) -> int:
    joins = {test.join for test in paths[0] if isinstance(test, Within)}
    return max([_own_rank(paths), *(_rank(_inner(join, paths)) for join in joins)])


def scope_of(paths: Paths, *, any_member: bool = False) -> list[Plain]:
    """Return tests of the row itself that hold on all paths.

    If one selects by a value, those are left out that would hide rows which do not fit the spec.
    Without such a test, they are all that an index could serve.
    """
    first, *others = paths or [[]]
    common = set(map(identity, first)).intersection(*(map(identity, one) for one in others))
    shared = [test for test in first if isinstance(test, Plain) and identity(test) in common]
    if any(map(_is_equation, shared)):
        return [test for test in shared if _is_equation(test) or not _may_hide(test, any_member)]
    return shared


def _is_equation(test: Plain) -> bool:
    if isinstance(test, Bound):
        return test.holds and test.sign == "="
    return isinstance(test, Equals) and test.holds


def _may_hide(test: Plain, any_member: bool) -> bool:
    if isinstance(test, Is) and not isinstance(test.column.shape, BoolShape):
        return any_member
    return any(one.stored.is_nullable and not one.is_optional for one in columns_in(test))


def columns_in(test: Plain) -> list[Column]:
    """Return the columns that a test reads."""
    return [column for column, _ in test.terms] if isinstance(test, Bound) else [test.column]
