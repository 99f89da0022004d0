"""The databases that one process uses together, which are all originals or all copies.

Each new connection is admitted before anything is written through it. Records move to a new place
only once it is known to be the original. So neither a copy nor a doubtful database ever takes the
original's place in the records of the others.
"""

from __future__ import annotations

import os
import threading
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import product

import msgspec
from accordant_common.errors import AccordantError

from accordant_runtime import threads
from accordant_runtime.services.copies.records import Address, Entry, Record
from accordant_runtime.services.copies.sources import Member, View
from accordant_runtime.services.copies.standing import Finding, Standing, Survey, at_once


class Mixed(AccordantError):
    """A copy was about to be used together with an original."""


@dataclass(frozen=True, slots=True)
class Assessment:
    """The `findings` by label, and those that each single record gives.

    `separated` has each detached member with any of its former originals that keep no record.
    """

    members: Sequence[Member]
    findings: Mapping[str, Finding]
    by_record: Sequence[Mapping[str, Finding]]
    separated: Sequence[tuple[Member, Member]]

    def having(self, *standings: Standing) -> list[Member]:
        """Return the members that have one of some standings."""
        return [one for one in self.members if self.findings[one.label].standing in standings]

    def other_system(self) -> str | None:
        """Name two members that `detach` has separated, if there are any."""
        if mixture := self.former_original():
            return mixture
        recorded = [one for one in self.members if one.view.record.entries]
        for one, other in product(recorded, recorded):
            if one.view.record.system and one.view.record.system != other.view.record.system:
                return f"{one.title} has been detached, and not together with {other.title}"
        return None

    def former_original(self) -> str | None:
        """Name the first pair that is `separated`, if there is one."""
        return next((_detached_without(*pair) for pair in self.separated), None)

    def stranger(self, copy: Member) -> str | None:
        """Describe a member that seems to be a copy, but may be a former original's successor."""
        for holder in self.members:
            is_detached = holder.view.record.system != ""
            is_original = self.findings[holder.label].standing.is_original
            if is_detached and is_original and not copy.keeps_record:
                address = self.findings[copy.label].address
                return f"{_detached_without(holder, copy)}, but with the one at {address}"
        return None

    def copy_with_original(self) -> str | None:
        """Name a copy and an original among the members, if there are both."""
        # Two systems that have each recorded themselves show only in their single records.
        for findings in (self.findings, *self.by_record):
            members = [one for one in self.members if one.label in findings]
            for copy in (one for one in members if findings[one.label].standing is Standing.COPY):
                if mixture := self.stranger(copy):
                    return mixture
                finding = findings[copy.label]
                for other in members:
                    standing = findings[other.label].standing
                    if standing.is_original:
                        return f"{_is_copy(copy, finding)}, but {other.title} is an original"
                    if standing is Standing.UNRECORDED and _may_be_original(other, copy, finding):
                        return f"{_is_copy(copy, finding)}, and {other.title} may be an original"
        return None

    def doubt(self, member: Member) -> str:
        """Say why it is unclear whether a member is the original."""
        address = self.findings[member.label].address
        head = f"it is unclear whether {member.title} at {member.sighting.address} is a copy"
        if address is None:
            return f"{head}: no original is recorded"
        if not any(member.label in findings for findings in self.by_record):
            return f"{head}: {address} has the same state, and no original is recorded"
        return f"{head}: its original was at {address}, and that cannot be checked from here"


def _detached_without(holder: Member, other: Member) -> str:
    return (
        f"{holder.title} has been detached, and not together with {other.title} at "
        f"{other.sighting.address}"
    )


def _is_copy(member: Member, finding: Finding) -> str:
    sign = "takes writes" if finding.twin else "answers"
    return (
        f"{member.title} at {member.sighting.address} is a copy (its original still {sign}, at "
        f"{finding.address})"
    )


def _may_be_original(member: Member, copy: Member, finding: Finding) -> bool:
    """An unrecorded member is a copy too if it came with one to another server."""
    has_left = finding.recorded is not None and finding.recorded.server != copy.sighting.server
    return not member.is_created and not (
        has_left and member.sighting.server == copy.sighting.server
    )


