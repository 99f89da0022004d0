"""What a module records about earlier versions."""

from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Literal

from accordant.emit.identity import spec_hash
from accordant.emit.interface.upgrades import Move, Previous
from accordant.frontend import Compiled
from accordant.pipeline.upgrades.plan import Plan
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import Type
lazy from accordant.upgrade import migrations
lazy from accordant.upgrade.handlers import canonical


def previous(
    old: Compiled,
    new: Compiled,
    *,
    proved: Literal["rolling", "stop"] | None,
    reason: str = "",
    rollback: bool = False,
    earlier: tuple[str, ...] = (),
) -> Previous:
    """Return the entry of `UPGRADES` for the upgrade from `old` to `new`."""
    found = migrations(old, new)
    moves = {
        direction: {
            role: Move(m.kept, m.request, m.reads, m.writes, m.arms) for role, m in roles.items()
        }
        for direction, roles in found.moves.items()
    }
    verdict = proved, reason, rollback
    return Previous(old.protocol, *verdict, moves, found.protocol, earlier, found.changed_services)


def recorded(
    plan: Plan, proved: Literal["rolling", "stop"] | None, *, rollback: bool = False
) -> tuple[Previous, ...]:
    """Return the entries that `build` writes for a plan, given what was proved; the newest last."""
    if proved is None:
        reason = "it was built with --unproved"
        return (previous(plan.old[-1], plan.new, proved=None, reason=reason),)
    last = previous(
        plan.old[-1],
        plan.new,
        proved=proved,
        reason="" if proved == "rolling" else "a rolling upgrade was not proved",
        rollback=rollback,
        earlier=_hashes(plan.old[:-1]),
    )
    return (*_skipping(plan), last)


def _hashes(versions: Sequence[Compiled]) -> tuple[str, ...]:
    return tuple(spec_hash(one.protocol) for one in versions)


def _skipping(plan: Plan) -> Iterator[Previous]:
    """Yield the entries of older versions that the spec names `by stop`, and that need no steps."""
    versions = (*plan.old, plan.new)
    for at, old in enumerate(plan.old[:-1]):
        is_distinct = _hashes(versions).count(spec_hash(old.protocol)) == 1
        if plan.declared(old) == "stop" and is_distinct and _only_adds(versions[at:]):
            reason = "it skips a version"
            earlier = _hashes(versions[:at])
            yield previous(old, plan.new, proved="stop", reason=reason, earlier=earlier)


def _only_adds(versions: Sequence[Compiled]) -> bool:
    """Whether the proof of a chain covers going from its first version straight to its last.

    It covers an execution in which each version between them starts, and ends before any of its
    calls has run. That leaves no trace if nodes keep nothing and send nothing, and if no upgrade
    does more to a service than to add variables. The proof also has the assumptions of all
    versions, and only those of the first and the last are checked when a node starts.
    """
    protocols = [one.protocol for one in versions]
    if any(one.messages for one in protocols):
        return False
    checked_at_start = [*_assumed(protocols[0]), *_assumed(protocols[-1])]
    if any(part not in checked_at_start for one in protocols[1:-1] for part in _assumed(one)):
        return False
    for old, new in pairwise(versions):
        found = migrations(old, new)
        roles = {role.type.name: role for role in new.protocol.roles}
        if found.protocol is not None or roles.keys() != found.moves["upgrade"].keys():
            return False
        for role in old.protocol.roles:
            if (successor := roles.get(role.type.name)) is None:
                return False
            before = _stored(role)
            after = _stored(successor)
            if role.service:
                kept = found.moves["upgrade"][role.type.name].kept
                if not (before.items() <= after.items() and before.keys() <= set(kept)):
                    return False
            elif before or after or _keeps_more(role) or _keeps_more(successor):
                return False
    return True


def _assumed(protocol: checked.Protocol) -> list[object]:
    """Return what a version assumes of parameters, constants and the sizes of roles."""
    parts = (
        *(one.assumption for one in protocol.parameters if one.assumption is not None),
        *protocol.assumptions,
        *((one.type, one.threshold) for one in protocol.quorums),
    )
    return [canonical(part) for part in parts]


def _stored(role: checked.Role) -> dict[str, Type]:
    return {one.name: one.type for one in role.variables if one.kind == "durable"}


def _keeps_more(role: checked.Role) -> bool:
    """Whether a node keeps anything but its durable variables through an upgrade."""
    return role.state_durable or role.never_crashes or role.stops
