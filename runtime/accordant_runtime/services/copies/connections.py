"""Connections to services that are admitted as partners, and the upkeep of their records."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any, Final

from accordant_runtime import threads
from accordant_runtime.services import places
from accordant_runtime.services.connection import BrokenPlace, Caller, Connection
from accordant_runtime.services.copies.other_places import OtherSource
from accordant_runtime.services.copies.partners import Mixed, Partners, try_to_amend
from accordant_runtime.services.copies.records import Record
from accordant_runtime.services.copies.rule import Found
from accordant_runtime.services.copies.sources import InIdentity, Member, Source, View
from accordant_runtime.services.copies.sqlite import SQLiteSource
from accordant_runtime.services.copies.standing import at_once
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import Identity
from accordant_runtime.services.sql.database_urls import scheme
from accordant_runtime.services.sql.tables import table_name
from accordant_runtime.services.sql.transaction import Unusable

_STORE_SECONDS: Final = 2.0
"""How long a new connection waits for the records. They are still written afterwards."""


class CopyRefused(BrokenPlace):
    """A service was not opened, since it would have mixed copies with originals."""


async def in_thread[T](work: Callable[[], T]) -> T:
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
                return SQLiteSource(url, caller.directory, table)
        case "postgresql" | "postgres":
            with suppress(ImportError):
                from accordant_runtime.services.copies.postgresql import PostgreSQLSource

                return PostgreSQLSource(url, table, InIdentity(table))
        case "raft" | "s3" | "file":
            return OtherSource(declaration, url, caller)
    return None


class PartnerConnections:
    """Stands in for the functions of places.py, in one event loop.

    `title` names a service in messages, and a refusal ends with the `advice`. If it
    `refuses_doubts`, it also refuses a service that may be a copy.
    """

    def __init__(
        self, title: Callable[[Declaration], str], advice: str, *, refuses_doubts: bool = False
    ) -> None:
        self.partners = Partners()
        self._refuses_doubts = refuses_doubts
        self._title = title
        self._advice = advice
        self._used: set[str] = set()

    def for_trial(self) -> PartnerConnections:
        """Return what admits a connection as this does, and neither remembers nor records it."""
        trial = PartnerConnections(self._title, self._advice, refuses_doubts=self._refuses_doubts)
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
        watching = self._watching(declaration, source, caller)
        identity = await places.stored_identity(declaration, place, watching)
        if identity is not None and isinstance(source, SQLiteSource | OtherSource):
            # A second connection to Raft or S3 may fail, and would then let anything pass.
            look = (
                partial(source.view, identity) if isinstance(source, OtherSource) else source.look
            )
            await in_thread(lambda: self._admit(declaration, source, look(), caller.instance))
        return identity

    async def connect(
        self, declaration: Declaration, place: object, caller: Caller, *, was_read: bool = False
    ) -> Connection:
        """Admit a place and open it. If it `was_read` by `stored_identity`, that is not repeated.

        Once the connection is known to be used, give it to `use`.
        """
        source = source_of(declaration, place, caller)
        if isinstance(source, SQLiteSource | OtherSource) and not was_read:
            await self.stored_identity(declaration, place, caller)
        watching = self._watching(declaration, source, caller)
        connection = await places.connect(declaration, place, watching)
        known = self.partners.member(declaration.label)
        if source and (known is None or known.sighting.instance != connection.instance):
            admit = partial(self._admit, declaration, source, is_created=True)
            try:
                await in_thread(lambda: admit(source.look(), connection.instance))
            except BaseException:
                await connection.close()
                raise
        return connection

    async def use(self, label: str) -> None:
        """Bring the records up to date, now and after later connections. It never raises."""
        self._used.add(label)
        await in_thread(self._store_news)

    async def reconsider(self) -> None:
        """Compare the doubtful services again. Raises `CopyRefused`."""
        try:
            await in_thread(self.partners.reconsider)
        except Mixed as error:
            raise CopyRefused(f"{error}. {self._advice}") from None
        await in_thread(self._store_news)

    def forget(self, label: str) -> None:
        """Disregard a service that could not be opened."""
        self._used.discard(label)
        self.partners.forget(label)

    async def close(self) -> None:
        """Stop writing records. The connections belong to the caller."""
        self._used.clear()

    def _watching(self, declaration: Declaration, source: Any, caller: Caller) -> Caller:
        """Have each connection to PostgreSQL admitted, since its name may lead elsewhere later."""

        def connected(server: object) -> None:
            self._admit(declaration, source, source.look_through(server), caller.instance)
            if declaration.label in self._used:
                self._store_news()

        return replace(caller, on_connect=connected) if source else caller

    def _admit(
        self,
        declaration: Declaration,
        source: Source,
        view: View | Found,
        instance: str | None,
        *,
        is_created: bool = False,
    ) -> None:
        """Admit a place, unless it has no state, or its connection will refuse the instance."""
        found = view.sighting.instance if isinstance(view, View) else ""
        if not isinstance(view, View) or not found or instance not in (None, found):
            return
        title = self._title(declaration)
        is_hub = declaration.group is None
        try:
            self.partners.admit(Member(declaration.label, title, source, view, is_hub, is_created))
        except Mixed as error:
            raise CopyRefused(f"{declaration.name}: {error}. {self._advice}") from None
        for doubt in self.partners.doubts.copy().values() if self._refuses_doubts else ():
            raise CopyRefused(f"{declaration.name}: {doubt}. {self._advice}")

    def _store_news(self) -> None:
        """If that fails, the next process that connects will write them."""
        writes = {}
        for label in self._used.copy():
            if (holder := self.partners.member(label)) and (news := self.partners.take_news(label)):
                writes[label] = partial(try_to_amend, holder, partial(Record.updated, news=news))
        at_once(writes, _STORE_SECONDS)
