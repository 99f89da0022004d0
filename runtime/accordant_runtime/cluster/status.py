"""What a local cluster reports, as data."""

from collections.abc import Mapping
from dataclasses import dataclass

from accordant_runtime.cluster.processes.process import State
from accordant_runtime.contract import NodeId


@dataclass(frozen=True, slots=True)
class ClusterEvent:
    """Something that happened to the cluster; `time` is in seconds since 1970."""

    time: float
    text: str


@dataclass(frozen=True, slots=True)
class NodeStatus:
    """A node as it is: of the process, and, if it answers, of the node in it.

    `protocol_state` is that of the role, if the spec gives it any. `variables` are the spec's, in
    a few letters each. `cut` names the peers from which nothing comes. `clients` is where the
    application listens, empty if there is none.
    """

    id: NodeId
    role: str
    process: State
    pid: int | None
    clients: str
    starts: int
    protocol_state: str = ""
    variables: Mapping[str, str] | None = None
    connected: tuple[NodeId, ...] = ()
    cut: tuple[NodeId, ...] = ()
    steps: int | None = None


@dataclass(frozen=True, slots=True)
class Outcome:
    """What came of a request: whether a handler took it, and what the node told its application
    meanwhile. `state` is that of the node's role after it, empty if that has none. `running` is
    whether the task that it has started had not ended in time.
    """

    node: NodeId
    taken: bool
    told: tuple[str, ...]
    state: str
    running: bool = False
