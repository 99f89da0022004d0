"""The connection to the directory or to one group, which opens when a call needs it."""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import replace
from typing import Any, Final

from accordant_common.command_line.spelling import spelled

from accordant_runtime.calls import Values
from accordant_runtime.services import places
from accordant_runtime.services.connection import (
    Caller,
    CallTooLarge,
    Connection,
    LimitsSize,
    ServiceError,
    Unknown,
    Unreachable,
)
from accordant_runtime.services.copies.connections import PartnerConnections, in_thread
from accordant_runtime.services.copies.operating import member_at
from accordant_runtime.services.copies.sources import Member
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import Identity, OtherState, described
from accordant_runtime.sharded.errors import (
    Damaged,
    OutcomeUnknown,
    StoreError,
    TooLarge,
    Unavailable,
)
from accordant_runtime.sharded.protocol import CLUSTER, spec

log: Final = logging.getLogger("accordant_runtime.sharded")

CALL_SECONDS = 5.0
SILENT: Final = "does not answer"

READ_PAUSE: Final = ("nobody", None)
"""The arguments with which `set_pause` only reads, since no pause has that owner."""

_OTHER_ARGUMENTS: Final = " " * 1024
"""Stands for all that a call has beside the rows of a page."""


class _Events:
    """Passes the structured events of a place on to `log`."""

    def __getattr__(self, level: str) -> Callable[..., None]:
        def report(event: str, **fields: object) -> None:
            details = "".join(f"; {name}: {value}" for name, value in fields.items())
            getattr(log, level)("%s%s", event, details)

        return report


def new_partners() -> PartnerConnections:
    """Return what keeps a client from using copies together with originals."""
    return PartnerConnections(_title, advice_on_copies())


def advice_on_copies() -> str:
    """Return what to do about a database that is or may be a copy."""
    return (
        f"If the whole store was copied, `{spelled('store detach')}` makes that copy independent. "
        "If a database has moved or failed over, see that the old one takes no writes. Then give "
        f"each group's new URL to `set-url`, and run `{spelled('store confirm')}`"
    )


def _title(declaration: Declaration) -> str:
    return "the directory" if declaration.group is None else f"the group {declaration.group}"


