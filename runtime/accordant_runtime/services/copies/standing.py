"""Gathering what the rule (rule.py) needs to know of a database and of its record.

A database with the recorded incarnation at a recorded address needs no look elsewhere. Otherwise
all recorded addresses are tried at once. A *twin* is another place with the same state that takes
writes.
"""

import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from accordant_runtime import threads
from accordant_runtime.services.copies.records import Address, Entry, Record, Sighting, is_loopback
from accordant_runtime.services.copies.rule import Found, Kin, Mark, Standing, marked, standing
from accordant_runtime.services.copies.sources import Member, Source, View

LOOK_SECONDS = 4.0
"""The limit for all looks that are made at once."""

_SILENCE_KEPT: Final = 30.0
"""Seconds for which a silent address is not tried again, since each attempt delays a connection."""

type Answers = Mapping[Address, View | Found]


@dataclass(frozen=True, slots=True)
class Finding:
    """A `standing`, with what the rule has decided it from, and the `mark` that results.

    `recorded` says where the original was, and `twin` is one that a look has shown. A database
    `is_in_place` if only the name of this machine keeps it from counting as restarted.
    """

    standing: Standing
    recorded: Sighting | None = None
    twin: Sighting | None = None
    kin: Kin = Kin.HIDDEN
    found: Found = Found.SILENT
    mark: Mark = Mark.UNMARKED
    is_in_place: bool = False

    @property
    def address(self) -> Address | None:
        """Where the original is or was."""
        other = self.twin or self.recorded
        return other.address if other else None

    @property
    def login_advice(self) -> str:
        """The end of a doubt's text, if a failed login has kept the original from being checked."""
        is_server = self.recorded is not None and self.recorded.kind == "postgresql"
        if self.found is not Found.LOCKED or not is_server:
            return ""
        return f". The login at {self.address} failed; an entry in ~/.pgpass lets it be checked"


def at_once[K, T](
    looks: Mapping[K, Callable[[], T]], seconds: float = LOOK_SECONDS
) -> dict[K, T | Found]:
    """Make some looks in threads. One that takes too long is left to end by itself."""
    results = {key: threads.Future[T]() for key in looks}
    for key, look in looks.items():
        threads.start(partial(threads.settle, results[key], look), "accordant look")
    deadline = time.monotonic() + seconds
    for result in results.values():
        result.wait(max(deadline - time.monotonic(), 0))
    return {key: one.result() if one.done() else Found.SILENT for key, one in results.items()}


