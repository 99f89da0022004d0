"""Restoring a backup into a store that is in use, and calling that off.

Both change values only by the spec's `swap`, while all groups are paused and clients stay away.
Before a restore changes a name, it keeps the earlier content in the store (replaced.py). It has
finished once the layout or any group's notes say so, and only then deletes what it has kept.

Each run, also one that calls off, first takes a new number. So a run that has stalled can neither
end the restore nor write, since its pause is gone too. All runs until the end share one `Undo`.
An earlier version keeps nothing, and takes a number that no `Undo` has, which shows that.
"""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from hashlib import sha256
from typing import Any, Final
from uuid import uuid4

from accordant_runtime.sharded import values
from accordant_runtime.sharded.backup import replaced
from accordant_runtime.sharded.checking import require_agreement
from accordant_runtime.sharded.errors import StoreError, Unavailable
from accordant_runtime.sharded.layout import Layout, Lease, Undo
from accordant_runtime.sharded.links import log
from accordant_runtime.sharded.locking import Lock
from accordant_runtime.sharded.notes import Notes, notes_in
from accordant_runtime.sharded.plans import Approval, plan_of
from accordant_runtime.sharded.protocol import spec
from accordant_runtime.sharded.results import Loss, Plan, Progress
from accordant_runtime.sharded.routing import Keys
from accordant_runtime.sharded.scanning import all_rows
from accordant_runtime.sharded.session import Session
from accordant_runtime.sharded.waiting import answered, each

_MISSING: Final = spec.Missing()
_SHOWN: Final = 5


@dataclass(slots=True)
class _Found:
    """What a store holds: the `present` contents, and those that its unfinished restore has `kept`.

    `rows` are all rows with kept contents, also those of restores that have finished.
    """

    present: dict[str, Any] = field(default_factory=dict)
    kept: dict[str, Any] = field(default_factory=dict)
    rows: list[str] = field(default_factory=list)

    @property
    def original(self) -> dict[str, Any]:
        """What clients have last been served."""
        return {name: one for name, one in (self.present | self.kept).items() if one != _MISSING}


async def restore(
    lock: Lock, wanted: Mapping[str, Any], approval: Approval, progress: Progress | None = None
) -> None:
    """Make the store hold exactly the `wanted` contents."""
    session = lock.session
    run = await _Run.prepared(lock, progress)
    # A refusal need not stop the writes, and a copy must not stop those of its original.
    if not approval.may_accept_loss or session.doubts():
        approval.check(await _plan(session, (await run.read(wanted)).original, wanted))
    async with lock.paused():
        found = await run.read(wanted)
        approval.approve(await _plan(session, found.original, wanted))
        changes = _changes(found.present, wanted)
        lacking = {name: found.present.get(name, _MISSING) for name in changes.keys() - found.kept}
        rows = dict(replaced.packed(run.id, lacking, session.layout.slots))
        await run.begin()
        await run.write(rows)
        await run.write(changes)
        await run.end()
    await _delete(lock, [*found.rows, *rows])


async def abort(session: Session, approval: Approval, progress: Progress | None = None) -> bool:
    """Serve what the store held before its unfinished restore; return False if it has none."""
    lock = Lock(session, "restore --abort", stops="restore")
    layout = await session.read()
    if layout.is_locked and layout.lease is not None and layout.lease.purpose == "restore":
        # Taking the lock already stops that restore, so any refusal has to come first.
        await session.reconnect()
        approval.check(_abort_plan(session, await _Run.prepared(lock, None), layout.lease))
    async with lock.held():
        run = await _Run.prepared(lock, progress)
        plan = _abort_plan(session, run, lock.stopped)
        approval.approve(plan)
        if run.is_unfinished:
            async with lock.paused():
                await run.begin()
                found = await run.read({})
                await run.write(_changes(found.present, found.original))
                await run.end()
            await _delete(lock, found.rows)
        elif session.layout.undo is not None:
            await _delete(lock, (await run.read({})).rows)
    return bool(plan.steps)


def _abort_plan(session: Session, run: _Run, running: Lease | None) -> Plan:
    layout = session.layout
    steps = []
    losses = []
    if run.is_unfinished:
        steps.append("call off the restore, and serve what the store held before it")
    elif running is not None and running.restores == layout.restores:
        steps.append("stop the restore, which has changed nothing yet")
    if not run.is_undoable:
        text = (
            "an earlier version has run this restore, and has kept nothing. The keys that it has "
            "already written stay as in the backup, so the total may be wrong"
        )
        losses.append(Loss("contents", text, tuple(sorted(layout.groups))))
    return plan_of(session, "restore --abort", steps, losses, [layout.restores])


def _changes(old: Mapping[str, Any], new: Mapping[str, Any]) -> dict[str, Any]:
    return {
        name: new.get(name, _MISSING)
        for name in sorted(old.keys() | new.keys())
        if old.get(name) != new.get(name)
    }


