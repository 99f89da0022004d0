"""The JSON document in which a database says where it and its partners were seen.

A service keeps it in the entry `places` of `Identity.founding`, and atomic commit among its
decisions. Earlier versions keep it without reading it. It has no password.
"""

import ipaddress
import socket
from collections.abc import Mapping
from typing import Annotated, Final, Literal

import msgspec
from msgspec.structs import replace

from accordant_runtime.services.copies.rule import Mark

KEY: Final = "places"

type Kind = Literal["postgresql", "sqlite", "file", "raft", "s3"]

_KEPT: Final = 4
"""So many local addresses are kept, and as many others."""

_MARKED: Final = 32
"""So many marks are kept for the clones of a database that keeps no record."""


class Address(msgspec.Struct, frozen=True, omit_defaults=True):
    """How a client has reached a database. The `host` can also be a path.

    A local address, such as a path or `localhost`, has the `machine` on which it had that meaning.
    """

    host: str
    port: int = 0
    database: str = ""
    schema: str = ""
    user: str = ""
    machine: str = ""

    @property
    def is_foreign(self) -> bool:
        """Whether it may mean something else on this machine."""
        return self.machine not in ("", this_machine())

    def reads_like(self, other: Address | None) -> bool:
        """Whether two addresses are spelled alike, apart from the user."""
        return other is not None and self == replace(other, user=self.user, machine=self.machine)

    def __str__(self) -> str:
        return f"{self.host}:{self.port}/{self.database}" if self.port else self.host


class Sighting(msgspec.Struct, frozen=True, omit_defaults=True):
    """The state `instance`, as it was seen at some `addresses`, the latest first.

    No two places that exist at one time have the same `incarnation`. A restart may change it.
    `server` is the same for the databases of one running server, or the files of one folder.

    PostgreSQL also reports the `endpoint` and `port` at which it listens. Physical clones and
    standbys share a `lineage`, and a promotion raises the `timeline`.

    A sighting `is_presumed` if it has replaced one from another machine that nobody could check.
    It `is_pooled` if one of its addresses is a pooler's.
    """

    kind: Kind
    instance: str
    incarnation: str
    server: str
    addresses: Annotated[tuple[Address, ...], msgspec.Meta(min_length=1)]
    endpoint: Address | None = None
    port: int = 0
    lineage: str = ""
    timeline: int = 0
    is_presumed: bool = False
    is_pooled: bool = False

    @property
    def address(self) -> Address:
        """The latest address."""
        return self.addresses[0]

    @property
    def is_file(self) -> bool:
        """Whether its incarnation is an inode."""
        return self.kind in ("sqlite", "file")

    @property
    def is_remote(self) -> bool:
        """Whether its incarnation is the address of its servers."""
        return self.kind in ("raft", "s3")

    def is_later_than(self, other: Sighting) -> bool:
        """Whether it has been a standby of another, or has been recovered from it."""
        return self.lineage == other.lineage != "" and self.timeline > other.timeline > 0

    def is_like(self, other: Sighting) -> bool:
        """Whether it is the same database as another, perhaps after a restart."""
        is_there = self.address.reads_like(other.address) and self.timeline == other.timeline
        return self.incarnation == other.incarnation or (is_there and self.lineage == other.lineage)

    @property
    def is_on_machine(self) -> bool:
        """Whether it was on its client's machine. A local name may also lead to another one."""
        if self.kind != "postgresql":
            return bool(self.address.machine)
        hosts = (one.host for one in (self.address, self.endpoint) if one is not None)
        return all(map(is_loopback, hosts))

    def after(self, earlier: Sighting | None) -> Sighting:
        """Return this sighting, with what remains true of an earlier one."""
        if earlier is None or earlier.instance != self.instance:
            return self
        if earlier.incarnation != self.incarnation:
            return replace(self, is_presumed=self.is_presumed or earlier.is_presumed)
        known = {replace(one, user="") for one in earlier.addresses}
        new = [one for one in self.addresses if replace(one, user="") not in known]
        addresses = [*new, *earlier.addresses]
        local = [one for one in addresses if one.machine][:_KEPT]
        others = [one for one in addresses if not one.machine][:_KEPT]
        return replace(
            earlier,
            addresses=tuple(one for one in addresses if one in local or one in others),
            endpoint=earlier.endpoint or self.endpoint,
            timeline=max(earlier.timeline, self.timeline),
            is_pooled=earlier.is_pooled or self.is_pooled,
        )


