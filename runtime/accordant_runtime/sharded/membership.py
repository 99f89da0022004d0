"""Creating a store, and changing its list of groups.

The layout changes before any slot moves. So clients can find a new group, and after an interruption
`rebalance` knows what remains to be done.
"""

from collections.abc import Collection, Mapping
from contextlib import aclosing, suppress
from pathlib import Path
from time import time
from typing import Final

from msgspec.structs import replace

from accordant_runtime.groups import NAME_RULE, group_label
from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.identity import INSTANCE_OF, Identity, check_group, described
from accordant_runtime.services.sql.database_urls import scheme
from accordant_runtime.sharded import health
from accordant_runtime.sharded.checking import require_agreement
from accordant_runtime.sharded.errors import Damaged, DataLoss, StoreError, UsageError
from accordant_runtime.sharded.layout import FORMAT, MOST_SLOTS, Layout, Member
from accordant_runtime.sharded.links import Link, log
from accordant_runtime.sharded.locking import Lock
from accordant_runtime.sharded.placement import SLOTS
from accordant_runtime.sharded.plans import Approval
from accordant_runtime.sharded.protocol import has_ended, require_assertions
from accordant_runtime.sharded.rebalancing import rebalance
from accordant_runtime.sharded.repairing import repair
from accordant_runtime.sharded.results import Progress
from accordant_runtime.sharded.session import NoLayout, Session
from accordant_runtime.sharded.urls import absolute
from accordant_runtime.sharded.waiting import answered, each

FIRST_GROUP: Final = "a"


async def found(session: Session, slots: int | None, *, is_beside: bool = False) -> None:
    """Give the directory a layout, unless it has one. `is_beside`: groups are in its folder."""
    if slots is not None and (type(slots) is not int or not 1 <= slots <= MOST_SLOTS):
        raise UsageError(f"the number of slots must be at least 1 and at most {MOST_SLOTS}")
    try:
        await session.read()
    except NoLayout:
        if session.urls.folder is not None:
            if session.directory.instance is None and is_beside:
                _require_no_groups(session.urls.folder)
            session.urls.folder.mkdir(parents=True, exist_ok=True)
        if await session.route(0) is None:
            await session.found(Layout(FORMAT, slots or SLOTS))
        await session.read()
    if slots not in (None, session.layout.slots):
        raise UsageError(f"the store has {session.layout.slots} slots, and that cannot change")


def _require_no_groups(folder: Path) -> None:
    for file in folder.glob("group-*.db"):
        raise Damaged(
            f"the directory has no state, but {file} is a store's group. Bring the directory's "
            "file back, or use another folder"
        )


async def take_over(
    session: Session, slots: int, urls: Mapping[str, str], leaving: Collection[str]
) -> None:
    """Give a layout to a store of the spec's first version, whose groups were listed in a file.

    The file may be old, so only the groups that have slots are taken from it.
    """
    routes = await each(session.route, range(slots))
    used = {route.target for route in routes if route}
    used |= {route.source for route in routes if route and not has_ended(route)}
    if lacking := sorted(used - urls.keys()):
        raise UsageError(f"layout.json lacks the group {lacking[0]}; get a current copy of it")
    identity = await answered(session.directory.stored_identity, session.timeout)
    assert identity is not None
    layout = Layout(FORMAT, slots, is_ready=all(routes))
    for name, url in urls.items():
        if name in used or not layout.is_ready or used <= set(leaving):
            instance = identity.founding.get(f"{INSTANCE_OF}Store.{name}")
            layout.groups[name] = Member(session.urls.public(url), instance, name in leaving)
        else:
            layout.removed.add(name)
            log.warning("the group %s has no slots and is left out; `add` lists it again", name)
    await session.found(layout)
    # Opening a group upgrades it, and so keeps any old client out.
    await each(lambda name: health.probe(session, name), session.layout.groups)


async def add(lock: Lock, name: str, url: object, progress: Progress | None) -> int:
    """Add a group, and move its share to it; return how many slots have moved."""
    require_assertions()
    await enlist(lock, name, url)
    return await rebalance(lock, progress)


