"""Monitors the spec's bound on clock drift by comparing this node's clock with each peer's.

A node asks each peer for its reading once per second. The peer has read its clock at some instant
between the question and the answer, so two such samples bound how far this clock has advanced
between the peer's two readings. The bound is broken only if no instants within the round trips
explain the readings. Latency and pauses widen these intervals: they can delay an alarm, but cannot
cause one. Samples outlive connections, so a jump across a peer's reboot is noticed too.

These frames share the connection with messages, so they also sample a bound on message delay. A
frame took too long if even the latest instant that earlier samples allow for its reading is too
long ago, or if a round trip took more than twice the bound.
"""

import asyncio
from collections.abc import Callable, Iterator
from struct import Struct
from typing import Final

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric

from accordant_runtime.contract import NANOSECONDS, NodeId
from accordant_runtime.host.network.peers import Peers
from accordant_runtime.host.timing.bound_violations import Violations
from accordant_runtime.host.timing.skew import SkewMonitor
from accordant_runtime.wire.frames import FrameError, frame

PING: Final = 9
PONG: Final = 10
"""Kinds of frames. A ping has its sender's reading, and under a bound on skew also its raw clock. A
pong has the ping, and then the answering node's reading."""

SECONDS: Final = 1.0

_READING: Final = Struct(">Q")
_SIZES: Final = {PING: (8, 16), PONG: (16, 24)}
_RESOLUTION: Final = NANOSECONDS
"""A smaller excess may come from the granularity of the clocks."""


