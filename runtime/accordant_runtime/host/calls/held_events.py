"""Events that wait until the node knows whether it may respell them (services/spellings/).

A service may have one old row for each of two spellings, so respelling could lead to the wrong row.
The node first reads the value's entry in each register that could have it. To the model the event
is only late. Requests keep their order, as do the messages of a durable link. Other events pass.

From a failed attempt until a successful one, a request that needs the register is refused, so that
it delays no others. A peer's message on a default link is then lost. Other events keep waiting.
"""

import asyncio
from collections.abc import Callable
from typing import Any, Final

from accordant_runtime.host.events import DELIVER, LINKED, REQUEST, STAGED, Event
from accordant_runtime.services.connection import Unknown
from accordant_runtime.services.spellings.compared import Spellings

_PAUSE: Final = 0.5
"""Seconds between two attempts to read a register."""

_ORDERED: Final = REQUEST, LINKED


class HeldEvents:
    """After an attempt, `put_back` gets all of them, and they are examined again in order."""

    def __init__(self, host: Any, put_back: Callable[[list[Event]], None]) -> None:
        self._host = host
        self._put_back = put_back
        self._held: list[Event] = []
        self._blocked: set[object] = set()  # links, or the kind of requests
        self._wanted: dict[str, Spellings] = {}  # by label, as are those below
        self._reading: dict[str, asyncio.Task[None]] = {}
        self._failing: set[str] = set()

    def passes(self, event: Event) -> bool:
        """Return whether an event may be stepped now; otherwise keep or refuse it."""
        host = self._host
        kind, content, about = event
        source = about if kind == LINKED else kind
        unread = host.service_calls.unread_spellings(content)
        # The files of a held event must not be released before its step.
        if not (unread or source in self._blocked or (kind == STAGED and self._held)):
            return True
        failing = ", ".join(sorted(self._failing.intersection(unread)))
        if failing and kind == REQUEST:
            reason = f"equal keys cannot be looked up in {failing}; try again later"
            host.turns.refuse(content, about, reason)
        elif failing and kind == DELIVER and about != host.id:
            host.statistics.dropped[about] = host.statistics.dropped.get(about, 0) + 1
        else:
            self._held.append(event)
            if kind in _ORDERED:
                self._blocked.add(source)
            self._look_up(unread)
        return False

    def close(self) -> list[Event]:
        """Stop reading, and return the events."""
        for task in self._reading.values():
            task.cancel()
        return self._take_all()

    def _take_all(self) -> list[Event]:
        events = self._held
        self._held = []
        self._blocked.clear()
        return events

    def _look_up(self, unread: dict[str, Spellings]) -> None:
        for label, values in unread.items():
            self._wanted.setdefault(label, {}).update(values)
            if label not in self._reading:
                context = self._host.context.copy()
                self._reading[label] = asyncio.create_task(self._read(label), context=context)

    async def _read(self, label: str) -> None:
        values = self._wanted.pop(label)
        try:
            while not await self._attempt(label, values):
                await asyncio.sleep(_PAUSE)
        except Exception as error:  # as in a step, whatever goes wrong is a crash
            self._host.fail(error)
            return
        del self._reading[label]
        self._failing.discard(label)
        self._put_back(self._take_all())

    async def _attempt(self, label: str, values: Spellings) -> bool:
        try:
            await self._host.service_calls.read_spellings(label, values)
        except Unknown as error:
            if label not in self._failing:
                self._failing.add(label)
                self._host.logger.warning(
                    "equal keys cannot be looked up", service=label, reason=str(error)
                )
                self._put_back(self._take_all())
            return False
        return True
