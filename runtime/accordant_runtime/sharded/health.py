"""Whether each group takes reads and writes."""

import asyncio
import re
from collections import Counter
from collections.abc import Collection
from contextlib import aclosing, suppress
from typing import Final, Literal

from accordant_runtime.sharded import links
from accordant_runtime.sharded.errors import Damaged, StoreError
from accordant_runtime.sharded.locking import is_paused
from accordant_runtime.sharded.placement import PAGES
from accordant_runtime.sharded.protocol import has_ended, spec
from accordant_runtime.sharded.results import GroupStatus
from accordant_runtime.sharded.session import Session
from accordant_runtime.sharded.waiting import each

State = Literal["ok", "paused", "read-only", "hanging", "unreachable", "damaged"]

_READ_ONLY: Final = re.compile(r"read.?only|standby", re.IGNORECASE)


async def probe(session: Session, group: str) -> tuple[State, str]:
    """Try a read and a write that change nothing; return the group's state, with the reason."""
    try:
        async with asyncio.timeout(2 * links.CALL_SECONDS):
            paused = await is_paused(session, group)
        async with asyncio.timeout(links.CALL_SECONDS):
            await session.call("scan", (group, 0, spec.Page(PAGES)))
        async with (
            asyncio.timeout(2 * links.CALL_SECONDS),
            aclosing(session.probe_link(group)) as link,
        ):
            await link.call("set_pause", (group, None, None))
    except TimeoutError:
        return "hanging", f"the group {group} {links.SILENT}"
    except StoreError as error:
        reason = str(error)
        if reason.endswith(links.SILENT):
            return "hanging", reason
        if _READ_ONLY.search(reason.replace(f"the group {group}", "")):
            return "read-only", reason
        return "damaged" if isinstance(error, Damaged) else "unreachable", reason
    return ("paused", "a command has paused its writes") if paused else ("ok", "")


async def status(session: Session, but: Collection[str] = ()) -> list[GroupStatus]:
    """Return the groups, `but` some, in the order of their names."""

    async def recall(name: str) -> None:
        with suppress(StoreError):
            await session.call("recall", (name,))

    # One group's notes may have another's new URL, and no probe should write to the old one.
    await each(recall, (await session.read()).groups.keys() - but)
    layout = session.layout
    routes = [route for route in await session.routes() if route is not None]
    slots = Counter(route.target for route in routes)
    arriving = Counter(route.target for route in routes if not has_ended(route))

    async def of_group(name: str) -> GroupStatus:
        member = layout.groups[name]
        state, reason = await probe(session, name)
        url = session.urls.resolved(member.url)
        return GroupStatus(name, url, slots[name], arriving[name], member.is_leaving, state, reason)

    return await each(of_group, sorted(layout.groups.keys() - but))
