"""A store that is named by a folder with a layout file."""

from contextlib import suppress
from pathlib import Path

from accordant_common.errors import AccordantError

from accordant_runtime.services.sql.database_urls import scheme
from accordant_runtime.sharded import membership
from accordant_runtime.sharded.command.layout import FILE, Layout, read_layout, write_layout
from accordant_runtime.sharded.errors import Damaged, UsageError
from accordant_runtime.sharded.links import log
from accordant_runtime.sharded.session import NoLayout, Session
from accordant_runtime.sharded.store import AsyncStore
from accordant_runtime.sharded.urls import Urls, absolute


class _FolderUrls(Urls):
    """Shares the passwords with the other processes that use a folder."""

    def __init__(self, data: Path, layout: Layout) -> None:
        super().__init__(absolute(layout.directory, data), {})
        self._data = data
        for group, url in layout.groups.items():
            super().remember(group, url)

    def remember(self, group: str, url: str) -> None:
        super().remember(group, url)
        if layout := read_layout(self._data):
            layout.groups[group] = self.for_file(url)
            write_layout(self._data, layout)

    def private(self, group: str, url: str) -> str:
        with suppress(AccordantError):  # somebody may be editing the file
            if (layout := read_layout(self._data)) and group in layout.groups:
                super().remember(group, layout.groups[group])
        return super().private(group, url)

    def for_file(self, url: str) -> str:
        is_local = self.folder == self._data.absolute() and scheme(url) == "sqlite"
        return self.public(url) if is_local else url


class FolderStore(AsyncStore):
    """The store whose `layout` is in `folder`, or will be."""

    def __init__(self, folder: Path, layout: Layout, timeout: float) -> None:
        super().__init__(absolute(layout.directory, folder), timeout=timeout)
        self.folder = folder
        self.layout = layout
        self._given = {group: absolute(url, folder) for group, url in layout.groups.items()}
        self._exists = False
        self._urls: _FolderUrls = _FolderUrls(folder, layout)

    @property
    def session(self) -> Session:
        """The connections."""
        return self._session

    async def exists(self) -> bool:
        """Return whether the store has been created; upgrade one of the spec's first version."""
        if self._exists:
            return True
        session = self.session
        try:
            await session.read()
        except NoLayout:
            is_empty = session.directory.instance is None
            if not self._given:
                if is_empty or await session.route(0) is None:
                    return False
                raise
            if is_empty and not self.layout.is_ready:
                return False
            if is_empty:
                raise Damaged(
                    f"the directory has no state. Restore its database, or correct its URL in "
                    f"{self.folder / FILE}. Otherwise `restore` a backup with another --data"
                ) from None
            await self.check_slots()
            await membership.take_over(session, self.layout.slots, self._given, self.layout.leaving)
        if self._given and self.layout.slots != session.layout.slots:
            await self.check_slots()
        for group, member in session.layout.groups.items():
            if group in self._given and self._urls.public(self._given[group]) != member.url:
                log.warning(
                    "the URL of %s in %s is ignored, except for its password; `set-url` changes it",
                    group,
                    self.folder / FILE,
                )
        for group in sorted(self._given.keys() - {*session.layout.groups, *session.layout.closed}):
            log.warning("%s has the group %s, which the directory does not know", FILE, group)
        self._exists = True
        return True

    async def check_slots(self) -> None:
        """With another number of slots, names would hash to other keys, and seem to be missing."""
        slots = self.layout.slots
        has_more = await self.session.route(slots) is not None
        has_fewer = self.layout.is_ready and await self.session.route(slots - 1) is None
        if has_more or has_fewer:
            raise UsageError(
                f"{self.folder / FILE} says {slots} slots, but the store has "
                f"{'more' if has_more else 'fewer'}; the number cannot change, so restore it"
            )

    async def found(self) -> None:
        """Create the store without any group, unless it exists."""
        if not await self.exists():
            self.folder.mkdir(parents=True, exist_ok=True)
            await membership.found(self.session, self.layout.slots)
            for group, url in self._given.items():
                await self.enlist(group, url)
            self.save()

    async def enlist(self, group: str, url: str) -> None:
        """List a group without moving slots to it."""
        async with self._locked("add") as lock:
            await membership.enlist(lock, group, absolute(url, self.folder))

    def default_url(self, group: str) -> str | None:
        """Return a file in the folder for a new group, if the store already depends on one."""
        groups = self.session.layout.groups
        urls = self._urls.directory, *(member.url for member in groups.values())
        if group in groups or not self.folder.is_dir() or "sqlite" not in map(scheme, urls):
            return None
        return absolute(f"sqlite:///group-{group}.db", self.folder)

    def save(self) -> None:
        """Copy the directory's groups into the file, if this machine has the folder."""
        stored = self.session.layout
        if not self.folder.is_dir():
            return
        self.layout.slots = stored.slots
        # A group that a restored directory has forgotten stays, since `set-url` needs its URL.
        known = (read_layout(self.folder) or self.layout).groups
        gone = stored.removed | stored.abandoned
        self.layout.groups = {group: url for group, url in known.items() if group not in gone}
        for group, member in stored.groups.items():
            self.layout.groups[group] = self._urls.for_file(self._urls.private(group, member.url))
        self.layout.leaving = stored.groups.keys() - stored.staying
        self.layout.is_ready = stored.is_ready
        write_layout(self.folder, self.layout)
