"""Remembers the latest requests that handlers have taken, to recognize a repetition of one.

Only digests of their fields are kept. Those of a step that writes are stored with its commit, and
all others at a pause, so they outlive a restart whenever the step's effects do.
"""

import json
from collections import deque
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from hashlib import blake2b
from typing import Any, Final

from accordant_runtime.calls import fields
from accordant_runtime.codec import Codec
from accordant_runtime.contract import Message

TAKEN_REQUEST: Final = "taken request "
"""With a request's name and a slot, the note of its number and its digests."""

KEPT: Final = 4096
"""How many requests of each class are remembered."""


@dataclass(slots=True)
class _Entry:
    """`digests` is None for one or more requests whose fields were not recorded."""

    number: int
    digests: tuple[bytes, ...] | None
    stored: bool


class TakenRequests:
    """`notes` are those of the node's store, and `note` stores one with the next commit."""

    def __init__(
        self, codec: Codec, notes: Mapping[Any, Any], note: Callable[[object, object], None]
    ) -> None:
        self._codec = codec
        self._note = note
        found: dict[str, list[_Entry]] = {}
        for key, value in notes.items():
            if isinstance(key, str) and key.startswith(TAKEN_REQUEST):
                name = key.removeprefix(TAKEN_REQUEST).partition(" ")[0]
                number, digests = value
                found.setdefault(name, []).append(_Entry(number, digests, stored=True))
        self._entries: dict[str, deque[_Entry]] = {}
        for name, entries in found.items():
            entries.sort(key=lambda entry: entry.number)
            # An older one may have been followed by entries that are overwritten now.
            recent = (entry for entry in entries if entry.number > entries[-1].number - KEPT)
            self._entries[name] = deque(recent, KEPT)

    def add(self, request: Message, *, durable: bool) -> None:
        """Remember a request. `durable` is whether its step has written."""
        self._append(self._codec.name(request), self._digests(request), durable)

    def skip(self, request: Message, *, durable: bool) -> None:
        """Save the cost of remembering a request; the earlier ones of its class no longer count."""
        if not self._entries:
            return
        name = self._codec.name(request)
        if entries := self._entries.get(name):
            last = entries[-1]
            if last.digests is not None or (durable and not last.stored):
                self._append(name, None, durable)

    def is_repeated(self, request: Message, positions: Collection[int]) -> bool:
        """Whether a request equals the latest one that has the same fields at these positions."""
        own = self._digests(request)
        for entry in reversed(self._entries.get(self._codec.name(request), deque())):
            if entry.digests is None or len(entry.digests) != len(own):
                return False
            if all(entry.digests[position] == own[position] for position in positions):
                return entry.digests == own
        return False

    def store(self) -> None:
        """Store all that are not stored yet."""
        for name, entries in self._entries.items():
            for entry in entries:
                if not entry.stored:
                    self._store(name, entry)

    def _append(self, name: str, digests: tuple[bytes, ...] | None, durable: bool) -> None:
        entries = self._entries.setdefault(name, deque(maxlen=KEPT))
        entries.append(_Entry(entries[-1].number + 1 if entries else 0, digests, stored=False))
        if durable:
            self._store(name, entries[-1])

    def _store(self, name: str, entry: _Entry) -> None:
        entry.stored = True
        self._note(f"{TAKEN_REQUEST}{name} {entry.number % KEPT}", (entry.number, entry.digests))

    def _digests(self, request: Message) -> tuple[bytes, ...]:
        texts = (json.dumps(self._codec.encode(value)) for value in fields(request))
        return tuple(blake2b(text.encode(), digest_size=16).digest() for text in texts)
