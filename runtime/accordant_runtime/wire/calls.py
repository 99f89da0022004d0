"""The client protocol: operations that a client asks of one node, on the node's peer address.

A client's first frame has the kind `CLIENT`, where a peer's has `HELLO`. Every frame has that kind
and a JSON object as its body:

    client: {"version": 1, "spec": HASH}, where the hash of its module is optional
    node:   {"node", "role", "protocol", "spec", "access", "operations"}, or an error without "id"
    client: {"id": 7, "operation": "request", "arguments": {…}}, or {"id": 7} to cancel it
    node:   any number of {"id": 7, "item": …}, then {"id": 7, "result": …}
            or {"id": 7, "error": CODE, "message": …}

The node's "spec" is the version that it speaks on this connection. Operations run concurrently,
and start in the order in which they were sent. host/clients/operations.py has their table, and
"operations" their names.
"""

import json
from typing import Any, ClassVar, Final

from accordant_common.errors import AccordantError

from accordant_runtime.wire.frames import FrameError, frame

CLIENT: Final = 15
VERSION: Final = 1
LIMIT: Final = 32 * 1024 * 1024
"""The largest frame after the handshake."""


class ClientError(AccordantError):
    """An operation on a node has failed. `code` identifies the error in the client protocol."""

    code: ClassVar[str] = "failed"


class AccessDenied(ClientError):
    """The client's certificate, or its lack of one, does not permit the operation."""

    code = "denied"


class ClientsNotServed(AccessDenied):
    """The node has nothing for this client. `cause` tells it from other errors of its code."""

    cause: Final = "no_clients"


class PasswordNeeded(AccessDenied):
    """The node's application has a password, which the client has not proved to know."""

    cause: Final = "password"


class Unavailable(ClientError, ConnectionError):
    """The node cannot be reached or is overloaded. The operation was not started."""

    code = "unavailable"


class Disconnected(ClientError, ConnectionError):
    """The connection ended during an operation, which may or may not have taken effect."""

    code = "disconnected"


class OutputsMissed(ClientError):
    """A client's stream of outputs has a gap. Iterating again continues after it."""

    code = "missed"


class RequestIgnored(ClientError):
    """No handler took a request in the node's current state, so it had no effect."""

    code = "ignored"


def without_adapter_error(class_: type[Exception], error: Exception) -> tuple[Any, ...]:
    """Return how to pickle an error, as a pool of processes or a task queue does.

    An adapter's exception may have a secret, and one that cannot be unpickled would break the pool.
    """
    return class_, error.args, vars(error) | {"adapter_error": None}


class TaskEnded(ClientError):
    """The task that a request has started has ended without the output that was awaited."""

    code = "ended"

    adapter_error: BaseException | None = None
    """The latest exception that an adapter has raised for the task, if the node is in this process.

    It is not the `__cause__`, since a logged traceback would show its text, and any secret in that.
    """

    def __reduce__(self) -> tuple[Any, ...]:
        return without_adapter_error(type(self), self)


def encode(body: dict[str, Any]) -> bytes:
    """Return the frame of an object; `ClientError` if it is too large."""
    data = json.dumps(body, separators=(",", ":")).encode()
    if len(data) >= LIMIT - 2:
        raise ClientError(f"{len(data)} bytes exceed the client protocol's limit of {LIMIT}")
    return frame(CLIENT, data)


def decode(kind: int, body: bytes) -> dict[str, Any]:
    """Return the object in a frame; `FrameError` if it holds none."""
    try:
        found = json.loads(body) if kind == CLIENT else None
    except ValueError, RecursionError:
        found = None
    if not isinstance(found, dict) or type(found.get("id", 0)) is not int:
        raise FrameError(f"a frame of kind {kind} that is not of the client protocol")
    return found
