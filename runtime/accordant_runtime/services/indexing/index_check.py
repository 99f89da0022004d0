"""Compares the indexes in an SQL database with what its rows say, and builds them again."""

from collections import Counter
from dataclasses import dataclass
from typing import Any, cast

from accordant_runtime.contract import Module, Role
from accordant_runtime.services import places
from accordant_runtime.services.connection import Caller, ServiceError, Unknown
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.indexing import index_rows
from accordant_runtime.services.indexing.index_names import stored_name
from accordant_runtime.services.indexing.index_positions import beginning_with
from accordant_runtime.services.indexing.index_rows import Layout
from accordant_runtime.services.indexing.indexes import Indexes
from accordant_runtime.services.indexing.memory_indexes import MemoryIndexes
from accordant_runtime.services.snapshots import UNREADABLE, Reading, Select
from accordant_runtime.services.sql.database import DatabaseConnection
from accordant_runtime.services.sql.submission_table import is_database
from accordant_runtime.services.sql.table_names import table_names
from accordant_runtime.services.sql.tables import by_variable, loads, tables_of
from accordant_runtime.services.sql.transaction import Database, Result
from accordant_runtime.services.stored_identity import Identity
from accordant_runtime.versions import rows_of


@dataclass(frozen=True, slots=True)
class Checked:
    """How many `entries` the rows call for, and how many entries and counters are `wrong`."""

    entries: int
    wrong: int


async def check(module: Module, service: str, place: str) -> Checked | None:
    """Check a snapshot, and change nothing; return None if the module has no indexes.

    Raises `ServiceError`, and `Unknown` if they have yet to be built.
    """
    reading = IndexReading(module, service)
    _require_database(service, place)
    await reading.read(place)
    if not reading.are_built:
        raise Unknown(
            f"the indexes of {reading.provisional.name} are not built yet; wait for a node that "
            "builds them, or use --rebuild"
        )
    return reading.checked


async def rebuild(module: Module, service: str, place: str, logger: Any) -> None:
    """Drop all indexes, and build the module's again. Raises `ServiceError` and `Unknown`."""
    reading = Reading(module, service)
    _require_database(service, place)
    found = await places.stored_identity(reading.provisional, place, Caller("indexes", logger))
    declaration, identity = reading.declared(found.text if found else None)
    caller = Caller("indexes", logger, instance=identity.instance)
    connection = await places.connect(declaration, place, caller)
    try:
        assert isinstance(connection, DatabaseConnection)
        await connection.rebuild_indexes()
    finally:
        await connection.close()


def _require_database(service: str, place: str) -> None:
    if not is_database(place):
        raise ServiceError(
            f"{service}: only a database stores indexes, so its URL should be sqlite:///FILE or "
            "postgresql://USER@HOST/DATABASE"
        )


class IndexReading(Reading):
    """Reads the indexes along with the state, and leaves the result in `checked`.

    Unless they `are_built`, that covers only the entries which no node is going to build.
    """

    checked: Checked | None = None
    are_built = True
    _table: str | None = None

    async def read(self, place: Any) -> Role:
        """Return the state at a place. Raises like `places.read`."""
        try:
            return await places.read(self, place)
        except ServiceError as error:
            if self._table is None or self._table not in str(error):
                raise
            raise ServiceError(
                f"{error}. If that table is lost, use --rebuild of `accordant indexes`"
            ) from None

    def of_variables(self, select: Select, declaration: Declaration, identity: Identity) -> Role:
        """Return the state in the tables of the variables, and compare the indexes with it."""
        indexes = Indexes(declaration, stored_name(declaration), identity.mapped_variables)
        if identity.listed_indexes.keys() - {indexes.name}:
            self.assumptions.append(
                f"the indexes of other versions of {declaration.label} are right"
            )
        if indexes.name not in identity.listed_indexes:
            self.are_built = not indexes
            return super().of_variables(select, declaration, identity)
        table = self._table = table_names(declaration, prefixed=identity.is_prefixed).indexes
        start, stop = beginning_with(indexes.name)
        stored = select(table, "id, key, value", f"id >= '{start}' AND id < '{stop}'")
        self.are_built = not any(map(index_rows.is_building, _work(indexes, stored)))
        code = super().of_variables(select, declaration, identity)
        tables = by_variable(declaration, tables_of(declaration, identity))
        layout = Layout(cast(Database, None), table, indexes, tables)  # it runs no statement
        self.checked = _compared(declaration, code, layout, stored)
        return code


def _work(indexes: Indexes, stored: Result) -> Result:
    start, stop = index_rows.work_of(indexes.name)
    return [row for row in stored if start <= row[0] < stop]


def _compared(declaration: Declaration, code: Role, layout: Layout, stored: Result) -> Checked:
    """An entry may differ if a row of work leads to it. Counters count the stored entries."""
    indexes = layout.indexes
    rows = [(one.variable, one.keys) for one in rows_of(declaration.module, code)]
    if declaration.is_bucket and "keys" in declaration.variables:  # see `stored_variables`
        setattr(code, code.VARIABLES["keys"], {keys[0] for _, keys in rows})
    memory = MemoryIndexes(declaration, code, rows, name=indexes.name)
    wrong = 0
    work = _work(indexes, stored)
    try:
        writes = [row for row in work if not index_rows.is_building(row)]
        written = index_rows.written_changes(layout.tables, writes)
        starts = dict(cast(Any, loads(row[2])) for row in work if index_rows.is_building(row))
    except (*UNREADABLE, KeyError):
        written = []
        starts = {}
        wrong += 1
    kept = {index.number for index in indexes}  # memory also has those of mapped variables
    affected = (one for one in memory.affected_by(written) if one[0].number in kept)
    pending = {layout.entry_id(index, row) for index, row in affected}
    expected = {}
    for index, entry in memory.entries():
        if index.number in kept:
            at = layout.entry_id(index, entry.row)
            expected[at] = entry
            start = starts.get(index.source)
            if start is not None and layout.tables[index.source].id(entry.row) >= start:
                pending.add(at)
    found = {}
    counts = Counter[str]()
    for index in indexes:
        for at, key, value in stored:
            if at.startswith(f"{indexes.name}:{index.number} "):
                try:
                    found[at] = layout.decoded(index, at, key, value)
                except UNREADABLE:
                    wrong += at not in expected  # or it counts as missing
                    continue
                if index.counts != "nothing":
                    counts.update(layout.counters(index, found[at]))
    wrong += sum(found.get(at) != expected.get(at) for at in {*found, *expected} - pending)
    counters = {at: value for at, _, value in stored if at.startswith(f"{indexes.name}#")}
    wrong += sum(counters.get(at, "0") != str(counts[at]) for at in {*counters, *counts})
    return Checked(len(expected), wrong)
