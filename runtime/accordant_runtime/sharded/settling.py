"""Giving a broken slot, or one whose move is stuck, to one group: its heir.

This changes data only by the spec's operations, but calls them as no handler does. Clients stay
away, and the groups are paused. It reaches the state after a finished move:

1. Each group with pages of the slot installs an empty page above all others, under a new epoch. It
   then serves no key of the slot, and ignores the calls of all earlier moves. So does the target of
   an unfinished move, since a late call could still install a page there.
2. The heir keeps its pages, and installs those that it lacks from the other copies. Then those are
   deleted.
3. The directory goes through empty moves until it has the heir's epoch.

The heir is the group with the latest copy, unless that cannot take the rest. Another group can be
the heir only if all its own pages are current. So the new epochs keep the order of the copies of
each page. No page is deleted before the heir has it, so an interrupted repair can begin again.
"""

from collections.abc import Collection, Mapping, Sequence
from functools import partial
from typing import Any

from accordant_runtime.sharded.errors import Damaged, TooLarge, UsageError
from accordant_runtime.sharded.holdings import SlotState, look
from accordant_runtime.sharded.layout import NOWHERE
from accordant_runtime.sharded.links import Link
from accordant_runtime.sharded.locking import Lock
from accordant_runtime.sharded.placement import PAGES
from accordant_runtime.sharded.protocol import has_ended, spec
from accordant_runtime.sharded.session import Session
from accordant_runtime.sharded.waiting import answered


async def heir_of(
    state: SlotState, links: Mapping[str, Link], seconds: float, *, is_stuck: bool
) -> str:
    """Return the heir of a slot that some group has pages of. Raises `UsageError`."""
    latest, *older = state.keepers
    current = [g for g in older if all(p.number in state.current(g) for p in state.pages[g])]
    candidates = [latest, *current, *(group for group in links if not state.pages[group])]
    if is_stuck:
        candidates.sort(key=lambda group: (group == state.route.target, group not in state.needed))
    for group in candidates:
        try:
            await answered(partial(_require_room, state, links, group, seconds), seconds)
        except TooLarge as error:
            refusal = str(error)
        else:
            return group
    raise UsageError(f"{refusal}. Delete some of these keys, or `add` a group on another database")


async def _require_room(
    state: SlotState, links: Mapping[str, Link], heir: str, seconds: float
) -> None:
    if await links[heir].limits_size():
        order = [heir, *(group for group in state.keepers if group != heir)]
        for page, keeper in _to_install(state, order, state.pages).items():
            _, rows = await links[keeper].call("scan", (keeper, state.slot, page), seconds)
            await links[heir].require_room(state.slot, rows)


def _to_install(
    state: SlotState, order: Sequence[str], pages: Mapping[str, Collection[Any]]
) -> dict[Any, str]:
    """Return the pages that the first group installs, from the highest down, with their origins.

    It always installs the lowest page, since only then does it serve the slot.
    """
    heir = order[0]
    origins = {}
    for page in sorted({page for group in order for page in pages[group]}, reverse=True):
        origin = next(g for g in order if page in pages[g] or page.number in state.current(g))
        if origin != heir and page in pages[origin]:
            origins[page] = origin
    origins.setdefault(spec.PAGE_ZERO, heir)
    return origins


async def settle(lock: Lock, state: SlotState, heir: str) -> None:
    """Give a slot to its heir."""
    session = lock.session
    slot = state.slot
    others = [group for group in state.keepers if group != heir]
    is_moving = state.route is not None and not has_ended(state.route)
    if is_moving and state.route.target in state.holdings.keys() - {heir, *others}:
        others.append(state.route.target)
    # A group may have begun the move after the newest one, and the directory needs an empty move.
    epoch = state.newest + len(others) + 2
    epochs = {group: epoch - rank for rank, group in enumerate([heir, *others])}
    await lock.update()
    for group, own in epochs.items():
        await session.ask(group, "install", slot, own, spec.Page(PAGES), {})
    pages = (await look(session, epochs, slot)).pages
    if any(state.pages[group] - pages[group] for group in epochs):
        await lock.update(lambda layout: layout.assessed.discard(slot))
        raise Damaged(f"a page of slot {slot} has moved meanwhile; run `repair` again")
    for page, keeper in _to_install(state, list(epochs), pages).items():
        _, rows = await session.ask(keeper, "scan", slot, page)
        await session.ask(heir, "install", slot, epoch, page, rows)
    for group in others:
        await _discard(session, group, slot, epochs[group], heir)
    await _reroute(session, slot, epoch, heir)


async def _discard(session: Session, group: str, slot: int, epoch: int, heir: str) -> None:
    await session.ask(group, "install", slot, epoch, spec.PAGE_ZERO, {})
    page = None
    while page != spec.PAGE_ZERO:
        page, _, _ = await session.ask(group, "freeze", slot, epoch + 1, heir)
        await session.ask(group, "drop", slot, epoch + 1, page)


async def _reroute(session: Session, slot: int, epoch: int, heir: str) -> None:
    route = await session.route(slot)
    reached = 0 if route is None else route.epoch
    for move in range(reached + 1, epoch + 1):
        await session.ask_directory("advance", slot, move - 1, spec.PAGE_ZERO)
        target = heir if move == epoch else min(NOWHERE - {route.target if route else ""})
        route = await session.ask_directory("begin", slot, target)
    await session.ask_directory("advance", slot, epoch, spec.PAGE_ZERO)
