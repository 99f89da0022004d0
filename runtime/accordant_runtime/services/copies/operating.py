"""Carrying out an operator's decision on services."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial

from accordant_runtime.services import places
from accordant_runtime.services.connection import Caller, ServiceError
from accordant_runtime.services.copies.connections import in_thread, source_of
from accordant_runtime.services.copies.decisions import Decision
from accordant_runtime.services.copies.records import Record
from accordant_runtime.services.copies.sources import Member, View, amended
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import Identity


@dataclass(frozen=True, slots=True)
class Service:
    """A service that has a state at a `place`, and that messages call `title`."""

    declaration: Declaration
    place: object
    caller: Caller
    title: str


async def decide(
    services: Sequence[Service], decision: Callable[[Sequence[Member]], Decision]
) -> Decision:
    """Look at services, and change nothing. Raises `Refused` and `ServiceError`."""
    members = [await in_thread(partial(_member, service)) for service in services]
    return await in_thread(partial(decision, members))


async def carry_out(services: Sequence[Service], decision: Decision) -> None:
    """Store the records, in the order of the services. Raises `ServiceError` and `Unknown`."""
    for service, member in zip(services, decision.members, strict=True):
        if (record := decision.records.get(member.label)) is None:
            continue
        own = member.sighting
        caller = replace(service.caller, instance=own.instance)
        connection = await places.connect(service.declaration, service.place, caller)
        try:
            # The URL may lead elsewhere by now, since a question can stay open for long.
            now = await in_thread(partial(_member, service))
            if now.sighting.incarnation != own.incarnation:
                raise ServiceError(f"{service.title} has moved or restarted; repeat the command")
            await connection.update_identity(partial(_with_record, record))
        finally:
            await connection.close()


def _with_record(record: Record, identity: Identity) -> Identity:
    return amended(identity, lambda _: record)


def _member(service: Service) -> Member:
    declaration = service.declaration
    source = source_of(declaration, service.place, service.caller)
    view = source.look() if source else None
    if source is None or not isinstance(view, View) or not view.sighting.instance:
        raise ServiceError(f"{service.title} cannot be read; check its URL and its servers")
    return Member(declaration.label, service.title, source, view, declaration.group is None)
