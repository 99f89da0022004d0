"""Runs searches until a log is explained, or the line to blame is found."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace
from typing import Final

from accordant_runtime.contract import NodeId

from accordant.conformance.logs.events import Line
from accordant.conformance.logs.explain import (
    Explanation,
    describe,
    explain,
    never_sent,
    variable_texts,
    worth_logging,
)
from accordant.conformance.logs.moves import State
from accordant.conformance.logs.search import Search, path
from accordant.conformance.logs.system import System

_PER_LINE: Final = 30
"""Further attempts for each line before it: a rejection must rule out their other explanations."""

_STALLED: Final = 2_000
"""After so many attempts for one line, each node is checked alone."""

_BATCH: Final = 500

WINDOW: Final = 2_000
"""How many explained lines a search keeps states for. It then forgets all but the last tenth."""


@dataclass(frozen=True)
class Limits:
    """`attempts` are for one line. `goes_on` gets the explained and all lines; False stops."""

    attempts: int
    goes_on: Callable[[int, int], bool]


@dataclass(frozen=True)
class Unexplained:
    """A line that was not explained. `first`: all lines before it were."""

    line: Line
    event: str
    explanation: Explanation
    first: bool = True


@dataclass
class Trail:
    """What an execution has that the log does not show: hidden steps, losses and assumptions."""

    inferred: Counter[str] = field(default_factory=Counter)
    lost: list[str] = field(default_factory=list)
    assumed: list[str] = field(default_factory=list)

    def add(self, search: Search, end: State) -> None:
        """Add the steps from the root of a search to a state."""
        system = search.system
        for state, move in reversed(list(path(end))):
            if state.note is not None and state.note[0] == "lost":
                self.lost.append(state.note[1])
            elif state.note is not None:
                search.goto(state)
                layout = system.variables[system.members.roles[move.node]][state.note[1]]
                value = variable_texts(system, move.node, [layout])[layout.name]
                self.assumed.append(f"{move.node} began with {layout.name} = {value}")
            elif move.line is None:
                self.inferred[str(move.event)] += 1
            elif move.line in system.leftover and move.due is None:
                self.assumed.append(f"{move.line.source} is of a step that began before the log")
            elif move.granted:
                self.assumed.append(f"{move.line.source} receives a message from before the log")


@dataclass(frozen=True)
class Decision:
    """The last search, the line that it does not explain, and what limited it.

    `work` counts the attempts of all searches from the start of the log.
    """

    search: Search
    trail: Trail
    work: int
    found: Unexplained | None
    bounds: list[str]


def decide(build: Callable[[], System], limits: Limits) -> Decision:
    """Search for an execution of the system that `build` returns in its initial state.

    The first search forgets old states, so it can only succeed. If it has done so and gets stuck,
    a second one starts over and keeps them all.
    """
    search, trail, work = Search(build()), Trail(), 0
    total, in_time = len(search.system.order), True
    patience = min(10 * _STALLED, limits.attempts)
    while search.line is not None and not search.exhausted:
        if search.stalled >= (patience if search.root.level else min(_STALLED, patience)):
            break
        if not (in_time := limits.goes_on(search.level, total)):
            break
        _forget(search, trail)
        search.run(min(_BATCH, limits.attempts))
    if search.root.level and search.line is not None and in_time:
        search, trail, work = Search(build()), Trail(), search.work
    found: Unexplained | None
    if search.line is not None and not in_time:
        found, bounds = _unexplained(search), ["out of time"]
    else:
        found, bounds = _to_the_end(search, limits)
    if (found is None or bounds) and (blocked := _blocked(search.system)) is not None:
        found, bounds = replace(blocked, first=found is None), []
    trail.add(search, search.furthest[0])
    return Decision(search, trail, work + search.work, found, bounds)


def _forget(search: Search, trail: Trail | None = None) -> None:
    if search.level - search.root.level >= WINDOW:
        kept = search.level - WINDOW // 10
        root = next((s for s, _ in path(search.furthest[0]) if s.level <= kept), search.root)
        if root.level > search.root.level:
            if trail is not None:
                trail.add(search, root)
            search.start_at(root)


def _to_the_end(search: Search, limits: Limits) -> tuple[Unexplained | None, list[str]]:
    """Return a line that is not explained, if any, and what limited the search for it."""
    system, bounds = search.system, []
    total = len(system.order)
    refuted: dict[NodeId, Unexplained | None] = {}

    def refute(node: NodeId) -> Unexplained | None:
        if node not in refuted:
            search.goto(search.root)
            refuted[node] = _alone(
                system, node, limits.attempts, lambda: limits.goes_on(search.level, total)
            )
        return refuted[node]

    def refute_any(line: Line) -> Unexplained | None:
        alone = next(filter(None, map(refute, (line.node, *system.lines))), None)
        if alone is None:
            return None
        return _unexplained(search) if alone.line is line else replace(alone, first=False)

    while (line := search.line) is not None:
        if system.impossible(line):
            break
        if search.exhausted:
            bounds = [*search.moves.bounds, *_too_early(search, line)]
            break
        if search.stalled >= _STALLED and (alone := refute_any(line)):
            return alone, []
        if search.stalled >= _STALLED and (blocked := _blocked(system)):
            return replace(blocked, first=False), []
        if search.stalled >= limits.attempts + _PER_LINE * search.level:
            events = ", ".join(worth_logging(system, line))
            advice = f"to decide this line, also log {events}; or else " if events else ""
            limit = f"the search reached its limit of {limits.attempts:,} steps"
            bounds = [*filter(None, [search.unstated]), f"{limit}; {advice}raise --search"]
            break
        if not limits.goes_on(search.level, total):
            bounds = ["out of time"]
            break
        search.run(min(_BATCH, limits.attempts))
    if line is None:
        return None, []
    found = _unexplained(search)
    if not bounds:
        return _cause(search, line, limits) or found, []
    return (alone, []) if (alone := refute_any(line)) else (found, bounds)


def _too_early(search: Search, line: Line) -> Iterator[str]:
    """Yield why a line may depend on a message from before the log that no line receives."""
    system, state = search.system, search.furthest[0]
    for node, lines in system.lines.items() if system.running else ():
        hidden = any(event.kind == "receive" for event, _ in search.moves.hidden(state, node))
        if not lines or (hidden and node == line.node and line.rank < system.window(node)):
            yield f"{node} may have acted on messages from before the log without a line"


def _alone(
    system: System, node: NodeId, attempts: int, goes_on: Callable[[], bool]
) -> Unexplained | None:
    """Return a line of a node that no execution explains, whatever the other nodes send it.

    That spares the search the combinations of all nodes' hidden states.
    """
    search = Search(system, node)
    try:
        while search.line is not None and not search.moves.bounds and goes_on():
            if search.exhausted:
                return _unexplained(search)
            if search.stalled >= attempts // 5 + _PER_LINE * search.level:
                break
            search.run(_BATCH)
        return None
    finally:
        search.goto(search.root)


def _cause(search: Search, line: Line, limits: Limits) -> Unexplained | None:
    """Return a line of another node that keeps a rejected line from getting its messages.

    A second search grants the rejected line and all later ones their messages. A line at which a
    node was stuck, and is stuck again, does not just wait for the rejected one.
    """
    system, state = search.system, search.furthest[0]
    triggers = (line.event, *(event for event, _ in search.moves.hidden(state, line.node)))
    others = (
        lines[search.reach[node] :] for node, lines in system.lines.items() if node != line.node
    )
    stuck = [rest[0] for rest in others if rest]
    if not any(event.kind == "receive" for event in triggers) or not (stuck or system.blocked):
        return None
    search.goto(search.root)
    again, cause = Search(system, trusted=line), None
    last = system.order[-1] if system.blocked else max([line, *stuck], key=lambda x: x.position)
    limits = replace(limits, attempts=min(_STALLED, limits.attempts))
    if passes(again, line, limits, 0.25, forgets=False):
        passes(again, last, limits, forgets=False)
        sender = system.blocked and again.line and again.line.node == system.blocked[0].peer
        cause = _unexplained(again) if sender or again.line in stuck else _blocked(system)
    again.goto(again.root)
    if cause is None:
        return None
    reason = f"{cause.explanation.reason}; {line.source} is not explained either"
    return replace(cause, explanation=cause.explanation._replace(reason=reason), first=False)


def _blocked(system: System) -> Unexplained | None:
    if system.blocked is None:
        return None
    receive, later = system.blocked
    return Unexplained(receive, _event(system, receive), never_sent(system, receive, later))


def passes(
    search: Search, line: Line, limits: Limits, patience: float = 1, forgets: bool = True
) -> bool:
    """Whether a search explains all lines up to this one, which gets `patience` times the limit."""
    order = search.system.order
    if line.position >= len(order) or order[line.position] is not line:
        return False
    while search.level <= line.position:
        stalled = search.stalled >= limits.attempts * (patience if search.line is line else 1)
        if search.exhausted or stalled or not limits.goes_on(search.level, len(order)):
            return False
        if forgets:
            _forget(search)
        search.run(_BATCH // 10)
    return True


def _event(system: System, line: Line) -> str:
    if not line.acts:
        return f"variables {', '.join(line.variables or ())}"
    return describe(system, line.event, line.fields, [line.peer])


def _unexplained(search: Search) -> Unexplained:
    assert search.line is not None
    return Unexplained(search.line, _event(search.system, search.line), explain(search))
