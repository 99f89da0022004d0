"""What a module records about an earlier version."""

from __future__ import annotations

from typing import Literal

from accordant.emit.identity import spec_hash
from accordant.emit.upgrades import Move, Previous
from accordant.frontend import Compiled
from accordant.pipeline.upgrade_plan import Plan
from accordant.upgrade import migrations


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
) -> Previous:
    """Return the entry that `build` writes for a plan, given what was proved."""
    if proved is None:
        return previous(plan.old[-1], plan.new, proved=None, reason="it was built with --unproved")
    return previous(
        plan.old[-1],
        plan.new,
        proved=proved,
        reason="" if proved == "rolling" else "a rolling upgrade was not proved",
        rollback=rollback,
        earlier=tuple(spec_hash(one.protocol) for one in plan.old[:-1]),
    )
