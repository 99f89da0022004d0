"""Changing a queue, only by calling the operations of its spec.

The proof covers each call. `retry` and `purge_one` are called as a `Front` calls them. `record` is
called as by a worker whose charge is answered late, and the operator supplies that answer. The spec
repeats all three until they are answered, so this does too.
"""

import asyncio
from collections.abc import AsyncIterator, Iterable, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from typing import Final

from accordant_common.command_line.parser import CommandError

from accordant_runtime.calls import Values
from accordant_runtime.job_queue.rows import SERVICE, Queue
from accordant_runtime.services import places
from accordant_runtime.services.connection import Caller, Connection, Unknown
from accordant_runtime.types import Shape

BATCH: Final = 100
"""So many calls are made at once, and share a transaction. Workers get their turns in between."""

_PAUSE: Final = 0.1


def parameters(queue: Queue, operation: str, number: int) -> Sequence[Shape]:
    """Return the types of an operation's parameters, after checking that the module has it."""
    found = queue.declaration.operations.get(operation)
    if found is None or len(found.parameters) != number:
        raise CommandError(
            f"{queue.declaration.module.PROTOCOL}.{SERVICE} has no operation `{operation}` like "
            "that of the bundled `job_queue`; use your own requests instead"
        )
    return list(found.parameters.values())


class Calls:
    """The calls of one connection. Each raises `Unknown` after `timeout` seconds."""

    def __init__(self, connection: Connection, timeout: float) -> None:
        self._connection = connection
        self._timeout = timeout
        self._failure = "the database does not answer"

    async def make(self, operation: str, arguments: Iterable[Values]) -> list[object]:
        """Call an operation once for each of some arguments, and return the results."""
        calls = [asyncio.create_task(self._answered(operation, one)) for one in arguments]
        try:
            async with asyncio.timeout(self._timeout):
                return await asyncio.gather(*calls)
        except TimeoutError:
            raise Unknown(self._failure) from None
        finally:
            for call in calls:
                call.cancel()
            await asyncio.gather(*calls, return_exceptions=True)

    async def _answered(self, operation: str, arguments: Values) -> object:
        while True:
            try:
                return await self._connection.call(operation, arguments)
            except Unknown as error:
                self._failure = str(error)
                await asyncio.sleep(_PAUSE)


@asynccontextmanager
async def connected(queue: Queue, caller: Caller, timeout: float) -> AsyncIterator[Calls]:
    """Yield the calls of a queue. A place refuses a known instance rather than create a state."""
    caller = replace(caller, instance=queue.instance)
    try:
        async with asyncio.timeout(timeout):
            connection = await places.connect(queue.declaration, queue.url, caller)
    except TimeoutError:
        raise Unknown("the database does not answer") from None
    try:
        yield Calls(connection, timeout)
    finally:
        await connection.close()
