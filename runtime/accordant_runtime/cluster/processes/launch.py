"""What a cluster tells the process of a node, and what they say to each other.

The process begins with one JSON object, `ForkRequest`. Then the two talk over a pair of sockets,
one JSON object a line. The cluster sends `Order`s, and gets a `Report` for each, with its number;
reports with the number 0 come by themselves.
"""

from typing import Any, Final

import msgspec

from accordant_runtime.cluster.faults.steering import Faults

LONGEST_LINE: Final = 2**40
"""Bytes; a node's variables may be as long as its memory has room for."""


class Launch(msgspec.Struct, frozen=True, omit_defaults=True):
    """How a node's process runs. `channel` is the descriptor of its socket.

    `store` names a factory of another store, as `package.module:factory`, to break what the real
    one promises. With `report_outputs` the cluster gets the outputs. `answers` are by the name of
    the question. `version` is the hash that the cluster expects of the module. `picks` and `faults`
    are what a test has chosen for calls to services (steering.py).
    """

    module: str
    id: str
    cluster: str
    data: str
    channel: int
    app: str | None = None
    trace: str | None = None
    log_level: str = "info"
    store: str | None = None
    report_outputs: bool = True
    answers: dict[str, Any] = {}
    clock: float = 0.0
    version: str = ""
    picks: dict[str, list[Any]] = {}
    faults: Faults = []


class ForkRequest(msgspec.Struct, frozen=True):
    """A request to the fork server: the node, its environment variables and its directory."""

    launch: Launch
    environment: list[tuple[bytes, bytes]]
    directory: bytes


FORK_DESCRIPTORS: Final = 4
"""The file descriptors that come with it; see fork_server.py."""


class Order(msgspec.Struct, frozen=True, omit_defaults=True):
    """`do` is `status`, `variables`, `request`, `answer`, `clock`, `message faults` or `disk`.

    `clock`: a shift in seconds. `message faults`: the arguments of `set_message_faults`, and `call
    faults` likewise. `disk`: from now on the store cannot write beyond so many bytes more; the node
    dies of it. `pick` and `call fault` add to those of `Launch`, and `land call` runs a call.
    """

    number: int
    do: str
    argument: Any = None


class Report(msgspec.Struct, frozen=True, omit_defaults=True):
    """What an order came to. `kind` is empty for a result, else `ready`, `output` or `error`.

    A report `call fault` has an operation, the fault that a call of it has met, and that call.
    """

    number: int = 0
    kind: str = ""
    value: Any = None


order_decoder = msgspec.json.Decoder(Order)
report_decoder = msgspec.json.Decoder(Report)
encode = msgspec.json.Encoder().encode


def line(message: Order | Report) -> bytes:
    """Return a message as a line."""
    return encode(message) + b"\n"
