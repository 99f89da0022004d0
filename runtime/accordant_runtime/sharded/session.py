"""One client's connections to a store, which follow the layout in its directory.

A client reads the layout again before it uses one that is older than `FRESH`. So a command that
waits that long knows that all clients which reach the directory have seen its change.

Clients also leave the mark of their last write to each group there. So even a client that starts
later notices a group that has gone back. The groups' notes cover the directory in turn.
"""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from functools import partial
from math import inf
from time import monotonic
from typing import Any, Final, cast

from accordant_runtime.calls import Call, Values
from accordant_runtime.services.copies.connections import CopyRefused, PartnerConnections, in_thread
from accordant_runtime.services.identity import INSTANCE_OF
from accordant_runtime.services.sql.database_urls import scheme
from accordant_runtime.sharded import links
from accordant_runtime.sharded.errors import (
    Damaged,
    OutcomeUnknown,
    StoreError,
    Unavailable,
    UsageError,
)
from accordant_runtime.sharded.layout import Layout, Member, decode, encode
from accordant_runtime.sharded.links import Link, log, went_back
from accordant_runtime.sharded.marks import covers, merged
from accordant_runtime.sharded.notes import Notes, neighbours, notes_in, witness
from accordant_runtime.sharded.placement import PAGES
from accordant_runtime.sharded.protocol import Node, require_assertions
from accordant_runtime.sharded.urls import Urls
from accordant_runtime.sharded.waiting import answered, each
lazy from accordant_runtime.sharded.standbys import Standbys

FRESH = 1.0

_REPORT_AFTER: Final = 2.0
_WITHOUT_WITNESS: Final = 60.0
"""Seconds for which a witness that has failed is not asked, since each attempt delays a call."""
_ON_PAGES: Final = frozenset({"freeze", "install", "drop", "scan"})
_DESPITE_DOUBTS: Final = ContextVar("despite doubts", default=False)


@contextmanager
def despite_doubts() -> Iterator[None]:
    """Let a command use what may be a copy, since it only reports, or has that in its plan."""
    token = _DESPITE_DOUBTS.set(True)
    try:
        yield
    finally:
        _DESPITE_DOUBTS.reset(token)


class NoLayout(UsageError):
    """The directory has no layout."""


