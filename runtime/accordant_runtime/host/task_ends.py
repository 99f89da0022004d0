"""Fails a client's `call` when the only task that could answer it has ended without doing so."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from accordant_runtime.calls import fields
from accordant_runtime.contract import Message, optional_table
from accordant_runtime.wire.calls import TaskEnded


class TaskEnds:
    """Watches the tasks of a `Host` that are in its module's table `TASKS`."""

    def __init__(self, host: Any) -> None:
        table = optional_table(host.module, "TASKS") or {}
        self._host = host
        self._tasks = [task for task in table.values() if task["role"] == host.role]
        self._watched: dict[asyncio.Future[Message], tuple[str, tuple[object, ...], Message]] = {}

    @contextmanager
    def watch(
        self, request: Message, kinds: tuple[type, ...], answer: asyncio.Future[Message]
    ) -> Iterator[None]:
        """Watch the task that a request has started, if no other code makes these outputs."""
        for task in self._tasks:
            if task["request"] is type(request) and set(kinds) <= set(task["outputs"]):
                key = tuple(fields(request)[index] for index in task["by"])
                self._watched[answer] = task["awaits"], key, request
                self._look(answer)
        try:
            yield
        finally:
            self._watched.pop(answer, None)

    def look(self) -> None:
        """Look at all tasks, after their outputs have been delivered."""
        for answer in self._watched:
            self._look(answer)

    def _look(self, answer: asyncio.Future[Message]) -> None:
        variable, key, request = self._watched[answer]
        code = self._host.code
        awaits = getattr(code, code.VARIABLES[variable])
        if key:
            awaits = awaits.get(key if key[1:] else key[0])
        if (awaits is None or awaits.value == "none") and not answer.done():
            answer.set_exception(
                TaskEnded(
                    f"{self._host.id}: the task for {type(request).__name__} has ended without "
                    "that output. Its calls may have taken effect, or may still do so"
                )
            )
