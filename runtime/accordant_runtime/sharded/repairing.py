"""Making a store whole again after a group was lost, a database has gone back, or a move is stuck.

The proof assumes that no service loses its state, and never calls off a move, so it does not cover
this. A repair has these phases:

1. It assesses the store, and has its plan approved (plans.py).
2. Clients stay away, and it assesses the store again. Up to here, it can leave without a trace.
3. It accepts the losses, pauses the groups, and settles each slot of the plan (settling.py).
4. It checks that all groups agree with the directory.
5. All locks are resolved. They name versions, which a row that has gone back would use again.
"""

from collections import defaultdict
from collections.abc import AsyncIterator, Collection, Iterator, Mapping, Sequence
from contextlib import AsyncExitStack, aclosing, asynccontextmanager, suppress
from dataclasses import dataclass
from typing import Any, Final

from msgspec.structs import replace

from accordant_runtime.sharded import checking, health
from accordant_runtime.sharded.errors import Damaged, StoreError, Unavailable, UsageError
from accordant_runtime.sharded.holdings import SlotState
from accordant_runtime.sharded.layout import NOWHERE, Layout, Member
from accordant_runtime.sharded.links import Link
from accordant_runtime.sharded.locking import Lock
from accordant_runtime.sharded.marks import merged
from accordant_runtime.sharded.placement import PAGES, moves
from accordant_runtime.sharded.plans import Approval, plan_of, require_same
from accordant_runtime.sharded.protocol import has_ended, require_assertions
from accordant_runtime.sharded.results import Loss, Plan, Progress
from accordant_runtime.sharded.routing import Keys
from accordant_runtime.sharded.scanning import contents
from accordant_runtime.sharded.session import Session
from accordant_runtime.sharded.settling import heir_of, settle
from accordant_runtime.sharded.stuck_moves import stuck_moves
from accordant_runtime.sharded.waiting import answered, each

TOTAL: Final = Loss(
    "total", "transfers may have lost one side or their receipts, so the total may change"
)


@dataclass(frozen=True, slots=True)
class Repair:
    """All that a repair does, with the `steps`, `losses` and `basis` of its plan.

    It gives up the `abandoned` groups, and accepts the state of the `damaged` ones. The `broken`
    slots, with those whose move is stuck, go to their `heirs`. An interrupted repair has already
    had the loss in the `assessed` slots approved.
    """

    abandoned: set[str]
    damaged: list[str]
    broken: list[SlotState]
    heirs: Mapping[int, str]
    assessed: set[int]
    resolves_locks: bool
    steps: list[str]
    losses: list[Loss]
    basis: list[object]


async def repair(
    lock: Lock, lost: Collection[str], approval: Approval, progress: Progress | None = None
) -> int:
    """Give up the `lost` groups, and accept what the others have; return the repaired slots."""
    session = lock.session
    require_assertions()
    was_interrupted = session.layout.is_repairing
    members = await survivors(session, lost)
    stuck = await stuck_moves(session, [name for name, one in members.items() if not one.damage])

    async def planned(members: Mapping[str, Member]) -> tuple[Repair, Plan]:
        found = await assess(session, members, lost, stuck, was_interrupted=was_interrupted)
        command = "abandon" if lost else "repair"
        return found, plan_of(session, command, found.steps, found.losses, found.basis)

    found, shown = await planned(members)
    approval.approve(shown)
    if not (lost or found.damaged or found.broken or was_interrupted):
        return 0
    async with closing_store(lock, lost):
        found, plan = await planned(await survivors(session, lost))
        require_same(shown, plan)
    await carry_out(lock, found, progress)
    return len(found.broken)


@asynccontextmanager
async def closing_store(lock: Lock, lost: Collection[str] = ()) -> AsyncIterator[None]:
    """Keep clients away until a repair ends, but let them in again if the block raises."""
    before = lock.session.layout

    def close(layout: Layout) -> None:
        layout.is_repairing = True
        layout.removed.update(lost)  # `set-url` can list them again until they are abandoned
        layout.groups = {name: one for name, one in layout.groups.items() if name not in lost}

    def reopen(layout: Layout) -> None:
        layout.is_repairing = before.is_repairing
        layout.groups = before.groups | layout.groups
        layout.removed -= before.groups.keys()

    try:
        await lock.update(close)
        await lock.session.wait_for_clients()
        await lock.session.reconnect()
        yield
    except BaseException:
        with suppress(StoreError):
            await lock.update(reopen)
        raise