class Comparison:
    """The samples of one peer's clock, for a drift of `numerator / denominator`.

    Each sample is checked against all earlier ones, by keeping only the tightest bounds. `rate`
    estimates the peer's rate relative to this node's, less 1.
    """

    def __init__(self, numerator: int, denominator: int) -> None:
        self._slow, self._fast = denominator - numerator, denominator + numerator
        self._first: tuple[int, int] | None = None
        self._upper = self._lower = self._last = 0
        self.rate = 0.0

    def add(self, asked: int, reading: int, answered: int) -> int:
        """Add a reading taken between two of this node's; return its excess in nanoseconds.

        That is positive if the peer's clock is too far ahead, negative if it is too far behind, and
        otherwise 0. After an excess the comparison starts over.
        """
        slow, fast, middle = self._slow, self._fast, (asked + answered) // 2
        upper, lower = slow * reading - fast * asked, fast * reading - slow * answered
        excess = 0
        if self._first is not None:
            ahead = (slow * reading - fast * answered - self._upper) // slow
            behind = (self._lower - fast * reading + slow * asked) // fast
            excess = ahead if ahead > _RESOLUTION else -behind if behind > _RESOLUTION else 0
            if middle > self._first[0]:
                self.rate = (reading - self._first[1]) / (middle - self._first[0]) - 1
        if self._first is None or excess:
            self._first, self._upper, self._lower = (middle, reading), upper, lower
        else:
            self._upper, self._lower = min(self._upper, upper), max(self._lower, lower)
        self._last = reading
        return excess

    def delay(self, reading: int, arrived: int, asked: int | None = None) -> int:
        """Return the real time that a frame with a reading took at least, or else its ping did."""
        own = 0 if asked is None else (arrived - asked) // 2
        if self._first is not None and reading >= self._last:
            own = max(own, arrived - (self._fast * reading - self._lower) // self._slow)
        return own * (self._slow + self._fast) // (2 * self._fast)


class DriftMonitor:
    """Compares the clock `read` with those of all peers; `violations` counts alarms by peer.

    With a bound of `within` milliseconds on messages, `delays` counts the frames that broke it.
    `skew` is told the readings of the peers.
    """

    kinds: Final = (PING, PONG)

    def __init__(
        self,
        peers: Peers,
        read: Callable[[], int],
        drift: tuple[int, int],
        within: int | None = None,
        skew: SkewMonitor | None = None,
    ) -> None:
        self._skew = skew
        self.delays = Violations(within, "peer", peers.members, peers.logger) if within else None
        self._peers = peers
        self._read = read
        self._drift = drift
        self._comparisons = {id: Comparison(*drift) for id in peers.members}
        self._alarms: dict[NodeId, asyncio.TimerHandle] = {}
        self._unsent: dict[NodeId, dict[int, bytes]] = {}
        self._logged: dict[NodeId, float] = {}
        self.violations = dict.fromkeys(peers.members, 0)

    def connected(self, peer: NodeId) -> None:
        """Ask for the peer's reading, now and periodically."""
        if peer not in self._comparisons:  # it has joined; metrics iterate in another thread
            self._comparisons = {**self._comparisons, peer: Comparison(*self._drift)}
            self.violations = {**self.violations, peer: 0}
        self.disconnected(peer)
        self._ask(peer)

    def _ask(self, peer: NodeId) -> None:
        self._alarms[peer] = self._peers.loop.call_later(SECONDS, self._ask, peer)
        raw = b"" if self._skew is None else _READING.pack(self._skew.system.elapsed())
        self._send(peer, PING, _READING.pack(self._read()) + raw)

    def disconnected(self, peer: NodeId) -> None:
        """Stop asking."""
        self._unsent.pop(peer, None)
        if peer in self._alarms:
            self._alarms.pop(peer).cancel()

    def writable(self, peer: NodeId) -> None:
        """Send the latest ping and pong that a busy connection has held up."""
        connection = self._peers.members[peer].connection
        for kind, body in self._unsent.pop(peer, {}).items():
            if connection is not None:
                connection.transport.write(frame(kind, body))

    def frame(self, peer: NodeId, kind: int, body: bytes) -> None:
        """Take a ping or a pong; `FrameError` if it is malformed."""
        if len(body) not in _SIZES[kind]:
            raise FrameError(f"a malformed frame of kind {kind}")
        first, *others = (number for (number,) in _READING.iter_unpack(body))
        asked, reading = (None, first) if kind == PING else (first, others.pop())
        if self.delays is not None:
            delay = self._comparisons[peer].delay(reading, self._read(), asked)
            if delay > self.delays.bound * NANOSECONDS + _RESOLUTION:
                self.delays.add(peer, f"a frame took at least {delay // NANOSECONDS} ms")
        if asked is None:
            self._send(peer, PONG, body + _READING.pack(self._read()))
            return
        if self._skew is not None and others:
            self._skew.add(peer, others[0], reading)
        excess = self._comparisons[peer].add(asked, reading, self._read())
        if excess:
            self._report(peer, excess)

    def _send(self, peer: NodeId, kind: int, body: bytes) -> None:
        connection = self._peers.members[peer].connection
        if connection is None or connection.transport.is_closing():
            return
        if connection.paused:
            self._unsent.setdefault(peer, {})[kind] = body
        else:
            connection.transport.write(frame(kind, body))

    def _report(self, peer: NodeId, excess: int) -> None:
        self.violations[peer] += 1
        now = self._peers.loop.time()
        if now - self._logged.get(peer, float("-inf")) < 60:
            return
        self._logged[peer] = now
        self._peers.logger.error(
            "clock drift bound broken",
            peer=peer,
            reason=f"its clock has {'gained' if excess > 0 else 'lost'} "
            f"{abs(excess) / NANOSECONDS:.0f} ms more against this node's than a drift of "
            f"{100 * self._drift[0] / self._drift[1]:g} percent allows",
            risk="properties that depend on clocks may not hold",
        )

    def collect(self) -> Iterator[Metric]:
        """Yield the metrics, for a registry."""
        broken = CounterMetricFamily(
            "accordant_clock_violations",
            "Clock comparisons that contradict the spec's drift bound.",
            labels=["peer"],
        )
        rate = GaugeMetricFamily(
            "accordant_clock_drift",
            "Estimate of how much faster a peer's clock runs than this node's; 0.01 is 1 percent.",
            labels=["peer"],
        )
        counts = dict(self.violations)
        for name, count in self._skew.violations.copy().items() if self._skew else ():
            peer = name or next(own for own in counts if own not in self._comparisons)
            counts[peer] = counts.get(peer, 0) + count
        for peer, count in counts.items():
            broken.add_metric([peer], count)
        for peer, comparison in self._comparisons.items():
            rate.add_metric([peer], comparison.rate)
        yield from (broken, rate)
