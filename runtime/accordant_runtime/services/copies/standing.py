"""Whether a database is the original that a record describes.

It is if it has the recorded incarnation, which needs no look elsewhere. Otherwise all recorded
addresses are tried at once. A *twin* is another place with the same state that takes writes. With a
twin at a recorded address, the database is a copy. Without one, it takes evidence that the original
has become this database, or has made way for it.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import IntEnum, auto
from functools import partial
from typing import Final, TypeAlias, TypeVar

from accordant_runtime import threads
from accordant_runtime.services.copies.records import Address, Entry, Record, Sighting, is_loopback
from accordant_runtime.services.copies.sources import Member, Miss, View

K = TypeVar("K")

LOOK_SECONDS = 4.0
"""The limit for all looks that are made at once."""

_SILENCE_KEPT: Final = 30.0
"""Seconds for which a silent address is not tried again, since each attempt delays a connection."""

Answers: TypeAlias = Mapping[Address, View | Miss]


class Standing(IntEnum):
    """Of two standings that different records give, the later in this list counts."""

    UNRECORDED = auto()
    ORIGINAL = auto()
    """It is at its recorded place."""
    SUCCESSOR = auto()
    """It is elsewhere, and the original has made way, as in a failover."""
    PRESUMED = auto()
    """It is on another machine, like all its partners. So it shares nothing with the original."""
    UNCLEAR = auto()
    COPY = auto()

    @property
    def is_original(self) -> bool:
        """Whether clients treat the database as the original."""
        return self in (Standing.ORIGINAL, Standing.SUCCESSOR, Standing.PRESUMED)


@dataclass(frozen=True, slots=True)
class Finding:
    """A `standing`. For a database that is elsewhere, `recorded` says where the original was.

    It has a `twin` if that was seen, and not only inferred.
    """

    standing: Standing
    recorded: Sighting | None = None
    twin: Sighting | None = None

    @property
    def address(self) -> Address | None:
        """Where the original is or was."""
        other = self.twin or self.recorded
        return other.address if other else None


def at_once(looks: Mapping[K, Callable[[], View | Miss]]) -> dict[K, View | Miss]:
    """Make some looks in threads. One that takes too long is left to end by itself."""
    results = {key: threads.Future[View | Miss]() for key in looks}
    for key, look in looks.items():
        threads.start(partial(threads.settle, results[key], look), "accordant look")
    deadline = time.monotonic() + LOOK_SECONDS
    for result in results.values():
        result.wait(max(deadline - time.monotonic(), 0))
    return {key: one.result() if one.done() else Miss.SILENT for key, one in results.items()}


class Survey:
    """One comparison of some `members` with records. It looks at no address twice.

    `silent` has the time at which each address was last found silent, and outlasts the survey.
    """

    def __init__(
        self, members: Collection[Member], known: Iterable[Member], silent: dict[Address, float]
    ) -> None:
        self._sources = [member.source for member in (*members, *known)]
        self._are_local = all(member.sighting.address.machine for member in members)
        self._silent = silent
        self._answers: dict[str, dict[Address, View | Miss]] = {}

    def compare(self, member: Member, entry: Entry) -> Finding:
        """Return what one record's entry says of a member."""
        findings = [Finding(Standing.UNRECORDED)]
        if entry.original is not None:
            findings.append(self._against(member, entry.original))
        if entry.candidate is not None:
            finding = self._against(member, entry.candidate)
            if finding.standing is Standing.COPY:
                findings.append(finding)
            elif entry.original is None:
                findings.append(Finding(Standing.UNCLEAR))
        return max(findings, key=lambda finding: finding.standing)

    def is_former_original(self, member: Member, record: Record) -> bool:
        """Whether a member is one of the databases that a detached record has left behind."""
        own = member.sighting
        if record.origin is None or own.instance not in record.origin.instances:
            return False
        entries = (entry.of(own.instance) for entry in record.entries.values())
        clones = [entry.original for entry in entries if entry.original]
        left = [one for one in record.origin.sightings if one.instance == own.instance]
        if not clones or any(one.incarnation == own.incarnation for one in left):
            return True
        in_place = Standing.ORIGINAL, Standing.PRESUMED
        if any(self._against(member, one).standing in in_place for one in clones):
            return False
        return any(self._against(member, one).standing is Standing.ORIGINAL for one in left)

    def search(self, member: Member, partners: Iterable[Member]) -> Finding:
        """Look for a twin of a member that no record has, beside its partners.

        A twin without a record may be the original, or what a move has left behind.
        """
        own = member.sighting
        guesses = [
            address
            for partner in partners
            for address in member.source.guesses(own, partner.sighting)
            if not address.reads_like(own.address)
        ]
        if (twin := self._twin(member, own.instance, self._look(member, guesses))) is None:
            return Finding(Standing.UNRECORDED)
        is_recorded = twin.record.entry(member.label, own.instance).original is not None
        standing = Standing.COPY if is_recorded else Standing.UNCLEAR
        return Finding(standing, twin.sighting, twin.sighting)

    def _against(self, member: Member, recorded: Sighting) -> Finding:
        own = member.sighting
        if recorded.incarnation == own.incarnation:
            return Finding(Standing.PRESUMED if recorded.is_presumed else Standing.ORIGINAL)
        if recorded.kind != own.kind:
            return Finding(Standing.UNCLEAR, recorded)
        everywhere = [*recorded.addresses, *filter(None, [recorded.endpoint])]
        ours = [address for address in everywhere if _leads_to(address, member.view)]
        # A path is tried on any machine, since a container may have the same files.
        elsewhere = [a for a in everywhere if a not in ours and not (a.is_foreign and a.port)]
        answers = self._look(member, elsewhere)
        if (twin := self._twin(member, recorded.instance, answers)) is not None:
            return Finding(Standing.COPY, recorded, twin.sighting)
        ours += [a for a, answer in answers.items() if _shows(answer, own)]
        standing = self._without_twin(member, recorded, ours, answers)
        if standing is Standing.ORIGINAL and recorded.is_presumed:
            standing = Standing.PRESUMED
        return Finding(standing, recorded)

    def _without_twin(
        self, member: Member, recorded: Sighting, ours: Sequence[Address], answers: Answers
    ) -> Standing:
        """`ours` are the recorded addresses that lead to the member."""
        own = member.sighting
        is_promoted = _is_promoted(own, recorded)
        if recorded.endpoint and answers.get(recorded.endpoint) is Miss.LOCKED:
            # A server runs where the original did. After a failover that is usually a standby, and
            # after a restart of several containers it may be another one.
            if not is_promoted and _is_other_server(own, recorded, is_named=bool(ours)):
                return Standing.COPY
            if not is_promoted and ours and own.lineage != recorded.lineage:
                return Standing.UNCLEAR
        if any(not address.is_foreign for address in ours):
            return Standing.ORIGINAL
        if ours and self._are_local:
            return Standing.PRESUMED
        named = [answers[a] for a in recorded.addresses if a in answers and not a.is_foreign]
        if any(_is_retired(answer, recorded) for answer in answers.values()) or any(
            _is_gone(answer, recorded) for answer in named
        ):
            return Standing.SUCCESSOR
        is_down = bool(named) and all(answer is Miss.DOWN for answer in named)
        if recorded.is_pooled and recorded.endpoint and answers.get(recorded.endpoint) is Miss.DOWN:
            # A pooler outlives its server. Without one, an endpoint that differs from the address
            # may be a container's, and mean nothing here.
            is_down |= bool(named) and all(isinstance(answer, Miss) for answer in named)
        # On another machine, `localhost` is another server.
        servers = [a for a in recorded.addresses if not (a.is_foreign and recorded.is_on_machine)]
        if is_promoted and (is_down or any(map(member.source.names, servers))):
            return Standing.SUCCESSOR
        return Standing.UNCLEAR

    def _look(self, member: Member, addresses: Sequence[Address]) -> Answers:
        answers = self._answers.setdefault(member.label, {})
        now = time.monotonic()
        looks = {}
        for address in addresses:
            if address in self._silent and now < self._silent[address] + _SILENCE_KEPT:
                answers.setdefault(address, Miss.SILENT)
            if address not in answers:
                looks[address] = partial(member.source.look_at, address, self._sources)
        for address, answer in at_once(looks).items():
            answers[address] = answer
            if answer is Miss.SILENT:
                self._silent[address] = now
        return {address: answers[address] for address in addresses}

    def _twin(self, member: Member, instance: str, answers: Answers) -> View | None:
        own = member.sighting
        twins = [
            answer
            for answer in answers.values()
            if isinstance(answer, View)
            and answer.is_writable
            and answer.sighting.instance == instance
            and answer.sighting.incarnation != own.incarnation
        ]
        if twins:  # our own server may have restarted since we saw it
            [now] = at_once({member.label: member.source.look}).values()
            twins = [twin for twin in twins if not _shows(now, twin.sighting)]
        return next(iter(twins), None)


