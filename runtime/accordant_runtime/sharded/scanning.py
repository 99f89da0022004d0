"""Reading all keys, in the order of their slots, pages and names."""

from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing
from functools import partial
from typing import Any, Final

from accordant_runtime.sharded.backup import replaced
from accordant_runtime.sharded.errors import Unavailable
from accordant_runtime.sharded.protocol import spec
from accordant_runtime.sharded.results import Progress
from accordant_runtime.sharded.routing import Keys, settled_pages
from accordant_runtime.sharded.waiting import answered, each

_AT_ONCE: Final = 32
_ROWS_AT_ONCE: Final = 1000


async def contents(
    keys: Keys,
    after: str | None = None,
    slots: Sequence[int] | None = None,
    progress: Progress | None = None,
) -> AsyncGenerator[tuple[str, Any]]:
    """Yield the name and `Content` of each value and receipt. It resolves all locks on its way."""
    async with aclosing(all_rows(keys, after, slots, progress)) as rows:
        async for name, content in rows:
            if not replaced.is_row(name):
                yield name, content


async def all_rows(
    keys: Keys,
    after: str | None = None,
    slots: Sequence[int] | None = None,
    progress: Progress | None = None,
) -> AsyncGenerator[tuple[str, Any]]:
    """Like `contents`, but also yield the rows in which a restore keeps what it replaces."""
    await keys.wait_until_open()
    start = (0, spec.PAGE_ZERO, "")
    if after is not None:
        key = await keys.key(after)
        start = key.slot, key.page, after
    if slots is None:
        slots = range(start[0], keys.session.layout.slots)
    width = 1
    for first in range(0, len(slots), _AT_ONCE):
        listed = await each(partial(_pages, keys), slots[first : first + _AT_ONCE])
        pages = [page for some in listed for page in some if page[:2] >= start[:2]]
        while pages:
            read = await each(lambda page: _rows(keys, *page), pages[:width])
            for (slot, page, _), rows in zip(pages, read, strict=False):
                for name, content in sorted(rows.items()):
                    if (slot, page, name) > start and not isinstance(content, spec.Missing):
                        yield name, content
            del pages[:width]
            width = min(2 * width, _AT_ONCE, 1 + _ROWS_AT_ONCE // max(1, *map(len, read)))
        if progress is not None:
            progress(min(first + _AT_ONCE, len(slots)), len(slots))


async def _pages(keys: Keys, slot: int) -> list[tuple[int, Any, str]]:
    async def attempt() -> tuple[str, list[Any]]:
        await keys.wait_until_open()
        return await settled_pages(keys.session, slot)

    group, pages = await answered(attempt, keys.session.timeout)
    return [(slot, page, group) for page in pages]


async def _rows(keys: Keys, slot: int, page: Any, group: str) -> dict[str, Any]:
    session = keys.session
    likely = [group]

    async def attempt() -> Any:
        await keys.wait_until_open()
        holder = likely.pop() if likely else (await settled_pages(session, slot))[0]
        is_served, rows = await session.call("scan", (holder, slot, page))
        if not is_served:
            raise Unavailable(f"slot {slot} is moving")
        return rows

    rows = await answered(attempt, session.timeout)
    locked = [name for name, row in rows.items() if row.lock is not None]
    resolved = dict(zip(locked, await each(keys.fetch, locked), strict=True))
    return {name: spec.content(row) for name, row in rows.items()} | resolved
