"""What a node needs of the place where a service runs, and what can go wrong there."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final, NamedTuple, Protocol

from accordant_common.errors import AccordantError

from accordant_runtime.calls import Values
from accordant_runtime.contract import Message, NodeId, Role
from accordant_runtime.storage.directory import StorageError

ADAPTED: Final = "adapter"
"""The instance of every adapter, which has no name of its own."""


class Unknown(AccordantError):
    """A call has run once, will run once at some later time, or will never run."""


class ServiceError(StorageError):
    """This node cannot use a service until somebody acts; the message says what to do."""


@dataclass(frozen=True, slots=True)
class Caller:
    """Who connects. Relative paths start from `directory`.

    `instance` is the one that this node has used before, if any. A place that has another one, or
    no state at all, is refused, and nothing is created there. With `keep_outputs`, the service
    stores the outputs and the `Declaration.record` of this caller's calls with their writes.
    """

    node: NodeId
    logger: Any
    directory: Path = Path()
    instance: str | None = None
    keep_outputs: bool = False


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

    async def call(self, operation: str, arguments: Values) -> object:
        """Run an operation at most once, and return its result.

        Calls may overlap, and may be cancelled. Raises `Unknown` for any doubt or failure, and
        `ServiceError` if no later call can succeed either. Neither message has a password.
        """

    async def state(self) -> State | None:
        """Read the whole state, for checks while no call is open; None if the place can't."""

    async def close(self) -> None:
        """Release everything, without waiting for open calls. It never raises."""
