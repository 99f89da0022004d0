"""Backups of a store that is in use.

While all groups are paused, no put and no transfer commits, so the spec's `balance` is constant.
The pause lasts only until each group has begun a snapshot (snapshots.py). A group without snapshots
is scanned within the pause. That resolves its locks, and a row without one has its balance
(`transfers_are_atomic`).
"""

from collections.abc import Sequence
from contextlib import aclosing
from pathlib import Path
from typing import Any

from accordant_common.files import drafting, sync_directory

from accordant_runtime.sharded.backup import backup_file, replaced
from accordant_runtime.sharded.backup.snapshots import Snapshots, has_snapshots
from accordant_runtime.sharded.checking import require_agreement
from accordant_runtime.sharded.errors import Damaged, Unavailable, UsageError
from accordant_runtime.sharded.layout import interrupted
from accordant_runtime.sharded.links import log
from accordant_runtime.sharded.locking import Lock
from accordant_runtime.sharded.protocol import has_ended
from accordant_runtime.sharded.results import Progress, Totals
from accordant_runtime.sharded.routing import Keys, settled_pages
from accordant_runtime.sharded.scanning import contents
from accordant_runtime.sharded.waiting import answered, each


async def backup(lock: Lock, path: Path, progress: Progress | None = None) -> Totals:
    """Write all values and receipts to a file, which appears only if it is whole."""
    session = lock.session
    await require_agreement(session)
    if session.layout.is_restoring:
        raise Damaged(interrupted("restore"))
    try:
        if path.exists():
            raise UsageError(f"{path} exists; give each backup a new name")
        with drafting(path.resolve(), mode=0o600) as draft:
            writer = backup_file.Writer(draft)
            await _copy(lock, writer, progress)
            totals = writer.finish()
            draft.commit()
        sync_directory(draft.target.parent)
    except OSError as error:
        raise UsageError(f"cannot write {path}: {error.strerror}") from None
    return totals


async def _copy(lock: Lock, writer: backup_file.Writer, progress: Progress | None) -> None:
    session = lock.session
    total = session.layout.slots
    reached: set[int] = set()

    def reach(*slots: int) -> None:
        before = len(reached)
        reached.update(slots)
        if progress is not None and len(reached) > before:
            progress(len(reached), total)

    async def settled(slot: int) -> Any:
        while not has_ended(route := await session.route(slot)):
            await answered(lambda: settled_pages(session, slot), session.timeout)
        return route

    async def scan(slots: Sequence[int]) -> None:
        keys = Keys(session, lock.token)
        async for name, content in contents(keys, None, slots, lambda n, _: reach(*slots[:n])):
            writer.add(name, content)

    routes = await each(settled, range(total))
    members = session.layout.groups
    later = {slot: one for slot, one in enumerate(routes) if has_snapshots(members[one.target].url)}
    async with aclosing(Snapshots(lock, later)) as snapshots:
        async with lock.paused():
            await scan([slot for slot in range(total) if slot not in later])
            try:
                await snapshots.take()
            except Unavailable as error:
                await snapshots.aclose()
                await lock.update()
                log.warning("%s; so writes wait until the backup has read everything", error)
                await scan(list(later))
                return
        async for name, content in snapshots.contents(reach):
            if not replaced.is_row(name):
                writer.add(name, content)
    reach(*later)
