"""Moving slots until the groups that stay have equal shares.

A page moves in one call, which may be too large for its target. That is tested before a slot begins
to move, and again before each page does. The slot then stays, or goes elsewhere. If a page outgrows
the limit after the first test, a repair calls the move off.
"""

from collections.abc import Collection, Sequence
from functools import partial
from typing import Any, Final

from accordant_runtime.services.copies.connections import in_thread
from accordant_runtime.sharded import reserves
from accordant_runtime.sharded.checking import require_agreement
from accordant_runtime.sharded.errors import TooLarge, UsageError
from accordant_runtime.sharded.layout import Layout
from accordant_runtime.sharded.links import log
from accordant_runtime.sharded.locking import Lock
from accordant_runtime.sharded.placement import moves
from accordant_runtime.sharded.plans import Approval
from accordant_runtime.sharded.protocol import has_ended, require_assertions, spec
from accordant_runtime.sharded.repairing import repair
from accordant_runtime.sharded.results import Progress
from accordant_runtime.sharded.session import Session
from accordant_runtime.sharded.waiting import Patience, answered, each

_AT_ONCE: Final = 4
"""How many slots move at a time. More would make each page, and so its writers, wait longer."""


async def rebalance(lock: Lock, progress: Progress | None = None) -> int:
    """Finish all moves, and forget the groups that leave; return how many slots have moved."""
    session = lock.session
    staying = session.layout.staying
    if not staying:
        raise UsageError("the store has no group; add one")
    states = await require_agreement(session)
    leaving = session.layout.groups.keys() - staying
    moved: set[int] = set()
    barred: dict[tuple[int, str | None], str] = {}

    async def move_one(slot: int) -> None:
        try:
            await move(session, slot, targets[slot])
        except TooLarge as error:
            barred[slot, error.group] = str(error)
            return
        moved.add(slot)
        if progress is not None:
            progress(len(moved), len(moved | targets.keys()))

    # The directory is read again, since a call of a mover that has crashed can take effect late.
    while targets := _remaining(routes := await session.routes(), staying, barred):
        await lock.update()
        # The fullest slot goes first, so a group that cannot store rows fails before it has any.
        order = sorted(targets, key=lambda slot: -sum(map(len, states[slot].pages.values())))
        for target in {targets[slot] for slot in order if any(states[slot].pages.values())}:
            await in_thread(partial(reserves.create, session, target))
        await move_one(order[0])
        await each(move_one, order[1:], _AT_ONCE if session.layout.is_ready else 16 * _AT_ONCE)
        if barred and await session.ask_directory("unfinished"):
            await _call_off(lock, leaving)
    for group in session.layout.groups:
        await in_thread(partial(reserves.release, session, group))
    if left := [why for (slot, _), why in barred.items() if routes[slot].target in leaving]:
        advice = "Delete some of these keys or add a group on PostgreSQL or SQLite, and try again"
        raise UsageError("\n".join([*left, advice]))
    for reason in barred.values():
        log.warning("%s; so that group does not get the slot", reason)

    def finish(layout: Layout) -> None:
        layout.groups = {name: layout.groups[name] for name in staying}
        layout.removed |= leaving
        layout.placement += 1
        layout.is_ready = True

    await lock.update(finish)
    if leaving:  # the operator may now switch them off
        await session.wait_for_clients()
    return len(moved)


async def _call_off(lock: Lock, leaving: Collection[str]) -> None:
    def leave_again(layout: Layout) -> None:
        for name in leaving:
            layout.groups[name].is_leaving = True

    await repair(lock, (), Approval())
    await lock.update(leave_again)


def _remaining(
    routes: Sequence[Any], staying: Sequence[str], barred: Collection[tuple[int, str | None]]
) -> dict[int, str]:
    owners = {slot: route.target if route else None for slot, route in enumerate(routes)}
    begun = {slot: one.target for slot, one in enumerate(routes) if one and not has_ended(one)}
    return begun | moves(owners, staying, barred)


async def move(session: Session, slot: int, target: str) -> None:
    """Move a slot, after any earlier move of it, and wait until all of it has arrived.

    Raises `TooLarge` if a page does not fit into its target.
    """
    require_assertions()
    (await session.current()).member(target)
    if has_ended(last := await session.route(slot)):
        await session.require_visible_standbys(target)
        await answered(lambda: session.require_room(last.target, target, slot), session.timeout)
    patience = Patience(session.timeout)
    before = None
    while True:
        await session.current()
        route = await session.ask_directory("begin", slot, target)
        if has_ended(route) and route.target == target:
            return
        while (run := await session.mover.fire(spec.CopyTimer(slot))).timers:
            patience = Patience(session.timeout)
        if isinstance(run.failure, TooLarge):
            raise run.failure
        if route != before:
            patience = Patience(session.timeout)
        before = route
        await patience.pause(
            f"{run.failure or f'slot {slot} does not move'}; the command `rebalance` continues "
            "the move, `repair` calls it off if it is stuck, and `abandon` gives up a lost group"
        )
