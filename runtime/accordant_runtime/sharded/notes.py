"""The JSON document in each group with what the directory must not forget when it goes back.

A directory that has lost a move is noticed by the groups' epochs. But it would silently lose that
a restore has begun, and the marks of the groups that go back together with it.
"""

from __future__ import annotations

from typing import Final

import msgspec

from accordant_runtime.sharded.layout import Layout, decode_as
from accordant_runtime.sharded.marks import merged
from accordant_runtime.sharded.urls import Urls

FORMAT: Final = 1


class Mark(msgspec.Struct):
    """A copy of these fields of a `Member`."""

    generation: int
    seen: str | None


class Notes(msgspec.Struct, omit_defaults=True):
    """The `revision` counts all changes, so that a late compare-and-set has no effect.

    `restore` is the number of one that is unfinished, or 0. Only the `witness` needs `marks`.
    """

    format: int
    revision: int = 0
    restore: int = 0
    marks: dict[str, Mark] = {}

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
        return self.restore > layout.restores or bool(self._later_generations(layout))

    def remind(self, layout: Layout) -> None:
        """Give a layout the restore and the generations that it has forgotten."""
        if self.restore > layout.restores:
            layout.restores = self.restore
            layout.is_restoring = True
        for name, own in self._later_generations(layout).items():
            layout.groups[name].generation = own.generation
            layout.groups[name].seen = own.seen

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
