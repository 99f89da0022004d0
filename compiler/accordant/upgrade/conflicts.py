"""Differences between versions for which their composition has no sound meaning."""

from __future__ import annotations

from collections.abc import Iterator

from accordant.check import checked
from accordant.emit.effects import given_up
from accordant.upgrade.extension import field_default
from accordant.upgrade.pairing import Pairing
from accordant.upgrade.result import Incompatible, incompatible
from accordant.upgrade.translation import owner_of


def conflicts(last: checked.Protocol, pairing: Pairing) -> Iterator[Incompatible]:
    """Yield the conflicts between the old protocol, whose newest version is `last`, and the new."""
    yield from _roles(last, pairing.old, pairing.new)
    if last is not pairing.old:
        yield from _defaults(last, pairing)
    if not pairing.stop:
        yield from _assumptions(pairing)


def _failures(protocol: checked.Protocol, role: checked.Role) -> object:
    limits = [one.limit for one in protocol.byzantine if one.role == role.type]
    return role.never_crashes, role.stops, limits


def _roles(
    last: checked.Protocol, old: checked.Protocol, new: checked.Protocol
) -> Iterator[Incompatible]:
    olds = {role.type: role for role in old.roles}
    if not any(role.type in olds for role in new.roles):
        message = "the versions have no role in common"
        yield incompatible(
            message, new.roles[0].span if new.roles else new.span, "roles correspond by name"
        )
    for role in new.roles:
        if (before := olds.get(role.type)) is None:
            continue
        if all(one.type != role.type for one in last.roles):
            message = f"the role {role.type} was removed, and comes back"
        elif before.single != role.single:
            message = f"the role {role.type} is `single` in only one version"
        elif _failures(old, before) != _failures(new, role):
            message = f"the versions assume different failures of {role.type}"
        elif role.stops and role.type in given_up(old) | given_up(new):
            message = f"others rely on a {role.type} that is down staying down, so none can restart"
        else:
            continue
        yield incompatible(message, role.span, None, before.span)


def _defaults(last: checked.Protocol, pairing: Pairing) -> Iterator[Incompatible]:
    """In a chain, an added field must have one default, whichever version fills it in."""
    new = pairing.new
    for default in (*last.defaults, *new.defaults):
        if default.owner:
            values = [
                field_default(
                    p, default.owner, default.name, default.value.type, default.value.span
                )
                for p in (last, new)
                if _has_field(p, default.owner, default.name)
            ]
            if len(values) == 2 and pairing.from_old.of(values[0]) != values[1]:
                message = f"the default of `{default.name}` changes within the chain of versions"
                yield incompatible(message, default.value.span, "verify one upgrade at a time")


def _has_field(protocol: checked.Protocol, owner: str, name: str) -> bool:
    p = protocol
    fields = {
        one.name: [f.name for f in one.fields] for one in (*p.messages, *p.requests, *p.outputs)
    }
    fields |= {record.name: list(dict(record.fields)) for record in p.records}
    fields |= {f"{u}.{case}": list(dict(case.fields)) for u in p.unions for case in u.cases}
    return name in fields.get(owner, ())


def _assumptions(pairing: Pairing) -> Iterator[Incompatible]:
    """An `assume` excludes steps, so it must not depend on what the other version does not keep."""
    for protocol in pairing.last, pairing.new:
        assumed = (
            part for part in checked.walk(protocol.roles) if isinstance(part, checked.Assume)
        )
        for part in checked.walk(tuple(assumed)):
            if not isinstance(part, checked.Read | checked.InState) or isinstance(
                part.node, checked.SelfNode
            ):
                continue
            read = isinstance(part, checked.Read)
            place = (
                (owner_of(part.variable), part.variable.name)
                if isinstance(part, checked.Read)
                else (str(part.node.type), "state")
            )
            pair = pairing.pairs.get(place)
            own = pair and (pair.new if protocol is pairing.new else pair.old)
            if pair is None or own is None or pair.shared or own.kind == "const":
                continue
            if protocol is pairing.last or (read and own.kind == "ghost"):
                message = (
                    f"an `assume` reads `{place[1]}`, which the other version does not keep up"
                )
                yield incompatible(message, part.span)
