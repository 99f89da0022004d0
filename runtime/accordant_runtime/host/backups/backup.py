"""The operation `backup`: a Raft leader sends a copy of its data directory to an administrator.

The caller names a term in which it has seen a majority, after it began. A leader that has committed
an entry of that term has every write that was acknowledged before, as for a ReadIndex read. The
copy (`copies.py`) is taken between two batches, so its log holds all entries up to the commit index
that is returned. Those after it may never be committed, and a restore drops them.

Each item is `[path, base 64]`: the next bytes of a file.
"""

import asyncio
from base64 import b64decode, b64encode
from pathlib import Path
from typing import Any, Final

from accordant_runtime.host.clients.channel import Channel
from accordant_runtime.host.clients.sessions import Call
from accordant_runtime.host.raft_state import read_index, reconfigurable
from accordant_runtime.wire.calls import ClientError, Unavailable

_PIECE: Final = 192 * 1024


async def send_copy(call: Call, term: object) -> int:
    """Push the files of a copy, and return the commit index at the time it was taken."""
    host = call.host
    if not reconfigurable(host.module):
        raise ClientError(f"this module of {host.module.PROTOCOL} has no leader to back up")
    if host.failure is not None or (index := read_index(host.id, host.code, term)) is None:
        raise Unavailable(f"{host.id} is not an established leader")
    if host.copies.busy:
        raise Unavailable(f"{host.id} is making another backup")
    async with host.copies.temporary() as copy:
        for path in filter(Path.is_file, copy.rglob("*")):
            with path.open("rb") as file:
                while True:
                    data = await asyncio.to_thread(file.read, _PIECE)
                    call.push([path.relative_to(copy).as_posix(), b64encode(data).decode()])
                    await call.drain()
                    if len(data) < _PIECE:
                        break
    host.logger.info("backup sent", index=index, to=call.name)
    return index


async def receive_copy(channel: Channel, term: int, target: Path, seconds: float) -> int:
    """Write a leader's copy into the empty directory `target`; return its commit index.

    Raises `ClientError`, `OSError`, and `TimeoutError` if nothing arrives for `seconds`.
    """
    loop = asyncio.get_running_loop()

    def take(item: Any) -> None:
        try:
            name, data = Path(item[0]), b64decode(item[1], validate=True)
            if name.is_absolute() or ".." in name.parts:
                raise ValueError(f"the path {name}")
            (target / name).parent.mkdir(parents=True, exist_ok=True)
            with (target / name).open("ab") as file:
                file.write(data)
        except OSError as error:
            result.set_exception(error)
        except (LookupError, TypeError, ValueError) as error:
            result.set_exception(ClientError(f"a malformed part of a backup: {error}"))
        if not limit.expired():
            limit.reschedule(loop.time() + seconds)

    async with asyncio.timeout(seconds) as limit:
        result = channel.ask("backup", take, term=term)
        index: int = await result
    return index
