"""The messages in flight during a search. Every operation can be undone, the latest first."""

from collections import Counter, defaultdict
from collections.abc import Hashable, Iterable, Iterator, Sequence
from itertools import islice
from math import log2
from typing import Any, NamedTuple

from accordant_runtime.contract import NodeId

from accordant.conformance.logs.events import MISSING, Line
from accordant.model.system import Model

_RECENT = 12
"""How many of the latest messages are ranked by whether they were already delivered."""


class Packet(NamedTuple):
    """A message with its two ends; `fields` are as in `effects.Occurrence`."""

    name: str
    sender: NodeId
    receiver: NodeId
    fields: tuple[Any, ...]


type Ranked = Iterator[tuple[float, Packet | None]]
"""Messages with their costs. None announces older ones, which take time to look through."""


def atoms(value: Any) -> Iterator[Any]:
    """Yield the values inside nested rows and sets, except Booleans."""
    if isinstance(value, tuple | frozenset):
        for part in value:
            yield from atoms(part)
    elif value is not MISSING and not isinstance(value, bool):
        yield value


class Network:
    """Default links keep every message. The others hand out each copy once, `fifo` in order.

    `send` and `deliver` return the facts about the state that they add or remove.
    """

    def __init__(self, model: Model) -> None:
        self._order = {link.message: link.order for link in model.links if link.order != "any"}
        self._sent = Counter[Packet]()
        self._delivered = Counter[Packet]()
        self._queues: dict[tuple[NodeId, NodeId], list[Packet]] = defaultdict(list)
        self._heads = Counter[tuple[NodeId, NodeId]]()
        self._dropped = Counter[tuple[NodeId, NodeId]]()  # from the front of each queue
        self._index: dict[Hashable, list[Packet]] = defaultdict(list)
        self._homes: dict[Packet, list[list[Packet]]] = {}

    def _lists(self, packet: Packet) -> list[list[Packet]]:
        """Return the lists of the index that a message belongs in."""
        if (found := self._homes.get(packet)) is None:
            inbox = packet.receiver, packet.name
            keys = {
                inbox,
                (*inbox, packet.sender),
                *((inbox, atom) for atom in atoms(packet.fields)),
            }
            found = self._homes[packet] = [self._index[key] for key in keys]
        return found

    def send(self, packet: Packet) -> tuple[Hashable, ...]:
        """Add a copy."""
        self._sent[packet] = count = self._sent[packet] + 1
        if count == 1:
            for packets in self._lists(packet):
                packets.append(packet)
        order = self._order.get(packet.name)
        if order == "fifo":
            queue = self._queues[packet.sender, packet.receiver]
            queue.append(packet)
            return ((packet, self._dropped[packet.sender, packet.receiver] + len(queue)),)
        if order is not None:
            return ((packet, count - self._delivered[packet]),)
        return (packet,) if count == 1 else ()

    def unsend(self, packet: Packet) -> None:
        """Undo `send`."""
        self._sent[packet] -= 1
        if not self._sent[packet]:
            del self._sent[packet]
            for packets in self._lists(packet):
                packets.pop()
        if self._order.get(packet.name) == "fifo":
            self._queues[packet.sender, packet.receiver].pop()

    def deliver(self, packet: Packet) -> tuple[Hashable, ...]:
        """Take a copy, which must be `available`."""
        self._delivered[packet] += 1
        order = self._order.get(packet.name)
        if order == "fifo":
            self._heads[packet.sender, packet.receiver] += 1
            return ((packet, self._heads[packet.sender, packet.receiver]),)
        if order is not None:
            return ((packet, self._sent[packet] - self._delivered[packet] + 1),)
        return ()

    def undeliver(self, packet: Packet) -> None:
        """Undo `deliver`."""
        self._delivered[packet] -= 1
        if self._order.get(packet.name) == "fifo":
            self._heads[packet.sender, packet.receiver] -= 1

    def shorten(self, undoable: int) -> None:
        """Drop what `fifo` links have delivered, except for so many messages on each."""
        for link, queue in self._queues.items():
            count = max(0, self._heads[link] - self._dropped[link] - undoable)
            del queue[:count]
            self._dropped[link] += count

    def order(self, name: str) -> str | None:
        """Return the guarantee of a message's links; None for default links."""
        return self._order.get(name)

    def available(self, packet: Packet) -> bool:
        """Whether a message can be delivered now."""
        order = self._order.get(packet.name)
        if order == "fifo":
            return packet == self.head(packet.sender, packet.receiver)
        return self._sent[packet] > (0 if order is None else self._delivered[packet])

    def admits_older(self, packet: Packet) -> bool:
        """Whether a copy from before the log can arrive now, and differs from one that is here."""
        order = self._order.get(packet.name)
        if order == "fifo":  # it cannot follow a newer message
            return not self._heads[packet.sender, packet.receiver]
        return order is not None or not self.available(packet)

    def head(self, sender: NodeId, receiver: NodeId) -> Packet | None:
        """Return the oldest message on a `fifo` link."""
        link = sender, receiver
        queue, head = self._queues[link], self._heads[link] - self._dropped[link]
        return queue[head] if head < len(queue) else None

    def matching(self, line: Line, senders: Iterable[NodeId]) -> Ranked:
        """Yield every available message that a receive line can stand for, with a cost."""
        name, inbox = line.event.name, (line.node, line.event.name)
        if MISSING not in line.fields:
            packets = (Packet(name, sender, line.node, line.fields) for sender in senders)
            found = [(min(self._delivered[p], 1) * 0.5, p) for p in packets if self.available(p)]
            return iter(sorted(found, key=lambda pair: pair[0]))
        lists = (self._index.get((inbox, atom), []) for atom in atoms(line.fields))
        shortest = min(lists, key=len, default=self._index[inbox])
        ranked = self._ranked(line.node, name, senders, shortest, [])
        return (pair for pair in ranked if pair[1] is None or line.matches(pair[1].fields))

    def inbox(
        self, node: NodeId, name: str, senders: Sequence[NodeId], hints: Iterable[Any]
    ) -> Ranked:
        """Yield every available message, first those that share a value with `hints`."""
        lists = (self._index.get(((node, name), atom), ()) for atom in hints)
        related = [packet for packets in lists for packet in packets[-_RECENT:]]
        own = (node, name, senders[0]) if len(senders) == 1 else (node, name)
        return self._ranked(node, name, senders, self._index[own], related)

    def _ranked(
        self,
        node: NodeId,
        name: str,
        senders: Iterable[NodeId],
        packets: list[Packet],
        related: list[Packet],
    ) -> Ranked:
        """Yield messages by rising cost. The network must be as it was whenever this resumes."""
        allowed = list(senders)
        if self._order.get(name) == "fifo":
            heads = (self.head(sender, node) for sender in allowed)
            yield from ((0.0, head) for head in heads if head is not None and head.name == name)
            return
        shared, count = Counter(related), len(packets)
        latest = [p for p in islice(reversed(packets), 4 * _RECENT) if p.sender in allowed]
        first = [p for p in dict.fromkeys((*latest[:_RECENT], *shared)) if p.sender in allowed]
        first.sort(key=lambda packet: (self._delivered[packet] > 0, -shared[packet]))
        for rank, packet in enumerate(filter(self.available, first)):
            yield log2(1 + rank) / 2 + 3 * (self._delivered[packet] > 0), packet
        if count > len(first):
            yield 5, None
        for age in range(count):
            packet = packets[count - 1 - age]
            if packet.sender in allowed and packet not in first and self.available(packet):
                yield 4 + log2(2 + age), packet