class Link:
    """The service with a `label` at a `url`, which must have the `instance` if that is given.

    `went_back` says how it was found to lack a write, such as the one that `seen` marks. A group
    then gets no more calls. `written` marks this link's own last write.

    It connects through its `partners`. If it `is_trial`, that leaves no trace in their records.
    For `is_probe`, see `Caller`.
    """

    def __init__(
        self,
        label: str,
        url: Callable[[], str],
        partners: PartnerConnections,
        instance: str | None = None,
        seen: str | None = None,
        founding: Mapping[str, str] | None = None,
        *,
        is_trial: bool = False,
        is_probe: bool = False,
    ) -> None:
        self.declaration = Declaration(spec, label, CLUSTER, founding)
        self.title = _title(self.declaration)
        self._partners = partners
        self._is_trial = is_trial
        self._url = url  # a password may change between two attempts
        self.instance = instance
        self._seen = seen
        self.written: str | None = None
        self.went_back: str | None = None
        self.caller = Caller(
            "client", _Events(), went_back=self._alarm, is_patient=False, is_probe=is_probe
        )
        self._connection: Connection | None = None
        self._opening: asyncio.Task[None] | None = None
        self._is_closed = False
        self.open_calls = 0

    @property
    def shown(self) -> str:
        """The URL for a message, if it is one that cannot have a password."""
        url = self._url()
        return "the URL" if url.startswith("postgres") else url

    @property
    def seen(self) -> str | None:
        """A mark of the latest state that this link knows of."""
        return self._seen if self._connection is None else self._connection.seen

    def _alarm(self, reason: str) -> None:
        reason = reason.replace("this node", "a client")
        if self.declaration.group is None:  # it has no values, and groups refuse its wrong routes
            log.error("the directory has gone back to an older state: %s; run `check`", reason)
            return
        self.went_back = reason
        raise ServiceError(reason)

    async def stored_identity(self) -> Identity | None:
        """Return what the place has, without creating or upgrading anything."""
        try:
            async with asyncio.timeout(3 * CALL_SECONDS):
                return await places.stored_identity(self.declaration, self._url(), self.caller)
        except (ServiceError, Unknown, TimeoutError) as error:
            raise self._refusal(error) from None

    async def open(self) -> Connection:
        """Return the connection. Raises `Unavailable` and `Damaged`."""
        if self._connection is None and not self._is_closed:
            if self._opening is None or self._opening.done():
                self._opening = asyncio.create_task(self._connect())
                self._opening.add_done_callback(lambda task: task.cancelled() or task.exception())
            opening = self._opening
            await asyncio.wait([opening], timeout=CALL_SECONDS)
            if opening.done() and not opening.cancelled():
                opening.result()
        if self._connection is None:
            raise Unavailable(f"{self.title} {SILENT}")
        return self._connection

    async def _connect(self) -> None:
        caller = replace(self.caller, instance=self.instance, seen=self.seen)
        try:
            connection = await self._partners.connect(self.declaration, self._url(), caller)
        except (ServiceError, Unknown) as error:
            raise self._refusal(error) from None
        self._connection = connection
        self.instance = connection.instance
        if not self._is_trial:
            await self._partners.use(self.declaration.label)

    async def look(self) -> Member:
        """Look at the place, for an operator's decision about copies. Raises `ServiceError`."""
        return await in_thread(
            lambda: member_at(self.declaration, self._url(), self.caller, self.title)
        )

    def _refusal(self, error: Exception) -> StoreError:
        if self.went_back is not None:
            return Damaged(went_back(self.title, self.went_back))
        if isinstance(error, TimeoutError):
            return Unavailable(f"{self.title} {SILENT}")
        if isinstance(error, Unreachable | Unknown):
            return Unavailable(f"cannot reach {self.title} ({self._reason(error)})")
        if isinstance(error, OtherState):
            found = described(error.found.instance if error.found else None)
            advice = "Restore its database from a dump"
            if self.declaration.group is not None:
                advice += ", correct its URL with `set-url`, or give it up with `abandon`"
                advice += " and then `restore` a backup"
            return Damaged(f"{self.title} is missing: {self.shown} leads to {found}. {advice}")
        return Damaged(f"cannot use {self.title}: {self._reason(error)}")

    def _reason(self, error: Exception) -> str:
        return " ".join(str(error).removeprefix(f"{self.declaration.name}: ").split())

    async def call(self, operation: str, arguments: Values, seconds: float = 0.0) -> Any:
        """Run an operation at most once. It has not run if the error is no `OutcomeUnknown`."""
        connection = self._connection or await self.open()
        result = await self._answer(connection, connection.call(operation, arguments), seconds)
        only_reads = operation == "set_pause" and arguments[1:] == READ_PAUSE
        if self.declaration.operations[operation].changes and not only_reads:
            self.written = connection.seen
        return result

    async def limits_size(self) -> bool:
        """Return whether a call can be too large."""
        return isinstance(await self.open(), LimitsSize)

    async def require_room(self, slot: int, rows: Mapping[str, Any]) -> None:
        """Raise `TooLarge` if no call can install a page with these rows."""
        connection = await self.open()
        try:
            if isinstance(connection, LimitsSize):
                connection.check_size((rows, _OTHER_ARGUMENTS))
        except CallTooLarge:
            sizes = {name: len(name) + len(row.document or "") for name, row in rows.items()}
            largest = sorted(sizes, key=lambda name: (-sizes[name], name))[:3]
            raise TooLarge(
                f"a page of slot {slot} is too large for one call to {self.title}: its {len(rows)} "
                f"keys have {sum(sizes.values())} bytes, and the largest are "
                + ", ".join(f"{name!r:.60}" for name in largest),
                self.declaration.group,
            ) from None

    async def update_identity(self, change: Callable[[Identity], Identity]) -> None:
        """Replace the stored identity atomically. Raises like `call`."""
        connection = await self.open()
        await self._answer(connection, connection.update_identity(change), 0.0)

    async def _answer(self, connection: Connection, work: Awaitable[Any], seconds: float) -> Any:
        self.open_calls += 1
        try:
            async with asyncio.timeout(max(seconds, CALL_SECONDS)):
                return await work
        except TimeoutError:
            raise OutcomeUnknown(f"{self.title} {SILENT}") from None
        except CallTooLarge as error:
            reason = f"a call is too large for {self.title} ({self._reason(error)})"
            raise TooLarge(reason, self.declaration.group) from None
        except Unknown as error:
            raise OutcomeUnknown(f"{self.title} has failed ({self._reason(error)})") from None
        except ServiceError as error:
            self._seen = connection.seen
            if str(error) == self.went_back:  # the alarm comes before any call runs
                raise self._refusal(error) from None
            if self._connection is connection:
                self._connection = None
                await connection.close()
            raise OutcomeUnknown(str(self._refusal(error))) from None
        finally:
            self.open_calls -= 1

    async def aclose(self) -> None:
        """Disconnect. Open calls become unknown."""
        self._is_closed = True
        if self._opening is not None and self._opening.cancel():
            await asyncio.wait([self._opening])
        connection = self._connection
        self._connection = None
        if connection is not None:
            await connection.close()


def went_back(title: str, reason: str) -> str:
    """Return the report on a group that has lost writes."""
    return (
        f"{title} has gone back to an older state: {reason}. If you have its later state, run "
        "`set-url` with that URL; otherwise `repair` accepts the loss"
    )
