"""What a node counts, and how Prometheus gets it.

The host adds to plain numbers; a collector makes metrics of them when somebody asks. Counting costs
next to nothing that way, and it happens at every step.
"""

import enum
import math
import socket
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from typing import Any, Final, Protocol

import msgspec
from prometheus_client import CollectorRegistry, start_http_server
from prometheus_client.core import (
    CounterMetricFamily,
    GaugeMetricFamily,
    HistogramMetricFamily,
    Metric,
)
from prometheus_client.utils import floatToGoString

from accordant_runtime.contract import Role
from accordant_runtime.host.config import Address, ConfigError
from accordant_runtime.host.raft_state import lags

_BATCHES: Final = (1, 2, 5, 10, 20, 50, 100, 200, 500, 1000)
_SECONDS: Final = (0.0001, 0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.5, 1.0)


class Distribution:
    """How often a number was in which range."""

    __slots__ = ("_bounds", "_counts", "total")

    def __init__(self, bounds: Sequence[float]) -> None:
        self._bounds = tuple(bounds)
        self._counts = [0] * (len(bounds) + 1)
        self.total = 0.0

    def add(self, value: float) -> None:
        """Count one value."""
        self._counts[bisect_left(self._bounds, value)] += 1
        self.total += value

    @property
    def count(self) -> int:
        """How many values there were."""
        return sum(self._counts)

    def buckets(self) -> list[tuple[str, float]]:
        """Return how many values were at most each bound, as OpenMetrics has it."""
        running, buckets = 0, []
        for bound, count in zip(
            (*map(floatToGoString, self._bounds), "+Inf"), self._counts, strict=True
        ):
            running += count
            buckets.append((bound, float(running)))
        return buckets


class Statistics:
    """The numbers of one node.

    `steps` and `ignored` count by the class of the event, `sent`, `received` and `dropped` messages
    by peer, `refused` frames and connections by reason.
    """

    def __init__(self) -> None:
        self.steps: defaultdict[str, int] = defaultdict(int)
        self.ignored: defaultdict[str, int] = defaultdict(int)
        self.sent: dict[str, int] = {}
        self.received: dict[str, int] = {}
        self.dropped: dict[str, int] = {}
        self.refused: dict[str, int] = {}
        self.connected: dict[str, int] = {}
        self.batches = Distribution(_BATCHES)
        self.commits = Distribution(_SECONDS)
        self.writes = 0

    def refuse(self, reason: str) -> None:
        """Count a frame or connection that was refused."""
        self.refused[reason] = self.refused.get(reason, 0) + 1

    def collect(self) -> Iterator[Metric]:
        """Yield the metrics, for a registry."""
        yield _filled(
            CounterMetricFamily(
                "accordant_steps", "Steps taken, by message, request or timer.", labels=["event"]
            ),
            self.steps,
        )
        yield _filled(
            CounterMetricFamily(
                "accordant_ignored", "Events that no handler accepted.", labels=["event"]
            ),
            self.ignored,
        )
        yield _filled(
            CounterMetricFamily("accordant_sent", "Messages sent to a peer.", labels=["peer"]),
            self.sent,
        )
        yield _filled(
            CounterMetricFamily(
                "accordant_received", "Messages received from a peer.", labels=["peer"]
            ),
            self.received,
        )
        yield _filled(
            CounterMetricFamily(
                "accordant_dropped",
                "Messages that this node has dropped. An outgoing one is dropped if it cannot be "
                "sent, as when the queue to its peer is full. An incoming one is dropped if too "
                "much is already waiting, such as large messages for a slow disk.",
                labels=["peer"],
            ),
            self.dropped,
        )
        yield _filled(
            CounterMetricFamily(
                "accordant_refused",
                "Frames and connections refused. The reasons are frame, role (the sender's role "
                "cannot send that message), ahead (a ballot or term is too high), hello, cluster, "
                "certificate, tls, handshake, strangers (too many pending handshakes), client, "
                "disk, removed and link. The node's log has the details.",
                labels=["reason"],
            ),
            self.refused,
        )
        yield CounterMetricFamily(
            "accordant_evicted_handshakes",
            "Connections closed because too many handshakes were pending.",
            self.refused.get("strangers", 0),  # a second label value would count them twice
        )
        connected = GaugeMetricFamily(
            "accordant_connected", "1 while the peer is connected.", labels=["peer"]
        )
        for peer, value in list(self.connected.items()):
            connected.add_metric([peer], value)
        yield connected
        # The node goes on meanwhile, and counts a batch before its commit. In this order there
        # never seem to be more commits than batches.
        yield HistogramMetricFamily(
            "accordant_commit_seconds",
            "Time to make the writes of a batch durable.",
            buckets=self.commits.buckets(),
            sum_value=self.commits.total,
        )
        yield HistogramMetricFamily(
            "accordant_batch_steps",
            "Events per batch. A node handles waiting events together, so that their writes share "
            "one commit.",
            buckets=self.batches.buckets(),
            sum_value=self.batches.total,
        )
        yield CounterMetricFamily(
            "accordant_writes",
            "Durable writes, including those that change nothing.",
            value=self.writes,
        )


