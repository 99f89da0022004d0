"""Comparing some databases with each other's records, and saying which of them do not fit."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from itertools import product

from accordant_runtime.services.copies.records import Entry
from accordant_runtime.services.copies.rule import Found, Kin, Mark, Standing
from accordant_runtime.services.copies.sources import Member
from accordant_runtime.services.copies.standing import Finding, Survey


class Assessment:
    """What some `members` are by each other's records. An operator has `confirmed` some.

    `by_record` has the findings of each member's record by label, and `findings` the worst of them.
    """

    def __init__(
        self,
        members: Sequence[Member],
        survey: Survey | None = None,
        confirmed: Collection[str] = (),
    ) -> None:
        self.members = members
        self._survey = survey or Survey(members, (), {})
        self.by_record: list[dict[str, Finding]] = [{} for _ in members]
        for holder, findings in zip(members, self.by_record, strict=True):
            for member in members:
                entry = member.entry_in(holder.view.record)
                if entry != Entry() and member.label not in confirmed:
                    findings[member.label] = self._survey.compare(member, entry)
        self.findings = {
            one.label: Finding(Standing.SUCCESSOR) if one.label in confirmed else self._worst(one)
            for one in members
        }
        for member, findings in product(self._presumed(), (self.findings, *self.by_record)):
            if (finding := findings.get(member.label)) and finding.standing > Standing.PRESUMED:
                findings[member.label] = replace(finding, standing=Standing.PRESUMED)

    def by_records(self, member: Member) -> list[Finding]:
        """Return what the single records say of a member."""
        return [findings[member.label] for findings in self.by_record if member.label in findings]

    def is_vouched_for(self, member: Member) -> bool:
        """Whether some record has it as the original. Another's doubt may precede a failover."""
        standings = [finding.standing for finding in self.by_records(member)]
        return Standing.ORIGINAL in standings and Standing.COPY not in standings

    def having(self, *standings: Standing) -> list[Member]:
        """Return the members that have one of some standings."""
        return [one for one in self.members if self.findings[one.label].standing in standings]

    @property
    def are_all_on_one_copy(self) -> bool:
        """Whether all have left their places for one server, so none is another system's."""
        elsewhere = self.having(Standing.UNCLEAR, Standing.MOVED, Standing.COPY)
        return (
            len(elsewhere) == len(self.members) and len({m.sighting.server for m in elsewhere}) == 1
        )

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
        """Name a detached member with a former original that keeps no record, if there are both."""
        for holder, member in product(self.members, self.members):
            if self._survey.is_former_original(member, holder.view.record):
                return _detached_without(holder, member)
        return None

    def stranger(self, copy: Member) -> str | None:
        """Describe a member that seems to be a copy, but may be a former original's successor."""
        for holder in self.members:
            is_detached = holder.view.record.system != ""
            is_original = self.findings[holder.label].standing.is_original
            if is_detached and is_original and not copy.keeps_record:
                address = self.findings[copy.label].address
                return f"{_detached_without(holder, copy)}, but with the one at {address}"
        return None

    def copy_with_original(
        self, *, but: Collection[str] = (), is_asking: bool = False
    ) -> str | None:
        """Name a copy and a possible original among the members, if there are both.

        An operator has moved the members in `but`, and `is_asking` about those that are unclear.
        """
        # Two systems that have each recorded themselves show only in their single records. Those of
        # an old primary call its successor a copy, so any that knows better comes first.
        by_record = sorted(self.by_record, key=_has_replaced, reverse=True)
        for findings in (self.findings, *by_record):
            members = [one for one in self.members if one.label in findings]
            for copy in members:
                finding = findings[copy.label]
                is_one_of_two = finding.standing is Standing.UNCLEAR and finding.twin is not None
                is_copy = finding.standing.is_copy or (is_asking and is_one_of_two)
                if not is_copy or (copy.label in but and finding.twin is None):
                    continue
                if mixture := self.stranger(copy):
                    return mixture
                for other in (one for one in members if one is not copy):
                    standing = findings[other.label].standing
                    if standing.is_original:
                        return f"{_described(copy, finding)}, but {other.title} is an original"
                    # Without a record of its own, an original that has moved looks like a copy.
                    has_moved = standing is Standing.MOVED and not other.keeps_record
                    is_open = not is_asking and (has_moved or standing is Standing.UNCLEAR)
                    if standing is Standing.UNRECORDED:
                        is_open = not _has_come_along(other, copy, finding)
                    if is_open and not other.is_created:
                        return f"{_described(copy, finding)}, and {other.title} may be an original"
        return None

    def doubt(self, member: Member) -> str:
        """Say why a member cannot be shown to be the original."""
        return self._reason(member) + self.findings[member.label].login_advice

    def _reason(self, member: Member) -> str:
        finding = self.findings[member.label]
        if finding.standing.is_copy:
            return _described(member, finding)
        address = finding.address
        head = f"it is unclear whether {member.title} at {member.sighting.address} is a copy"
        if address is None:
            return f"{head}: no original is recorded"
        if not self.by_records(member):
            return f"{head}: {address} has the same state, and no original is recorded"
        if finding.mark is Mark.DOUBTED:
            return (
                f"{head}: it was promoted while a server ran at {address}, where its original was"
            )
        return f"{head}: its original was at {address}, and that cannot be checked from here"

    def _worst(self, member: Member) -> Finding:
        if found := self.by_records(member):
            return max(found, key=lambda finding: (finding.standing, not finding.is_in_place))
        if member.is_created:
            return Finding(Standing.UNRECORDED)
        return self._survey.search(member, (one for one in self.members if one is not member))

    def _presumed(self) -> list[Member]:
        """Return the members that count as moved without evidence, since all addresses are local.

        A container may get a new name at each start. But a copy on a staging machine looks alike,
        so none counts beside a server that the old machine may still use.
        """
        places = [one.sighting for one in self.members]
        if not all(one.keeps_record for one in self.members):  # absent ones could not object later
            entries = (entry for one in self.members for entry in one.view.record.entries.values())
            places += (entry.original for entry in entries if entry.original)
        if not all(place.address.machine for place in places):
            return []
        doubtful = self.having(Standing.UNCLEAR, Standing.MOVED)
        in_place = [one for one in doubtful if self.findings[one.label].is_in_place]
        left = [one for one in doubtful if _has_left(one, self.findings[one.label])]
        if len(left) == len(self.members) and not in_place and not self.copy_with_original():
            return left  # a partner that has stayed behind will contradict them in its own record
        servers = [one for one in self.members if one.sighting.kind == "postgresql"]
        may_share = any(self.is_vouched_for(s) or not s.sighting.is_on_machine for s in servers)
        return [one for one in in_place if not (may_share and one.sighting.is_on_machine)]


