"""Which indexes an SQL database has, and how they stay right while several modules use it.

The identity lists the indexes of the modules that use them, with the variables that they read.
Modules that define the same indexes share them (index_names.py). A transaction updates those of its
own module. For all others it leaves a row of work for each write to those variables, and whoever
searches them does that work first. New indexes likewise begin as work: to go through all rows of
their sources. So this always holds: an entry differs from what the variables say only if a row of
work leads to it.

A runtime that knows nothing of this is kept out by the identity's format. For rows that are written
by hand, triggers leave the work; a row `!TABLE NAME` tells them which indexes read a table. Indexes
whose work piles up are dropped, since their module seems to be gone. If it is not, its next search
builds them again. The rows of dropped indexes mean nothing, and are deleted bit by bit after calls.

Restoring some of the tables goes past the triggers: it creates them again after the rows, or
disables them meanwhile. Either changes their entries in the database's catalog. So indexes have a
stamp of those entries, which every transaction that searches compares with the catalog. If it
differs, all indexes are dropped and built again.
"""

import time
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final, NamedTuple

import msgspec

from accordant_runtime.codec import CodecError
from accordant_runtime.contract import Role
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.engines.overlaps import Footprint
from accordant_runtime.services.indexing import index_rows
from accordant_runtime.services.indexing.index_names import stored_name
from accordant_runtime.services.indexing.index_positions import DIGITS, END, Range, beginning_with
from accordant_runtime.services.indexing.index_rows import Behind, IndexRows, Layout, columns
from accordant_runtime.services.indexing.indexes import UNKEPT, Change, Indexes, Searcher
from accordant_runtime.services.lazy_variables import Loader
from accordant_runtime.services.sql.table_names import table_names
from accordant_runtime.services.sql.tables import Table, digest, loads, variable_table
from accordant_runtime.services.sql.transaction import (
    Database,
    Failure,
    Statement,
    Transaction,
    statement,
)
from accordant_runtime.services.stored_identity import Identity, StoredIndexes

MOST_WORK = 10_000
"""With more rows of work than this, indexes are dropped."""

_PAUSE: Final = 10.0
"""For so many seconds a connection scans after it could not bring its indexes up to date."""

_DELETED_AT_ONCE: Final = "50000"
_SWEPT_AT_ONCE: Final = "1000"
_MANY_STEPS: Final = 5


class IndexChanges(NamedTuple):
    """The statements for `entries` and work, those for `counters`, and what they depend on."""

    entries: list[Statement]
    counters: list[Statement]
    footprint: Footprint


def _between(names: Iterable[str]) -> list[Range]:
    """Return the ids that the rows of other indexes than these can have."""
    own = sorted(map(beginning_with, names))
    starts = [DIGITS[0], *(one.stop for one in own)]
    stops = [*(one.start for one in own), END]
    return list(map(Range, starts, stops))


class _Unlisted(Searcher):
    """Stands in while the database lacks a module's indexes. Only a search needs them."""

    def find(self, kind: str, queries: Callable[[], Any], summand: object = None) -> bool:
        if kind in UNKEPT:
            return False
        raise Behind("its indexes were dropped")


