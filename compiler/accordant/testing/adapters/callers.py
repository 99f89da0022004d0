"""The callers in one process: each has a connection to the place, such as its own adapter."""

import asyncio
from collections import Counter
from typing import NamedTuple, Protocol

from accordant_runtime.calls import Values
from accordant_runtime.contract import Message
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.services.adapter import Adapter
from accordant_runtime.services.connection import Caller, CallRefused, Connection, Unknown
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import stored_variables
from accordant_runtime.services.places import connect
from accordant_runtime.services.state_rows import Row, Rows, Stored, rows_in

from accordant.testing.adapters.redirect import Redirect
from accordant.testing.adapters.systems import Address


class Seen(NamedTuple):
    """What a place shows: the rows of some `variables`, and `outputs` unless it has no record.

    Unless it `is_whole`, it has only the changes since the one before: other `rows`, rows that are
    `gone`, and further outputs. It `is_instant` if rows and outputs were so at the same time.
    """

    variables: tuple[str, ...]
    rows: Rows
    gone: list[Row]
    outputs: Counter[Message] | None
    is_whole: bool
    is_instant: bool


class Reach(NamedTuple):
    """The `addresses` to which a process has connected without the relay.

    It `is_enclosed` if it is known to have used no connection, file or program either.
    """

    addresses: set[Address]
    is_enclosed: bool = False


class Callers(Protocol):
    """Some callers, by name. The methods raise `Unknown` and `ServiceError` like a `Connection`."""

    async def open(self, name: str) -> None:
        """Give a caller a new connection, in place of the one that it has."""

    async def call(self, name: str, operation: str, arguments: Values, timeout: float) -> object:
        """Call an operation once."""

    async def look(self, name: str, is_whole: bool, timeout: float) -> Seen:
        """Read the state and the outputs. Unless the last look has arrived, this `is_whole`."""

    async def reach(self) -> Reach:
        """Return what the process has used."""

    async def restart(self) -> None:
        """Open all callers again, in a new process if they have their own."""

    async def close(self) -> None:
        """Close all connections."""


class LocalCallers:
    """The `Callers` in this process."""

    def __init__(self, declaration: Declaration, place: object, redirect: Redirect) -> None:
        self._declaration = declaration
        self._place = place
        self._redirect = redirect
        self._logger = node_logger("check", "error")  # the report has the warnings' reasons
        self._open: dict[str, Connection] = {}
        self._rows: Rows | None = None
        self._outputs: Counter[Message] = Counter()

    async def open(self, name: str) -> None:
        """Give a caller a new connection, in place of the one that it has."""
        if name in self._open:
            await self._open.pop(name).close()
        caller = Caller(name, self._logger, keep_outputs=True)
        self._open[name] = await connect(self._declaration, self._place, caller)

    async def call(self, name: str, operation: str, arguments: Values, timeout: float) -> object:
        """Call an operation once."""
        try:
            async with asyncio.timeout(timeout):
                return await self._open[name].call(operation, arguments)
        except TimeoutError:
            raise too_slow(operation) from None
        except CallRefused as error:  # as for a node
            raise Unknown(str(error)) from None

    async def look(self, name: str, is_whole: bool, timeout: float) -> Seen:
        """Read the state and the outputs, and return what has changed."""
        try:
            async with asyncio.timeout(timeout):
                stored, outputs, is_instant = await self._read(self._open[name])
        except TimeoutError:
            raise too_slow("reading the state") from None
        is_whole = is_whole or self._rows is None
        before: Rows = {} if is_whole else self._rows or {}
        known: Counter[Message] = Counter() if is_whole else self._outputs
        self._rows = stored.rows
        self._outputs = known | Counter(outputs)
        return Seen(
            stored.variables,
            {
                row: new
                for row, new in stored.rows.items()
                if row not in before or before[row] != new
            },
            [row for row in before if row not in stored.rows],
            None if outputs is None else self._outputs - known,
            is_whole,
            is_instant,
        )

    async def _read(self, connection: Connection) -> tuple[Stored, list[Message] | None, bool]:
        nothing = Stored((), {})
        if isinstance(connection, Adapter):
            outputs = await connection.outputs()
            stored = await connection.stored()
            is_instant = stored is None or outputs is None or outputs == await connection.outputs()
            return stored or nothing, outputs, is_instant
        state = await connection.state()
        if state is None:
            return nothing, None, True
        variables = stored_variables(self._declaration)
        rows = rows_in(self._declaration, state.code, variables)
        return Stored(variables, rows), state.outputs, True

    async def reach(self) -> Reach:
        """Return the addresses to which this process has connected without the relay."""
        return Reach(set(self._redirect.others))

    async def restart(self) -> None:
        """Open all callers again."""
        for name in list(self._open):
            await self.open(name)

    async def close(self) -> None:
        """Close all connections."""
        while self._open:
            await self._open.popitem()[1].close()


def too_slow(what: str) -> Unknown:
    """Return the outcome of a call that has timed out."""
    return TooSlow(f"{what} did not answer within --call-timeout")


class TooSlow(Unknown):
    """A call has timed out."""
