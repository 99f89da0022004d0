"""Connections to services that are admitted as partners, and the upkeep of their records."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, Final, TypeVar

import msgspec

from accordant_runtime import threads
from accordant_runtime.services import places
from accordant_runtime.services.connection import (
    BrokenPlace,
    Caller,
    Connection,
    ServiceError,
    Unknown,
)
from accordant_runtime.services.copies.other_places import OtherSource
from accordant_runtime.services.copies.partners import Mixed, Partners
from accordant_runtime.services.copies.records import Record
from accordant_runtime.services.copies.sources import (
    Change,
    Member,
    Source,
    View,
    amended,
    record_in,
)
from accordant_runtime.services.copies.sqlite import SQLiteSource
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import Identity, parse_identity
from accordant_runtime.services.sql.database_urls import scheme, sqlite_file
from accordant_runtime.services.sql.tables import table_name
from accordant_runtime.services.sql.transaction import Unusable

if TYPE_CHECKING:
    from accordant_runtime.services.engines.postgresql import Server
    from accordant_runtime.services.engines.postgresql_session import Run

T = TypeVar("T")

_STORE_SECONDS: Final = 2.0
"""How long a new connection waits for the records. They are still written afterwards."""


class CopyRefused(BrokenPlace):
    """A service was not opened, since it would have mixed copies with originals."""


async def in_thread(work: Callable[[], T]) -> T:
    """Run what may block. The end of the program does not wait for it."""
    result = threads.Future[T]()
    threads.start(partial(threads.settle, result, work), "accordant partners")
    return await asyncio.wrap_future(result)


def source_of(declaration: Declaration, place: object, caller: Caller) -> Source | None:
    """Return None for an adapter, and for a URL that `places.connect` will refuse."""
    if places.is_adapter(place):
        return None
    url = str(places.database_of(declaration.name, place))
    table = table_name(declaration)
    match scheme(url):
        case "sqlite":
            with suppress(Unusable):
                return SQLiteSource(sqlite_file(url, caller.directory), table)
        case "postgresql" | "postgres":
            with suppress(ImportError):
                from accordant_runtime.services.copies.postgresql import PostgreSQLSource

                return PostgreSQLSource(url, table, _InIdentity(table))
        case "raft" | "s3" | "file":
            return OtherSource(declaration, url, caller)
    return None


class _InIdentity:
    """The `Keeper` of a service in PostgreSQL, whose own table has a name."""

    def __init__(self, table: str) -> None:
        self._table = table
        self._select = f"SELECT value FROM $schema.\"{table}\" WHERE id = 'identity'"

    def read(self, run: Run) -> tuple[str, Record]:
        with suppress(ServiceError):  # the connection itself reports that
            for (text,) in run([(self._select, ())])[0]:
                identity = parse_identity(self._table, text)
                return identity.instance, record_in(identity)
        return "", Record()

    def amend(self, run: Run, change: Change) -> None:
        update = (
            f"UPDATE $schema.\"{self._table}\" SET value = $1 WHERE id = 'identity' AND value = $2"
        )
        for (text,) in run([(self._select, ())])[0]:
            run([(update, [amended(parse_identity(self._table, text), change).text, text])])


class PartnerConnections:
    """Stands in for the functions of places.py, in one event loop.

    `title` names a service in messages, and a refusal ends with the `advice`.
    """

    def __init__(
        self, warn: Callable[[str], None], title: Callable[[Declaration], str], advice: str
    ) -> None:
        self.partners = Partners(warn)
        self._title = title
        self._advice = advice
        self._open: dict[str, Connection] = {}
        self._empty: dict[str, Member] = {}  # the places that had no state
        self._storing: set[asyncio.Task[None]] = set()

    def for_trial(self) -> PartnerConnections:
        """Return what admits a connection as this does, and neither remembers nor records it."""
        trial = PartnerConnections(lambda _: None, self._title, self._advice)
        trial.partners = self.partners.for_trial()
        return trial

    def expect_move(self, declaration: Declaration, old: object, caller: Caller) -> None:
        """Admit a service elsewhere, unless it still takes writes at its `old` place."""
        self.partners.moved.add(declaration.label)
        if source := source_of(declaration, old, caller):
            self.partners.logins.append(source)

    async def stored_identity(
        self, declaration: Declaration, place: object, caller: Caller
    ) -> Identity | None:
        """Read a place, and admit it. Raises `CopyRefused` and `ServiceError`."""
        source = source_of(declaration, place, caller)
        caller = self._watching(declaration, source, caller)
        identity = await places.stored_identity(declaration, place, caller)
        if identity is not None:
            await self._admit_file_or_other(declaration, source, identity)
        return identity

    async def connect(
        self, declaration: Declaration, place: object, caller: Caller, *, was_read: bool = False
    ) -> Connection:
        """Admit a place and open it. If it `was_read` by `stored_identity`, that is not repeated.

        Once the connection is known to be used, give it to `use`.
        """
        source = source_of(declaration, place, caller)
        if isinstance(source, OtherSource) and not was_read:
            await self.stored_identity(declaration, place, caller)
        elif not was_read:
            await self._admit_file_or_other(declaration, source, None, caller.instance)
        caller = self._watching(declaration, source, caller)
        connection = await places.connect(declaration, place, caller)
        try:
            known = self.partners.member(declaration.label)
            if source and (known is None or known.sighting.instance != connection.instance):
                await self._admit_created(declaration, source, str(connection.instance))
        except BaseException:
            await connection.close()
            raise
        return connection

    async def use(self, label: str, connection: Connection) -> None:
        """Bring the records up to date, now and after later connections. It never raises."""
        self._open[label] = connection
        self._store_news()
        if self._storing:
            await asyncio.wait(self._storing, timeout=_STORE_SECONDS)

    async def reconsider(self) -> None:
        """Compare the doubtful services again. Raises `CopyRefused`."""
        try:
            await in_thread(self.partners.reconsider)
        except Mixed as error:
            raise CopyRefused(f"{error}. {self._advice}") from None
        self._store_news()

    def forget(self, label: str) -> None:
        """Disregard a service that could not be opened."""
        self._open.pop(label, None)
        self.partners.forget(label)

    async def close(self) -> None:
        """Stop writing records. The connections belong to the caller."""
        self._open.clear()
        for task in self._storing:
            task.cancel()
        if self._storing:
            await asyncio.wait(self._storing)

    def _member(self, declaration: Declaration, source: Source, view: View) -> Member:
        is_hub = declaration.group is None
        return Member(declaration.label, self._title(declaration), source, view, is_hub)

    def _admit(self, declaration: Declaration, member: Member) -> None:
        try:
            self.partners.admit(member)
        except Mixed as error:
            raise CopyRefused(f"{declaration.name}: {error}. {self._advice}") from None

    def _watching(self, declaration: Declaration, source: Source | None, caller: Caller) -> Caller:
        """Have each connection to PostgreSQL admitted, since its name may lead elsewhere later."""
        if source is None or isinstance(source, SQLiteSource | OtherSource):
            return caller
        loop = asyncio.get_running_loop()
        return replace(
            caller, on_connect=partial(self._connected, declaration, source, caller.instance, loop)
        )

    def _connected(
        self,
        declaration: Declaration,
        source: Any,
        instance: str | None,
        loop: asyncio.AbstractEventLoop,
        server: Server,
    ) -> None:
        member = self._member(declaration, source, source.look_through(server))
        if not member.sighting.instance:
            self._empty[member.label] = member
            return
        if instance not in (None, member.sighting.instance):
            return  # the connection itself refuses that
        self._admit(declaration, member)
        if member.label in self._open:
            with suppress(RuntimeError):  # the loop is closed
                loop.call_soon_threadsafe(self._store_news)

    async def _admit_file_or_other(
        self,
        declaration: Declaration,
        source: Source | None,
        identity: Identity | None,
        instance: str | None = None,
    ) -> None:
        """Admit a place that cannot change under an open connection, unless it lacks `instance`."""

        def admit(source: SQLiteSource | OtherSource) -> None:
            view = source.view(identity) if isinstance(source, OtherSource) else source.look()
            found = view.sighting.instance if isinstance(view, View) else ""
            if isinstance(view, View) and found and instance in (None, found):
                self._admit(declaration, self._member(declaration, source, view))

        if isinstance(source, SQLiteSource | OtherSource):
            await in_thread(partial(admit, source))

    async def _admit_created(self, declaration: Declaration, source: Source, instance: str) -> None:
        def admit() -> None:
            if (empty := self._empty.pop(declaration.label, None)) is not None:
                sighting = msgspec.structs.replace(empty.sighting, instance=instance)
                view = replace(empty.view, sighting=sighting)
            elif isinstance(found := source.look(), View):
                view = found
            else:
                return
            member = self._member(declaration, source, view)
            self._admit(declaration, replace(member, is_created=True))

        await in_thread(admit)

    def _store_news(self) -> None:
        for label, connection in self._open.items():
            if (news := self.partners.take_news(label)) is not None:
                task = asyncio.create_task(self._store(label, connection, news))
                self._storing.add(task)
                task.add_done_callback(self._storing.discard)

    async def _store(self, label: str, connection: Connection, news: Record) -> None:
        records: list[Record] = []

        def change(identity: Identity) -> Identity:
            records.append(record_in(identity).updated(news))
            return amended(identity, lambda _: records[-1])

        with suppress(ServiceError, Unknown):  # the next process that connects will write it
            await connection.update_identity(change)
            self.partners.has_stored(label, records[-1])