class Session:
    """The connections of one event loop. An operation gives up after `timeout` s without progress.

    `calls` counts the calls to groups, by group and outcome. `accepted_doubts` has the labels of
    the databases whose origin the operator has accepted as unclear. The groups that are `full` have
    used up their disks.
    """

    layout: Layout

    def __init__(self, urls: Urls, timeout: float, *, accepts_unclear: bool = False) -> None:
        self._accepts_unclear = accepts_unclear
        self.urls = urls
        self.timeout = timeout
        self.partners = links.new_partners()
        self.accepted_doubts: set[str] = set()
        self.full: set[str] = set()
        self.directory = Link("Directory", lambda: urls.directory, self.partners)
        self.router = Node("Router", self._make)
        self.mover = Node("Mover", self._make)
        self.calls = Counter[tuple[str, str]]()
        self._text: str | None = None
        self._read_at = -inf
        self._failed_at = -inf
        self._is_cut_off = False
        self._in_order = asyncio.Lock()
        self._links: dict[str, Link] = {}
        self._standbys: dict[str, Standbys] = {}
        self._called_at: dict[str, float] = {}
        self._witness_failed_at = -inf
        self._untold: set[str] = set()
        self._reading: asyncio.Task[None] | None = None
        self._reporting: asyncio.Task[None] | None = None
        self._tasks: set[asyncio.Task[None]] = set()
        self._closing = asyncio.Event()

    # --- the layout ---

    async def current(self) -> Layout:
        """Return a fresh layout, or the last one while the directory does not answer."""
        if self._text is None:
            return await self.read()
        age = monotonic() - self._read_at
        if age > FRESH / 2:
            if self._reading is None or self._reading.done():
                self._is_cut_off = monotonic() - self._failed_at < FRESH
                self._reading = self.in_background(self._refresh())
            if age > FRESH and not self._is_cut_off:
                await asyncio.wait([self._reading], timeout=links.CALL_SECONDS)
                self._is_cut_off |= not self._reading.done()
        return self.layout

    async def read(self) -> Layout:
        """Return the layout that the directory has now. Raises `NoLayout`."""
        await answered(self._read, self.timeout)
        return self.layout

    async def _refresh(self) -> None:
        try:
            await self._read()
        except StoreError:  # an idle connection may have broken, while the directory is up
            await self._read()

    async def _read(self) -> None:
        asked = monotonic()
        async with self._in_order:
            if self._read_at > asked:
                return
            began = monotonic()
            try:
                self._adopt(await self._describe(), began)
            except StoreError:
                self._failed_at = monotonic()
                raise

    async def _describe(self) -> str:
        directory = self.directory
        if directory.instance is None and (identity := await directory.stored_identity()):
            directory.instance = identity.instance
        if directory.instance is not None:
            if (text := await directory.call("describe", ())) is not None:
                return str(text)
            if await directory.call("locate", (0,)) is not None:
                raise NoLayout(
                    "the directory belongs to an existing store that lists its groups only in "
                    "layout.json; run the command `status` once in the folder with that file"
                )
        raise NoLayout("there is no store at the directory's URL; `add` or `create()` makes one")

    async def found(self, layout: Layout) -> None:
        """Store the first layout, unless another client has done so."""
        await self.ask_directory("configure", None, encode(layout), layout.closed)
        await self.read()

    async def update(self, change: Callable[[Layout], object]) -> None:
        """Change the layout atomically. `change` edits a copy, and may be applied twice."""
        await answered(lambda: self.try_update(change), self.timeout)

    async def try_update(self, change: Callable[[Layout], object]) -> None:
        """Like `update`, but give up at the first failure."""
        async with self._in_order:
            while True:
                assert self._text is not None
                layout = decode(self._text)
                change(layout)
                layout.revision += 1
                wanted = encode(layout)
                began = monotonic()
                found = await self.directory.call("configure", (self._text, wanted, layout.closed))
                self._adopt(found or await self._describe(), began)
                if found == wanted:
                    return

    def _adopt(self, text: str, moment: float) -> None:
        # Any restore shows in the layout for `FRESH` seconds before it changes a value.
        if moment - self._read_at > FRESH or self.layout.is_restoring:
            self._called_at.clear()
        if text != self._text:
            layout = decode(text)
            if self._text is not None and layout.placement != self.layout.placement:
                self.router = Node("Router", self._make)
            for name in list(self._links):
                before = self.layout.groups[name]
                member = layout.groups.get(name)
                if member is None or member.generation != before.generation:
                    self.partners.forget(f"Store.{name}")
                    self.in_background(self._retire(self._links.pop(name)))
                elif member.url != before.url:
                    self.partners.forget(f"Store.{name}")
                    self._relink(name, member)
            self.layout = layout
            self._text = text
        self._read_at = moment
        self._is_cut_off = False

    async def reconnect(self) -> None:
        """Have each group compared with all clients' marks again, before its next call."""
        layout = await self.read()
        self._called_at.clear()
        self._witness_failed_at = -inf
        await self._reconsider()
        for name in self._links:
            self._relink(name, layout.groups[name])

    async def _reconsider(self) -> None:
        if self.doubts():  # an operator may have ended them
            try:
                await self.partners.reconsider()
            except CopyRefused as error:
                raise Damaged(str(error)) from None

    def _relink(self, name: str, member: Member, noted: str | None = None) -> None:
        old = self._links[name]
        seen = merged(merged(member.seen, old.seen), noted)
        self._links[name] = self._own_link(name, member.url, member.instance, seen)
        self._links[name].written = old.written
        self.in_background(self._retire(old))

    async def _retire(self, link: Link) -> None:
        try:
            if link.open_calls:
                await self._sleep(links.CALL_SECONDS)
        finally:
            await link.aclose()

    async def wait_for_clients(self) -> None:
        """Wait until no client begins an operation with an earlier layout."""
        await asyncio.sleep(FRESH)

    # --- calls ---

    def new_link(self, group: str, url: str, instance: str | None, seen: str | None = None) -> Link:
        """Return a link with which to try a URL of a group. The caller has to close it."""
        trial = self.partners.for_trial()
        link = self._link_through(trial, group, url, instance, seen)
        if listed := self.layout.groups.get(group):
            old = self.urls.private(group, listed.url)
            trial.expect_move(link.declaration, old, link.caller)
            if listed.damage is not None and listed.url != self.urls.public(url):
                trial.partners.confirmed.add(f"Store.{group}")  # no client uses the listed database
        return link

    def probe_link(self, group: str) -> Link:
        """Return a link whose writes do not count as a group's. The caller has to close it."""
        member = self.layout.member(group)
        trial = self.partners.for_trial()
        return self._link_through(trial, group, member.url, member.instance, None, is_probe=True)

    def _own_link(self, group: str, url: str, instance: str | None, seen: str | None) -> Link:
        return self._link_through(self.partners, group, url, instance, seen)

    def _link_through(
        self,
        partners: PartnerConnections,
        group: str,
        url: str,
        instance: str | None,
        seen: str | None,
        *,
        is_probe: bool = False,
    ) -> Link:
        founding = {f"{INSTANCE_OF}Directory": str(self.directory.instance)}
        private = partial(self.urls.private, group, url)
        is_trial = partners is not self.partners
        return Link(
            f"Store.{group}",
            private,
            partners,
            instance,
            seen,
            founding,
            is_trial=is_trial,
            is_probe=is_probe,
        )

    async def connect_all(self) -> None:
        """Connect to each group that can be used, so that the `doubts` are complete."""

        async def connect(group: str) -> None:
            with suppress(StoreError):
                await self._link(group).open()

        await each(connect, (await self.read()).groups)

    def doubts(self) -> dict[str, str]:
        """Say, by label, why a database in use may be a copy, unless that has been accepted."""
        doubts = {} if self._accepts_unclear else self.partners.partners.doubts.copy()
        return {label: doubts[label] for label in sorted(doubts.keys() - self.accepted_doubts)}

    async def require_no_doubts(self, *labels: str) -> None:
        """Raise `Damaged` if a database may be a copy: any, or one with these labels."""

        def relevant() -> list[str]:
            return [text for label, text in self.doubts().items() if label in labels or not labels]

        if not _DESPITE_DOUBTS.get() and relevant():
            await self._reconsider()
            for doubt in relevant():
                raise Damaged(f"{doubt}. {links.advice_on_copies()}")

    def _link(self, group: str) -> Link:
        member = self.layout.groups.get(group)
        if member is None:
            raise Unavailable(f"the directory does not list the group {group}; run `check`")
        if member.damage is not None:
            raise Damaged(went_back(f"the group {group}", member.damage))
        if group not in self._links:
            self._links[group] = self._own_link(group, member.url, member.instance, member.seen)
        return self._links[group]

    async def _make(self, call: Call) -> object:
        if call.site.service == "Directory":
            return await self.directory.call(call.site.operation, call.arguments)
        if call.site.operation == "freeze":  # after which no group serves the page until it arrives
            source, slot, _, target = call.arguments
            await self.require_room(str(source), str(target), cast(int, slot), most=1)
            await self._wait_for_standbys(str(target))
        return await self.call(call.site.operation, call.arguments)

    async def require_room(self, source: str, target: str, slot: int, most: int = PAGES) -> None:
        """Raise `TooLarge` if a target cannot take one of the `most` next pages of a source."""
        if source != target and await self._link(target).limits_size():
            _, pages = await self.call("survey", (source, slot))
            for page in sorted(pages, reverse=True)[:most]:
                _, rows = await self.call("scan", (source, slot, page))
                await self._link(target).require_room(slot, rows)

    async def call(self, operation: str, arguments: Values) -> Any:
        """Call the group in the first argument at most once. Raises like `Link.call`."""
        group = str(arguments[0])
        if operation == "ping":  # which begins each step of a move
            require_assertions()
        was_restoring = self.layout.is_restoring
        if self._was_away(group):
            await self._catch_up(group)
        self._called_at[group] = monotonic()
        if self.layout.is_restoring and not was_restoring and operation != "set_pause":
            raise Unavailable("a `restore` has begun")
        result = await self._call(operation, arguments)
        if operation == "install" and arguments[-1]:  # whose rows are deleted elsewhere next
            await self._wait_for_standbys(group)
        return result

    def _standbys_of(self, group: str) -> Standbys | None:
        url = self.urls.private(group, self.layout.member(group).url)
        if scheme(url) not in ("postgresql", "postgres"):
            return None
        if url not in self._standbys:
            self._standbys[url] = Standbys(group, url)
        return self._standbys[url]

    async def require_visible_standbys(self, group: str) -> None:
        """Raise `UsageError` if a move to a group could not wait for its standbys."""
        if standbys := self._standbys_of(group):
            with suppress(Unavailable):  # the move looks again before each page
                await in_thread(standbys.position)

    async def _wait_for_standbys(self, group: str) -> None:
        """Wait until a group's standbys have all that it has now. Raises `StoreError`."""
        standbys = self._standbys_of(group)
        if standbys and (position := await in_thread(standbys.position)) is not None:
            await answered(partial(in_thread, partial(standbys.require, position)), self.timeout)
            # After a failover these may be the standbys of a primary that lacks the page.
            await self._call("set_pause", (group, *links.READ_PAUSE))

    async def _call(self, operation: str, arguments: Values) -> Any:
        group = str(arguments[0])
        link = self._link(group)
        try:
            await link.open()
            await self.require_no_doubts(self.directory.declaration.label, link.declaration.label)
            seconds = self.timeout if operation in _ON_PAGES else 0.0
            result = await link.call(operation, arguments, seconds)
        except StoreError:
            self.calls[group, "failed"] += 1
            self._called_at.pop(group, None)
            if link.went_back is not None:
                await self._report()
            raise
        self.calls[group, "answered"] += 1
        if (successor := self._links.get(group, link)) is not link:
            successor.written = merged(successor.written, link.written)
        if link.written is not None:
            self._plan_report()
        return result

    async def ask(self, group: str, operation: str, *arguments: object) -> Any:
        """Repeat a call to a group until it is answered."""
        return await answered(lambda: self.call(operation, (group, *arguments)), self.timeout)

    async def ask_directory(self, operation: str, *arguments: object) -> Any:
        """Repeat a call to the directory until it is answered."""
        return await answered(lambda: self.directory.call(operation, arguments), self.timeout)

    async def route(self, slot: int) -> Any:
        """Return the latest move of a slot, if it has had one."""
        return await self.ask_directory("locate", slot)

    async def routes(self) -> list[Any]:
        """Return the `route` of each slot."""
        return await each(self.route, range(self.layout.slots))

    # --- the groups' notes ---

    async def _recall(self, group: str) -> Notes:
        """Return a group's notes, once the directory has what it had forgotten of them."""
        try:
            notes = notes_in(await self._call("recall", (group,)), group)
            if notes.are_ahead_of(self.layout):
                await self.try_update(notes.remind)
        except OutcomeUnknown as error:  # the call that waits for this has not begun
            raise Unavailable(str(error)) from None
        return notes

    def _was_away(self, group: str) -> bool:
        return monotonic() - self._called_at.get(group, -inf) > FRESH

    async def _catch_up(self, group: str) -> None:
        """Compare a group with the marks of writes that it may have taken and lost meanwhile."""
        kept = await self._ask_witness(group)
        await self._recall(group)  # after a read, the link has all marks that the group has
        link = self._link(group)
        member = self.layout.groups[group]
        mark = merged(member.seen, kept.seen(self.layout, group) if kept else None)
        if self._was_away(group) and not covers(link.seen, mark):
            self._relink(group, member, mark)

    async def _ask_witness(self, group: str) -> Notes | None:
        """Return the notes that cover a neighbour of the directory, if they can be read."""
        other = witness(self.layout, self.urls)
        is_down = monotonic() - self._witness_failed_at < _WITHOUT_WITNESS
        if other is None or is_down or group not in neighbours(self.layout, self.urls):
            return None
        try:
            return await self._recall(other)
        except StoreError:  # a witness that is down stops no other group
            self._witness_failed_at = monotonic()
            return None

    async def annotate(self, group: str, change: Callable[[Notes], object]) -> None:
        """Change a group's notes, as `try_update` changes the layout."""
        found = await self.call("recall", (group,))
        while True:
            notes = notes_in(found, group)
            change(notes)
            notes.revision += 1
            wanted = encode(notes)
            found = await self.call("annotate", (group, found, wanted))
            if found == wanted:
                return

    async def _tell_witness(self, written: set[str]) -> None:
        layout = self.layout
        groups = [name for name in neighbours(layout, self.urls) if name in written]
        if groups and (other := witness(layout, self.urls)):
            await self.annotate(other, lambda notes: notes.copy_marks(layout, groups))

    # --- in the background ---

    def _plan_report(self) -> None:
        if self._reporting is None:
            self._reporting = self.in_background(self._report_soon())

    def _unreported(self) -> set[str]:
        return {name for name, link in self._links.items() if link.written is not None}

    async def _report_soon(self) -> None:
        await self._sleep(_REPORT_AFTER)
        self._reporting = None
        is_last = self._closing.is_set()
        written = self._untold | self._unreported()
        self._untold.clear()
        if not await self._report() and is_last:
            return  # the write to the witness would plan another report, and so on
        try:
            await self._tell_witness(written)
        except StoreError:
            self._untold |= written
        if not is_last and (self._untold or self._unreported()):
            self._plan_report()

    async def _report(self) -> bool:
        """Store the marks of this client's writes, and the groups that lack one; return if done."""
        is_stored = False
        reported: dict[Link, str | None] = {}
        alarms: dict[str, str] = {}

        def change(layout: Layout) -> None:
            for name, link in self._links.items():
                member = layout.groups[name]
                reported[link] = link.written
                if member.damage is None and link.went_back is not None:
                    member.damage = alarms[link.title] = link.went_back
                    member.seen = merged(member.seen, link.seen)
                elif member.damage is None:
                    member.seen = merged(member.seen, link.written)

        with suppress(StoreError):  # a mark that is old only makes clients notice less
            await self.try_update(change)
            is_stored = True
            for link, mark in reported.items():
                if link.written == mark:
                    link.written = None
        for title, reason in alarms.items():
            log.error("%s has gone back to an older state: %s", title, reason)
        return is_stored

    async def _sleep(self, seconds: float) -> None:
        with suppress(TimeoutError):
            await asyncio.wait_for(self._closing.wait(), seconds)

    def in_background(self, work: Awaitable[object]) -> asyncio.Task[None]:
        """Start work that may fail without harm. `close` gives it a moment to end."""

        async def run() -> None:
            with suppress(StoreError):
                await work

        task = asyncio.create_task(run())
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def close(self) -> None:
        """Disconnect."""
        self._closing.set()
        with suppress(TimeoutError):
            async with asyncio.timeout(links.CALL_SECONDS):
                while self._tasks:
                    await asyncio.wait(self._tasks)
        for task in self._tasks:
            task.cancel()
        for standbys in self._standbys.values():
            standbys.close()
        await self.partners.close()
        await each(Link.aclose, [*self._links.values(), self.directory])
