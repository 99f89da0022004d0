"""What an operator can decide about some databases: that they are independent, or the originals."""

import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from uuid import uuid4

from accordant_common.errors import AccordantError

from accordant_runtime.services.copies.assessment import Assessment
from accordant_runtime.services.copies.options import FLAG
from accordant_runtime.services.copies.records import Entry, Record
from accordant_runtime.services.copies.rule import Found, Kin, Standing
from accordant_runtime.services.copies.sources import Member
from accordant_runtime.services.copies.standing import Finding, Survey


class Refused(AccordantError):
    """A decision would harm an original, or has not been confirmed. Nothing has changed."""


@dataclass(frozen=True, slots=True)
class Decision:
    """The `records` to store, by label, in `members`, unless the `doubts` are refused."""

    members: Sequence[Member]
    records: Mapping[str, Record]
    doubts: Sequence[str] = ()


def detachment(members: Sequence[Member]) -> Decision:
    """Return the records that make copies a system of their own. Raises `Refused`.

    Each record is complete, so any one of them shows what an interrupted run was doing.
    """
    survey = Survey(members, (), {})
    whole = Assessment(members, survey)
    if mixture := whole.former_original():
        raise Refused(f"{mixture}. Give the URLs of only copies")
    detached = _detached(whole)
    system = detached[0].view.record.system if detached else uuid4().hex
    rest = [one for one in members if not detached or (one.keeps_record and one not in detached)]
    assessment = Assessment(rest, survey)
    if mixture := assessment.copy_with_original(is_asking=True):
        raise Refused(f"{mixture}. Give the URLs of only copies")
    for member in filter(assessment.is_vouched_for, rest):
        raise Refused(
            f"{member.title} at {member.sighting.address} is an original. Give the URLs of only "
            "copies"
        )
    doubts = [
        f"{one.title} at {one.sighting.address} cannot be shown to be a copy"
        + assessment.findings[one.label].login_advice
        for one in rest
        if not _has_original(assessment.findings[one.label]) and not one.is_created
    ]
    record = Record({one.label: Entry(one.sighting) for one in members}, system)
    return Decision(members, {one.label: record for one in rest if one.keeps_record}, doubts)


def confirmation(members: Sequence[Member]) -> Decision:
    """Return the records that make members the originals. Raises `Refused`.

    There is a doubt about a member that has been replaced. Unless the original is seen to take no
    writes, there is also one about a copy, and about what may have succeeded a former original.
    """
    assessment = Assessment(members)
    if mixture := assessment.other_system():
        raise Refused(mixture)
    for member in assessment.having(Standing.COPY):
        if (twin := assessment.findings[member.label].twin) is not None:
            named = f"{member.title} at {member.sighting.address}"
            head = assessment.stranger(member) or f"{named} is a copy of the one at {twin.address}"
            raise Refused(
                f"{head}, which takes writes. To replace {twin.address}, stop its writers and make "
                "it read-only. Copy it again if anything was written since this copy was made, and "
                "then repeat the command"
            )
    origins = [one.view.record.origin for one in members]
    left = {instance for origin in origins if origin for instance in origin.instances}
    doubts = []
    for member in members:
        finding = assessment.findings[member.label]
        if finding.kin is Kin.EARLIER:
            doubts.append(f"{assessment.doubt(member)}, and lacks all commits since then")
        elif finding.standing.is_original or finding.found in (Found.READ_ONLY, Found.ABSENT):
            continue
        elif member.is_created or finding.standing.is_copy:
            doubts.append(assessment.doubt(member))
        elif member.sighting.instance in left:
            doubts.append(
                f"{member.title} at {member.sighting.address} may belong to the system from which "
                "this one was detached"
            )
    return replace(_with_originals(members, members), doubts=doubts)


def move(members: Sequence[Member], label: str) -> Decision:
    """Return the records that make one member an original, if its partners are originals."""
    assessment = Assessment(members, confirmed=[label])
    if assessment.having(Standing.UNCLEAR, Standing.MOVED, Standing.COPY):
        return Decision(members, {})
    return _with_originals(members, [one for one in members if one.label == label])


def require_acceptance(doubts: Sequence[str], action: str, *, is_accepted: bool) -> None:
    """Ask at the terminal whether to do an `action` despite some doubts. Raises `Refused`.

    Without a terminal it refuses.
    """
    if is_accepted or not doubts:
        return
    text = "\n".join(doubts)
    if sys.stdin is None or not sys.stdin.isatty():
        raise Refused(f"{text}\nTo {action} anyway, repeat the command with {FLAG}")
    sys.stderr.write(f"{text}\nDo you want to {action} anyway? [y/N] ")
    sys.stderr.flush()
    if sys.stdin.readline().strip().lower() not in ("y", "yes"):
        raise Refused("nothing has changed")


def _with_originals(members: Sequence[Member], originals: Sequence[Member]) -> Decision:
    system = max(one.view.record.system for one in members)
    records = {}
    for holder in (one for one in members if one.keeps_record):
        record = holder.view.record
        entries = {one.label: one.entry_in(record).confirming(one.sighting) for one in originals}
        records[holder.label] = Record({**record.entries, **entries}, system, record.origin)
    return Decision(members, records)


def _has_original(finding: Finding) -> bool:
    """Whether it is a copy, or is another database while a server still runs at the old address."""
    is_beside = finding.standing is Standing.MOVED and finding.found is Found.LOCKED
    return is_beside or finding.standing is Standing.COPY


def _detached(assessment: Assessment) -> list[Member]:
    """Return the members that an earlier run on the same databases has detached."""
    members = assessment.members
    detached = [
        holder
        for holder, findings in zip(members, assessment.by_record, strict=True)
        if holder.view.record.system
        and holder.label in findings
        and all(finding.standing is Standing.ORIGINAL for finding in findings.values())
    ]
    systems = {one.view.record.system for one in detached}
    # A system that was detached long ago is an original to its own copies.
    has_own_copy = any(one.view.record.system in systems for one in members if one not in detached)
    return [] if has_own_copy or len(systems) > 1 else detached