class IndexUpkeep:
    """The indexes of one connection's module, and what the identity says about all."""

    def __init__(
        self, database: Database, declaration: Declaration, mapped: Collection[str] = ()
    ) -> None:
        self._declaration = declaration
        self.indexes = Indexes(declaration, stored_name(declaration), mapped)
        self.layout = Layout(database, "", self.indexes, {})
        read = {self.indexes.stored(r.variable) for one in self.indexes for r in one.reads}
        self._read = tuple(sorted(read))
        self._steps = 0
        self.has_leftovers = False
        self._listed: Mapping[str, StoredIndexes] = {}
        self._scans_until = 0.0
        self._work_until_check = 1

    def adopt(self, identity: Identity) -> None:
        """Follow the stored identity."""
        self._listed = identity.listed_indexes
        names = table_names(self._declaration, prefixed=identity.is_prefixed)
        self.layout.table = names.indexes
        self.layout.watched = [names.variables[variable] for variable in self._read]

    @property
    def are_listed(self) -> bool:
        """Whether this module has indexes, and the database keeps them."""
        return self.indexes.name in self._listed

    @property
    def are_paused(self) -> bool:
        """Whether searches should scan for now."""
        return time.monotonic() < self._scans_until

    def pause(self) -> None:
        """Scan for a while."""
        self._scans_until = time.monotonic() + _PAUSE

    def searcher(self, entries: IndexRows, code: Role) -> Searcher:
        """Return what answers the searches of some code. They may raise `Behind`."""
        is_needed = bool(self.indexes) and not (self.are_listed or self.are_paused)
        searcher = (_Unlisted if is_needed else Searcher)(self.indexes, entries, code)
        searcher.failed = not self.are_listed or self.are_paused
        return searcher

    # --- the identity; these need an open transaction, and for changes the service locked ---

    def are_foreign(self) -> bool:
        """Whether this module's indexes are listed, but were built for other tables."""
        layout = self.layout
        query = layout.sql("is_stamped", layout.stamp_id, layout.watched)
        return self.are_listed and not layout.database.run([query])[0]

    def with_own(self, identity: Identity, *, searching: bool, afresh: bool) -> Identity:
        """Return an identity that lists no indexes that cannot be used, or none if `afresh`.

        It lists this module's if that is the newest version. An earlier version may be about to
        go, so it gets them only once it is `searching`.
        """
        listed = {
            name: one
            for name, one in identity.listed_indexes.items()
            if one.version in identity.admitted and not afresh
        }
        name = self.indexes.name
        version = self._declaration.module.SPEC_SHA256
        is_newest = version == identity.versions[-1]
        if self.indexes and (is_newest or (searching and name not in listed)):
            listed[name] = StoredIndexes(version, self._read)
        if not listed and not identity.is_indexed:
            return identity
        return msgspec.structs.replace(identity, indexes=listed)

    def create_table(self) -> None:
        """Create the table of the indexes, unless it exists."""
        database = self.layout.database
        table = self.layout.table
        templates = (database.sql[kind] for kind in ("create_indexes", "create_positions"))
        database.run([(text.format(table, digest(table)[:32]), ()) for text in templates])

    def change(self, before: Identity | None, after: Identity, *, afresh: bool = False) -> None:
        """Create and drop indexes as the identity says. If `afresh`, no entry is kept."""
        layout = self.layout
        name = self.indexes.name
        had = set(before.listed_indexes if before else ())
        kept = set() if afresh else had.intersection(after.listed_indexes)
        is_new = name in after.listed_indexes and name not in kept
        if not is_new and had == kept:
            return
        # Without a stamp, leftovers cannot pass for indexes, even if an old identity is restored.
        layout.database.run([layout.sql("delete", sorted(map(index_rows.stamp_of, had - kept)))])
        self._delete("!")
        if is_new:  # earlier indexes of that name, or a restored dump, can have left rows
            self._delete(name)
        prefixed = after.is_prefixed
        rows = [
            (f"!{variable_table(self._declaration, one, prefixed=prefixed)} {reader}", "", reader)
            for reader, listed in after.listed_indexes.items()
            for one in listed.variables
        ]
        if is_new:
            self._create_triggers()
            first = [layout.sql(k) for k in layout.database.sql if k.startswith("before_stamp")]
            layout.database.run([*first, layout.sql("stamp", layout.stamp_id, layout.watched)])
            sources = sorted({one.source for one in self.indexes})
            rows += [index_rows.building_row(name, source, "") for source in sources]
        if rows:
            layout.database.run([layout.sql("replace", *columns(rows))])

    def _delete(self, prefix: str) -> None:
        """Delete the rows whose ids have a prefix, by statements that are short enough."""
        layout = self.layout
        start, stop = beginning_with(prefix)
        while rest := layout.database.run([layout.sql("beyond", start, stop, _DELETED_AT_ONCE)])[0]:
            layout.database.run([layout.sql("delete_range", start, rest[0][0])])
            start = rest[0][0]
        layout.database.run([layout.sql("delete_range", start, stop)])

    def _create_triggers(self) -> None:
        """Create those that are missing."""
        layout = self.layout
        database = layout.database
        found = database.run([layout.sql("noted", table) for table in layout.watched])
        triggers: list[Statement] = [
            (text.format(layout.table, table, f"'{variable}'"), ())
            for variable, table, kinds in zip(self._read, layout.watched, found, strict=True)
            for kind, text in database.sql.items()
            if kind.startswith("note_") and (kind,) not in kinds
        ]
        if triggers:
            database.run([layout.sql("create_noting"), *triggers])

    def look_for_leftovers(self, identity: Identity) -> None:
        """Note whether the table has rows of indexes that an identity does not list."""
        layout = self.layout
        queries = [layout.sql("some", *one, "1") for one in _between(identity.listed_indexes)]
        self.has_leftovers = identity.is_indexed and any(layout.database.run(queries))

    def sweep(self, *, shares: bool) -> list[Statement]:
        """Return the statement that deletes some leftovers, under the service's shared lock.

        A transaction that `shares` this skips what others are deleting.
        """
        layout = self.layout
        self.has_leftovers = False  # also if this fails
        kind = "unclaimed" if shares else "some"
        queries = [layout.sql(kind, *one, _SWEPT_AT_ONCE) for one in _between(self._listed)]
        ids = [row[0] for rows in layout.database.run(queries) for row in rows]
        self.has_leftovers = bool(ids)
        return [layout.sql("delete", ids)] if ids else []

    def without_abandoned(self, identity: Identity) -> Identity:
        """Return an identity without the indexes that have too much work."""
        abandoned = self.abandoned()
        listed = {n: one for n, one in identity.listed_indexes.items() if n not in abandoned}
        return msgspec.structs.replace(identity, indexes=listed) if abandoned else identity

    # --- work ---

    def work_for(
        self, written: Sequence[Change], stored: Mapping[str, Table], *, also_own: bool
    ) -> list[tuple[str, str, str]]:
        """Return the rows of work that some writes leave for the indexes of other modules."""
        others = [
            (name, one.variables)
            for name, one in self._listed.items()
            if also_own or name != self.indexes.name
        ]
        rows = [
            index_rows.written_row(name, stored[variable], keys)
            for name, variables in others
            for variable, keys in written
            if variable in variables
        ]
        self._work_until_check -= len(rows)
        return sorted({row[0]: row for row in rows}.values())

    def is_check_due(self) -> bool:
        """Whether enough work has been left since the last time to look at all of it."""
        if self._work_until_check > 0:
            return False
        self._work_until_check = max(MOST_WORK // 10, 1)
        return True

    def abandoned(self) -> list[str]:
        """Return the names of the indexes that have too much work, in an open transaction."""
        layout = self.layout
        names = list(self._listed)
        queries = [layout.sql("beyond", *index_rows.work_of(n), str(MOST_WORK)) for n in names]
        return [n for n, rows in zip(names, layout.database.run(queries), strict=True) if rows]

    def are_behind(self) -> bool:
        """Whether more work remains than a call should do, in an open transaction."""
        layout = self.layout
        query = layout.work_query("some")
        return self.are_listed and index_rows.is_behind(layout.database.run([query])[0])

    def after_step(self, *, is_last: bool) -> None:
        """Note a step of the work, outside a transaction."""
        self._steps += 1
        if is_last:
            # Every search would pass the deleted work until the next vacuum.
            if self._steps > _MANY_STEPS:
                with suppress(Failure):
                    self.layout.database.run([self.layout.sql("vacuum")])
            self._steps = 0

    def next_work(self, rows: Transaction, *, shares: bool) -> tuple[IndexChanges, bool] | None:
        """Return the changes that do some of the remaining work, in an open transaction.

        The second result says whether there was more than a call should do. There are no results if
        it is all done, or if it cannot be done. Then searches are paused. A row that others add
        meanwhile need not be seen, since they update its entries or leave work. A transaction that
        `shares` the work skips what others are doing.
        """
        layout = self.layout
        [work] = layout.database.run([layout.work_query("unclaimed" if shares else "some")])
        if not work or not self.are_listed:
            return None
        is_behind = index_rows.is_behind(work)
        code = Loader(self._declaration, layout.tables, rows).code
        store = IndexRows(layout, rows, [], Footprint(), reserves=False)
        searcher = Searcher(self.indexes, store, code)
        with suppress(CodecError, ValueError, TypeError):  # a row of a newer version
            if index_rows.is_building(work[0]):
                del work[1:]
                changes, rest = self._next_rows(code, work[0])
            else:
                changes = index_rows.written_changes(layout.tables, work)
                rest = layout.sql("delete", [row[0] for row in work])
            searcher.update(changes)
            if not searcher.failed:
                entries, counters = store.statements()
                store.footprint.writes.update(row[0] for row in work)
                return IndexChanges([*entries, rest], counters, store.footprint), is_behind
        self.pause()
        return None

    def _next_rows(self, code: Any, building: Sequence[str]) -> tuple[list[Change], Statement]:
        """Return the next rows of a source, and the statement that records how far they go."""
        layout = self.layout
        most = index_rows.WORK_AT_ONCE
        place: Any = loads(building[2])
        variable, start = place
        table = layout.tables[variable]
        query = statement(layout.database, "some", table.name, start, END, str(most + 1))
        [found] = layout.database.run([query])
        changes = [(variable, table.decode_keys(key)) for _, key, _ in found[:most]]
        if not start and not table.depth:  # the initial elements of a set have no rows
            changes += [(variable, (element,)) for element in code._sets.initial[variable]]
        if len(found) <= most:
            return changes, layout.sql("delete", [building[0]])
        rest = index_rows.building_row(self.indexes.name, variable, found[most][0])
        return changes, layout.sql("replace", *columns([rest]))
