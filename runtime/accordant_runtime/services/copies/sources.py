"""What the comparison needs of each kind of database."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Protocol, TypeAlias

from msgspec.structs import replace

from accordant_runtime.services.copies.records import (
    KEY,
    Address,
    Entry,
    Record,
    Sighting,
    parse_record,
)
from accordant_runtime.services.copies.rule import Found
from accordant_runtime.services.stored_identity import Identity

Change: TypeAlias = Callable[[Record], Record]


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
    """The URL that a process was given for a database. Its methods may block, and never raise."""

    def look(self) -> View | Found:
        """Return what the URL leads to now."""

    def look_at(self, address: Address, others: Sequence[Source]) -> View | Found:
        """Look for the same state elsewhere, and change nothing there.

        Credentials come only from a source, this or one of the `others`, that names that server.
        """

    def amend(self, own: Sighting, change: Change) -> None:
        """Try to change the record at the URL, if that still leads to a database that was seen."""

    def names(self, address: Address) -> bool:
        """Whether the URL lists the server of an address."""

    def guesses(self, own: Sighting, partner: Sighting) -> list[Address]:
        """Return where the state would be if it were kept beside a partner."""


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


def record_in(identity: Identity | None) -> Record:
    """Return the record of a service."""
    return parse_record(identity.founding.get(KEY) if identity else None)


def amended(identity: Identity, change: Change) -> Identity:
    """Return the identity of a service, with a change to its record."""
    return replace(identity, founding=identity.founding | {KEY: change(record_in(identity)).text})