async def enlist(lock: Lock, name: str, url: object) -> None:
    """List a group as one that stays."""
    session = lock.session
    check_name(session.layout, name)
    member = session.layout.groups.get(name)
    place = None if url is None else absolute(url, Path())
    if member is not None and place is not None and session.urls.public(place) != member.url:
        raise UsageError(
            f"the group {name} has another URL; give a new group a new name, or use `set-url`"
        )
    await require_agreement(session)
    if member is None:
        member = await enrol(session, name, place or _default_url(session, name), may_create=True)

    def change(layout: Layout) -> None:
        layout.groups.setdefault(name, member).is_leaving = False
        layout.removed.discard(name)

    await lock.update(change)


def check_name(layout: Layout, name: str) -> None:
    """Raise `UsageError` unless a group can have a name."""
    if group_label("Store", name) is None:
        raise UsageError(NAME_RULE)
    if name in layout.abandoned:
        raise UsageError(f"the group {name} was abandoned; give a new group a new name")


def _default_url(session: Session, name: str) -> str:
    urls = session.urls
    if urls.folder is not None:
        return absolute(f"sqlite:///group-{name}.db", urls.folder)
    if not session.layout.groups and scheme(urls.directory) != "raft":
        return urls.directory
    raise UsageError(f"the directory is no SQLite file, so give a URL: `add {name} URL`")


async def enrol(session: Session, name: str, url: str, *, may_create: bool) -> Member:
    """Open a group, and record its instance in the directory as a node would."""
    entry = f"{INSTANCE_OF}Store.{name}"
    directory = await answered(session.directory.stored_identity, session.timeout)
    recorded = directory.founding.get(entry) if directory else None
    async with aclosing(session.new_link(name, url, recorded)) as link:
        instance = await instance_at(session, link)
        if recorded not in (None, instance):
            raise UsageError(
                f"the name {name} stands for {described(recorded)}, but the URL leads to "
                f"{described(instance)}; give a new group a new name"
            )
        if instance is None and not may_create:
            raise UsageError(f"the store has no group {name}, and {link.shown} leads to no state")
        await answered(link.open, session.timeout)
        if instance is not None and may_create:
            await _require_no_pages(session, link, name)

    def record(identity: Identity) -> Identity:
        return replace(identity, founding={entry: str(link.instance)} | dict(identity.founding))

    await answered(lambda: session.directory.update_identity(record), session.timeout)
    session.urls.remember(name, url)
    # Notes may remain from an earlier time in the store, and must count as older.
    public = session.urls.public(url)
    return Member(public, link.instance, generation=session.layout.revision, url_since=time())


async def _require_no_pages(session: Session, link: Link, name: str) -> None:
    async def has_pages(slot: int) -> bool:
        _, pages = await answered(lambda: link.call("survey", (name, slot)), session.timeout)
        return bool(pages)

    if any(await each(has_pages, range(session.layout.slots))):
        raise UsageError(
            f"{link.shown} leads to slots of this store that the directory does not know of. If "
            f"the directory has just gone back, run `set-url {name} URL` and `repair`; otherwise "
            "give the new group another name and an empty database"
        )


async def instance_at(session: Session, link: Link) -> str | None:
    """Return the instance at a URL that an operator has given, and refuse another's state."""
    try:
        identity = await link.stored_identity()
        if identity is None:
            return None
        check_group(link.declaration, identity)
    except (StoreError, ServiceError) as error:
        advice = "" if "check the URL" in str(error) else "; check its URL and its servers"
        raise UsageError(f"{error}{advice}") from None
    if identity.founding.get(f"{INSTANCE_OF}Directory") not in (None, session.directory.instance):
        raise UsageError(f"the URL of {link.title} leads to a group of another store")
    return identity.instance


async def remove(lock: Lock, name: str, progress: Progress | None) -> int:
    """Move all slots out of a group, and forget it; return how many slots have moved."""
    session = lock.session
    require_assertions()
    session.layout.member(name)
    if list(session.layout.groups) == [name]:
        raise UsageError(f"{name} is the last group; add another one first")
    state, reason = await health.probe(session, name)
    if state not in ("ok", "paused"):
        with suppress(DataLoss, UsageError):
            moved = await repair(lock, [name], Approval(), progress)
            log.warning("the group %s is %s, but had no data, so it was abandoned", name, state)
            return moved
        if state == "damaged":
            raise Damaged(reason)
    if session.layout.staying == [name]:
        raise UsageError(f"{name} is the last group that stays; add another one first")
    await require_agreement(session)

    def change(layout: Layout) -> None:
        layout.groups[name].is_leaving = True

    await lock.update(change)
    return await rebalance(lock, progress)