async def _plan(session: Session, held: Mapping[str, Any], wanted: Mapping[str, Any]) -> Plan:
    changes = _changes(held, wanted)
    digest = sha256()
    for name, content in changes.items():
        digest.update(ascii((name, held.get(name), content)).encode())
    receipts = sum(map(values.is_receipt, wanted))
    steps = [f"hold exactly the backup's keys: {len(wanted) - receipts}, receipts: {receipts}"]
    losses = [await _loss(session, held, changes)] if held else []
    return plan_of(session, "restore", steps, losses, [digest.hexdigest()])


async def _loss(session: Session, held: Mapping[str, Any], changes: Mapping[str, Any]) -> Loss:
    keys = tuple(name for name in changes if not values.is_receipt(name))
    counts = Counter[str]()
    for name, content in changes.items():
        if values.is_receipt(name):
            counts["receipts"] += name in held
        elif name in held:
            counts["deleted" if content == _MISSING else "replaced"] += 1
        else:
            counts["added"] += 1
    text = (
        "the store is not empty, and a restore replaces all that it holds. Keys that get another "
        f"value: {counts['replaced']}, are deleted: {counts['deleted']}, are added: "
        f"{counts['added']}. Receipts that are lost: {counts['receipts']}"
    )
    if examples := [f"{name!r:.60}" for name in keys if name in held][:_SHOWN]:
        text += f". Among the keys: {', '.join(examples)}"
    slots = sorted({values.key_of(name, session.layout.slots).slot for name in changes})
    groups = sorted({route.target for route in await each(session.route, slots)})
    return Loss("contents", text, tuple(groups), tuple(slots), keys)


class _Run:
    """One run of a restore or of its abort. `id` is that of the `Undo`."""

    def __init__(self, lock: Lock, undo: Undo | None, progress: Progress | None) -> None:
        layout = lock.session.layout
        self._lock = lock
        self._session = lock.session
        self._keys = Keys(lock.session, lock.token)
        self._progress = progress
        self._number = layout.restores + 1
        self.is_unfinished = layout.is_restoring
        self.is_undoable = not layout.is_restoring or (undo is not None and undo.is_whole)
        self.id = uuid4().hex if undo is None else undo.id

    @classmethod
    async def prepared(cls, lock: Lock, progress: Progress | None) -> _Run:
        """Return the next run, once the directory has all that the groups know of earlier ones."""
        session = lock.session
        await require_agreement(session)

        async def noted(group: str) -> Undo | None:
            return notes_in(await session.ask(group, "recall"), group).undo

        # An earlier version drops the field from any document that it changes.
        copies = await each(noted, session.layout.groups)
        layout = await session.read()
        current = [one for one in (layout.undo, *copies) if one and one.run == layout.restores]
        return cls(lock, current[0] if current and layout.is_restoring else None, progress)

    async def read(self, wanted: Mapping[str, Any]) -> _Found:
        """Read the whole store. What is already as `wanted` takes no further memory."""
        found = _Found()
        async for name, content in all_rows(self._keys, progress=self._progress):
            if not replaced.is_row(name):
                found.present[name] = wanted[name] if wanted.get(name) == content else content
                continue
            found.rows.append(name)
            if replaced.is_row(name, self.id):
                found.kept |= replaced.unpacked(content)
        return found

    async def begin(self) -> None:
        """Take the next number, and keep clients away."""
        expected = (self._number - 1, self.is_unfinished), (self._number, True)

        def change(layout: Layout) -> None:
            if (layout.restores, layout.is_restoring) not in expected:
                raise Unavailable("another `restore` has finished meanwhile, so nothing was done")
            self._note(layout, is_restoring=True)

        await self._lock.update(change)
        await self._tell_groups(is_restoring=True)
        await self._session.wait_for_clients()

    async def write(self, contents: Mapping[str, Any]) -> None:
        """Store some contents."""

        async def store(name: str) -> None:
            # A late copy of this call writes the same, or finds the pause ended.
            await self._keys.swap(name, None, contents[name], may_repeat=True)

        await each(store, contents, 128, self._progress)

    async def end(self) -> None:
        """Let clients in."""
        await self._lock.update()
        await self._tell_groups(is_restoring=False)
        await self._lock.update(lambda layout: self._note(layout, is_restoring=False))

    def _note(self, document: Layout | Notes, *, is_restoring: bool) -> None:
        if document.restores <= self._number:  # or else this run has stalled, and another has begun
            document.restores = self._number
            document.is_restoring = is_restoring
            document.undo = Undo(self.id, self._number, self.is_undoable)

    async def _tell_groups(self, *, is_restoring: bool) -> None:
        session = self._session

        def change(notes: Notes) -> None:
            self._note(notes, is_restoring=is_restoring)

        async def tell(group: str) -> None:
            await answered(lambda: session.annotate(group, change), session.timeout)

        await each(tell, session.layout.groups)


async def _delete(lock: Lock, rows: list[str]) -> None:
    """Delete rows with kept contents. Clients are served meanwhile, and see none of them."""
    keys = Keys(lock.session)

    def forget(layout: Layout) -> None:
        layout.undo = None

    try:
        await each(lambda name: keys.swap(name, None, _MISSING, may_repeat=True), rows)
        await lock.update(forget)
    except BaseException as error:
        log.warning(
            "the command has finished, except that replaced values still take up space; "
            "`restore --abort` now only deletes them"
        )
        if not isinstance(error, StoreError):
            raise
