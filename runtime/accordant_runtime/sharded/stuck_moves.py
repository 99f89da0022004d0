"""Finding the moves that cannot go on.

A move that was merely interrupted is not stuck, since any client that needs it continues it.
"""

from collections.abc import Collection

from accordant_runtime.sharded.errors import TooLarge
from accordant_runtime.sharded.holdings import look
from accordant_runtime.sharded.protocol import has_ended, spec
from accordant_runtime.sharded.session import Session
from accordant_runtime.sharded.waiting import answered, each


async def stuck_moves(session: Session, groups: Collection[str]) -> dict[int, str]:
    """Return why each slot is stuck, among those that are moving between some working groups."""
    slots = sorted(await session.ask_directory("unfinished"))
    reasons = await each(lambda slot: _obstacle(session, groups, slot), slots)
    return {slot: reason for slot, reason in zip(slots, reasons, strict=True) if reason}


async def _obstacle(session: Session, groups: Collection[str], slot: int) -> str | None:
    state = await look(session, groups, slot)
    route = state.route
    if has_ended(route) or state.dissenters or not state.needed <= {*groups}:
        return None
    if route.target in session.full:
        return f"the disk of the group {route.target} is full"
    try:
        await answered(
            lambda: session.require_room(route.source, route.target, slot), session.timeout
        )
    except TooLarge as error:
        return str(error)
    if state.holdings[route.source].limit in (None, route.boundary) or not __debug__:
        return None
    # No group serves one page. Only an attempt shows other obstacles, such as a full disk.
    for _ in range(2):  # an idle connection may have broken
        failure = (await session.mover.fire(spec.CopyTimer(slot))).failure
        if failure is None:
            return None
    return str(failure)
