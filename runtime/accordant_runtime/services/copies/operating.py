"""Looking at services for an operator's decision, and carrying that out."""

from collections.abc import Sequence

from accordant_runtime.services.connection import Caller, ServiceError, Unknown
from accordant_runtime.services.copies.connections import source_of
from accordant_runtime.services.copies.decisions import Decision
from accordant_runtime.services.copies.records import Record
from accordant_runtime.services.copies.sources import Member, View
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.sql.transaction import Failure


def member_at(declaration: Declaration, place: object, caller: Caller, title: str) -> Member:
    """Look at a service, and change nothing. It blocks. Raises `ServiceError`."""
    source = source_of(declaration, place, caller)
    view = source.look() if source else None
    if source is None or not isinstance(view, View) or not view.sighting.instance:
        raise ServiceError(f"{title} cannot be read; check its URL and its servers")
    return Member(declaration.label, title, source, view, declaration.group is None)


def carry_out(members: Sequence[Member], decision: Decision) -> None:
    """Store the records, in the members' order. It blocks. Raises `ServiceError` and `Unknown`."""
    for member in members:
        if record := decision.records.get(member.label):
            _store(member, record)


def _store(member: Member, record: Record) -> None:
    try:
        member.source.amend(member.sighting, lambda _: record)
    except Failure as error:
        raise Unknown(f"{member.title}: {error}") from None