class Entry(msgspec.Struct, frozen=True, omit_defaults=True):
    """Where the `original` of a database is, and the lineages of its `former` originals.

    A database has its `mark` in its own record, so its copies inherit it. One that keeps no record
    is among the `marked` in those of its partners.
    """

    original: Sighting | None = None
    former: tuple[str, ...] = ()
    mark: Mark = Mark.UNMARKED
    marked: tuple[tuple[Sighting, Mark], ...] = ()

    def of(self, instance: str) -> Entry:
        """Return the entry, unless it is about a state that has been replaced since."""
        return Entry() if self.original and self.original.instance != instance else self

    def mark_of(self, sighting: Sighting) -> Mark:
        """Return the mark of a database."""
        return max([self.mark, *(mark for seen, mark in self.marked if seen.is_like(sighting))])

    def with_mark(self, mark: Mark, sighting: Sighting | None) -> Entry:
        """Give a mark to a database, or without a `sighting` to the one that has this entry."""
        if sighting is None:
            return replace(self, mark=max(self.mark, mark))
        return replace(self, marked=(*self._others(sighting), (sighting, mark))[-_MARKED:])

    def moved_to(self, sighting: Sighting) -> Entry:
        """Return the entry with a new original, which has no mark."""
        return Entry(sighting.after(self.original), self.former, marked=self._others(sighting))

    def confirming(self, sighting: Sighting) -> Entry:
        """Like `moved_to`, and the original until now has been replaced."""
        lineages = {*self.former, self.original.lineage if self.original else ""}
        former = tuple(sorted(lineages - {"", sighting.lineage})) if sighting.lineage else ()
        return replace(self.moved_to(sighting), former=former)

    def _others(self, sighting: Sighting) -> tuple[tuple[Sighting, Mark], ...]:
        return tuple((seen, mark) for seen, mark in self.marked if not seen.is_like(sighting))


class Origin(msgspec.Struct, frozen=True, omit_defaults=True):
    """The former originals that keep no record, which would show their other system.

    These are their `instances`, and their `sightings` as far as any were recorded. They were left
    at a `time`, in milliseconds since 1970.
    """

    time: int
    instances: tuple[str, ...]
    sightings: tuple[Sighting, ...] = ()


class Record(msgspec.Struct, frozen=True, omit_defaults=True):
    """The `entries` by label. `detach` gives the random name `system`, and maybe an `origin`."""

    entries: Mapping[str, Entry] = {}
    system: str = ""
    origin: Origin | None = None

    def entry(self, label: str, instance: str) -> Entry:
        """Return what is recorded of a state."""
        return self.entries.get(label, Entry()).of(instance)

    def updated(self, news: Record) -> Record:
        """Return this record with some newer originals. A record never changes its system.

        The news may have been overtaken, so they undo no failover, no `confirm` and no mark.
        """
        if self.entries and self.system != news.system:
            return self
        entries = dict(self.entries)
        for label, entry in news.entries.items():
            if (new := entry.original) is None:
                continue
            old = entries.get(label, Entry())
            known = old.of(new.instance).original
            is_replaced = new.lineage in old.former or (known and known.is_later_than(new))
            if not is_replaced and old.mark_of(new) is not Mark.COPIED:
                entries[label] = old.moved_to(new)
        return Record(entries, news.system, self.origin)

    def with_entry(self, label: str, entry: Entry) -> Record:
        """Return this record with another entry."""
        return replace(self, entries={**self.entries, label: entry})

    @property
    def text(self) -> str:
        """The record as JSON."""
        return msgspec.json.encode(self).decode()


def parse_record(text: str | None) -> Record:
    """Return the record in a text. A damaged one is as good as none, and is written again."""
    try:
        return msgspec.json.decode(text or "{}", type=Record)
    except msgspec.MsgspecError:
        return Record()


def this_machine() -> str:
    """Return the name for `Address.machine`."""
    return socket.gethostname() or "?"


def is_loopback(host: str) -> bool:
    """Whether a host of PostgreSQL is a socket or a loopback address."""
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host.startswith(("/", "@")) or host.partition(".")[0] == "localhost"


def machine_of(host: str) -> str:
    """Return the `Address.machine` for a host. A name without a domain may be a container's."""
    return this_machine() if is_loopback(host) or not {".", ":"} & set(host) else ""
