"""Making a store whole again after a group was lost, or after a database has gone back.

The proof assumes that no service loses its state, so it does not cover this. A repair changes
data only by the spec's operations, but calls them as no handler does. It reaches the state after a
finished move, and ends by checking that it has:

1. Clients stay away, and the groups are paused.
2. Each group with pages of a broken slot installs an empty page above all others, under a new
   epoch. It then serves no key of the slot, and ignores the calls of all earlier moves.
3. The group with the latest copy is the heir. It keeps its pages, and installs those that it lacks
   from the other copies. Then those are deleted.
4. The directory goes through empty moves until it has the heir's epoch.
5. All locks are resolved. They name versions, which a row that has gone back would use again.

The new epochs keep the order of the copies, and no page is deleted before the heir has it. So an
interrupted repair can begin again.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from contextlib import AsyncExitStack, aclosing
from typing import Any

from accordant_runtime.sharded import checking, health
from accordant_runtime.sharded.errors import Damaged, DataLoss, Unavailable, UsageError
from accordant_runtime.sharded.holdings import SlotState
from accordant_runtime.sharded.layout import NOWHERE, Layout
from accordant_runtime.sharded.links import log
from accordant_runtime.sharded.locking import Lock
from accordant_runtime.sharded.placement import PAGES, moves
from accordant_runtime.sharded.protocol import require_assertions, spec
from accordant_runtime.sharded.routing import Keys
from accordant_runtime.sharded.scanning import contents
from accordant_runtime.sharded.session import Session
from accordant_runtime.sharded.waiting import answered, each


async def repair(lock: Lock, lost: Collection[str], *, accept_loss: bool) -> int:
    """Give up the `lost` groups, and accept what the others have; return the repaired slots."""
    session = lock.session
    require_assertions()
    groups = await _survivors(session, lost)
    was_interrupted = session.layout.is_repairing
    damaged = [name for name in groups if session.layout.groups[name].damage]
    states = await _survey(session, groups)
    # A dump of the directory can bring back the assessment of a repair that has long ended.
    forgotten = checking.forgotten(session.layout, states)
    has_new_fault = bool(damaged or forgotten) or len(groups) < len(session.layout.groups)
    assessed = set() if has_new_fault else session.layout.assessed
    losses = list(_losses(session.layout, damaged, _broken(states, but=assessed)))
    if losses and not accept_loss:
        raise DataLoss("\n".join(losses))
    for loss in losses:
        log.warning("%s", loss)
    if not (lost or damaged or was_interrupted or _broken(states)):
        return 0

    def begin(layout: Layout) -> None:
        layout.is_repairing = True
        layout.assessed = assessed
        layout.removed.update(lost)  # `set-url` can list them again until the loss is known
        layout.groups = {name: one for name, one in layout.groups.items() if name in groups}
        for name, member in layout.groups.items():
            member.is_leaving = False  # it may have to take a slot back
            if name in damaged:
                member.damage = None
                member.seen = None
                member.generation += 1

    before = session.layout

    def undo(layout: Layout) -> None:
        layout.is_repairing = was_interrupted
        layout.groups = before.groups | layout.groups
        layout.removed -= before.groups.keys()

    def give_up(layout: Layout) -> None:
        layout.assessed.update(one.slot for one in broken)
        with_losses = [one for one in broken if one.lost_pages]
        layout.abandoned.update(lost, checking.forgotten(layout, with_losses))
        layout.removed -= layout.abandoned

    def end(layout: Layout) -> None:
        layout.is_repairing = False
        layout.assessed.clear()
        layout.placement += 1

    await lock.update(begin)
    await session.wait_for_clients()
    async with lock.paused():
        states = await checking.survey(session, groups)
        broken = _broken(states)
        later = list(_losses(before, (), _broken(states, but=assessed)))
        if later and not accept_loss:
            await lock.update(undo)
            raise DataLoss("\n".join(later))  # a lost group has come back, and has taken pages
        await lock.update(give_up)
        heirs = _heirs(states, groups)
        await each(lambda state: _settle(lock, state, heirs[state.slot]), broken, 16)
        if left := _broken(await checking.survey(session, groups)):
            slots = checking.listed([state.slot for state in left])
            raise Damaged(f"another process has changed {slots} meanwhile; run `repair` again")
        if (losses or was_interrupted) and session.layout.is_ready:
            async for _ in contents(Keys(session, lock.token)):
                pass
        await lock.update(end)
    return len(broken)


async def _survivors(session: Session, lost: Collection[str]) -> list[str]:
    """Return the groups that remain. The probes also find those that have gone back."""
    unlisted = session.layout.removed if session.layout.is_repairing else set()
    for name in set(lost) - session.layout.abandoned - unlisted:
        session.layout.member(name)
    groups = await health.status(session)
    for group in groups:
        works = group.state in ("ok", "paused")
        if group.name in lost and works:
            raise UsageError(
                f"the group {group.name} answers, so `remove {group.name}` can keep its data. To "
                "give that up, switch the group off first"
            )
        if group.name not in lost and not works and not session.layout.groups[group.name].damage:
            raise Unavailable(
                f"{group.reason}. Bring it back, or name all lost groups in one `abandon`"
            )
    survivors = [group.name for group in groups if group.name not in lost]
    if not survivors:
        raise UsageError("no group would be left; `restore` a backup into a new store")
    return survivors


async def _survey(session: Session, groups: Sequence[str]) -> list[SlotState]:
    """Survey groups whether or not they have gone back."""
    async with AsyncExitStack() as opened:
        links = {}
        for name in groups:
            member = session.layout.groups[name]
            link = session.new_link(name, member.url, member.instance)
            links[name] = await opened.enter_async_context(aclosing(link))

        async def ask(group: str, operation: str, slot: int) -> Any:
            link = links[group]
            return await answered(lambda: link.call(operation, (group, slot)), session.timeout)

        return await checking.survey(session, groups, ask)


def _broken(states: Sequence[SlotState], but: Collection[int] = ()) -> list[SlotState]:
    broken = (one for one in states if one.dissenters or not one.needed <= one.holdings.keys())
    return [one for one in broken if one.slot not in but]


def _losses(layout: Layout, damaged: Sequence[str], broken: Sequence[SlotState]) -> Iterator[str]:
    for name in damaged:
        yield f"the latest writes to the group {name} are lost: {layout.groups[name].damage}"
    slots = [state.slot for state in broken if state.lost_pages]
    if slots:
        share = sum(state.lost_pages for state in broken) / (PAGES * layout.slots)
        yield from checking.unlisted(layout, broken)
        yield (
            f"this gives up about {100 * share:.3g}% of all keys, in {checking.listed(slots)}. "
            "They become missing, unless a group has an older copy"
        )
    forks = defaultdict[tuple[str, str], list[int]](list)
    for state in broken:
        for rival in state.rivals:
            forks[state.keepers[0], rival].append(state.slot)
    for (heir, rival), own in sorted(forks.items()):
        yield (
            f"two groups serve {checking.listed(own)}. This keeps the rows of {heir}, and deletes "
            f"those of {rival} even if they are newer. To keep those instead, switch {heir} off "
            f"and run `abandon {heir}`"
        )
    if damaged or slots or forks:
        yield "transfers may have lost one side or their receipts, so the total may change"


def _heirs(states: Sequence[SlotState], groups: Sequence[str]) -> dict[int, str]:
    """Return the group with the latest copy of each slot, or else one with few slots."""
    heirs = {state.slot: state.keepers[0] for state in states if state.keepers}
    return moves({state.slot: heirs.get(state.slot) for state in states}, groups) | heirs


async def _settle(lock: Lock, state: SlotState, heir: str) -> None:
    session = lock.session
    slot = state.slot
    others = [group for group in state.keepers if group != heir]
    # A group may have begun the move after the newest one, and the directory needs an empty move.
    epoch = state.newest + len(others) + 2
    epochs = {group: epoch - rank for rank, group in enumerate([heir, *others])}
    await lock.update()
    for group, own in epochs.items():
        await session.ask(group, "install", slot, own, spec.Page(PAGES), {})
    pages = (await checking.look(session, epochs, slot)).pages
    if any(state.pages[group] - pages[group] for group in epochs):
        await lock.update(lambda layout: layout.assessed.discard(slot))
        raise Damaged(f"a page of slot {slot} has moved meanwhile; run `repair` again")
    lacking = {page for group in others for page in pages[group]} - pages[heir]
    lacking = {page for page in lacking if page.number not in state.current(heir)}
    for page in sorted({*lacking, spec.PAGE_ZERO}, reverse=True):
        keeper = next((group for group in epochs if page in pages[group]), heir)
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
