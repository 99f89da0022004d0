"""The JSON document in each group with what the directory must not forget when it goes back.

A directory that has lost a move is noticed by the groups' epochs. But it would silently lose the
state of a restore, a new URL, and the marks of the groups that go back together with it.
"""

from typing import Final

import msgspec

from accordant_runtime.sharded.layout import Layout, Undo, decode_as
from accordant_runtime.sharded.marks import merged
from accordant_runtime.sharded.urls import Urls

FORMAT: Final = 1


class Mark(msgspec.Struct):
    """A copy of these fields of a `Member`."""

    generation: int
    seen: str | None


class Address(msgspec.Struct):
    """A copy of these fields of a `Member`."""

    url: str
    url_since: float


class Notes(msgspec.Struct, omit_defaults=True):
    """The `revision` counts all changes, so that a late compare-and-set has no effect.

    `restores`, `is_restoring` and `undo` are as in a `Layout`. `addresses` has the URLs that
    `set-url` has given. Only the `witness` needs `marks`.
    """

    format: int
    revision: int = 0
    restores: int = 0
    is_restoring: bool = False
    addresses: dict[str, Address] = {}
    marks: dict[str, Mark] = {}
    undo: Undo | None = None

    def copy_marks(self, layout: Layout, groups: list[str]) -> None:
        """Add what the directory has seen of some groups."""
        for name in groups:
            member = layout.groups[name]
            own = self.marks.get(name)
            if own is None or own.generation < member.generation:
                self.marks[name] = Mark(member.generation, member.seen)
            elif own.generation == member.generation:
                own.seen = merged(own.seen, member.seen)

    def seen(self, layout: Layout, group: str) -> str | None:
        """Return the mark of a group, unless an operator has accepted its state since."""
        own = self.marks.get(group)
        return own.seen if own and own.generation >= layout.groups[group].generation else None

    def are_ahead_of(self, layout: Layout) -> bool:
        """Whether `remind` would change a layout."""
        has_news = self._later_generations(layout) or self._later_addresses(layout)
        return bool(has_news) or self._has_later_restore(layout)

    def remind(self, layout: Layout) -> None:
        """Give a layout what it has forgotten."""
        if self._has_later_restore(layout):
            layout.restores = self.restores
            layout.is_restoring = self.is_restoring
            layout.undo = self.undo
        for name, address in self._later_addresses(layout).items():
            layout.groups[name].url = address.url
            layout.groups[name].url_since = address.url_since
        for name, own in self._later_generations(layout).items():
            layout.groups[name].generation = own.generation
            layout.groups[name].seen = own.seen

    def _has_later_restore(self, layout: Layout) -> bool:
        if self.restores == layout.restores:
            return layout.is_restoring and not self.is_restoring
        return self.restores > layout.restores

    def _later_addresses(self, layout: Layout) -> dict[str, Address]:
        return {
            name: own
            for name, own in self.addresses.items()
            if name in layout.groups and own.url_since > layout.groups[name].url_since
        }

    def _later_generations(self, layout: Layout) -> dict[str, Mark]:
        return {
            name: own
            for name, own in self.marks.items()
            if name in layout.groups and own.generation > layout.groups[name].generation
        }


def notes_in(text: str | None, group: str) -> Notes:
    """Return the notes in a group's document, if it has one."""
    if text is None:
        return Notes(FORMAT)
    return decode_as(Notes, FORMAT, text, f"the document of notes in the group {group}")


def neighbours(layout: Layout, urls: Urls) -> list[str]:
    """Return the groups that may go back together with the directory."""
    return [name for name, one in layout.groups.items() if urls.is_with_directory(one.url)]


def witness(layout: Layout, urls: Urls) -> str | None:
    """Return the group that keeps the marks of the `neighbours`: the oldest of the others."""
    others = (name for name, one in layout.groups.items() if not urls.is_with_directory(one.url))
    return next(others, None)