def _without_refuted_moves(
    members: Sequence[Member], findings: Mapping[str, Finding]
) -> dict[str, Finding]:
    """Presume no move to this machine if a partner's server may still be the old machine's too.

    A copy at the same path on a staging machine looks like such a move.
    """
    compared = [(one, findings[one.label]) for one in members if one.label in findings]
    may_share = any(
        one.sighting.kind == "postgresql"
        and finding.standing.is_original
        and (finding.standing is Standing.ORIGINAL or not one.sighting.is_on_machine)
        for one, finding in compared
    )
    result = dict(findings)
    for member, finding in compared:
        has_moved = finding.standing is Standing.PRESUMED and _has_left_machine(finding)
        if may_share and has_moved and member.sighting.is_on_machine:
            result[member.label] = replace(finding, standing=Standing.UNCLEAR)
    return result


def assess(
    members: Sequence[Member], survey: Survey, confirmed: Collection[str] = ()
) -> Assessment:
    """Compare members with each other's records. An operator has `confirmed` some as originals."""
    by_record = []
    for holder in members:
        compared = {}
        for member in members:
            entry = member.entry_in(holder.view.record)
            if entry != Entry() and member.label not in confirmed:
                compared[member.label] = survey.compare(member, entry)
        by_record.append(_without_refuted_moves(members, compared))
    findings = {}
    for member in members:
        found = [compared[member.label] for compared in by_record if member.label in compared]
        if member.label in confirmed:
            findings[member.label] = Finding(Standing.SUCCESSOR)
        elif found:
            findings[member.label] = max(found, key=lambda finding: finding.standing)
        elif member.is_created:
            findings[member.label] = Finding(Standing.UNRECORDED)
        else:
            findings[member.label] = survey.search(member, (m for m in members if m is not member))
    separated = [
        (holder, member)
        for holder, member in product(members, members)
        if survey.is_former_original(member, holder.view.record)
    ]
    return Assessment(members, findings, by_record, separated)


