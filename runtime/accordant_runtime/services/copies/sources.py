"""What the comparison needs of each kind of database, and how a service keeps its record."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Protocol

from msgspec.structs import replace

from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.copies.records import (
    KEY,
    Address,
    Entry,
    Record,
    Sighting,
    parse_record,
)
from accordant_runtime.services.copies.rule import Found
from accordant_runtime.services.engines.postgresql_session import Run
from accordant_runtime.services.identity import Identity, parse_identity
from accordant_runtime.services.sql.database import PATIENCE
from accordant_runtime.services.sql.outcomes import Committed, Draft, commit
from accordant_runtime.services.sql.transaction import Database, Statement, statement

type Change = Callable[[Record], Record]


@dataclass(frozen=True, slots=True)
class View:
    """What a look has shown. The sighting's instance is empty if the place has no such state.

    `peer` is the sighting's address, with the host's name resolved.
    """

    sighting: Sighting
    record: Record
    state: Found = Found.WRITABLE
    peer: Address | None = None


class Source(Protocol):
    """The URL that a process was given for a database. Its methods may block."""

    def look(self) -> View | Found:
        """Return what the URL leads to now. Like `look_at`, it never raises."""

    def look_at(self, address: Address, others: Sequence[Source]) -> View | Found:
        """Look for the same state elsewhere, and change nothing there.

        Credentials come only from a source, this or one of the `others`, that names that server.
        """

    def amend(self, own: Sighting, change: Change) -> None:
        """Change the record at the URL, if that still leads to a database that was seen.

        Raises `ServiceError`, `Unknown` and `Failure`.
        """

    def names(self, address: Address) -> bool:
        """Whether the URL lists the server of an address."""
        return False


@dataclass(frozen=True, slots=True)
class Member:
    """A database that a process uses under a `label`, and that messages call `title`.

    A *hub* is a partner of all members; any other is a partner only of the hubs, if there are some.
    A member `is_created` if it is known to be nobody's original, as when its place was empty.
    Unless it `keeps_record`, it has no table of ours, and only its partners say where it is.
    """

    label: str
    title: str
    source: Source
    view: View
    is_hub: bool
    is_created: bool = False
    keeps_record: bool = True

    @property
    def sighting(self) -> Sighting:
        """Where it is."""
        return self.view.sighting

    def entry_in(self, record: Record) -> Entry:
        """Return what a record says of it. With no table of ours, a dump has another instance."""
        if self.keeps_record:
            return record.entry(self.label, self.sighting.instance)
        return record.entries.get(self.label, Entry())


def require_same(own: Sighting, now: View | Found) -> None:
    """Raise `ServiceError` if a URL has come to lead elsewhere, as while a question was open."""
    seen = (now.sighting.instance, now.sighting.incarnation) if isinstance(now, View) else None
    if seen != (own.instance, own.incarnation):
        raise ServiceError(f"{own.address} has moved or restarted; repeat the command")


class InIdentity:
    """How a service in SQL keeps its record, in its own `table`.

    It does not open the service, since that would upgrade the state of one that is refused.
    """

    def __init__(self, table: str) -> None:
        self._table = table

    def read(self, run: Run) -> tuple[str, Record]:
        """Return the instance and the record, in PostgreSQL."""
        select = f"SELECT value FROM $schema.\"{self._table}\" WHERE id = 'identity'"
        with suppress(ServiceError):  # the connection itself reports that
            for (text,) in run([(select, ())])[0]:
                identity = parse_identity(self._table, text)
                return identity.instance, record_in(identity)
        return "", Record()

    def amend(self, database: Database, change: Change) -> None:
        """Change the record, under the lock that anybody holds who changes the identity."""

        def sql(kind: str, *values: list[str]) -> Statement:
            return statement(database, kind, self._table, *values)

        def draft(_: bool) -> Draft[None]:
            database.run([sql("setup"), sql("alone")])
            [rows] = database.run([sql("rows", ["identity"])])
            new = amended(parse_identity(self._table, rows[0][1] if rows else ""), change)
            return Draft(None, [sql("put", ["identity"], ["null"], [new.text])])

        if not isinstance(outcome := commit(database, draft, PATIENCE), Committed):
            raise outcome.cause


def record_in(identity: Identity | None) -> Record:
    """Return the record of a service."""
    return parse_record(identity.founding.get(KEY) if identity else None)


def amended(identity: Identity, change: Change) -> Identity:
    """Return the identity of a service, with a change to its record."""
    return replace(identity, founding=identity.founding | {KEY: change(record_in(identity)).text})