class Survey:
    """One comparison of some `members` with records. It looks at no address twice.

    A look may use the login of a member or of the `known` sources. `silent` has the time at which
    each address was last found silent, and outlasts the survey.
    """

    def __init__(
        self, members: Iterable[Member], known: Iterable[Source], silent: dict[Address, float]
    ) -> None:
        self._sources = [*(member.source for member in members), *known]
        self._silent = silent
        self._answers: dict[str, dict[Address, View | Found]] = {}

    def compare(self, member: Member, entry: Entry) -> Finding:
        """Return what one record's entry says of a member."""
        own = member.sighting
        recorded = entry.original
        mark = entry.mark_of(own)
        if recorded is None:
            return Finding(Standing.COPY if mark is Mark.COPIED else Standing.UNRECORDED, mark=mark)
        everywhere = [*recorded.addresses, *filter(None, [recorded.endpoint])]
        ours = [address for address in everywhere if _leads_to(address, member.view)]
        # A path is tried on any machine, since a container may have the same files.
        elsewhere = [a for a in everywhere if a not in ours and not (a.is_foreign and a.port)]
        is_unchanged = own.incarnation == recorded.incarnation and (ours or own.is_remote)
        answers = self._look(member, [] if is_unchanged or own.kind != recorded.kind else elsewhere)
        ours += [a for a, answer in answers.items() if _shows(answer, own)]
        twin = self._twin(
            member, recorded.instance, _without_dumps(answers, member, recorded, ours)
        )
        found = Found.WRITABLE if twin else _found(member, recorded, answers)
        # On another machine, `localhost` is another server.
        servers = [a for a in recorded.addresses if not (a.is_foreign and recorded.is_on_machine)]
        is_listed = any(map(member.source.names, twin.sighting.addresses if twin else servers))
        kin = _kin(own, recorded, ours, found, is_listed=is_listed)
        if own.lineage in entry.former:
            kin = Kin.EARLIER
        has_only_foreign = bool(ours) and all(address.is_foreign for address in ours)
        is_in_place = (
            kin is Kin.SAME and has_only_foreign and own.incarnation != recorded.incarnation
        )
        if is_in_place:
            kin = Kin.HIDDEN
        result = standing(kin, found, mark, is_listed=is_listed)
        if result is Standing.ORIGINAL and recorded.is_presumed:
            result = Standing.PRESUMED
        mark = marked(kin, found, mark, is_listed=is_listed)
        seen = twin.sighting if twin else None
        return Finding(result, recorded, seen, kin, found, mark, is_in_place)

    def is_former_original(self, member: Member, record: Record) -> bool:
        """Whether a member is one of the databases that a detached record has left behind."""
        own = member.sighting
        if record.origin is None or own.instance not in record.origin.instances:
            return False
        entries = (entry.of(own.instance) for entry in record.entries.values())
        clones = [entry for entry in entries if entry.original]
        left = [Entry(one) for one in record.origin.sightings if one.instance == own.instance]
        if not clones or any(one.incarnation == own.incarnation for one in record.origin.sightings):
            return True
        if any(self.compare(member, entry).kin is Kin.SAME for entry in clones):
            return False
        return any(self.compare(member, entry).standing is Standing.ORIGINAL for entry in left)

    def search(self, member: Member, partners: Iterable[Member]) -> Finding:
        """Look for a twin of a member that no record has, beside its partners.

        A twin without a record may be the original, or what a move has left behind.
        """
        own = member.sighting
        beside = [address for one in partners for address in _beside(member, one.sighting)]
        guesses = [address for address in beside if not address.reads_like(own.address)]
        if (twin := self._twin(member, own.instance, self._look(member, guesses))) is None:
            return Finding(Standing.UNRECORDED)
        is_recorded = twin.record.entry(member.label, own.instance).original is not None
        result = Standing.COPY if is_recorded else Standing.UNCLEAR
        return Finding(result, twin.sighting, twin.sighting)

    def _look(self, member: Member, addresses: Sequence[Address]) -> Answers:
        answers = self._answers.setdefault(member.label, {})
        now = time.monotonic()
        looks = {}
        for address in addresses:
            if address in self._silent and now < self._silent[address] + _SILENCE_KEPT:
                answers.setdefault(address, Found.SILENT)
            if address not in answers:
                looks[address] = partial(member.source.look_at, address, self._sources)
        for address, answer in at_once(looks).items():
            answers[address] = answer
            if answer is Found.SILENT:
                self._silent[address] = now
        return {address: answers[address] for address in addresses}

    def _twin(self, member: Member, instance: str, answers: Answers) -> View | None:
        own = member.sighting
        twins = [
            answer
            for answer in answers.values()
            if isinstance(answer, View)
            and answer.state is Found.WRITABLE
            and answer.sighting.instance == instance
            and answer.sighting.incarnation != own.incarnation
        ]
        if twins:  # our own server may have restarted since we saw it
            [now] = at_once({member.label: member.source.look}).values()
            twins = [twin for twin in twins if not _shows(now, twin.sighting)]
        return next(iter(twins), None)


def _beside(member: Member, partner: Sighting) -> list[Address]:
    """Return a partner's database, and the one beside it that has a member's name."""
    own = member.sighting.address
    if member.sighting.kind == partner.kind == "sqlite":
        return [partner.address, replace(own, host=str(Path(partner.server, Path(own.host).name)))]
    if member.sighting.kind == partner.kind == "postgresql" and member.keeps_record:
        there = replace(partner.address, schema=own.schema)
        return [there, replace(there, database=own.database)]
    return []


def _leads_to(address: Address, view: View) -> bool:
    """Whether an address reads like one of a database. It may still be foreign."""
    own = view.sighting
    return any(map(address.reads_like, (own.address, own.endpoint, view.peer)))


def _shows(answer: View | Found, sighting: Sighting) -> bool:
    return isinstance(answer, View) and answer.sighting.incarnation == sighting.incarnation