def _detached_without(holder: Member, other: Member) -> str:
    return (
        f"{holder.title} has been detached, and not together with {other.title} at "
        f"{other.sighting.address}"
    )


def _described(member: Member, finding: Finding) -> str:
    head = f"{member.title} at {member.sighting.address}"
    if finding.kin is Kin.EARLIER:
        advice = f"use its successor's URL, which leads to {finding.address}"
        return f"{head} is a copy (it has been replaced; {advice})"
    if finding.twin:
        return f"{head} is a copy (its original still takes writes, at {finding.address})"
    if finding.standing is Standing.MOVED:
        return f"{head} is a copy of the one at {finding.address}, unless that has moved there"
    return f"{head} is a copy (it was seen while its original took writes)"


def _has_replaced(findings: Mapping[str, Finding]) -> bool:
    return any(finding.kin is Kin.EARLIER for finding in findings.values())


def _has_come_along(member: Member, copy: Member, finding: Finding) -> bool:
    """Whether a member is on the server of a copy, and the original of that was on another."""
    recorded = finding.recorded
    return (
        recorded is not None and recorded.server != copy.sighting.server == member.sighting.server
    )


def _has_left(member: Member, finding: Finding) -> bool:
    """Whether it keeps a record, and its original was on another machine or is a deleted file."""
    addresses = finding.recorded.addresses if finding.recorded and member.keeps_record else ()
    is_gone = member.sighting.is_file and finding.found is Found.ABSENT
    return bool(addresses) and (is_gone or all(address.is_foreign for address in addresses))