class Coded(Protocol):
    """Whoever has a node's code, once it runs."""

    role: str
    code: Role


class Variables:
    """Collects the state of a node and those of its variables that are numbers.

    Of an ordered value it shows the number. What it shows may not be durable yet.
    """

    def __init__(self, node: Coded) -> None:
        self._node = node

    def collect(self) -> Iterator[Metric]:
        """Yield the metrics, for a registry; none before the node runs."""
        code = getattr(self._node, "code", None)
        if code is None:
            return
        variables = GaugeMetricFamily(
            "accordant_variable",
            "The value of a variable of the spec that has a numeric or ordered type. A value "
            "beyond the range of a float is shown as infinite.",
            labels=["variable"],
        )
        for name, attribute in code.VARIABLES.items():
            value = getattr(code, attribute)
            if isinstance(value, enum.Enum) and attribute == "state":
                state = GaugeMetricFamily(
                    "accordant_state",
                    "1 for the current state, if the role has states.",
                    labels=["role", "state"],
                )
                state.add_metric([self._node.role, str(value.value)], 1)
                yield state
                continue
            if isinstance(value, tuple):
                value = getattr(value, "number", None)
            if isinstance(value, int):
                variables.add_metric([name], _sample(value))
        yield variables


class Lag:
    """Collects how far the peers of Raft's leader are behind it."""

    def __init__(self, node: Coded, statistics: Statistics) -> None:
        self._node, self._statistics = node, statistics

    def collect(self) -> Iterator[Metric]:
        """Yield the metric, for a registry."""
        family = GaugeMetricFamily(
            "accordant_peer_lag_entries",
            "Committed entries that a peer has not acknowledged to this Raft leader. Alert if it "
            "stays above 0 and does not fall.",
            labels=["peer"],
        )
        if (code := getattr(self._node, "code", None)) is not None:
            for peer, lag in lags(code, list(self._statistics.connected)).items():
                family.add_metric([peer], lag)
        yield family


def _sample(value: int) -> float:
    """Return an integer as Prometheus has it: a float, which is infinite if it is too large."""
    try:
        return float(value)
    except OverflowError:
        return math.inf if value > 0 else -math.inf


def _filled(family: CounterMetricFamily, values: dict[str, int]) -> Metric:
    for key, value in list(values.items()):
        family.add_metric([key], value)
    return family


class MetricsServer:
    """Serves a registry over HTTP in a thread of its own, until closed.

    The path `/health` has the result of `health`, a dataclass, and the status 503 if that is false.
    """

    def __init__(
        self,
        registry: CollectorRegistry,
        address: Address,
        health: Callable[[], object] | None = None,
    ) -> None:
        try:
            self._server, self._thread = start_http_server(
                address.port, addr=address.host, registry=registry
            )
        except OSError as error:
            raise ConfigError(f"cannot listen at {address} for metrics: {error.strerror}") from None
        self.port: int = self._server.server_port
        self._health = health
        self._metrics: Any = self._server.get_app()
        self._server.set_app(self._answer)

    def _answer(self, request: dict[str, Any], respond: Any) -> Any:
        if self._health is None or request.get("PATH_INFO") != "/health":
            return self._metrics(request, respond)
        found = self._health()
        status = "200 OK" if found else "503 Service Unavailable"
        respond(status, [("Content-Type", "application/json")])
        return [msgspec.json.encode(found)]

    def close(self) -> None:
        """Stop serving."""
        with suppress(OSError):  # it wakes the thread, which else looks up twice a second
            self._server.socket.shutdown(socket.SHUT_RDWR)
        self._server.shutdown()
        self._server.server_close()
        self._thread.join()
