"""What a module records about an earlier version."""

from __future__ import annotations

from typing import Literal

from accordant.check import checked
from accordant.emit.upgrades import Move, Previous, stored
from accordant.frontend import Compiled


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
    moves = {
        "upgrade": _moves(old.protocol, new.protocol),
        "rollback": _moves(new.protocol, old.protocol),
    }
    return Previous(old.protocol, proved, reason, rollback, moves, None, earlier)


def _moves(source: checked.Protocol, target: checked.Protocol) -> dict[str, Move]:
    had = {role.type.name: stored(source, role) for role in source.roles}
    return {
        role.type.name: Move(tuple(n for n in stored(target, role) if n in had[role.type.name]))
        for role in target.roles
    }
