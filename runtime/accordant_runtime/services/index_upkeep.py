"""Which indexes an SQL database has, and how they stay right while several modules use it.

The identity lists the indexes of each module that has started, with the variables that they read.
A transaction updates those of its own module. For all others it leaves a row of work for each write
to those variables, and whoever searches them does that work first. New indexes likewise begin as
work: to go through all rows of their sources. So this always holds: an entry differs from what the
variables say only if a row of work leads to it.

A runtime that knows nothing of this is kept out by the identity's format. For rows that are written
by hand, triggers leave the work; a row `!TABLE NAME` tells them which indexes read a table. Indexes
whose work piles up are dropped, since their module seems to be gone. If it is not, it builds them
again.
"""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, Final, NamedTuple

import msgspec

from accordant_runtime.codec import CodecError
from accordant_runtime.services import index_rows
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import INDEXED_FORMAT
from accordant_runtime.services.index_positions import END, beginning_with
from accordant_runtime.services.index_rows import IndexRows, Layout, columns
from accordant_runtime.services.indexes import Change, Indexes, Searcher
from accordant_runtime.services.lazy import Loader
from accordant_runtime.services.overlaps import Footprint
from accordant_runtime.services.stored_identity import Identity, StoredIndexes
from accordant_runtime.services.tables import Table, digest, loads, table_name, variable_table
from accordant_runtime.services.transaction import Database, Statement, Transaction, statement

MOST_WORK = 10_000
"""With more rows of work than this, indexes are dropped."""

_PAUSE: Final = 10.0
"""For so many seconds a connection scans after it could not bring its indexes up to date."""


class IndexChanges(NamedTuple):
    """The statements for `entries` and work, those for `counters`, and what they depend on."""

    entries: list[Statement]
    counters: list[Statement]
    footprint: Footprint


def index_table(declaration: Declaration) -> str:
    """Return the name of the table that has all indexes of a service."""
    return table_name(declaration, "indexes$")


class IndexUpkeep:
    """The indexes of one connection's module, and what the identity says about all."""

    def __init__(self, database: Database, declaration: Declaration) -> None:
        self._declaration = declaration
        self.indexes = Indexes(declaration)
        self.layout = Layout(database, index_table(declaration), self.indexes, {})
        self._listed: Mapping[str, StoredIndexes] = {}
        self._scans_until = 0.0
        self._work_until_check = 1

    def adopt(self, identity: Identity) -> None:
        """Follow the stored identity."""
        self._listed = identity.listed_indexes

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

    # --- the identity; these need the service locked ---

    def with_own(self, identity: Identity, *, migrated: bool) -> Identity:
        """Return an identity that lists this module's indexes, and none that cannot be used.

        Those are all earlier ones if the rows have been `migrated`.
        """
        listed = {
            name: one
            for name, one in identity.listed_indexes.items()
            if one.version in identity.admitted and not migrated
        }
        if self.indexes:
            read = {self.indexes.stored(r.variable) for one in self.indexes for r in one.reads}
            version = self._declaration.module.SPEC_SHA256
            listed[self.indexes.name] = StoredIndexes(version, tuple(sorted(read)))
        if not listed and identity.indexes is msgspec.UNSET:
            return identity
        return msgspec.structs.replace(identity, format=INDEXED_FORMAT, indexes=listed)

    def changed(
        self, before: Identity | None, after: Identity, *, migrated: bool = False
    ) -> list[Statement]:
        """Return the statements that create and drop indexes as the identity says."""
        layout = self.layout
        name = self.indexes.name
        had = set(before.listed_indexes if before else ())
        kept = set() if migrated else had.intersection(after.listed_indexes)
        is_new = name in after.listed_indexes and name not in kept
        statements: list[Statement] = []
        if after.format == INDEXED_FORMAT and (before is None or before.format != INDEXED_FORMAT):
            for kind in ("create_indexes", "create_positions"):
                text = layout.database.sql[kind].format(layout.table, digest(layout.table)[:32])
                statements.append((text, ()))
        # A restored dump can have left rows that its identity does not list.
        for one in sorted((had - kept) | ({name} if is_new else set())):
            statements.append(layout.sql("delete_range", *beginning_with(one)))
        if is_new or had != kept:
            statements.append(layout.sql("delete_range", *beginning_with("!")))
            readers = [
                (f"!{variable_table(self._declaration, variable)} {reader}", "", reader)
                for reader, one in after.listed_indexes.items()
                for variable in one.variables
            ]
            statements += [layout.sql("replace", *columns(readers))] if readers else []
        if is_new:
            sources = sorted({one.source for one in self.indexes})
            work = [index_rows.building_row(name, source, "") for source in sources]
            statements.append(layout.sql("replace", *columns(work)))
        return statements

    def triggers(self, identity: Identity) -> list[Statement]:
        """Return the statements that create the missing triggers, in an open transaction."""
        database = self.layout.database
        own = identity.listed_indexes.get(self.indexes.name)
        tables = (
            {one: variable_table(self._declaration, one) for one in own.variables} if own else {}
        )
        queries = [self.layout.sql("is_noted", table) for table in tables.values()]
        found = database.run(queries) if queries else []
        templates = [text for kind, text in database.sql.items() if kind.startswith("note_")]
        triggers: list[Statement] = [
            (text.format(self.layout.table, table, f"'{variable}'"), ())
            for (variable, table), exists in zip(tables.items(), found, strict=True)
            for text in templates
            if not exists
        ]
        return [self.layout.sql("create_noting"), *triggers] if triggers else []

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
