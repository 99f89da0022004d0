"""An order of all lines in which each logged receive follows the logged send of its message."""

import heapq
from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping
from itertools import chain, repeat
from typing import Any

from accordant_runtime.contract import NodeId
from accordant_runtime.types import IntShape

from accordant.conformance.logs.events import MISSING, Line, Vocabulary
from accordant.conformance.logs.nodes import Logged, Members
from accordant.conformance.logs.spool import Spool


def _columns(line: Line) -> tuple[Any, ...]:
    peer = MISSING if line.peer is None else line.peer
    ends = (line.node, peer) if line.event.kind == "send" else (peer, line.node)
    return (*ends, *line.fields)


def _mask(columns: Iterable[Any]) -> frozenset[int]:
    return frozenset([index for index, value in enumerate(columns) if value is not MISSING])


class _Sends:
    """Send lines, indexed by the columns that they share with each form of receive line."""

    def __init__(self, lines: Iterable[Line]) -> None:
        self._masks: dict[tuple[str, str], set[frozenset[int]]] = defaultdict(set)
        self._known: set[Hashable] = set()
        for line in lines:
            if line.event.kind in ("send", "receive"):
                self._masks[line.event.kind, line.event.name].add(_mask(_columns(line)))

    def _keys(self, line: Line) -> Iterator[Hashable]:
        columns, name, sends = _columns(line), line.event.name, line.event.kind == "send"
        own = _mask(columns)
        for other in self._masks["receive" if sends else "send", name]:
            shared = tuple([columns[index] for index in sorted(own & other)])
            yield (name, own, other, shared) if sends else (name, other, own, shared)

    def add(self, send: Line) -> None:
        self._known.update(self._keys(send))

    def explains(self, receive: Line) -> bool:
        return not self._known.isdisjoint(self._keys(receive))

    def explained(self, receives: Collection[Line], lines: Iterable[Line]) -> set[Line]:
        """Return the receives that one of the lines explains, which need not have been added."""
        wanted = {key for receive in receives for key in self._keys(receive)}
        sends = (line for line in lines if line.event.kind == "send")
        found = {key for send in sends for key in self._keys(send) if key in wanted}
        return {receive for receive in receives if not found.isdisjoint(self._keys(receive))}


class Receives:
    """Receive lines, which contain each message that one of them can stand for."""

    def __init__(self, lines: Iterable[Line]) -> None:
        self._rows = set(map(_columns, lines))
        self._masks = set(map(_mask, self._rows))

    def __contains__(self, columns: tuple[Any, ...]) -> bool:
        return any(
            tuple([x if index in mask else MISSING for index, x in enumerate(columns)])
            in self._rows
            for mask in self._masks
        )


def _clock(lines: Iterable[Line]) -> Iterator[int]:
    """Yield for each line the highest counter so far; one without any goes with the next."""
    highest = waiting = 0
    for line in lines:
        fields = zip(line.event.shapes, line.values, strict=True)
        counters = (x for shape, x in fields if isinstance(shape, IntShape) and x is not MISSING)
        waiting += 1
        if (value := next(counters, None)) is not None:
            yield from repeat(highest := max(highest, value), waiting)
            waiting = 0
    yield from repeat(highest, waiting)


def causal_order(
    vocabulary: Vocabulary,
    members: Members,
    lines: Mapping[NodeId, Spool[Line]],
    logged: Logged,
    cut: Collection[NodeId],
    early: Collection[Line],
    add: Callable[[Line], None],
) -> tuple[Line, bool] | None:
    """Pass the lines that can be ordered to `add`. Return a receive that cannot, if there is one.

    The receive comes with whether some later line does send its message. No execution reaches it,
    because all its possible senders log that message. `cut` nodes may have sent anything after
    their last line, and an `early` line may receive what was sent before the log. On entry,
    `Line.position` is the order of the files, which breaks ties.
    """
    sends, cursors = _Sends(chain(*lines.values())), dict.fromkeys(lines, 0)
    nodes = {role: members.of(role) for role in set(members.roles.values())}

    def ever_sent(receives: Collection[Line]) -> set[Line]:
        return sends.explained(receives, chain(*lines.values())) if receives else set()

    old = {(line.event, _columns(line)) for line in set(early) - ever_sent(early)}

    def ready(line: Line) -> bool:
        if line.event.kind != "receive" or sends.explains(line):
            return True
        if (line.event, _columns(line)) in old:
            return True
        send = vocabulary.event("", "send", line.event.name)
        senders = [n for role in line.event.peers for n in nodes[role] if line.peer in (None, n)]
        return not senders or any(
            not logged(node, send, line.node) or (node in cut and cursors[node] == len(lines[node]))
            for node in senders
        )

    # Files with different nodes have no common order. A counter such as the term then serves as a
    # clock, and lines with the same value are spread evenly.
    merged = len({frozenset(x.source.file for x in own) for own in lines.values() if own}) == 1

    clocks = {node: _clock(own) for node, own in lines.items()}
    rest = {node: iter(own) for node, own in lines.items()}
    heads: dict[NodeId, Line] = {}
    entries: dict[NodeId, tuple[float, NodeId]] = {}
    heap: list[tuple[float, NodeId]] = []

    def advance(node: NodeId) -> bool:
        if (line := next(rest[node], None)) is not None:
            at = line.position
            time = at if merged else next(clocks[node]) + (line.rank + 0.5) / len(lines[node])
            heads[node], entries[node] = line, (time, node)
            heapq.heappush(heap, entries[node])
        return line is not None

    for node in lines:
        advance(node)
    blocked: list[NodeId] = []
    while heap or any(heads[node] in early for node in blocked):
        if released := not heap:
            waiting = (heads[node] for node in blocked if heads[node] in early)
            blocked.remove(node := min(waiting, key=lambda x: x.rank).node)
        else:
            _, node = heapq.heappop(heap)
        line = heads[node]
        if not released and not ready(line):
            blocked.append(node)
            continue
        add(line)
        cursors[node] += 1
        more = advance(node)
        if line.event.kind == "send":
            sends.add(line)
        if line.event.kind == "send" or not more:
            while blocked:
                heapq.heappush(heap, entries[blocked.pop()])
    if not blocked:
        return None
    stuck = [heads[node] for node in sorted(blocked, key=entries.__getitem__)]
    later = ever_sent(stuck)
    first = min(stuck, key=later.__contains__)
    return first, first in later
