"""Comparing the groups with the directory."""

import re
from collections import defaultdict
from collections.abc import Awaitable, Callable, Collection, Iterator, Sequence
from typing import Any, Final

from accordant_runtime.services.copies.options import FLAG
from accordant_runtime.services.copies.records import Entry
from accordant_runtime.sharded import health, reserves
from accordant_runtime.sharded.errors import Damaged, Unavailable
from accordant_runtime.sharded.holdings import SlotState, look
from accordant_runtime.sharded.layout import NOWHERE, Layout, interrupted
from accordant_runtime.sharded.results import Progress
from accordant_runtime.sharded.session import Session
from accordant_runtime.sharded.stuck_moves import stuck_moves
from accordant_runtime.sharded.waiting import each

_SHOWN: Final = 8
_NO_LOGIN: Final = re.compile("no password supplied|password authentication failed")


async def survey(
    session: Session,
    groups: Collection[str],
    ask: Callable[..., Awaitable[Any]] | None = None,
    progress: Progress | None = None,
) -> list[SlotState]:
    """Return the state of each slot in some groups. `ask` stands in for `Session.ask`."""

    async def stable(slot: int) -> SlotState:
        # A move may be under way. No state recurs, so two equal readings show one moment.
        before = None
        state = await look(session, groups, slot, ask)
        while state.dissenters and state != before:
            before = state
            state = await look(session, groups, slot, ask)
        return state

    return await each(stable, range(session.layout.slots), progress=progress)


async def check(session: Session, progress: Progress | None = None) -> list[str]:
    """Return all problems of a store, each with advice."""
    await session.reconnect()
    groups = await health.status(session)
    usable = [group.name for group in groups if group.state in ("ok", "paused")]
    problems = []
    for group in groups:
        if group.name not in usable and (advice := left_behind(session, group.name)):
            problems.append(advice)
        elif _NO_LOGIN.search(group.reason):
            problems.append(
                f"{group.reason}. The directory stores no passwords; give this group's in "
                "~/.pgpass, in PGPASSWORD, or in its URL in the folder's layout.json"
            )
        elif group.state == "damaged":
            problems.append(group.reason)
        elif group.name not in usable and reserves.is_full(group.reason):
            problems.append(
                f"{group.reason}. Make room; `repair` calls off a move that has filled it"
            )
        elif group.name not in usable:
            problems.append(
                f"{group.reason}. Bring it back, or give its new URL to `set-url`. If it is lost "
                f"for good, run `abandon {group.name}`"
            )
    states = await survey(session, usable, progress=progress)
    layout = await session.read()
    if command := layout.interrupted:
        problems.append(interrupted(command))
    if not (layout.is_locked or layout.is_repairing):
        for slot, reason in (await stuck_moves(session, usable)).items():
            problems.append(f"the move of slot {slot} is stuck: {reason}. `repair` calls it off")
    for state in states:
        if awaited := state.awaited:
            problems.append(f"the move of slot {state.slot} is stuck until {awaited} is back")
    return [*problems, *contradictions(layout, states)]


def left_behind(session: Session, group: str) -> str | None:
    """Return advice if a group was in the directory's database, and its URL has not followed."""
    directory = session.partners.partners.member("Directory")
    if directory is None or session.layout.groups[group].url == session.urls.shown:
        return None
    entries = directory.view.record.entries
    old, own = (entries.get(label, Entry()).original for label in ("Directory", f"Store.{group}"))
    now = directory.sighting.incarnation
    if old is None or own is None or not own.incarnation == old.incarnation != now:
        return None
    return (
        f"the group {group} was in the directory's database, which has moved. Run `set-url {group} "
        f"{session.urls.shown}`, and then `confirm`. Add {FLAG} if the old server cannot be "
        "checked"
    )


async def require_agreement(session: Session) -> list[SlotState]:
    """Return the state of each slot. Raises `Damaged` if a group contradicts the directory."""
    if session.layout.is_repairing:
        raise Damaged(interrupted("repair"))
    try:
        states = await survey(session, list(session.layout.groups))
    except Unavailable as error:
        raise Unavailable(f"{error}. Bring it back; `abandon` gives up a lost group") from None
    if problems := list(contradictions(session.layout, states)):
        raise Damaged("\n".join(problems))
    return states


def contradictions(layout: Layout, states: Sequence[SlotState]) -> Iterator[str]:
    """Yield what no run of the protocol can lead to."""
    yield from unlisted(layout, states)
    disputed = defaultdict[tuple[str, bool], list[int]](list)
    for state in states:
        for group in state.dissenters:
            own = state.holdings[group]
            known = own.epoch if own.limit is None else own.epoch + 1
            disputed[group, state.route is None or known > state.route.epoch].append(state.slot)
    for (group, is_ahead), slots in sorted(disputed.items()):
        older = "the directory" if is_ahead else "one of them, or the other end of a move,"
        yield (
            f"the group {group} and the directory disagree about {listed(slots)}, so {older} has "
            "gone back to an older state. Bring the later state back. Or give any group that "
            "`status` lacks to `set-url`, and run `repair`, which first says whether data is lost"
        )


def forgotten(layout: Layout, states: Sequence[SlotState]) -> dict[str, list[int]]:
    """Return the groups that the directory does not know, with the slots that they have got."""
    known = {*layout.groups, *layout.abandoned, *NOWHERE}
    slots = defaultdict[str, list[int]](list)
    for state in states:
        heirs = {one.heir for one in state.holdings.values() if one.epoch == state.newest}
        for group in (heirs | state.needed) - known - {None}:
            slots[group].append(state.slot)
    return slots


def unlisted(layout: Layout, states: Sequence[SlotState]) -> Iterator[str]:
    """Yield the advice for each `forgotten` group."""
    for group, own in sorted(forgotten(layout, states).items()):
        yield (
            f"the group {group} has got {listed(own)}, but the directory does not list it. Run "
            f"`set-url {group} URL`, and then `repair`"
        )


def listed(slots: Sequence[int]) -> str:
    """Return some slots in words."""
    if len(slots) == 1:
        return f"slot {slots[0]}"
    more = ", …" if len(slots) > _SHOWN else ""
    return f"{len(slots)} slots ({', '.join(map(str, slots[:_SHOWN]))}{more})"
