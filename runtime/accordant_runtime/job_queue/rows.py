"""Reading a queue's variables page by page, without changing or creating anything.

The spec has no operation that counts, so this reads the stored rows (services/sql/tables.py). Any
other place than an SQL database can only hand over its whole state, which is then put in that form.
"""

import time
from bisect import bisect_right
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext
from dataclasses import dataclass
from functools import partial
from typing import Any, Final, NamedTuple, Protocol

from accordant_common.command_line.parser import CommandError

from accordant_runtime.calls import services
from accordant_runtime.contract import Module, Role
from accordant_runtime.services import places
from accordant_runtime.services.connection import ADAPTED, Caller, ServiceError
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import Identity, check_unmapped
from accordant_runtime.services.snapshots import Reading, Snapshot
from accordant_runtime.services.sql.database_urls import scheme
from accordant_runtime.services.sql.tables import Table, table_name
from accordant_runtime.types import MapShape, SetShape
lazy from accordant_runtime.services.engines import postgresql, sqlite

SERVICE: Final = "Database"
PAGE: Final = 1000

_SETS: Final = ("open", "dead")
_MAPS: Final = ("leased", "attempts", "result")
_NEWER_MAPS: Final = ("reported",)
"""The second version of the spec lacks these."""


class Row(NamedTuple):
    """A job's columns `id` and `key`, and its entries in some maps; a missing one is empty."""

    id: str
    key: str
    entries: Mapping[str, str]


class Rows(Protocol):
    """The state at one moment."""

    @property
    def now(self) -> int | None:
        """The service's clock, in milliseconds since 1970; None if it cannot be read."""

    def page(self, variable: str, maps: Sequence[str], after: str) -> list[Row]:
        """Return the next elements of a set, in the order of their ids."""

    def finished(self) -> int:
        """Return the number of jobs that have a result."""


@dataclass(frozen=True)
class Queue:
    """A queue that exists, and that the module of its `declaration` can use without an upgrade."""

    url: str
    declaration: Declaration
    instance: str
    tables: Mapping[str, Table]
    rows: Callable[[], AbstractContextManager[Rows]]


async def find(module: Module, url: str, caller: Caller) -> Queue:
    """Return the queue at a URL. Raises `AccordantError`."""
    reading = _reading(module)
    places.check_kind(reading.provisional, url, caller)
    if scheme(url) in ("sqlite", "postgresql", "postgres"):
        with _snapshot(reading, url) as found:
            stored = reading.stored_identity(found.select) if found.is_used else None
        declaration, identity = reading.declared(stored)
        check_unmapped(identity)
        tables = _tables(declaration, identity)
        rows = partial(_stored_rows, reading, url, tables, identity.instance)
        return Queue(url, declaration, identity.instance, tables, rows)
    code = await places.read(reading, url)
    declaration = reading.provisional
    instance = ADAPTED
    if not places.is_adapter(url):
        other = await places.stored_identity(declaration, url, caller)
        declaration, identity = reading.declared(other.text if other else None)
        instance = identity.instance
    tables = _tables(declaration, None)
    whole = _Whole(code, tables)
    return Queue(url, declaration, instance, tables, lambda: nullcontext(whole))


def _reading(module: Module) -> Reading:
    advice = "give `job_queue` from its second version on, or a module built from a copy of it"
    if SERVICE not in services(module):
        raise CommandError(f"{module.PROTOCOL} has no service `{SERVICE}`; {advice}")
    reading = Reading(module, SERVICE)
    for names, kind, word in ((_SETS, SetShape, "set"), (_MAPS, MapShape, "map")):
        for name in names:
            if not isinstance(reading.provisional.variables.get(name), kind):
                raise CommandError(f"{module.PROTOCOL}.{SERVICE} has no {word} `{name}`; {advice}")
    return reading


def _tables(declaration: Declaration, identity: Identity | None) -> dict[str, Table]:
    names = [name for name in (*_SETS, *_MAPS, *_NEWER_MAPS) if name in declaration.variables]
    return {name: Table(declaration, name, identity) for name in names}


@contextmanager
def _snapshot(reading: Reading, url: str) -> Iterator[Snapshot]:
    if scheme(url) == "sqlite":
        with sqlite.snapshot(reading, url) as found:
            yield found
    else:
        with postgresql.snapshot(reading, url) as (found, _):
            yield found


@contextmanager
def _stored_rows(
    reading: Reading, url: str, tables: Mapping[str, Table], instance: str
) -> Iterator[Rows]:
    with _snapshot(reading, url) as found:
        _, identity = reading.declared(reading.stored_identity(found.select))
        if identity.instance != instance:
            raise ServiceError("the queue was replaced while it was read; repeat the command")
        own = table_name(reading.provisional)
        yield _Stored(found, own, tables, is_sqlite=scheme(url) == "sqlite")


class _Stored:
    def __init__(
        self, snapshot: Snapshot, own: str, tables: Mapping[str, Table], *, is_sqlite: bool
    ) -> None:
        self._snapshot = snapshot
        self._tables = tables
        self._schema = "" if is_sqlite else "$schema."
        self._parameter = "?" if is_sqlite else "$1"
        clock = time.time()
        if not is_sqlite:
            [[(server,)]] = snapshot.run([("SELECT extract(epoch FROM clock_timestamp())", ())])
            clock = float(server)
        # The service's clock never goes back, even if the machine's does.
        last = [int(value) for (value,) in snapshot.select(own, "value", "id = 'clock'")]
        self.now = max([int(clock * 1000), *last])

    def page(self, variable: str, maps: Sequence[str], after: str) -> list[Row]:
        # PostgreSQL would make a join by scanning each map from its start, for every page.
        entries = "".join(
            f", coalesce((SELECT value FROM {self._name(name)} WHERE id = jobs.id), '')"
            for name in maps
        )
        query = (
            f"SELECT id, key{entries} FROM {self._name(variable)} AS jobs "
            f"WHERE id > {self._parameter} AND value <> 'false' ORDER BY id LIMIT {PAGE}"
        )
        [rows] = self._snapshot.run([(query, [after])])
        return [Row(id, key, dict(zip(maps, rest, strict=True))) for id, key, *rest in rows]

    def finished(self) -> int:
        [(count,)] = self._snapshot.select(
            self._tables["result"].name, "count(*)", "value <> 'null'"
        )
        return int(count)

    def _name(self, variable: str) -> str:
        return f'{self._schema}"{self._tables[variable].name}"'


class _Whole:
    """Raft and adapters do not show their clocks, which need not count from 1970."""

    now = None

    def __init__(self, code: Role, tables: Mapping[str, Table]) -> None:
        self._tables = tables
        self._values: dict[str, Any] = {n: getattr(code, code.VARIABLES[n]) for n in tables}
        self._sorted = {
            name: sorted(
                ((tables[name].id((job,)), job) for job in self._values[name]),
                key=lambda pair: pair[0],
            )
            for name in _SETS
        }

    def page(self, variable: str, maps: Sequence[str], after: str) -> list[Row]:
        jobs = self._sorted[variable]
        start = bisect_right(jobs, after, key=lambda pair: pair[0])
        encode = self._tables[variable].encode_keys
        return [
            Row(id, encode((job,)), {name: self._entry(name, job) for name in maps})
            for id, job in jobs[start : start + PAGE]
        ]

    def _entry(self, name: str, job: object) -> str:
        entries = self._values[name]
        return self._tables[name].encode((job,), entries[job])[1] if job in entries else ""

    def finished(self) -> int:
        return sum(result is not None for result in self._values["result"].values())
