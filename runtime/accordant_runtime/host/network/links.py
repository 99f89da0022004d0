"""Durable links, which carry a module's fifo and reliable messages, and their backpressure.

A link is part of the durable state of both ends. A message enters the sender's outbox in the commit
of the step that sends it, and is transmitted only afterwards. The receiver's count of consumed
messages is committed with the consuming step, and acknowledged only afterwards. On each new
connection the sender transmits again from the acknowledged count, and the receiver skips what it
has. So no crash can lose, repeat or reorder a message.

Outboxes are bounded by delaying steps, because a step cannot be undone once its sends are known.
When any outbox is half full, requests wait. When one is full, all events wait. Nodes that are full
could then wait for each other for ever, as only a consuming step frees the sender's outbox. So
nodes announce their level, and one whose full outboxes all lead to full nodes keeps consuming the
messages of full nodes, until an outbox reaches `OVERDRAFT` times the limit.
"""

import asyncio
from collections import defaultdict, deque
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from itertools import islice
from typing import Any, Final

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric

from accordant_runtime.contract import Message, Module, NodeId, links
from accordant_runtime.host.events import COMMIT, DELIVER, FIRST, LINKED, REQUEST, STAGED, Event
from accordant_runtime.host.network.incoming import Incoming, Intake
from accordant_runtime.host.network.outgoing import OUTBOX, Loopback, Note, Outgoing, Packer
from accordant_runtime.host.network.peer import MOST_AT_ONCE, Peer
from accordant_runtime.host.upgrades.outboxes import RunTranslator
from accordant_runtime.versions import other_versions
from accordant_runtime.wire.fragments import Large
from accordant_runtime.wire.frames import FrameError, frame
from accordant_runtime.wire.links import (
    ACK,
    MORE,
    RUN,
    RUN_HEADER,
    STATUS,
    WINDOW,
    LinkError,
    run_frames,
)
from accordant_runtime.wire.versions import Discarded, kinds

OPEN, HALF, FULL = range(3)
"""Backpressure levels."""

OVERDRAFT: Final = 4

COUNTS: Final = "link"
"""This word and a peer are the key of the note with its acknowledged and consumed counts."""

_ACK_SECONDS: Final = 0.02
"""How long an acknowledgement waits for a run to travel with, and a mere count for a commit."""

_GARBAGE: Final = 1024 * 1024
"""So many acknowledged bytes are deleted by a commit of their own."""

_LOG_SECONDS: Final = 10.0


def durable_kinds(module: Module) -> frozenset[int]:
    """Return the frame kinds of the messages that travel on durable links."""
    return kinds(module, lambda link: link.durable)


class Channel:
    """The links to and from one peer, and their state on the present connection."""

    def __init__(self, peer: Peer, outgoing: Outgoing, incoming: Incoming) -> None:
        self.peer = peer
        self.outgoing = outgoing
        self.incoming = incoming
        self.durable = incoming.consumed  # the count that may be acknowledged
        self.unacknowledged = 0  # bytes received since the last acknowledgement
        self.interrupted = 0  # messages that were in flight when a connection ended
        self.level: int | None = None  # the peer's; None until it has sent its status
        self.announced: tuple[int, int] | None = None  # this node's status, as last sent
        self.frames: Iterator[list[bytes | memoryview]] | None = None  # the rest of a run

    @property
    def pressed(self) -> bool:
        """Whether the peer needs its acknowledgements at once."""
        return bool(self.level) or self.unacknowledged > WINDOW // 4


