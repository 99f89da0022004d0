"""The JSON document in the directory that lists a store's groups.

It changes only by compare-and-set. Its URLs have no passwords, and a relative path in one starts
from the folder of the directory's SQLite file.
"""

import json
from time import time
from typing import Final

import msgspec

from accordant_runtime.sharded.errors import Damaged, UsageError

FORMAT: Final = 1
MOST_SLOTS: Final = 16_384
NOWHERE: Final = frozenset({"(repair 1)", "(repair 2)"})
"""The targets of a repair's empty moves. No group has such a name, so no mover acts on them."""


class Member(msgspec.Struct, omit_defaults=True):
    """A group. One that `is_leaving` stays listed until it has no slots.

    `seen` marks a write that it has acknowledged (`Connection.seen`). `damage` says how it was
    found to lack one, and keeps all clients away. The `generation` grows when an operator ends
    that. Clients then connect again, and forget what they have seen of the group. `url_since`
    orders its URLs. It is a time, since a counter would go back with the directory.

    `accepted` marks the state of a damaged group whose loss `set-url` has had approved, although it
    could not yet repair the store. It counts only while the group has exactly that state.
    """

    url: str
    instance: str | None
    is_leaving: bool = False
    seen: str | None = None
    damage: str | None = None
    generation: int = 0
    url_since: float = 0.0
    accepted: str | None = None


class Lease(msgspec.Struct):
    """The lock on changing the store, which a command holds for a `purpose`.

    It `expires` at so many seconds since 1970. A wrong clock can only delay or stop a command.
    `restores` is that of the layout when the lock was taken. An earlier version drops it.
    """

    token: str
    purpose: str
    expires: float
    restores: int | None = None


class Undo(msgspec.Struct):
    """The `id` under which a restore keeps what it replaces, as of the `run` with some number.

    It `is_whole` unless the restore continues one that has kept nothing.
    """

    id: str
    run: int
    is_whole: bool


class Layout(msgspec.Struct, omit_defaults=True):
    """A store, which `is_ready` once each slot has had a group.

    The `revision` counts all changes of this document. `placement` counts those after which
    clients forget their routes. Clients use no key while it `is_restoring` or `is_repairing`.
    A repair has `assessed` the loss in some slots, whose groups then no longer show it.
    `restores` counts the runs that have begun. `undo` stays until the last one has cleaned up.
    """

    format: int
    slots: int
    revision: int = 0
    placement: int = 0
    groups: dict[str, Member] = {}
    removed: set[str] = set()
    abandoned: set[str] = set()
    lease: Lease | None = None
    is_ready: bool = False
    restores: int = 0
    is_restoring: bool = False
    is_repairing: bool = False
    assessed: set[int] = set()
    undo: Undo | None = None

    @property
    def staying(self) -> list[str]:
        """The groups that should have slots."""
        return [name for name, member in self.groups.items() if not member.is_leaving]

    @property
    def closed(self) -> frozenset[str]:
        """The groups to which the directory must begin no move."""
        names = frozenset({*self.groups, *self.removed, *self.abandoned} - {*self.staying})
        return names if self.is_repairing else names | NOWHERE

    @property
    def is_locked(self) -> bool:
        """Whether a command that holds the lock seems to be running."""
        return self.lease is not None and self.lease.expires > time()

    @property
    def unfinished(self) -> str | None:
        """The command that has to end before clients may use keys."""
        if self.is_repairing:
            return "repair"
        return "restore" if self.is_restoring else None

    @property
    def interrupted(self) -> str | None:
        """The `unfinished` command, unless some command is running."""
        return None if self.is_locked else self.unfinished

    def member(self, name: str) -> Member:
        """Return a group. Raises `UsageError`."""
        if name not in self.groups:
            raise UsageError(
                f"{name!r:.80}: there is no such group; there are: {', '.join(self.groups)}"
            )
        return self.groups[name]


def interrupted(command: str) -> str:
    """Return the report on an `unfinished` command that is not running."""
    alternative = ", or call it off with `restore --abort`" if command == "restore" else ""
    return f"a `{command}` was interrupted; run it again{alternative}"


def encode(document: msgspec.Struct) -> str:
    """Return the text of a document."""
    return msgspec.json.encode(document).decode()


def decode(text: str) -> Layout:
    """Return the layout in a document."""
    return decode_as(Layout, FORMAT, text, "the directory's layout")


def decode_as[T](kind: type[T], format: int, text: str, title: str) -> T:
    """Return the content of a document, which must have some `format`."""
    try:
        data = json.loads(text)
        if data["format"] == format:
            return msgspec.convert(data, kind)
    except (ValueError, TypeError, KeyError, msgspec.MsgspecError) as error:
        raise Damaged(f"{title} is damaged ({error}); restore it") from None
    raise UsageError(f"the store has the format {data['format']}; install a newer Accordant")
