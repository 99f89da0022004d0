"""Moving slots until the groups that stay have equal shares."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, Final, TypeAlias

from accordant_runtime.sharded.checking import require_agreement
from accordant_runtime.sharded.errors import UsageError
from accordant_runtime.sharded.layout import Layout
from accordant_runtime.sharded.locking import Lock
from accordant_runtime.sharded.placement import moves
from accordant_runtime.sharded.protocol import has_ended, require_assertions, spec
from accordant_runtime.sharded.session import Session
from accordant_runtime.sharded.waiting import Patience, each

Progress: TypeAlias = Callable[[int, int], object]

_AT_ONCE: Final = 4
"""How many slots move at a time. More would make each page, and so its writers, wait longer."""


async def rebalance(lock: Lock, progress: Progress | None = None) -> int:
    """Finish all moves, and forget the groups that leave; return how many slots have moved."""
    session = lock.session
    staying = session.layout.staying
    if not staying:
        raise UsageError("the store has no group; add one")
    states = await require_agreement(session)
    moved: set[int] = set()

    async def move_one(slot: int) -> None:
        await move(session, slot, targets[slot])
        moved.add(slot)
        if progress is not None:
            progress(len(moved), len(moved | targets.keys()))

    # The directory is read again, since a call of a mover that has crashed can take effect late.
    while targets := _remaining(await session.routes(), staying):
        await lock.update()
        # The fullest slot goes first, so a group that cannot store rows fails before it has any.
        order = sorted(targets, key=lambda slot: -sum(map(len, states[slot].pages.values())))
        await move_one(order[0])
        await each(move_one, order[1:], _AT_ONCE if session.layout.is_ready else 16 * _AT_ONCE)
    leaving = session.layout.groups.keys() - staying

    def finish(layout: Layout) -> None:
        layout.groups = {name: layout.groups[name] for name in staying}
        layout.removed |= leaving
        layout.placement += 1
        layout.is_ready = True

    await lock.update(finish)
    if leaving:  # the operator may now switch them off
        await session.wait_for_clients()
    return len(moved)


def _remaining(routes: Sequence[Any], staying: Sequence[str]) -> dict[int, str]:
    owners = {slot: route.target if route else None for slot, route in enumerate(routes)}
    begun = {slot: one.target for slot, one in enumerate(routes) if one and not has_ended(one)}
    return begun | moves(owners, staying)


async def move(session: Session, slot: int, target: str) -> None:
    """Move a slot, after any earlier move of it, and wait until all of it has arrived."""
    require_assertions()
    (await session.current()).member(target)
    patience = Patience(session.timeout)
    before = None
    while True:
        await session.current()
        route = await session.ask_directory("begin", slot, target)
        if has_ended(route) and route.target == target:
            return
        while (run := await session.mover.fire(spec.CopyTimer(slot))).timers:
            patience = Patience(session.timeout)
        if route != before:
            patience = Patience(session.timeout)
        before = route
        await patience.pause(
            f"{run.failure or f'slot {slot} does not move'}; the command `rebalance` continues "
            "the move, and `abandon` gives up a group that is lost"
        )
