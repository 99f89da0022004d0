"""Pickled messages between the check and a process of callers, on a socket that only they have."""

import asyncio
import io
import pickle
import struct
from typing import Any, Final

from accordant_runtime.contract import Module

_LENGTH: Final = struct.Struct("!Q")


class Channel:
    """One end. What the other has in the module `their_name` is taken from `module` here."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.module: Module | None = None
        self.their_name: str | None = None
        self._reader = reader
        self._writer = writer

    def send(self, message: object) -> None:
        """Send a message, unless the other end has gone."""
        data = pickle.dumps(message)
        if not self._writer.is_closing():
            self._writer.write(_LENGTH.pack(len(data)) + data)

    async def receive(self) -> Any:
        """Return the next message; None if the other end has gone."""
        try:
            [length] = _LENGTH.unpack(await self._reader.readexactly(_LENGTH.size))
            data = await self._reader.readexactly(length)
        except asyncio.IncompleteReadError, OSError:
            return None
        unpickler = _Unpickler(io.BytesIO(data))
        unpickler.channel = self
        return unpickler.load()

    def close(self) -> None:
        """Close this end."""
        self._writer.close()


class _Unpickler(pickle.Unpickler):
    channel: Channel

    def find_class(self, module: str, name: str) -> Any:
        if module == self.channel.their_name:
            return getattr(self.channel.module, name)
        return super().find_class(module, name)
