"""Comparing some databases with each other's records, and saying which of them do not fit."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import product

from accordant_runtime.services.copies.records import Entry
from accordant_runtime.services.copies.rule import Found, Kin, Mark, Standing
from accordant_runtime.services.copies.sources import Member
from accordant_runtime.services.copies.standing import Finding, Survey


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

    @property
    def are_all_on_one_copy(self) -> bool:
        """Whether all have left their places for one server, so none is another system's."""
        elsewhere = self.having(Standing.UNCLEAR, Standing.MOVED, Standing.COPY)
        return (
            len(elsewhere) == len(self.members) and len({m.sighting.server for m in elsewhere}) == 1
        )

    @property
    def have_all_moved(self) -> bool:
        """Whether all have left another machine, or a folder that is gone, for this machine.

        Their records may then say so. A partner that has stayed behind contradicts them in its own.
        """
        return all(
            one in self.having(Standing.UNCLEAR, Standing.MOVED)
            and one.keeps_record
            and one.sighting.address.machine
            and _has_left(one, self.findings[one.label])
            for one in self.members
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

    def copy_with_original(
        self, *, but: Collection[str] = (), is_asking: bool = False
    ) -> str | None:
        """Name a copy and a possible original among the members, if there are both.

        An operator has moved the members in `but`, and `is_asking` about those that are unclear.
        """
        # Two systems that have each recorded themselves show only in their single records.
        for findings in (self.findings, *self.by_record):
            members = [one for one in self.members if one.label in findings]
            for copy in (one for one in members if findings[one.label].standing.is_copy):
                finding = findings[copy.label]
                if copy.label in but and finding.twin is None:
                    continue
                if mixture := self.stranger(copy):
                    return mixture
                for other in members:
                    standing = findings[other.label].standing
                    if standing.is_original:
                        return f"{_described(copy, finding)}, but {other.title} is an original"
                    # Without a record of its own, an original that has moved looks like a copy.
                    is_open = standing is Standing.UNCLEAR or (
                        standing is Standing.MOVED and not other.keeps_record
                    )
                    is_open = standing is Standing.UNRECORDED or (is_open and not is_asking)
                    if is_open and other is not copy and _may_be_original(other, copy, findings):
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
        if not any(member.label in findings for findings in self.by_record):
            return f"{head}: {address} has the same state, and no original is recorded"
        if finding.mark is Mark.DOUBTED:
            return (
                f"{head}: it was promoted while a server ran at {address}, where its original was"
            )
        return f"{head}: its original was at {address}, and that cannot be checked from here"


def _detached_without(holder: Member, other: Member) -> str:
    return (
        f"{holder.title} has been detached, and not together with {other.title} at "
        f"{other.sighting.address}"
    )


def _described(member: Member, finding: Finding) -> str:
    head = f"{member.title} at {member.sighting.address}"
    if finding.kin is Kin.EARLIER:
        return f"{head} has been replaced by the one at {finding.address}, so it is a copy"
    if finding.twin:
        return f"{head} is a copy (its original still takes writes, at {finding.address})"
    if finding.standing is Standing.MOVED:
        return f"{head} is a copy of the one at {finding.address}, unless that has moved there"
    return f"{head} is a copy (it was seen while its original took writes)"


def _may_be_original(member: Member, copy: Member, findings: Mapping[str, Finding]) -> bool:
    """A doubtful member is a copy too if it came with one to another server.

    But a failover also takes along any dump that was kept beside the original.
    """
    recorded = findings[copy.label].recorded
    has_left = recorded is not None and recorded.server != copy.sighting.server
    is_along = has_left and member.sighting.server == copy.sighting.server
    is_beside_dump = _has_lineage(member, findings) and not _has_lineage(copy, findings)
    return not member.is_created and (is_beside_dump or not is_along)


def _has_lineage(member: Member, findings: Mapping[str, Finding]) -> bool:
    """Whether it is the recorded original, or a physical clone or standby of that."""
    recorded = findings[member.label].recorded
    return recorded is not None and recorded.lineage == member.sighting.lineage != ""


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


def _has_left(member: Member, finding: Finding) -> bool:
    """Whether the original was on another machine, or was a file that is gone."""
    return _has_left_machine(finding) or (member.sighting.is_file and finding.found is Found.ABSENT)


def _has_left_machine(finding: Finding) -> bool:
    return finding.recorded is not None and all(a.is_foreign for a in finding.recorded.addresses)