async def carry_out(lock: Lock, repair: Repair, progress: Progress | None = None) -> None:
    """Carry out a repair that was assessed in `closing_store`, and let clients in."""
    session = lock.session

    def accept(layout: Layout) -> None:
        layout.assessed = repair.assessed | {state.slot for state in repair.broken}
        layout.abandoned |= repair.abandoned
        layout.removed -= layout.abandoned
        for name, member in layout.groups.items():
            member.is_leaving = False  # it may have to take a slot back
            if name in repair.damaged:
                member.damage = None
                member.accepted = None
                member.seen = None
                member.generation += 1

    def end(layout: Layout) -> None:
        layout.is_repairing = False
        layout.assessed.clear()
        layout.placement += 1

    async def settle_one(state: SlotState) -> None:
        await settle(lock, state, repair.heirs[state.slot])

    await lock.update(accept)
    async with lock.paused():
        await each(settle_one, repair.broken, 16, progress)
        if left := _broken(await checking.survey(session, list(session.layout.groups))):
            slots = checking.listed([state.slot for state in left])
            raise Damaged(f"another process has changed {slots} meanwhile; run `repair` again")
        if repair.resolves_locks and session.layout.is_ready:
            async for _ in contents(Keys(session, lock.token), progress=progress):
                pass
        await lock.update(end)


async def survivors(
    session: Session, lost: Collection[str], but: Collection[str] = ()
) -> dict[str, Member]:
    """Return the groups that remain. Probes of all `but` some find those that have gone back."""
    unlisted = session.layout.removed if session.layout.is_repairing else set()
    for name in set(lost) - session.layout.abandoned - unlisted:
        session.layout.member(name)
    groups = await health.status(session, but)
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
    members = {name: one for name, one in session.layout.groups.items() if name not in lost}
    if not members:
        raise UsageError("no group would be left; `restore` a backup into a new store")
    return members


async def state_of(session: Session, name: str, member: Member) -> str:
    """Return a mark that differs between any two states of a group, also if it has gone back."""
    async with aclosing(session.new_link(name, member.url, member.instance)) as link:
        await answered(lambda: link.call("recall", (name,)), session.timeout)
        return str(link.seen)


def lost_writes(name: str, member: Member, state: str) -> tuple[Loss, object]:
    """Return the loss in accepting the state of a damaged group, with its basis."""
    text = (
        f"the latest writes to the group {name} are lost, since it has an older state: "
        f"{member.damage}. If you have its later state, give that to `set-url {name}` instead"
    )
    return Loss("writes", text, (name,)), [state, merged(member.seen, member.seen)]


