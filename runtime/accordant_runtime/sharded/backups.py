"""Backups and restores of a store that is in use.

While all groups are paused, no put and no transfer commits, so the spec's `balance` is constant.
Locks are still resolved, and a row without one has that balance (`transfers_are_atomic`). So a scan
sees one moment, however long it takes.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from accordant_common.files import drafting, sync_directory

from accordant_runtime.sharded import backup_file
from accordant_runtime.sharded.checking import require_agreement
from accordant_runtime.sharded.errors import Damaged, DataLoss, UsageError
from accordant_runtime.sharded.layout import Layout
from accordant_runtime.sharded.locking import Lock
from accordant_runtime.sharded.notes import Notes
from accordant_runtime.sharded.protocol import spec
from accordant_runtime.sharded.results import Totals
from accordant_runtime.sharded.routing import Keys
from accordant_runtime.sharded.scanning import contents
from accordant_runtime.sharded.waiting import answered, each


async def backup(lock: Lock, path: Path) -> Totals:
    """Write all values and receipts to a file, which appears only if it is whole."""
    session = lock.session
    await require_agreement(session)
    if session.layout.is_restoring:
        raise Damaged("a `restore` was interrupted; run it again")
    try:
        if path.exists():
            raise UsageError(f"{path} exists; give each backup a new name")
        with drafting(path.resolve(), mode=0o600) as draft:
            writer = backup_file.Writer(draft)
            async with lock.paused():
                async for name, content in contents(Keys(session, lock.token)):
                    writer.add(name, content)
            totals = writer.finish()
            draft.commit()
        sync_directory(draft.target.parent)
    except OSError as error:
        raise UsageError(f"cannot write {path}: {error.strerror}") from None
    return totals


async def restore(lock: Lock, wanted: Mapping[str, Any], *, accept_loss: bool) -> None:
    """Make the store hold exactly the `wanted` contents."""
    session = lock.session
    keys = Keys(session, lock.token)
    await require_agreement(session)
    number = session.layout.restores + 1

    async def require_empty() -> None:
        if not accept_loss and not session.layout.is_restoring:
            async for _ in contents(keys):
                raise DataLoss("the store is not empty, and a restore replaces all that it holds")

    def begin(layout: Layout) -> None:
        layout.restores = number
        layout.is_restoring = True

    def end(layout: Layout) -> None:
        layout.is_restoring = False

    async def tell_groups(*, is_restoring: bool) -> None:
        def change(notes: Notes) -> None:
            if notes.restores <= number:  # or else this restore has stalled, and another has begun
                notes.restores = number
                notes.is_restoring = is_restoring

        async def tell(group: str) -> None:
            await answered(lambda: session.annotate(group, change), session.timeout)

        await each(tell, session.layout.groups)

    async def write(name: str) -> None:
        # A late copy of this call writes the same, or finds the pause ended.
        await keys.swap(name, None, wanted.get(name, spec.Missing()), may_repeat=True)

    async with lock.paused():
        await require_empty()
        await lock.update(begin)
        await tell_groups(is_restoring=True)
        await session.wait_for_clients()
        changed = set(wanted)
        async for name, content in contents(keys):
            if wanted.get(name) == content:
                changed.remove(name)
            else:
                changed.add(name)
        await each(write, changed, 128)
        await tell_groups(is_restoring=False)
        await lock.update(end)
