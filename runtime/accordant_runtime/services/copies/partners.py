"""The databases that one process uses together, which are all originals or all copies.

Each new connection is admitted before anything is written through it. Records move to a new place
only once it is known to be the original. So neither a copy nor a doubtful database ever takes the
original's place in the records of the others. It gets a mark instead, which outlasts the evidence.
"""

import os
import threading
from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from itertools import product

import msgspec
from accordant_common.errors import AccordantError

from accordant_runtime import threads
from accordant_runtime.services.copies.assessment import Assessment
from accordant_runtime.services.copies.records import Address, Entry, Record
from accordant_runtime.services.copies.rule import Found, Mark, Standing
from accordant_runtime.services.copies.sources import Change, Member, Source, View
from accordant_runtime.services.copies.standing import Survey, at_once
from accordant_runtime.services.sql.transaction import Failure


class Mixed(AccordantError):
    """A copy was about to be used together with an original."""


class Partners:
    """The members that a process has admitted; for any thread.

    `doubts` says, by label, why a member that is in use may be a copy.
    An operator has `moved` the next member with one of these labels, or even `confirmed` it
    although its original may take writes. Looks may also use the `logins`.
    """

    def __init__(self) -> None:
        self.doubts: dict[str, str] = {}
        self.confirmed: set[str] = set()
        self.moved: set[str] = set()
        self.logins: list[Source] = []
        self._tried_for: Partners | None = None
        self._members: dict[str, Member] = {}
        self._news: dict[str, Record] = {}
        self._silent: dict[Address, float] = {}
        self._locks: dict[int, threading.RLock] = {}  # by process, since a fork may find it held

    def for_trial(self) -> Partners:
        """Return the same members, to which others can be admitted without being remembered.

        Only a doubt about a hub or about a move comes back.
        """
        trial = Partners()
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

    def compare_afresh(self, hub: Member, *others: Member) -> Assessment:
        """Admit members whose record may have changed, and look again where nothing answered."""
        with self._lock:
            self._silent.clear()
            return self._settle([*others, hub])

    def reconsider(self) -> None:
        """Compare the members with doubts again, as `admit` does."""
        with self._lock:
            self._silent.clear()
            known = self._members.copy()
            for member in _refreshed([known[label] for label in known if label in self.doubts]):
                self._compare(member)

    def remaining_doubts(self, accepted: Collection[str] = ()) -> list[str]:
        """Return the doubts about members that are not `accepted`. Raises `Mixed`.

        If there are any it looks again, since an operator may have confirmed the members.
        """
        if self.doubts.keys() - accepted:
            self.reconsider()
        return [doubt for label, doubt in self.doubts.copy().items() if label not in accepted]

    def forget(self, label: str) -> None:
        """Disregard a member that is not used after all. It does not block."""
        self._members.pop(label, None)
        self.doubts.pop(label, None)
        self._news.pop(label, None)
        for holder, news in self._news.copy().items():
            entries = {name: one for name, one in news.entries.items() if name != label}
            self._news[holder] = Record(entries, news.system)

    def take_news(self, label: str) -> Record | None:
        """Return the entries that a member's record lacks. The caller stores them, by `updated`."""
        news = self._news.pop(label, None)
        if news is not None and (member := self._members.get(label)) is not None:
            view = replace(member.view, record=member.view.record.updated(news))
            self._members[label] = replace(member, view=view)
        return news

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
        self._settle([member, *others])

    def _settle(self, members: Sequence[Member]) -> Assessment:
        sources = [*(one.source for one in self._members.copy().values()), *self.logins]
        assessment = Assessment(members, Survey(members, sources, self._silent), self.confirmed)
        mixture = assessment.other_system() or assessment.copy_with_original(but=self.moved)
        if self._tried_for is None:
            _store_marks(assessment, is_refused=mixture is not None)
        if mixture:
            raise Mixed(mixture)
        self._accept(assessment)
        return assessment

    def _accept(self, assessment: Assessment) -> None:
        """The first member is the new one. A hub's doubt may come from a partner that is absent."""
        members = assessment.members
        for member in members:
            self._members[member.label] = member
            finding = assessment.findings[member.label]
            is_doubted = finding.standing in (Standing.UNCLEAR, Standing.MOVED)
            is_moved = member.label in self.moved
            if is_moved:  # only its old server is in question
                is_doubted = finding.standing >= Standing.UNCLEAR and finding.found is Found.LOCKED
            if is_doubted and not assessment.are_all_on_one_copy:
                doubt = assessment.doubt(member)
                self.doubts[member.label] = doubt
                if (member.is_hub or is_moved) and self._tried_for is not None:
                    self._tried_for.doubts[member.label] = doubt
            elif member is members[0] or not member.is_hub:
                self.doubts.pop(member.label, None)
        if len(members) > 1:  # alone, it has not been compared with what its partners know
            self._plan_records(assessment)

    def _plan_records(self, assessment: Assessment) -> None:
        members = assessment.members
        has_copy = bool(assessment.having(Standing.MOVED, Standing.COPY))
        system = max(one.view.record.system for one in members)
        entries = {}
        for member in members:
            standing = assessment.findings[member.label].standing
            if standing is Standing.PRESUMED:
                sighting = msgspec.structs.replace(member.sighting, is_presumed=True)
                entries[member.label] = Entry(sighting)
            elif not (has_copy or standing is Standing.UNCLEAR or member.label in self.doubts):
                entries[member.label] = Entry(member.sighting)
        for holder in (one for one in members if one.keeps_record):
            planned = self._news.get(holder.label, Record())
            news = Record({**planned.entries, **entries}, system)
            if holder.view.record.updated(news) != holder.view.record:
                self._news[holder.label] = news


def try_to_amend(holder: Member, change: Change) -> None:
    """Change a member's record. After a failure, a later process will see the same need."""
    with suppress(AccordantError, Failure, OSError):
        holder.source.amend(holder.sighting, change)


def _store_marks(assessment: Assessment, *, is_refused: bool) -> None:
    """Store new marks. A member is marked only by its own record, since another may be a copy's."""
    is_with_copy = not is_refused and bool(assessment.having(Standing.COPY))
    for holder, findings in zip(assessment.members, assessment.by_record, strict=True):
        for member in assessment.members:
            if not holder.keeps_record or (member.keeps_record and member is not holder):
                continue
            mark = findings[member.label].mark if member.label in findings else Mark.UNMARKED
            if member.is_created and is_with_copy:
                mark = Mark.COPIED
            if mark > member.entry_in(holder.view.record).mark_of(member.sighting):
                try_to_amend(holder, partial(_marked, holder, member, mark))


def _marked(holder: Member, member: Member, mark: Mark, record: Record) -> Record:
    entry = member.entry_in(record)
    if entry != member.entry_in(holder.view.record):  # an operator may have confirmed it meanwhile
        return record
    sighting = None if member.keeps_record else member.sighting
    return record.with_entry(member.label, entry.with_mark(mark, sighting))


def _agree(members: Sequence[Member]) -> bool:
    """Whether no record lacks the place of a member that it has."""
    for holder, member in product(members, members):
        entry = member.entry_in(holder.view.record)
        if entry.mark is not Mark.UNMARKED:
            return False
        if entry.original and member.sighting.after(entry.original) != entry.original:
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
