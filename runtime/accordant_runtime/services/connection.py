"""What a node needs of the place where a service runs, and what can go wrong there."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final, NamedTuple, Protocol, runtime_checkable

from accordant_common.errors import AccordantError

from accordant_runtime.calls import Values
from accordant_runtime.contract import Message, NodeId, Role
from accordant_runtime.services.stored_identity import Identity
from accordant_runtime.storage.directory import StorageError
from accordant_runtime.wire.calls import without_adapter_error

ADAPTED: Final = "adapter"
"""The instance of every adapter, which has no name of its own."""


class Unknown(AccordantError):
    """The outcome of a call to a service is unknown.

    The call has run once, will run once at some later time, or will never run.
    """

    adapter_error: BaseException | None = None
    """The exception that an adapter has raised, if that is the reason."""


class OutOfOrder(Unknown):
    """A call has not run, and none can until somebody repairs the place. Then they run again."""


class ServiceError(StorageError):
    """This node cannot use a service until somebody acts; the message says what to do."""

    adapter_error: BaseException | None = None
    """The exception that the factory of an adapter has raised, if that is the reason."""

    def __reduce__(self) -> tuple[Any, ...]:
        return without_adapter_error(type(self), self)


class Unreachable(ServiceError):
    """A place could not be opened because it did not answer. A later attempt may succeed."""


class BrokenPlace(ServiceError):
    """A place has lost its state, or cannot use it. The node itself may be in order."""


class CallTooLarge(ServiceError):
    """A call has not run and never can, since it exceeds a limit of the place. Other calls can."""


class CallRefused(ServiceError):
    """A call has not run, since the data rules it out, as by a constraint. Other calls can run.

    The message has none of the user's values. The `detail` may have some, so it is never logged.
    """

    detail: str = ""


def _ignore(reason: str) -> None:
    """Do nothing."""


class ClockReading(NamedTuple):
    """The `nanoseconds` that a database's clock has shown since the `time.monotonic()` `asked`.

    It `is_read` by the calls that are to run, and `is_local` if it is this machine's clock.
    """

    asked: float
    nanoseconds: int
    is_read: bool
    is_local: bool


@dataclass(frozen=True, slots=True)
class Caller:
    """Who connects. Relative paths start from `directory`.

    `instance` is the one that this node has used before, if any. A place that has another one, or
    no state at all, is refused, and nothing is created there. With `keep_outputs`, the service
    stores the outputs and the `Declaration.record` of this caller's calls with their writes.

    `seen` is a `Connection.seen` from an earlier run of this node, on the same instance. A place
    calls `went_back` when it finds a state older than one that it has seen, in this run or in that
    one. It does so from any thread, once per event, and before any call runs on the older state.
    The argument says what was found, without the service's name. `went_back` may raise
    `ServiceError`; then no call runs, and `connect` or `call` raises that error.

    A service that `is_rebound` is created again even where its tables have been dropped.

    Unless the caller `is_patient`, `connect` does not wait for servers that are down.

    A caller that `is_probe` writes only what is stored already. In a database its writes leave no
    mark, so a copy that lacks them has not gone back.

    `on_connect` gets the database after each new connection to PostgreSQL, before that is used, in
    the connection's thread. It may raise `ServiceError`, which closes the connection.

    A database calls `compare_clock` before it runs calls, in the connection's thread. If that
    returns a reason, they do not run.

    `places` are those of all services that the caller knows, by label.
    """

    node: NodeId
    logger: Any
    directory: Path = Path()
    instance: str | None = None
    keep_outputs: bool = False
    seen: str | None = None
    went_back: Callable[[str], None] = _ignore
    is_rebound: bool = False
    is_patient: bool = True
    is_probe: bool = False
    on_adapter_error: Callable[[BaseException], object] | None = None
    on_connect: Callable[[Any], None] | None = None
    compare_clock: Callable[[ClockReading], str | None] | None = None
    places: Mapping[str, object] = field(default_factory=dict, repr=False, compare=False)


@runtime_checkable
class Reconnects(Protocol):
    """A database whose URL may lead elsewhere each time that it connects; see `Caller`."""

    on_connect: Callable[[Any], None] | None


class State(NamedTuple):
    """A service's variables, in its generated class, and its kept outputs; None if it has none.

    `records` are the kept ones of its calls, in the order in which those took effect.
    """

    code: Role
    outputs: list[Message] | None
    records: list[Any] | None = None


class Connection(Protocol):
    """An open service. Arguments, results and outputs are packed (payloads.py).

    `instance` is the random name that the stored state got when it was created, or `ADAPTED`.
    """

    instance: str | None

    @property
    def seen(self) -> str | None:
        """An opaque mark of the latest state that this connection has seen; None if it has none.

        It is cheap to read. It never marks a state that an intact service may still lose.
        """

    async def update_identity(self, change: Callable[[Identity], Identity]) -> None:
        """Atomically replace the stored identity by the result of `change`, if that differs.

        `change` gets the identity that is stored now. It is pure, may be called several times and
        from any thread, and may raise `ServiceError`. Raises `Unknown` or `ServiceError` like
        `call`; after `Unknown` the caller may repeat the update. An adapter stores no identity and
        does not call `change`.
        """

    async def call(self, operation: str, arguments: Values) -> object:
        """Run an operation at most once, and return its result.

        Calls may overlap, and may be cancelled. Raises `Unknown` for any doubt or failure, and
        `ServiceError` if no later call can succeed either, unless that is `CallTooLarge` or
        `CallRefused`. No message has a password.
        """

    async def state(self) -> State | None:
        """Read the whole state, for checks while no call is open; None if the place can't."""

    async def close(self) -> None:
        """Release everything, without waiting for open calls. It never raises."""


@runtime_checkable
class OnApplicationTables(Protocol):
    """A `Connection` with mapped variables."""

    @property
    def problem(self) -> str | None:
        """Why it is `OutOfOrder`, if it is; from any thread."""

    @property
    def own_database(self) -> str | None:
        """The URL for other tables of the node's; None if those there are another tenant's."""

    @property
    def is_migrated(self) -> bool:
        """Whether the application's migrations create those tables."""


@runtime_checkable
class HasClock(Protocol):
    """A `Connection` that calls `Caller.compare_clock`."""

    async def compare_clock(self) -> None:
        """Have the clock compared without a call. Raises `Unknown` and `ServiceError`."""


@runtime_checkable
class LimitsSize(Protocol):
    """A `Connection` whose `call` raises `CallTooLarge` above some size."""

    def check_size(self, value: object) -> None:
        """Raise `CallTooLarge` if every call that has this value in an argument is too large."""


class LastAnswer(NamedTuple):
    """The `result` that an `asker`, such as a timer, has last got from an operation that reads."""

    asker: object
    operation: str
    arguments: Values
    result: object = None


@runtime_checkable
class Watches(Protocol):
    """A `Connection` that can tell cheaply whether a call is worth repeating."""

    async def may_differ(self, answer: LastAnswer) -> bool:
        """Return False if the call would probably get the same answer. Raises like `call`."""
