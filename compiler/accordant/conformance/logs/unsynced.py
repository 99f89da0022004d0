"""Steps that a node logged, and then lost in a crash before their writes were synced.

A node sends nothing before the writes of the step are durable, and it syncs in order. So a crash
can undo a suffix of its steps, of which no other node has heard. The search decides at a step that
this suffix begins. From then on, the node's lines are checked as always, but its messages do not
enter the network, and the next crash restores the variables and the received messages. Without
these steps, what remains is an execution of the model.
"""

from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from accordant_runtime.contract import NodeId

from accordant.conformance.logs.events import MISSING, Event, Line
from accordant.conformance.logs.handlers import Handler
from accordant.conformance.logs.network import Packet
from accordant.conformance.logs.nodes import Logged
from accordant.conformance.logs.spool import Spool, Store
from accordant.finite.domains import Row, Structure, lookup
from accordant.finite.runs import LiveState
from accordant.finite.steps import Change, Machine
from accordant.model.term import BOOL, Symbol

type Changes = Mapping[Symbol, Change]


class Unsynced(NamedTuple):
    """A step that will be undone. `rank` is that of the node's next line before it.

    It took `packet` from the network, overwrote the unknown variables in `known`, and added `marks`
    to the facts that identify a state.
    """

    rank: int
    undo: Changes
    packet: Packet | None
    known: frozenset[tuple[NodeId, str]]
    marks: Sequence[Hashable]


class Losable:
    """The lines from which all lines up to a crash are `unsynced`, and may be unheard of."""

    def __init__(
        self,
        lines: Mapping[NodeId, Spool[Line]],
        unsynced: Collection[Event],
        logged: Logged,
        cut: Collection[NodeId],
        early: Callable[[Line], bool],
    ) -> None:
        self._backwards: dict[NodeId, Spool[bool]] = {}
        if not unsynced:
            return
        receives = (x for own in lines.values() for x in own if x.event.kind == "receive")
        heard = {
            (x.peer, x.event.name, x.fields) for x in receives if x.peer != x.node and not early(x)
        }
        store = Store()
        for node, own in lines.items():
            synced = set() if node in cut else _heard_of(own, heard, logged)
            self._backwards[node] = Spool(store, _losable(own, unsynced, synced))

    def __contains__(self, line: Line | None) -> bool:
        if line is None or (own := self._backwards.get(line.node)) is None:
            return False
        return own[len(own) - 1 - line.rank]


def _losable(lines: Spool[Line], unsynced: Collection[Event], synced: set[int]) -> Iterator[bool]:
    losable = False
    for line in reversed(lines):
        undone = losable and line.rank not in synced and (line.event in unsynced or not line.acts)
        losable = undone or line.event.kind == "crash"
        yield undone and line.event.kind != "crash"


def _heard_of(lines: Iterable[Line], heard: Collection[Hashable], logged: Logged) -> set[int]:
    """Return the first rank of each message that was received, and sent in only one incarnation."""
    first: dict[Hashable, tuple[int, int, Event]] = {}
    again: set[Hashable] = set()
    crashes, vague = 0, set[Event]()
    for line in lines:
        crashes += line.event.kind == "crash"
        if line.event.kind == "send" and (
            MISSING in line.fields or not logged(line.node, line.event)
        ):
            vague.add(line.event)
        elif line.event.kind == "send":
            key, own = (line.node, line.event.name, line.fields), (crashes, line.rank, line.event)
            if key in heard and first.setdefault(key, own)[0] != crashes:
                again.add(key)
    once = (one for key, one in first.items() if key not in again)
    return {rank for _, rank, event in once if event not in vague}


def rolled_back(
    machine: Machine,
    live: LiveState,
    steps: Sequence[Unsynced],
    crashes: Sequence[Handler],
    node: NodeId,
) -> Changes:
    """Return the one change that undoes the steps and crashes the node; `live` stays as it is."""
    now, made = live.structure, list[tuple[Changes, Changes]]()

    def make(change: Changes) -> None:
        made.append((change, live.inverse(change)))
        live.move(change)

    for step in reversed(steps):
        make(step.undo)
    for action in (handler.action for handler in crashes):
        if (arguments := next(machine.enabled(action, now, {action.node: node}), None)) is not None:
            make(machine.changes(action, now, arguments))
    found = net_change(now, (change for change, _ in made))
    for _, undo in reversed(made):
        live.move(undo)
    return found


def net_change(now: Structure, changes: Iterable[Changes]) -> Changes:
    """Return one change for several, which have led to the state `now`."""
    rows: dict[Symbol, dict[Row, int]] = {}
    for symbol, one in (pair for change in changes for pair in change.items()):
        own = rows.setdefault(symbol, {})
        for sign, changed in (1, one.gained), (-1, one.lost), (0, one.put):
            for row in changed:
                own[row] = own.get(row, 0) + sign
    return {
        symbol: Change(
            frozenset(row for row, count in own.items() if count > 0),
            frozenset(row for row, count in own.items() if count < 0),
        )
        if symbol.result == BOOL
        else Change(put={row: lookup(symbol, now.functions[symbol], row) for row in own})
        for symbol, own in rows.items()
    }
