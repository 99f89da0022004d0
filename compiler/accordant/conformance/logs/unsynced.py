"""Steps that a node logged, and then lost in a crash before their writes were synced.

A node sends nothing before the writes of the step are durable, and it syncs in order. So a crash
can undo a suffix of its steps, of which no other node has heard. The search decides at a step that
this suffix begins. From then on, the node's lines are checked as always, but its messages do not
enter the network, and the next crash restores the variables and the received messages. Without
these steps, what remains is an execution of the model.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Iterator, Mapping, Sequence
from typing import NamedTuple, TypeAlias

from accordant_runtime.contract import NodeId

from accordant.conformance.logs.events import MISSING, Event, Line
from accordant.conformance.logs.handlers import Handler
from accordant.conformance.logs.network import Packet
from accordant.conformance.logs.nodes import Logged
from accordant.finite.integers import lookup
from accordant.finite.live import LiveState
from accordant.finite.stepping import Change
from accordant.finite.successors import Machine
from accordant.model.term import BOOL, Symbol

Changes: TypeAlias = Mapping[Symbol, Change]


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


def losable_lines(
    lines: Mapping[NodeId, Sequence[Line]],
    unsynced: Collection[Event],
    logged: Logged,
    cut: Collection[NodeId],
    early: Callable[[Line], bool],
) -> Iterator[Line]:
    """Yield the lines from which all lines up to a crash are `unsynced`, and may be unheard of."""
    if not unsynced:
        return
    receives = (x for own in lines.values() for x in own if x.event.kind == "receive")
    heard = {
        (x.peer, x.event.name, x.fields) for x in receives if x.peer != x.node and not early(x)
    }
    for node, own in lines.items():
        synced = set() if node in cut else _heard_of(own, heard, logged)
        losable = False
        for line in reversed(own):
            if line.event.kind == "crash":
                losable = True
            elif (
                losable := losable
                and line not in synced
                and (line.event in unsynced or not line.acts)
            ):
                yield line


def _heard_of(lines: Sequence[Line], heard: Collection[Hashable], logged: Logged) -> set[Line]:
    """Return the first line of each message that was received, and sent in only one incarnation."""
    first: dict[Hashable, dict[int, Line]] = defaultdict(dict)
    crashes, vague = 0, set[Event]()
    for line in lines:
        crashes += line.event.kind == "crash"
        if line.event.kind == "send" and (
            MISSING in line.fields or not logged(line.node, line.event)
        ):
            vague.add(line.event)
        elif (
            line.event.kind == "send"
            and (key := (line.node, line.event.name, line.fields)) in heard
        ):
            first[key].setdefault(crashes, line)
    once = (line for own in first.values() if len(own) == 1 for line in own.values())
    return {line for line in once if line.event not in vague}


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
    found: dict[Symbol, Change] = {}
    for symbol, one in (pair for change, _ in made for pair in change.items()):
        old = found.get(symbol, Change())
        if symbol.result == BOOL:
            gained = frozenset((old.gained - one.lost) | (one.gained - old.lost))
            lost = frozenset((old.lost - one.gained) | (one.lost - old.gained))
            found[symbol] = Change(gained, lost)
        else:
            rows = (*old.put, *one.put)
            found[symbol] = Change(put={r: lookup(symbol, now.functions[symbol], r) for r in rows})
    for _, undo in reversed(made):
        live.move(undo)
    return found
