"""What the directory and the groups say about one slot, and whether that fits together."""

from collections.abc import Awaitable, Callable, Collection, Mapping
from dataclasses import dataclass, field
from typing import Any

from accordant_runtime.sharded.layout import NOWHERE
from accordant_runtime.sharded.placement import PAGES
from accordant_runtime.sharded.protocol import has_ended, spec
from accordant_runtime.sharded.session import Session


@dataclass(frozen=True, slots=True)
class SlotState:
    """A slot's `route`, and each surveyed group's `Holding` and the `pages` that may have rows."""

    slot: int
    route: Any
    holdings: Mapping[str, Any]
    pages: Mapping[str, frozenset[Any]] = field(compare=False)

    @property
    def needed(self) -> set[str]:
        """The groups that have a part of the slot, according to the directory."""
        if self.route is None:
            return set()
        if has_ended(self.route):
            return {self.route.target}
        return {self.route.source, self.route.target}

    @property
    def latest(self) -> set[str]:
        """The groups that should have a part of the slot, by the route or the latest holdings."""
        newest = {group: one for group, one in self.holdings.items() if one.epoch == self.newest}
        return self.needed | newest.keys() | {one.heir for one in newest.values() if one.heir}

    @property
    def awaited(self) -> str | None:
        """The target of a move, if it was not surveyed and a page has already left for it."""
        route = self.route
        if (
            route is None
            or has_ended(route)
            or self.needed - self.holdings.keys() != {route.target}
        ):
            return None
        source = self.holdings.get(route.source)
        is_waiting = source is not None and source.limit not in (None, route.boundary)
        return str(route.target) if is_waiting and route.target not in NOWHERE else None

    @property
    def keepers(self) -> list[str]:
        """The groups that have pages of the slot, beginning with the latest copy."""
        groups = (group for group, pages in self.pages.items() if pages)
        return sorted(groups, key=lambda group: -self.holdings[group].epoch)

    @property
    def rivals(self) -> list[str]:
        """The other keepers that still serve a page of the latest copy, so may have own writes."""
        latest = {page for group in self.keepers[:1] for page in self.current(group)}
        return [group for group in self.keepers[1:] if not latest.isdisjoint(self._served(group))]

    def _served(self, group: str) -> range:
        own = self.holdings[group]
        return range(own.floor.number, PAGES if own.limit is None else own.limit.number)

    @property
    def newest(self) -> int:
        """The highest epoch that the directory or a group has."""
        epochs = (one.epoch for one in self.holdings.values())
        return int(max(0, self.route.epoch if self.route else 0, *epochs))

    @property
    def dissenters(self) -> list[str]:
        """The groups whose state the spec's invariants exclude, given the route."""
        return [group for group in self.holdings if not self._agrees(group)]

    def _agrees(self, group: str) -> bool:
        route = self.route
        own = self.holdings[group]
        if route is None:
            return bool(own.epoch == 0)
        has_nothing = bool(own.epoch < route.epoch and not self.pages[group])
        if group not in self.needed:
            return has_nothing
        if group != route.target:
            return self._is_source(group)
        if own.epoch != route.epoch:
            return has_nothing and route.boundary is None
        return own.limit is None and (route.boundary is None or own.floor <= route.boundary)

    def _is_source(self, group: str) -> bool:
        route = self.route
        own = self.holdings[group]
        if (own.epoch + 1, own.floor) != (route.epoch, spec.PAGE_ZERO):
            return False
        if own.heir not in (None, route.target):
            return False
        target = self.holdings.get(route.target)
        if target is None:
            return True
        deleted = self._deleted_from(group)
        if target.epoch != route.epoch:
            return deleted is None
        has_left = own.limit is not None and own.limit <= target.floor
        return has_left and (deleted is None or target.floor <= deleted)

    def _deleted_from(self, group: str) -> Any:
        """Return the page from which a source has handed everything over, if it has deleted any."""
        own = self.holdings[group]
        # The first version of the spec did not record `gone`.
        return own.gone if own.limit in self.pages[group] else own.limit

    @property
    def lost_pages(self) -> int:
        """How many pages have their latest state in none of the surveyed groups."""
        if self.newest == 0 or (self.newest == 1 and self.route and not has_ended(self.route)):
            return 0  # no client has been sent anywhere yet
        return PAGES - len({page for group in self.keepers for page in self.current(group)})

    def current(self, group: str) -> range:
        """Return the pages of a group that are not known to have been served elsewhere since."""
        own = self.holdings[group]
        if self.newest > own.epoch + 1:
            return range(0)
        ends = [spec.Page(PAGES), self._deleted_from(group)]
        ends += (other.floor for other in self.holdings.values() if other.epoch > own.epoch)
        if self.route is not None and self.route.epoch > own.epoch:
            ends.append(self.route.boundary)
        return range(own.floor.number, min(end.number for end in ends if end is not None))


async def look(
    session: Session,
    groups: Collection[str],
    slot: int,
    ask: Callable[..., Awaitable[Any]] | None = None,
) -> SlotState:
    """Read the route of a slot, and then what each group has of it."""
    route = await session.route(slot)
    holdings = {}
    pages = {}
    for group in groups:
        holdings[group], pages[group] = await (ask or session.ask)(group, "survey", slot)
    return SlotState(slot, route, holdings, pages)