def _leads_to(address: Address, view: View) -> bool:
    """Whether an address reads like one of a database. It may still be foreign."""
    own = view.sighting
    return any(map(address.reads_like, (own.address, own.endpoint, view.peer)))


def _is_promoted(own: Sighting, recorded: Sighting) -> bool:
    """Whether it has been a standby, or has been recovered to a point in time."""
    return own.lineage == recorded.lineage and own.timeline > recorded.timeline > 0


def _shows(answer: View | Miss, sighting: Sighting) -> bool:
    return isinstance(answer, View) and answer.sighting.incarnation == sighting.incarnation


def _is_retired(answer: View | Miss, recorded: Sighting) -> bool:
    """Whether a place has the state, but is a standby or read-only."""
    if not isinstance(answer, View):
        return False
    return answer.sighting.instance == recorded.instance and not answer.is_writable


def _is_gone(answer: View | Miss, recorded: Sighting) -> bool:
    if isinstance(answer, View):
        return answer.sighting.instance != recorded.instance
    return answer is Miss.ABSENT


def _is_other_server(own: Sighting, recorded: Sighting, *, is_named: bool) -> bool:
    """Whether the recorded endpoint cannot be ours, nor have passed to a stranger by chance.

    A server may listen on several addresses, but on only one port. If a recorded name still leads
    to us (`is_named`), containers may have swapped their addresses.
    """
    if own.port != recorded.port:
        return True
    if is_named or recorded.endpoint is None:
        return False
    if own.lineage != recorded.lineage:
        return True
    if own.endpoint is None:
        return False
    hosts = own.endpoint.host, recorded.endpoint.host
    is_same_family = (":" in hosts[0]) == (":" in hosts[1])
    return is_same_family and hosts[0] != hosts[1] and not any(map(is_loopback, hosts))
