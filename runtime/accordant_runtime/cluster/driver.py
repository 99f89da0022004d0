"""What a test may do to a cluster, whether its nodes are processes or simulated.

A test body that takes a `Driver` runs on both: quick and repeatable on the simulator, in earnest
on processes, disks and sockets.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Protocol

from accordant_common.errors import AccordantError

from accordant_runtime.codec import Codec, CodecError
from accordant_runtime.contract import Message, Module, NodeId
from accordant_runtime.host.application import RequestError
from accordant_runtime.integers import show
from accordant_runtime.payload_boundary import converted, pack_setting
from accordant_runtime.payloads import PayloadError


class NodeDown(AccordantError):
    """A node is down, or went down before it answered."""


class WentDown(NodeDown):
    """A node went down before it had answered; what it was asked for may be done."""


@dataclass(frozen=True, slots=True)
class NodeOutput:
    """An output of the spec, and the node that made it."""

    node: NodeId
    output: Message


def overdue(time: str, outputs: Sequence[NodeOutput]) -> str:
    """Return what to say of a condition that does not hold after a time, with the last outputs."""
    last = [f"{told.node} output {show(told.output):.200}" for told in outputs[-5:]]
    return "\n".join([f"the condition does not hold after {time}", *last])


def encode_answers(codec: Codec, answers: Mapping[str, object]) -> dict[str, Any]:
    """Return answers as the process of a node gets them; `RequestError` if it would refuse them."""
    try:
        shapes = codec.types.answers()
        encoded = {
            name: codec.encode(converted(shapes[name], pack_setting, a) if name in shapes else a)
            for name, a in answers.items()
        }
        codec.decode_answers(encoded)
    except (CodecError, PayloadError) as error:
        raise RequestError(str(error)) from None
    return encoded


class Driver(Protocol):
    """The interface that `Cluster` and `SimulatedCluster` share, so that one test runs on both."""

    @property
    def module(self) -> Module:
        """The generated module: its classes are those of requests and outputs."""

    @property
    def members(self) -> Sequence[NodeId]:
        """All nodes, in order."""

    @property
    def outputs(self) -> Sequence[NodeOutput]:
        """All outputs so far. Those of each node are in order, also across its restarts.

        Outputs from just before a crash may be missing.
        """

    async def request(self, node: NodeId, request: Message) -> bool:
        """Give a request to a node, and return whether a handler took it.

        The step is durable when this returns. Raises `NodeDown` if the node is down. Raises
        `RequestError` if its role has no handler for the request, or if a field has the wrong type.
        """

    async def answer(self, node: NodeId, name: str, answer: object) -> None:
        """Set a node's answer to the question `name` from now on.

        Raises `RequestError` if there is no such question, or if the answer has the wrong type.
        """

    async def pick(self, operation: str, *values: object) -> None:
        """Choose what an operation, such as `Bank.charge`, picks from now on.

        Its first `pick` takes the first value, and so on. Any further picks are not fixed, so pass
        no values to undo your choice. If a `pick` cannot take its value, the run fails with
        `ClusterFailure`.
        """

    async def drop_call(self, node: NodeId, operation: str) -> None:
        """Lose a node's next call of an operation, so that it never runs.

        The task gets an unknown outcome. If you set up several faults for one operation, each call
        takes the next one, even after a restart. If a fault is still unused at the end of the
        cluster's block, `ClusterFailure` is raised.
        """

    async def drop_answer(self, node: NodeId, operation: str) -> None:
        """Like `drop_call`, but the call runs, and only its answer is lost."""

    async def delay_call(self, node: NodeId, operation: str) -> None:
        """Like `drop_call`, but the call runs at `land_call`. It outlasts a crash of its node."""

    async def land_call(self, node: NodeId, operation: str) -> None:
        """Run the oldest call that `delay_call` holds back, after waiting for it if necessary.

        Raises `NodeDown` if the node is down, and `ClusterFailure` if no such call is expected.
        """

    async def variables(self, node: NodeId) -> dict[str, Any]:
        """Return a node's variables by their names in the spec. Raises `NodeDown`.

        Values are encoded as in a schedule. So a set is a list, and a map is a list of pairs.
        """

    async def kill(self, node: NodeId) -> None:
        """Crash a node, whatever it is doing."""

    async def restart(self, node: NodeId) -> None:
        """Start a node that is down, from its durable state."""

    async def partition(self, groups: Iterable[Iterable[NodeId]]) -> None:
        """Split the network into groups. The nodes that are not listed form one more group."""

    async def heal(self) -> None:
        """Undo all partitions."""

    async def until(self, condition: Callable[[], object], seconds: float = 30.0) -> None:
        """Let the cluster run until the condition holds, or raise `TimeoutError`.

        The condition is evaluated repeatedly, and at least after each new output. In the simulator,
        `seconds` is virtual time.
        """

    async def sleep(self, seconds: float) -> None:
        """Let the cluster run for some time. In the simulator, that is virtual time."""