class Links:
    """All durable links of a node.

    `limit` bounds each outbox, in bytes, and `most_delayed` the messages of default links that wait
    while one is full. `wake` has the node take steps. `dirty` is whether a step since the last
    commit has sent or consumed on a link.
    """

    kinds: Final = (ACK, RUN, MORE)

    def __init__(
        self,
        module: Module,
        own: NodeId,
        notes: Mapping[Any, Any],
        encode: Callable[[Message], bytes | Large],
        intake: Intake,
        wake: Callable[[], None],
        limit: int,
        most_delayed: int,
    ) -> None:
        self.classes = frozenset(class_ for class_, link in links(module).items() if link.durable)
        self.dirty = False
        self._peers = peers = intake.peers
        self._add = intake.add
        self._encode = encode
        self._translator = RunTranslator(module, notes, peers) if other_versions(module) else None
        self._wake = wake
        self._limit = limit
        self._half = limit // 2
        self._most_delayed = most_delayed
        stored: defaultdict[NodeId, dict[int, Any]] = defaultdict(dict)
        for key in [key for key in notes if isinstance(key, str) and key.startswith(f"{OUTBOX} ")]:
            peer, _, first = key.partition(" ")[2].rpartition(" ")
            # The store keeps its notes, which would keep a whole outbox in memory.
            stored[peer][int(first)] = notes.pop(key) if isinstance(notes, dict) else notes[key]
        packer = self._packer = Packer(module, encode)
        self._intake = intake
        self._loopback = Loopback(own, packer, stored[own])
        for number in sorted(stored[own]):
            self._add(LINKED, packer.restored(stored[own][number]), self._loopback)
        self.channels: dict[NodeId, Channel] = {}
        for id, member in peers.members.items():
            acknowledged, consumed = notes.get(f"{COUNTS} {id}", (0, 0))
            outgoing = Outgoing(id, packer, acknowledged, stored[id])
            self.channels[id] = Channel(member, outgoing, Incoming(id, consumed, intake))
            for problem in outgoing.problems():
                self._log_blocked(id, problem)
        self._last: Message | None = None  # a broadcast is encoded once
        self._data: bytes | Large | None = None
        self._delayed: dict[object, deque[Event]] = {}  # by link, or by kind of event
        self._queue: deque[Event] | None = None  # where the last event went, if it was delayed
        self._alarm: asyncio.TimerHandle | None = None
        self._postponed: asyncio.TimerHandle | None = None
        self._due = False  # the next commit may not be postponed
        self._finishing = False
        self._logged = [float("-inf")] * 2
        self._closed = False
        self.level = OPEN
        self._measure()

    def update(self) -> None:
        """Open links to the peers that have joined, and empty the outboxes to those that left."""
        for id, member in self._peers.members.items():
            if id not in self.channels:
                ends = Outgoing(id, self._packer, 0, {}), Incoming(id, 0, self._intake)
                self.channels = {**self.channels, id: Channel(member, *ends)}
        self._abandon()
        self._measure()
        self._wake()

    def _abandon(self) -> None:
        for id in self.channels.keys() - self._peers.members.keys():
            self.channels[id].outgoing.abandon()

    # --- steps ---------------------------------------------------------------------------------

    def events(
        self, inbox: list[Event], most: int, passes: Callable[[Event], bool] | None = None
    ) -> Iterator[Event]:
        """Yield the events that may be stepped now, and take them and the delayed from `inbox`.

        A message is counted as consumed when the caller returns for the next event. Before that it
        may commit earlier steps, and that commit must not include the message. An event for which
        `passes` is false is neither yielded nor consumed.
        """
        loopback = self._loopback
        for event in filter(passes, self._admitted(inbox, most)):
            if event[0] != LINKED:
                yield event
                continue
            _, message, link = event
            if message.__class__ is Discarded:
                yield COMMIT, {"from": link.peer, **message.record}, None
            else:
                yield DELIVER, message, link.peer
            self.dirty = True
            if link is loopback:
                loopback.consume()
            else:
                link.consumed += 1

    def _admitted(self, inbox: list[Event], most: int) -> Iterator[Event]:
        delayed = self._delayed
        share = max(1, most // (len(delayed) + 1))
        for source, queue in list(delayed.items()):
            for _ in range(min(share, len(queue))):
                if not self._allows(source):
                    break
                most -= 1
                yield queue.popleft()
            if not queue:
                del delayed[source]
        most = max(1, most)
        for event in islice(inbox, most):
            if not (self.level or delayed) or not self._delays(event):
                self._queue = None
                yield event
        del inbox[:most]

    def _delays(self, event: Event) -> bool:
        """Queue an event if it has to wait, or if an earlier one from its source is waiting."""
        kind, _, about = event
        if kind in (FIRST, COMMIT):
            return False
        if kind == STAGED:  # its files must not be released before the step
            if self._queue:
                self._queue.append(event)
            return bool(self._queue)
        source = about if kind == LINKED else kind
        if source not in self._delayed and self._allows(source):
            return False
        self._queue = queue = self._delayed.setdefault(source, deque())
        if kind == DELIVER and len(queue) >= self._most_delayed:
            dropped = self._peers.statistics.dropped
            dropped[about] = dropped.get(about, 0) + 1
            self._queue = None
        else:
            queue.append(event)
        return True

    def _allows(self, source: object) -> bool:
        """Whether backpressure allows a step for an event of a link, or of a kind."""
        if self.level < FULL:
            return self.level == OPEN or source != REQUEST
        if isinstance(source, Incoming):
            if self.channels[source.peer].level != FULL:
                return False
        elif source is not self._loopback:
            return False
        full = [c for c in self.channels.values() if c.outgoing.size >= self._limit]
        return all(c.level == FULL for c in full) and self._largest() < OVERDRAFT * self._limit

    @property
    def runnable(self) -> bool:
        """Whether a delayed event may be stepped now."""
        return any(map(self._allows, self._delayed))

    def send(self, receiver: NodeId, message: Message) -> None:
        """Add a message to an outbox."""
        self.dirty = self._due = True
        if receiver not in self._peers.members:  # it is this node, or has left
            if receiver == self._loopback.peer:
                self._loopback.put(message)
                self._add(LINKED, message, self._loopback)
            return
        channel = self.channels[receiver]
        if message is not self._last:
            self._last = message
            try:
                self._data = self._encode(message)
            except FrameError:
                self._data = None
        outgoing, data = channel.outgoing, self._data
        if isinstance(data, bytes):
            outgoing.put(data)
        elif problem := outgoing.put_single(message, data).problem:
            self._log_blocked(receiver, problem)
        if outgoing.size >= self._half:
            self._measure()

    def _log_blocked(self, peer: NodeId, problem: str) -> None:
        self._peers.logger.error(
            "message too large, link blocked",
            peer=peer,
            reason=problem,
            effect="the message stays in the outbox, and later ones to this peer wait behind it",
        )

    def _largest(self) -> int:
        return max([self._loopback.size, *[c.outgoing.size for c in self.channels.values()]])

    def _measure(self) -> None:
        size, before = self._largest(), self.level
        self.level = FULL if size >= self._limit else HALF if size >= self._half else OPEN
        if self.level > before:
            self._log_pressure(stuck=False)
        if size >= OVERDRAFT * self._limit:
            self._log_pressure(stuck=True)

    def _log_pressure(self, *, stuck: bool) -> None:
        now, logger = self._peers.loop.time(), self._peers.logger
        if now - self._logged[stuck] < _LOG_SECONDS:
            return
        self._logged[stuck] = now
        sizes = {id: c.outgoing.size for id, c in self.channels.items()}
        sizes[self._loopback.peer] = self._loopback.size
        sizes = {id: size for id, size in sizes.items() if size >= self._half}
        if stuck:
            advice = "if the nodes make no progress, restart them with a higher outbox limit"
            logger.error("outbox overdrawn", outboxes=sizes, limit=self._limit, advice=advice)
        else:
            logger.warning("backpressure", outboxes=sizes, limit=self._limit)

    # --- commits -------------------------------------------------------------------------------

    def postpones(self) -> bool:
        """Whether a batch that has only consumed messages may stay open and join the next one.

        Only the senders' outboxes wait for its commit, which then follows shortly in any case.
        """
        if self._due or self._finishing or self.level or not self.dirty:
            return False
        if any(channel.pressed for channel in self.channels.values()):
            return False
        if self._postponed is None:
            self._postponed = self._peers.loop.call_later(_ACK_SECONDS, self._commit_now)
        return True

    def _commit_now(self) -> None:
        self._postponed = None
        if self.dirty and not self._closed:
            self._due = True
            self._wake()

    def write(self, note: Note, *, committing: bool) -> None:
        """Add the links' changes to a batch; small deletions only if it is `committing` anyway."""
        self._loopback.write(note)
        for id, channel in self.channels.items():
            outgoing, consumed = channel.outgoing, channel.incoming.consumed
            if not (committing or self.dirty or outgoing.garbage >= _GARBAGE):
                continue
            if outgoing.write(note) or consumed != channel.durable:
                note(f"{COUNTS} {id}", (outgoing.acknowledged, consumed))

    def committed(self) -> None:
        """Transmit and acknowledge what the last `write` has made durable."""
        if not self.dirty:
            return
        self.dirty = self._due = False
        self._last = self._data = None
        self._measure()
        for channel in self.channels.values():
            channel.outgoing.committed()
            channel.durable = channel.incoming.consumed
            self._transmit(channel)
        if len(self.channels) > len(self._peers.members):
            self._abandon()
            self._measure()

    def finish(self) -> None:
        """Postpone no commit and no acknowledgement any more."""
        self._finishing = True
        if self._translator and any(c.outgoing.garbage for c in self.channels.values()):
            self.dirty = True  # acknowledged runs would stand in the way of a rollback
            self._add(COMMIT, None, None)
        self._acknowledge()

    def _acknowledge(self) -> None:
        if self._alarm is not None:
            self._alarm.cancel()
            self._alarm = None
        for channel in self.channels.values():
            self._transmit(channel, acknowledge=True)

    def close(self) -> list[Event]:
        """Send and pass on nothing any more; return the delayed events."""
        self._closed = True
        for alarm in filter(None, (self._alarm, self._postponed)):
            alarm.cancel()
        for channel in self.channels.values():
            channel.incoming.close()
        return self.take_delayed()

    def take_delayed(self) -> list[Event]:
        """Remove and return the delayed events, those of each source in their order."""
        self._queue = None
        delayed, self._delayed = self._delayed, {}
        return [event for queue in delayed.values() for event in queue]

    # --- connections ---------------------------------------------------------------------------

    def connected(self, peer: NodeId) -> None:
        """Start on a new connection. Runs follow when the peer has sent its count."""
        self.disconnected(peer)
        self.writable(peer)

    def disconnected(self, peer: NodeId) -> None:
        """Forget the state of a connection."""
        channel = self.channels[peer]
        channel.level = channel.announced = channel.frames = None
        channel.interrupted += channel.outgoing.rewind()
        channel.incoming.disconnected()

    def writable(self, peer: NodeId) -> None:
        """Transmit at least one frame, so that other traffic cannot starve the link."""
        self._transmit(self.channels[peer], acknowledge=True, force=True)

    def frame(self, peer: NodeId, kind: int, body: bytes) -> None:
        """Take a frame of one of `kinds`; `FrameError` if it is invalid."""
        if self._closed:
            return
        channel = self.channels[peer]
        if kind == MORE:
            channel.unacknowledged += channel.incoming.feed(body)
            return
        if kind == RUN and len(body) >= RUN_HEADER.size:
            level, count, first = RUN_HEADER.unpack_from(body)
            empty = len(body) == RUN_HEADER.size
            self._status(channel, level, count)
            if empty:
                return
            channel.incoming.begin(first)
            channel.unacknowledged += channel.incoming.feed(body[RUN_HEADER.size :])
        elif kind == ACK and len(body) == STATUS.size:
            self._status(channel, *STATUS.unpack(body))
        else:
            raise LinkError(f"a malformed frame of kind {kind}")

    def _status(self, channel: Channel, level: int, count: int) -> None:
        outgoing = channel.outgoing
        if level > FULL:
            raise LinkError(f"the unknown backpressure level {level}")
        if level == channel.level and count == outgoing.acknowledged:
            return
        garbage, before = outgoing.garbage, self.level
        outgoing.acknowledge(count)
        channel.level = level
        if garbage < _GARBAGE <= outgoing.garbage:
            self._add(COMMIT, None, None)
        if before:
            self._measure()
        for other in self.channels.values() if self.level != before else (channel,):
            self._transmit(other)
        if self._delayed and self.runnable:
            self._wake()

    def _transmit(
        self, channel: Channel, *, acknowledge: bool = False, force: bool = False
    ) -> None:
        """Write the runs that the window and the connection allow, and this node's status."""
        peer, connection = channel.peer, channel.peer.connection
        if connection is None or self._closed or connection.transport.is_closing():
            return
        if connection.paused and not force:
            return  # `writable` follows
        status, left = (self.level, channel.durable), MOST_AT_ONCE
        announced = channel.announced
        while channel.level is not None and (force or not connection.paused):
            if left <= 0:
                self._peers.loop.call_soon(self._transmit, channel)
                break
            parts = None if channel.frames is None else next(channel.frames, None)
            if parts is None:
                channel.frames = None
                translator = self._translator
                translate = partial(translator, peer.id) if translator else None
                run = channel.outgoing.transmit(translate)
                if run is None:
                    break
                header, announced = RUN_HEADER.pack(*status, run.first), status
                channel.frames = run_frames(header, run.parts, self._peers.limits.frame)
                self._peers.statistics.sent[peer.id] += run.end - run.first
                continue
            data = b"".join(parts)
            connection.transport.write(data)
            left, force = left - len(data), False
            if connection.transport.is_closing():
                return
        if announced != status:
            urgent = acknowledge or self._finishing or channel.pressed
            if announced is None:
                connection.transport.write(frame(RUN, RUN_HEADER.pack(*status, 0)))
                announced = status
            elif urgent or announced[0] != self.level:
                connection.transport.write(frame(ACK, STATUS.pack(*status)))
                announced = status
            elif self._alarm is None:
                self._alarm = self._peers.loop.call_later(_ACK_SECONDS, self._acknowledge)
        if announced != channel.announced:
            channel.announced, channel.unacknowledged = announced, 0

    # --- metrics -------------------------------------------------------------------------------

    def collect(self) -> Iterator[Metric]:
        """Yield the metrics, for a registry."""
        size = GaugeMetricFamily(
            "accordant_outbox_bytes",
            "Bytes of the unacknowledged fifo and reliable messages to a node, including a fixed "
            "overhead for each.",
            labels=["peer"],
        )
        count = GaugeMetricFamily(
            "accordant_outbox_messages",
            "Unacknowledged fifo and reliable messages to a node.",
            labels=["peer"],
        )
        blocked = GaugeMetricFamily(
            "accordant_link_blocked",
            "1 while the link to a peer is blocked by a message that exceeds a limit.",
            labels=["peer"],
        )
        repeated = CounterMetricFamily(
            "accordant_link_interrupted",
            "Transmitted messages whose connection ended before their acknowledgement.",
            labels=["peer"],
        )
        size.add_metric([self._loopback.peer], self._loopback.size)
        count.add_metric([self._loopback.peer], len(self._loopback))
        for id, channel in self.channels.items():
            outgoing = channel.outgoing
            size.add_metric([id], outgoing.size)
            count.add_metric([id], outgoing.end - outgoing.acknowledged)
            blocked.add_metric([id], outgoing.blocked)
            repeated.add_metric([id], channel.interrupted)
        yield from (size, count, blocked, repeated)
        yield GaugeMetricFamily(
            "accordant_backpressure",
            "What the node holds back because an outbox to a peer is filling up: 0 for nothing, 1 "
            "for requests, 2 for all events.",
            value=self.level,
        )
