"""`set-url`: having all clients reach a group at another URL.

It gives up data only of the group that it is given. If that has an older state at the new URL, the
store needs a repair, which concerns all groups. So while the repair would also lose data of another
group, or cannot reach one, the group only gets its URL and stays damaged. Its state is noted as
`accepted`, so the command that deals with the last fault serves it without asking again.
"""

from contextlib import aclosing, nullcontext, suppress
from dataclasses import dataclass
from pathlib import Path
from time import time

from msgspec.structs import replace

from accordant_runtime.services.identity import described
from accordant_runtime.sharded import copies, health, repairing
from accordant_runtime.sharded.errors import Damaged, StoreError, Unavailable, UsageError
from accordant_runtime.sharded.layout import Layout, Member
from accordant_runtime.sharded.locking import Lock
from accordant_runtime.sharded.membership import check_name, enrol, instance_at
from accordant_runtime.sharded.notes import Address, Notes
from accordant_runtime.sharded.plans import Approval, plan_of, require_same
from accordant_runtime.sharded.protocol import require_assertions
from accordant_runtime.sharded.repairing import Repair
from accordant_runtime.sharded.results import Plan, Progress
from accordant_runtime.sharded.urls import absolute
from accordant_runtime.sharded.waiting import answered, each


@dataclass(frozen=True, slots=True)
class _Change:
    """A group as it will be listed, the `repair` that follows, and the `plan` that says both."""

    member: Member
    repair: Repair | None
    plan: Plan


async def set_url(
    lock: Lock, name: str, url: object, approval: Approval, progress: Progress | None = None
) -> None:
    """Have all clients reach a group at another URL, or list one that the directory has lost."""
    session = lock.session
    check_name(session.layout, name)
    place = absolute(url, Path())
    await session.connect_all()  # every group gets the new URL, and any may be an original's
    if name not in session.layout.groups:
        step = f"list the group {name} at {session.urls.public(place)}"
        approval.approve(plan_of(session, "set-url", [step]))
        await _list(lock, name, place, await enrol(session, name, place, may_create=False))
        return
    was_interrupted = session.layout.is_repairing
    change = await _planned(lock, name, place, was_interrupted=was_interrupted)
    shown = change.plan
    approval.approve(shown)
    if change.repair is not None or shown.losses:
        async with repairing.closing_store(lock) if change.repair else nullcontext():
            change = await _planned(lock, name, place, was_interrupted=was_interrupted)
            require_same(shown, change.plan)
    await _list(lock, name, place, change.member)
    if change.repair is not None:
        await repairing.carry_out(lock, change.repair, progress)


async def _planned(lock: Lock, name: str, url: str, *, was_interrupted: bool) -> _Change:
    session = lock.session
    damage = await _compare(lock, name, url)
    old = session.layout.groups[name]
    member = replace(
        old,
        url=session.urls.public(url),
        url_since=max(time(), old.url_since + 0.001),
        damage=damage,
        generation=old.generation if old.damage is None else old.generation + 1,
        accepted=None,
    )
    steps = [f"have all clients reach the group {name} at {member.url}"]
    others = {other: one for other, one in session.layout.groups.items() if other != name}
    if damage is None and not any(one.accepted for one in others.values()):
        return _Change(member, None, plan_of(session, "set-url", steps))
    require_assertions()
    given = replace(member, url=url)  # with its password, which is not remembered before approval
    with suppress(Unavailable):
        members = await repairing.survivors(session, (), but=[name]) | {name: given}
        repair = await repairing.assess(session, members, (), {}, was_interrupted=was_interrupted)
        if all(loss.kind == "total" or loss.groups == (name,) for loss in repair.losses):
            plan = plan_of(session, "set-url", steps + repair.steps, repair.losses, repair.basis)
            return _Change(member, repair, plan)
    if damage is None:
        return _Change(member, None, plan_of(session, "set-url", steps))
    member.accepted = await repairing.state_of(session, name, given)
    loss, basis = repairing.lost_writes(name, member, member.accepted)
    steps.append(f"serve {name} only once the store's other faults are mended; `check` lists them")
    return _Change(
        member, None, plan_of(session, "set-url", steps, [loss, repairing.TOTAL], [basis])
    )


async def _compare(lock: Lock, name: str, url: str) -> str | None:
    """Refuse a URL unless it leads to a group's only writable state; return what that lacks."""
    session = lock.session
    await health.probe(session, name)
    member = session.layout.groups[name]  # with any marks that the probe has found
    async with aclosing(session.new_link(name, url, member.instance, member.seen)) as link:
        instance = await instance_at(session, link)
        if instance is None or member.instance not in (None, instance):
            raise UsageError(f"{link.shown} leads to {described(instance)}, not to {link.title}")
        try:
            await answered(link.open, session.timeout)
        except Damaged as error:
            if link.went_back is None:
                raise UsageError(str(error)) from None
        return link.went_back


async def _list(lock: Lock, name: str, url: str, member: Member) -> None:
    session = lock.session
    session.urls.remember(name, url)

    def change(layout: Layout) -> None:
        layout.groups[name] = member
        layout.removed.discard(name)

    def note(notes: Notes) -> None:
        notes.addresses[name] = Address(member.url, member.url_since)

    async def tell(group: str) -> None:
        with suppress(StoreError):  # it may be down too, and wait for its own new URL
            await session.annotate(group, note)

    # Clients would refuse the new place if the records still had the old one.
    await lock.update()
    await copies.note_move(session, name, url, member.instance)
    await lock.update(change)
    await each(tell, session.layout.groups.keys() - {name})
    await session.wait_for_clients()
