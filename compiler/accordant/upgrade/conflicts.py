"""Differences between versions for which their composition has no sound meaning.

The composition must have every execution of a real cluster of mixed versions. Suppose that an old
handler assumes something of a ghost that the new version no longer updates. Once a node has
upgraded, the ghost is stale, and the `assume` could exclude steps that really happen. The proof
would then cover too little, so such a pair of versions is refused. So are versions that disagree on
how a role fails, or on who sends a message.
"""

from collections.abc import Iterator

from accordant.diagnostics import Span
from accordant.emit.code.effects import given_up
from accordant.typecheck.tree import checked
from accordant.upgrade.pairing import Pairing, Place
from accordant.upgrade.renaming import owner_of
from accordant.upgrade.result import Incompatible, incompatible


def conflicts(last: checked.Protocol, pairing: Pairing) -> Iterator[Incompatible]:
    """Yield the conflicts between the old protocol, whose newest version is `last`, and the new."""
    yield from _roles(last, pairing)
    yield from _senders(last, pairing.new, pairing.stop)
    if not pairing.stop:
        yield from _senders(pairing.new, last, False)
    if not pairing.stop:
        yield from _assumptions(pairing)


def is_given_up(protocol: checked.Protocol, role: checked.Role) -> bool:
    """Whether the nodes of a role can't restart, since others rely on their staying down."""
    return role.stops and role.type in given_up(protocol)


def _failures(protocol: checked.Protocol, role: checked.Role) -> object:
    limits = [one.limit for one in protocol.byzantine if one.role == role.type]
    return role.never_crashes, role.stops, limits


def _roles(last: checked.Protocol, pairing: Pairing) -> Iterator[Incompatible]:
    old, new = pairing.old, pairing.new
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
        elif before.service != role.service:
            message = f"{role.type} is a service in only one version"
        elif before.single != role.single:
            message = f"the role {role.type} is `single` in only one version"
        elif _failures(old, before) != _failures(new, role):
            message = f"the versions assume different failures of {role.type}"
        elif is_given_up(last, role) != is_given_up(new, role):
            message = f"only one version assumes that the nodes of {role.type} stay down"
        elif is_given_up(new, role) and pairing.stop:
            message = (
                f"the nodes of {role.type} can't be restarted: others assume that they stay down"
            )
        else:
            continue
        yield incompatible(message, role.span, None, before.span)


def _senders(
    sending: checked.Protocol, receiving: checked.Protocol, stop: bool
) -> Iterator[Incompatible]:
    """Code tests a sender's role only if its own version has several senders of the message.

    Otherwise it takes the message from any node, while the model's handler takes it from one role.
    """
    crossing = {m.name: m for m in sending.messages if not stop or m.order != "any" or m.reliable}
    known = {role.type for role in receiving.roles}
    for role in receiving.roles:
        for handler in role.handlers:
            event = handler.event
            if not isinstance(event, checked.MessageEvent) or event.message.name not in crossing:
                continue
            other = crossing[event.message.name]
            own, foreign = (
                {way.sender for way in one.channels if way.receiver == role.type}
                - {event.sender.type}
                for one in (event.message, other)
            )
            if not own and (unexpected := sorted(map(str, foreign & known))):
                message = (
                    f"this handler can't tell a `{other.name}` from {event.sender.type} from one "
                    f"that the other version sends from {unexpected[0]}"
                )
                help_ = "give the message another name where its sender has changed"
                yield incompatible(message, handler.span, help_, other.span)


def _assumptions(pairing: Pairing) -> Iterator[Incompatible]:
    """An `assume` excludes steps, so it must not depend on what the other version does not keep."""
    for old, protocol in (True, pairing.last), (False, pairing.new):
        parts = checked.walk(protocol.roles)
        assumed = (part for part in parts if isinstance(part, checked.Assume) and not part.implied)
        for place, span in _foreign_reads(tuple(assumed)):
            pair = pairing.pairs.get(place)
            own = None if pair is None or pair.shared else pair.old if old else pair.new
            if own is not None and own.kind != "const" and (old or own.kind == "ghost"):
                message = f"an `assume` reads `{place[1]}`, which only one version maintains"
                yield incompatible(message, span)


def _foreign_reads(root: object) -> Iterator[tuple[Place, Span]]:
    for part in checked.walk(root):
        if isinstance(part, checked.Read) and not isinstance(part.node, checked.SelfNode):
            yield (owner_of(part.variable), part.variable.name), part.span
        elif isinstance(part, checked.InState) and not isinstance(part.node, checked.SelfNode):
            yield (str(part.node.type), "state"), part.span
