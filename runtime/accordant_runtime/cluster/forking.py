"""How a cluster gets the processes of its nodes: they are forked from one (`fork_server.py`)."""

from __future__ import annotations

import asyncio
import os
import socket
import tempfile
from collections.abc import Mapping
from contextlib import suppress
from typing import Final

from accordant_runtime.cluster.fork_server_pool import Nursery, leave, take
from accordant_runtime.cluster.launch import Birth, Launch, encode

_LONGEST_WORD: Final = 1000


class Born:
    """The process of a node."""

    def __init__(
        self, pid: int, teller: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        self.pid = pid
        self._teller = teller
        self._writer = writer
        self.ended = False

    async def wait(self) -> int:
        """Wait until it has ended; return its exit code, or minus the signal that ended it."""
        word = await self._teller.readline()
        self.ended = True
        self._writer.close()
        return int(word) if word else -9  # the nursery was killed, and its nodes with it

    def send_signal(self, number: int) -> None:
        """Send it a signal; `ProcessLookupError` if it has ended."""
        if self.ended:
            raise ProcessLookupError(self.pid)
        os.kill(self.pid, number)


class Births:
    """Starts nodes. `ready` names modules that they will import, if these can be had.

    `apart`: from a process that has had no nodes of others, and will have none.
    """

    def __init__(self, *ready: str, apart: bool = False) -> None:
        self._ready = ready
        self._apart = apart
        self._lock = asyncio.Lock()
        self._nursery: Nursery | None = None
        self._born: list[Born] = []

    async def start(
        self, launch: Launch, channel: int, log: int, environment: Mapping[str, str]
    ) -> Born:
        """Start a node, with its line and its log; `OSError` if there can't be another process."""
        async with self._lock:
            if self._nursery is None:
                self._nursery = await take(self._ready, log, new=self._apart)
            born = await _bear(self._nursery, launch, channel, log, environment)
            if born is None:  # what nodes are forked from was killed
                self._nursery.end()
                self._nursery = await take(self._ready, log, new=True)
                born = await _bear(self._nursery, launch, channel, log, environment)
            if born is None:
                raise OSError("the fork server exited immediately; see its log")
            self._born = [*(other for other in self._born if not other.ended), born]
        return born

    async def close(self) -> None:
        """End; no node runs any more."""
        nursery, self._nursery = self._nursery, None
        if nursery is None:
            return
        if self._apart or not all(born.ended for born in self._born):
            nursery.end()
        else:
            leave(nursery)


async def _bear(
    nursery: Nursery, launch: Launch, channel: int, log: int, environment: Mapping[str, str]
) -> Born | None:
    """Have a node forked; None if there is nothing any more that it could be forked from."""
    own, other = socket.socketpair()
    with tempfile.TemporaryFile() as file, other:
        file.write(encode(_birth(launch, environment)))
        file.seek(0)
        with suppress(ConnectionError):  # then there is no answer
            descriptors = [file.fileno(), channel, log, other.fileno()]
            socket.send_fds(nursery.control, [b"+"], descriptors)
    teller, writer = await asyncio.open_connection(sock=own, limit=_LONGEST_WORD)
    word = (await teller.readline()).decode().strip()
    if word.isdecimal():
        return Born(int(word), teller, writer)
    writer.close()
    if word:
        raise OSError(word)
    return None


def _birth(launch: Launch, environment: Mapping[str, str]) -> Birth:
    """Return how a node begins, with what a process of this one's would inherit."""
    variables = {**os.environ, **environment}
    encoded = [(os.fsencode(name), os.fsencode(value)) for name, value in variables.items()]
    return Birth(launch, encoded, os.fsencode(os.getcwd()))
