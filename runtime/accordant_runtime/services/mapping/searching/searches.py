"""Answers the searches of mapped variables with queries, by the contract of `Searcher.find`.

No index of ours could stay right, since other code writes these tables. So the database searches
its stored rows. Those that the transaction has changed are left out of its answer, and are tested
by the module's own method instead. So is every row that the database has found.

For a sum, what the changed rows have added to the database's total is taken out again.

If SQL cannot make all tests of a search, or the code wants all matching rows, a group of rows is
read (selections.py), and that method tests each.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from itertools import islice, takewhile
from typing import Any, Final

from accordant_runtime.contract import Role, Write
from accordant_runtime.services.indexing.indexes import Change, Indexes, Query, Searcher
from accordant_runtime.services.mapping.changes import RowChanges
from accordant_runtime.services.mapping.dialect import Row
from accordant_runtime.services.mapping.layout import MappedTable, RowId, Variable
from accordant_runtime.services.mapping.searching import sums
from accordant_runtime.services.mapping.searching.search_queries import (
    Alternative,
    Translator,
    equations,
    matches,
)
from accordant_runtime.services.mapping.searching.selections import Paths, Selector, scope_of
from accordant_runtime.services.mapping.searching.symbolic import (
    Entries,
    Plain,
    StandIn,
    Test,
    UnknownRow,
)
from accordant_runtime.services.mapping.transaction import MappedTransaction
from accordant_runtime.services.sql.tables import Table
from accordant_runtime.services.sql.transaction import Failure, Result, Statement

type Summand = Callable[[Any], Any]
"""What an element adds to a sum. It reads the variables of the code that asks."""

type _Keyed = Sequence[tuple[Sequence[Test], Sequence[Any]]]

_TIES: Final = 16
"""Up to so many rows with the least key are returned, so that the code chooses as in a scan. The
spec allows any of them."""


class MappedSearcher:
    """The `_index` of some `code`. It leaves the searches of other variables to `own`.

    `translators` has those of the indexes that have one, by number. `stored` returns code on the
    rows as they were when the transaction began. `tables` are those of the variables.
    """

    def __init__(
        self,
        code: Role,
        own: Searcher,
        indexes: Indexes,
        translators: Mapping[int, Translator],
        tables: Mapping[str, Table],
        rows: MappedTransaction,
        changes: RowChanges,
        stored: Callable[[], Role],
    ) -> None:
        self.found: object = None
        self._code = code
        self._own = own
        self._indexes = indexes
        self._translators = translators
        self._tables = tables
        self._rows = rows
        self._changes = changes
        self._stored = stored
        self._results: dict[tuple[str, tuple[Any, ...]], Result] = {}
        vars(code)["_index"] = self

    @property
    def failed(self) -> bool:
        """Whether the indexes of the other variables could not be kept right."""
        return self._own.failed

    def tracked(self, writes: dict[Change, Write]) -> object:
        """Return where an operation notes its writes, since its searches must see them."""
        return self._own.tracked(writes)

    def finish(self, writes: Iterable[Write]) -> None:
        """Follow the writes of an operation that has returned. Raises `Violation`."""
        self._changes.apply(writes)
        self._own.finish(writes)

    def find(self, kind: str, queries: Callable[[], Any], summand: Summand | None = None) -> bool:
        """Return False if the code must scan. Otherwise `found` has the answer."""
        try:
            wanted: list[Query] = [one for one in queries() if one is not None]
            numbers = {number for number, *_ in wanted}
            if numbers <= self._translators.keys():
                self.found = self._answer(kind, wanted, summand)
                return True
        except Failure, MemoryError, RecursionError:
            raise
        except Exception:  # a scan may not evaluate what has raised, and needs no SQL
            return False
        if not numbers <= {index.number for index in self._indexes}:
            return False
        is_answered = self._own.find(kind, lambda: wanted)
        self.found = self._own.found
        return is_answered

    def _answer(self, kind: str, wanted: Sequence[Query], summand: Summand | None) -> object:
        for number, *_ in wanted:
            for read in self._translators[number].index.reads:
                self._rows.note_search(self._tables[read.variable])
        if summand is not None:
            return sum(self._sum(query, summand) for query in wanted)
        if kind == "size":
            return sum(map(self._count, wanted))
        return {element for query in wanted for element in self._elements(kind, query)}

    def _changed(self, table: MappedTable) -> set[RowId]:
        by_name = {variable.name: variable for variable in table.variables}
        changed = set(self._changes.changed_in(table))
        for name, keys in self._own.open_writes:
            if name in by_name:
                changed.add(by_name[name].row_id(keys))
        return changed

    def _matches(self, code: Role, query: Query, row_id: RowId) -> bool:
        translator = self._translators[query[0]]
        entry = getattr(code, translator.index.entry)(*translator.source.keys_of(row_id))
        return matches(translator.index, entry, query)

    def _all_matching(self, query: Query, paths: Paths, *, any_member: bool = False) -> list[Any]:
        """Read the rows that may be on some paths, and return the last key of each that matches."""
        translator = self._translators[query[0]]
        selector = Selector(self._rows, self._changed, self._run)
        found = selector.candidates(translator.table, paths, any_member=any_member)
        matching = (one for one in found if self._matches(self._code, query, one))
        return [translator.source.keys_of(one)[-1] for one in matching]

    def _alternatives(self, translator: Translator, paths: _Keyed) -> list[Alternative] | None:
        """Return queries for exactly the stored rows on some paths, if there are such."""
        try:
            alternatives = [translator.alternative(*path) for path in paths]
        except TypeError:
            return None
        self._rows.selecting(translator.table, *(one.equal for one in alternatives))
        return alternatives

    def _count(self, query: Query) -> int:
        translator = self._translators[query[0]]
        table = translator.table
        paths = translator.matching(query)
        if (alternatives := self._alternatives(translator, paths)) is None:
            return len(self._all_matching(query, _tests(paths)))
        statements = [one.where.count() for one in alternatives]
        count = sum(int(result[0][0]) for result in self._run(table, statements))
        if changed := self._changed(table):
            stored = self._stored()
            count -= sum(self._matches(stored, query, row_id) for row_id in changed)
            count += sum(self._matches(self._code, query, row_id) for row_id in changed)
        return count

    def _sum(self, query: Query, summand: Summand) -> int:
        translator = self._translators[query[0]]
        table, source = translator.table, translator.source

        def of_unknown(row: UnknownRow) -> Any:
            if not translator.selects(query, row):
                return 0
            with self._reading(table, lambda variable: Entries(row, variable)):
                return summand(row.value(source.keys[-1]))

        def of_rows(code: Role, row_ids: Iterable[RowId]) -> int:
            matching = (one for one in row_ids if self._matches(code, query, one))
            return sum(summand(source.keys_of(one)[-1]) for one in matching)

        paths = _tests(translator.matching(query))
        total = None
        if all(isinstance(test, Plain) for path in paths for test in path):
            self._rows.selecting(table, equations(scope_of(paths, any_member=True)))
            total = sums.total(table, paths, of_unknown, lambda one: self._run(table, [one])[0])
        if total is None:
            return sum(map(summand, self._all_matching(query, paths, any_member=True)))
        if changed := self._changed(table):
            stored = self._stored()
            with self._reading(table, lambda one: getattr(stored, stored.VARIABLES[one.name])):
                total -= of_rows(stored, changed)
        return total + of_rows(self._code, changed)

    @contextmanager
    def _reading(self, table: MappedTable, value: Callable[[Variable], object]) -> Iterator[None]:
        """Give the code other values for the variables of a table. It cannot search meanwhile."""
        code = self._code
        values = {code.VARIABLES[one.name]: value(one) for one in table.variables}
        values["_index"] = StandIn()
        before = {name: getattr(code, name) for name in values}
        try:
            for name, one in values.items():
                setattr(code, name, one)
            yield
        finally:
            for name, one in before.items():
                setattr(code, name, one)

    def _elements(self, kind: str, query: Query) -> Iterable[Any]:
        translator = self._translators[query[0]]
        table = translator.table
        paths = translator.matching(query)
        alternatives = None if kind == "rows" else self._alternatives(translator, paths)
        if alternatives is None:
            return self._all_matching(query, _tests(paths))
        changed = self._changed(table)
        most = _TIES if kind == "first" else 1
        # A power of two keeps the number of different statements small.
        limit = 1 << (most + len(changed) - 1).bit_length()
        for one in alternatives if kind == "first" else ():
            one.where.leave_out_null(one.sorted_by)  # which the databases sort differently
        statements = [
            one.where.rows(one.order if kind == "first" else (), limit) for one in alternatives
        ]
        found = [row_id for row_id in changed if self._matches(self._code, query, row_id)]
        for one, result in zip(alternatives, self._run(table, statements), strict=True):
            rows = (row for row in table.dialect.rows(result) if table.row_id(row) not in changed)
            for row in _least(translator, one, islice(rows, most)):
                found.append(self._rows.keep(table, row))
                if not self._matches(self._code, query, found[-1]):
                    raise ValueError("the database has compared a value differently")
        return (translator.source.keys_of(row_id)[-1] for row_id in found)

    def _run(self, table: MappedTable, statements: Sequence[Statement]) -> list[Result]:
        """The code asks twice for a `first`, and the stored rows do not change meanwhile."""
        wanted = [(text, tuple(values)) for text, values in statements]
        if new := [one for one in dict.fromkeys(wanted) if one not in self._results]:
            self._results.update(zip(new, table.dialect.run(new), strict=True))
        return [self._results[one] for one in wanted]


def _tests(paths: _Keyed) -> Paths:
    return [tests for tests, _ in paths]


def _least(translator: Translator, alternative: Alternative, rows: Iterator[Row]) -> list[Row]:
    """Return the first of some sorted rows, and those that have the same key."""
    positions = [translator.table.positions[column] for column in alternative.sorted_by]
    first = next(rows, None)
    if first is None:
        return []
    return [first, *takewhile(lambda row: all(row[at] == first[at] for at in positions), rows)]