def _without_dumps(
    answers: Answers, member: Member, recorded: Sighting, ours: Sequence[Address]
) -> Answers:
    """A dump that has got one of its addresses is no twin of a database at another.

    It is one if an operator has confirmed it, and so replaced that database.
    """
    lineage = member.sighting.lineage
    if not ours or not lineage or lineage != recorded.lineage:
        return answers
    return {
        address: answer
        for address, answer in answers.items()
        if not isinstance(answer, View)
        or answer.sighting.lineage in ("", lineage)
        or lineage in member.entry_in(answer.record).former
    }


def _found(member: Member, recorded: Sighting, answers: Answers) -> Found:
    """Sum up the answers of the recorded addresses, none of which has shown a twin."""
    states = {}
    for address, answer in answers.items():
        if not isinstance(answer, View):
            states[address] = answer
        elif answer.sighting.instance != recorded.instance:
            states[address] = Found.ABSENT
        elif answer.state is Found.STANDBY and _follows_another(answer, member):
            states[address] = Found.READ_ONLY
        elif answer.state is not Found.WRITABLE:
            states[address] = answer.state
    named = {states[a] for a in recorded.addresses if a in states and not a.is_foreign}
    for state in Found.READ_ONLY, Found.STANDBY:
        if state in states.values():
            return state
    # A pooler outlives its server. Without one, an endpoint that differs from the address may be a
    # container's, and mean nothing here.
    pooled = recorded.endpoint if recorded.is_pooled else None
    if named == {Found.DOWN} or (named and pooled and states.get(pooled) is Found.DOWN):
        return Found.DOWN
    if Found.ABSENT in named:
        return Found.ABSENT
    return Found.LOCKED if Found.LOCKED in states.values() else Found.SILENT


def _follows_another(standby: View, member: Member) -> bool:
    """Whether the record that a standby has received names another successor."""
    known = member.entry_in(standby.record).original
    if known is None or known.timeline < member.sighting.timeline:
        return False
    return not any(_leads_to(address, member.view) for address in known.addresses)


def _kin(
    own: Sighting, recorded: Sighting, ours: Sequence[Address], found: Found, *, is_listed: bool
) -> Kin:
    """`ours` are the recorded addresses that lead to the database."""
    if own.is_later_than(recorded):
        return Kin.LATER
    if recorded.is_later_than(own):
        return Kin.EARLIER
    if found is Found.WRITABLE or own.kind != recorded.kind:
        return Kin.UNRELATED
    if own.incarnation == recorded.incarnation:
        if ours or not own.is_file:
            return Kin.SAME
        # A new file may get a freed inode. But a container may also mount a file at another path.
        return Kin.HIDDEN if all(a.is_foreign for a in recorded.addresses) else Kin.UNRELATED
    if own.kind != "postgresql":
        return Kin.SAME if ours else Kin.UNRELATED if own.is_file else Kin.HIDDEN
    is_elsewhere = _is_other_server(own, recorded)
    if own.lineage and recorded.lineage and own.lineage != recorded.lineage:
        is_restored_in_place = not is_elsewhere and any(not a.is_foreign for a in ours)
        return Kin.SAME if is_restored_in_place else Kin.UNRELATED
    if ours and own.port == recorded.port:
        # A container gets another IP address when it restarts, and leaves none behind that answers.
        is_occupied = found in (Found.LOCKED, Found.READ_ONLY)
        return Kin.HIDDEN if is_elsewhere and is_occupied else Kin.SAME
    may_be_promoted = is_listed and not (own.lineage and own.timeline and recorded.timeline)
    return Kin.UNRELATED if is_elsewhere and not may_be_promoted else Kin.HIDDEN


def _is_other_server(own: Sighting, recorded: Sighting) -> bool:
    """Whether the endpoints differ. A server may listen on several addresses, but on one port."""
    if own.port != recorded.port:
        return True
    if own.endpoint is None or recorded.endpoint is None:
        return False
    hosts = own.endpoint.host, recorded.endpoint.host
    is_same_family = (":" in hosts[0]) == (":" in hosts[1])
    return is_same_family and hosts[0] != hosts[1] and not any(map(is_loopback, hosts))
