"""Keeps the states of a search from growing with the lines that it has explained.

`settle` loses nothing. It tries every move that is left before some line. Any execution that gets
further then continues one of the states that have reached that line, so only those are kept, each
with the net effect of the steps that lead to it. A search never returns to an earlier line, so it
cannot meet a dropped state again.

`forget` keeps only one of these states. The search can then still explain the log, but it gets a
bound, so it cannot reject.
"""

from collections import Counter
from collections.abc import Hashable, Iterable, Sequence
from typing import Final

from accordant.conformance.logs.execution_search import Search, path
from accordant.conformance.logs.explain import variable_texts
from accordant.conformance.logs.moves import State, Trail
from accordant.conformance.logs.network import Network, Packet
from accordant.conformance.logs.unsynced import net_change

PER_LINE: Final = 30
"""The attempts that a rejection may spend on each earlier line, to rule out other explanations."""


def trail_of(search: Search, end: State) -> Trail:
    """Return what an execution has that the log does not show."""
    system, steps = search.system, list(path(end))[::-1]
    past = ((steps[0][0].parent if steps else None) or end).past or Trail()
    trail = Trail(past.inferred.copy(), past.lost.copy(), past.assumed.copy())
    for state, move in steps:
        if state.note is not None and state.note[0] == "lost":
            trail.lost.append(state.note[1])
        elif state.note is not None:
            search.goto(state)
            layout = system.variables[system.members.roles[move.node]][state.note[1]]
            value = variable_texts(system, move.node, [layout])[layout.name]
            trail.assumed.append(f"{move.node} began with {layout.name} = {value}")
        elif move.line is None:
            trail.inferred[str(move.event)] += 1
        elif move.line in system.leftover and move.due is None:
            trail.assumed.append(f"{move.line.source} is of a step that began before the log")
        elif move.granted:
            trail.assumed.append(f"{move.line.source} receives a message from before the log")
    return trail


def forget(search: Search, level: int) -> None:
    """Keep only the executions that agree with the furthest one up to a line."""
    root = next((s for s, _ in path(search.furthest[0]) if s.level <= level), None)
    if root is not None and root.level > search.floor:
        root.past = trail_of(search, root)
        search.start_at(root)
        search.forgot = True


def settle(search: Search, level: int, attempts: int) -> bool:
    """Drop the states before a line, if their moves can be exhausted in about so many attempts."""
    if not search.exhaust(level, attempts, attempts + PER_LINE * (level - search.floor)):
        return False
    children: dict[State, list[State]] = {}
    for state in search.waiting(level):
        known = state in children
        children.setdefault(state, [])
        while not known and (parent := state.parent) is not None:
            known = parent in children
            children.setdefault(parent, []).append(state)
            state = parent
    root, tops, joined, stalled = search.root, [search.root], list[State](), search.stalled
    while tops:
        top = tops.pop()
        for first in children[top] if top.level < level else ():
            chain = [first]
            while chain[-1].level < level and len(children[chain[-1]]) == 1:
                chain += children[chain[-1]]
            if top is search.root and len(children[top]) == 1:
                root = chain[-1]
                root.past = trail_of(search, root)
            else:
                _join(search, top, chain)
                joined.append(chain[-1])
            tops.append(chain[-1])
    later = (state for state in children if state.level >= level)
    search.drop_before(level, root, {fact for s in (*joined, *later) for fact in s.facts})
    search.stalled = stalled  # `goto` charges a joined step for all the steps in it
    return True


def _join(search: Search, parent: State, chain: Sequence[State]) -> None:
    """Make the last state of a chain of steps a child of the state before them."""
    end, live, network = chain[-1], search.system.state, search.system.network
    end.past = trail_of(search, end)
    search.goto(end)
    change = net_change(live.structure, (state.change for state in chain))
    search.goto(parent)
    facts = Counter[Hashable](fact for state in chain for fact in state.facts)
    taken = Counter(packet for state in chain for packet in state.taken)
    returned = Counter(packet for state in chain for packet in state.returned)
    end.sent = _copies(network, (packet for state in chain for packet in state.sent))
    end.taken = _copies(network, (taken - returned).elements())
    end.returned = list((returned - taken).elements())
    end.facts = [fact for fact, count in facts.items() if count % 2]
    end.parent, end.move, end.change, end.undo = parent, None, change, live.inverse(change)


def _copies(network: Network, packets: Iterable[Packet]) -> list[Packet]:
    """Leave out repetitions, except on the links that count messages."""
    seen, found = set(), []
    for packet in packets:
        if packet not in seen or network.order(packet.name):
            seen.add(packet)
            found.append(packet)
    return found