class Partners:
    """The members that a process has admitted; for any thread.

    `doubts` says, by label, why a member that is in use may be a copy. `warn` gets each new one.
    An operator has `confirmed` that the next member with one of these labels is the original.
    """

    def __init__(self, warn: Callable[[str], None]) -> None:
        self.doubts: dict[str, str] = {}
        self.confirmed: set[str] = set()
        self._warn = warn
        self._tried_for: Partners | None = None
        self._members: dict[str, Member] = {}
        self._news: dict[str, Record] = {}
        self._silent: dict[Address, float] = {}
        self._locks: dict[int, threading.RLock] = {}  # by process, since a fork may find it held

    def for_trial(self) -> Partners:
        """Return the same members, to which others can be admitted without being remembered.

        Only a doubt about a hub comes back, since that stays in use.
        """
        trial = Partners(lambda _: None)
        trial._tried_for = self
        trial._members = self._members.copy()
        trial._silent = self._silent
        return trial

    def member(self, label: str) -> Member | None:
        """Return a member that was admitted."""
        return self._members.get(label)

    def admit(self, member: Member) -> None:
        """Add a member, or note where it is now. It may block for some seconds. Raises `Mixed`."""
        with self._lock:
            known = self._members.get(member.label)
            is_same = known is not None and known.sighting == member.sighting
            if not is_same or member.label in self.confirmed:
                self._compare(member)

    def reconsider(self) -> None:
        """Compare the members with doubts again, as `admit` does."""
        with self._lock:
            self._silent.clear()
            known = self._members.copy()
            for member in _refreshed([known[label] for label in known if label in self.doubts]):
                self._compare(member)

    def forget(self, label: str) -> None:
        """Disregard a member that is not used after all. It does not block."""
        self._members.pop(label, None)
        self.doubts.pop(label, None)
        self._news.pop(label, None)
        for holder, news in self._news.copy().items():
            entries = {name: one for name, one in news.entries.items() if name != label}
            self._news[holder] = Record(entries, news.system)

    def take_news(self, label: str) -> Record | None:
        """Return the entries that a member's record lacks, for `Record.updated`."""
        return self._news.pop(label, None)

    def has_stored(self, label: str, record: Record) -> None:
        """Learn what a member's record has become."""
        if (member := self._members.get(label)) is not None:
            self._members[label] = replace(member, view=replace(member.view, record=record))

    @property
    def _lock(self) -> threading.RLock:
        return self._locks.setdefault(os.getpid(), threads.RLock())

    def _compare(self, member: Member) -> None:
        known = self._members.copy()
        others = [one for one in known.values() if one.label != member.label]
        if not member.is_hub and any(one.is_hub for one in others):
            others = [one for one in others if one.is_hub]
        if not _agree([member, *others]):
            others = _refreshed(others)
        members = [member, *others]
        assessment = assess(members, Survey(members, known.values(), self._silent), self.confirmed)
        if mixture := assessment.other_system() or assessment.copy_with_original():
            raise Mixed(mixture)
        self._accept(assessment)

    def _accept(self, assessment: Assessment) -> None:
        """The first member is the new one. A hub's doubt may come from a partner that is absent."""
        members = assessment.members
        unclear = assessment.having(Standing.UNCLEAR)
        # Members that have all moved, and to one server or one machine, include no original.
        are_local = all(one.sighting.address.machine for one in members)
        are_together = len({one.sighting.server for one in members}) == 1
        have_all_left = all(_has_left_machine(assessment.findings[m.label]) for m in members)
        are_presumed = are_local and have_all_left and len(unclear) == len(members)
        is_harmless = are_presumed or (are_together and len(unclear) == len(members))
        for member in members:
            self._members[member.label] = member
            finding = assessment.findings[member.label]
            if finding.standing is Standing.UNCLEAR and not is_harmless:
                doubt = assessment.doubt(member)
                self._note_doubt(member.label, doubt)
                if member.is_hub and self._tried_for is not None:
                    self._tried_for._note_doubt(member.label, doubt)
            elif member is members[0] or not member.is_hub:
                self.doubts.pop(member.label, None)
        if len(members) > 1:  # alone, it has not been compared with what its partners know
            self._plan_records(assessment, are_presumed=are_presumed)

    def _note_doubt(self, label: str, doubt: str) -> None:
        if label not in self.doubts:
            self._warn(doubt)
        self.doubts[label] = doubt

    def _plan_records(self, assessment: Assessment, *, are_presumed: bool) -> None:
        members = assessment.members
        has_copy = bool(assessment.having(Standing.COPY))
        system = max(one.view.record.system for one in members)
        originals = {}
        candidates = {}
        for member in members:
            finding = assessment.findings[member.label]
            is_recorded = any(member.label in findings for findings in assessment.by_record)
            if are_presumed or finding.standing is Standing.PRESUMED:
                originals[member.label] = msgspec.structs.replace(member.sighting, is_presumed=True)
            elif has_copy or finding.standing is Standing.UNCLEAR:
                if member.is_created or (is_recorded and finding.standing is Standing.UNCLEAR):
                    candidates[member.label] = member.sighting
            elif member.label not in self.doubts:
                originals[member.label] = member.sighting
        for holder in (one for one in members if one.keeps_record):
            entries = {label: Entry(original=one) for label, one in originals.items()}
            for member in members:
                if member.label in candidates and (member is holder or not member.keeps_record):
                    entries[member.label] = Entry(candidate=member.sighting)
            planned = self._news.get(holder.label, Record())
            news = Record({**planned.entries, **entries}, system)
            if holder.view.record.updated(news) != holder.view.record:
                self._news[holder.label] = news


def _has_left_machine(finding: Finding) -> bool:
    return finding.recorded is not None and all(a.is_foreign for a in finding.recorded.addresses)


def _agree(members: Sequence[Member]) -> bool:
    """Whether no record has any member at another place."""
    for holder, member in product(members, members):
        entry = member.entry_in(holder.view.record)
        if entry.candidate is not None:
            return False
        if entry.original and entry.original.incarnation != member.sighting.incarnation:
            return False
    return len({one.view.record.system for one in members if one.view.record.entries}) < 2


def _refreshed(members: Sequence[Member]) -> list[Member]:
    """Look at members again, since they may have restarted or recorded a failover."""
    views = at_once({one.label: one.source.look for one in members})
    refreshed = []
    for member in members:
        view = views[member.label]
        if isinstance(view, View) and view.sighting.instance == member.sighting.instance:
            refreshed.append(replace(member, view=view))
        else:
            refreshed.append(member)
    return refreshed