async def assess(
    session: Session,
    members: Mapping[str, Member],
    lost: Collection[str],
    stuck: Mapping[int, str],
    *,
    was_interrupted: bool,
) -> Repair:
    """Return the repair that leaves these `members`. It changes nothing."""
    newly_lost = set(lost) - session.layout.abandoned
    known = session.layout.abandoned | newly_lost
    layout = replace(session.layout, groups=dict(members), abandoned=known)
    damaged = sorted(name for name, member in members.items() if member.damage)
    async with AsyncExitStack() as opened:
        links = {}
        for name, member in sorted(members.items()):
            link = session.new_link(name, member.url, member.instance)
            links[name] = await opened.enter_async_context(aclosing(link))
        states = await _survey(session, links)
        stuck = {slot: why for slot, why in stuck.items() if not has_ended(states[slot].route)}
        broken = _broken(states, also=stuck)
        heirs = await _heirs(session, links, states, broken, stuck)
    # A dump of the directory can bring back the assessment of a repair that has long ended.
    has_new_fault = bool(damaged or newly_lost or checking.forgotten(layout, states))
    assessed = set() if has_new_fault else layout.assessed
    unassessed = [state for state in broken if state.slot not in assessed]
    losses = []
    basis: list[object] = [[(state.slot, state.lost_pages) for state in unassessed]]
    for name in damaged:
        state = await state_of(session, name, members[name])
        if state != members[name].accepted:
            loss, its_basis = lost_writes(name, members[name], state)
            losses.append(loss)
            basis.append(its_basis)
    losses += [*_lost_slots(layout, unassessed), *_rivals(unassessed)]
    if losses:
        losses.append(TOTAL)
    abandoned = {*lost, *checking.forgotten(layout, [one for one in broken if one.lost_pages])}
    steps = [f"give up the group {name} for good" for name in sorted(abandoned)]
    steps += [f"serve the older state of the group {name}" for name in damaged]
    steps += [f"call off the stuck move of slot {slot}" for slot in stuck]
    if broken:
        slots = checking.listed([state.slot for state in broken])
        steps.append(f"assign {slots} again, with the latest copy of each page")
    if was_interrupted:
        steps.append("finish the repair that was interrupted")
    if steps:
        leaving = sorted(members.keys() - layout.staying)
        steps += [f"cancel the removal of the group {name}" for name in leaving]
    if layout.is_restoring:
        steps.append("leave the interrupted restore to `restore FILE` or `restore --abort`")
    resolves_locks = bool(losses or damaged or was_interrupted)
    return Repair(abandoned, damaged, broken, heirs, assessed, resolves_locks, steps, losses, basis)


async def _survey(session: Session, links: Mapping[str, Link]) -> list[SlotState]:
    """Survey groups whether or not they have gone back."""

    async def ask(group: str, operation: str, slot: int) -> Any:
        link = links[group]
        return await answered(lambda: link.call(operation, (group, slot)), session.timeout)

    return await checking.survey(session, links, ask)


def _broken(states: Sequence[SlotState], also: Collection[int] = ()) -> list[SlotState]:
    return [
        one
        for one in states
        if one.dissenters or not one.needed <= one.holdings.keys() or one.slot in also
    ]


async def _heirs(
    session: Session,
    links: Mapping[str, Link],
    states: Sequence[SlotState],
    broken: Sequence[SlotState],
    stuck: Collection[int],
) -> dict[int, str]:
    """Return the heir of each slot. One that no group has pages of goes to a group with few."""
    heirs = {state.slot: state.keepers[0] for state in states if state.keepers}
    for state in broken:
        if state.keepers:
            is_stuck = state.slot in stuck
            heirs[state.slot] = await heir_of(state, links, session.timeout, is_stuck=is_stuck)
    return moves({state.slot: heirs.get(state.slot) for state in states}, list(links)) | heirs


def _lost_slots(layout: Layout, broken: Sequence[SlotState]) -> Iterator[Loss]:
    intact = {name for name, member in layout.groups.items() if not member.damage}
    by_groups = defaultdict[tuple[str, ...], list[SlotState]](list)
    for state in broken:
        if state.lost_pages:
            owners = state.latest - NOWHERE
            by_groups[tuple(sorted(owners - intact or owners))].append(state)
    for groups, states in sorted(by_groups.items(), key=lambda item: item[0]):
        slots = tuple(state.slot for state in states)
        share = sum(state.lost_pages for state in states) / (PAGES * layout.slots)
        whose = f" of the group {' or '.join(groups)}" if groups else ""
        text = (
            f"this gives up about {100 * share:.3g}% of all keys, in {checking.listed(slots)}"
            f"{whose}. They become missing, unless a group has an older copy"
        )
        text += "".join(f". But {advice}" for advice in checking.unlisted(layout, states))
        yield Loss("slots", text, groups, slots)


def _rivals(broken: Sequence[SlotState]) -> Iterator[Loss]:
    forks = defaultdict[tuple[str, str], list[int]](list)
    for state in broken:
        for rival in state.rivals:
            forks[state.keepers[0], rival].append(state.slot)
    for (heir, rival), slots in sorted(forks.items()):
        text = (
            f"two groups serve {checking.listed(slots)}. This keeps the rows of {heir}, and "
            f"deletes those of {rival} even if they are newer. To keep those instead, switch "
            f"{heir} off and run `abandon {heir}`"
        )
        yield Loss("rivals", text, (rival,), tuple(slots))
