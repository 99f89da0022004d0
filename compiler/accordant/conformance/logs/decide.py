"""Runs searches until a log is explained, or the line to blame is found."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from functools import cache, partial
from typing import Final

from accordant_runtime.contract import NodeId

from accordant.conformance.logs.events import Line
from accordant.conformance.logs.execution_search import Search
from accordant.conformance.logs.explain import (
    Explanation,
    describe,
    explain,
    never_sent,
    worth_logging,
)
from accordant.conformance.logs.forgetting import PER_LINE, forget, settle, trail_of
from accordant.conformance.logs.moves import Trail
from accordant.conformance.logs.system import System

_STALLED: Final = 2_000
"""After so many attempts for one line, each node is checked alone."""

_BATCH: Final = 500

WINDOW: Final = 2_000
"""How many explained lines a search keeps states for. It then drops all but the last tenth."""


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
    and no node is wrong by itself, a thorough one starts over.
    """
    search, work = Search(build()), 0
    total, nodes, in_time = search.total, list(search.system.lines), True
    patience = min(10 * _STALLED, limits.attempts)
    while search.line is not None and not search.exhausted:
        if search.stalled >= (patience if search.forgot else min(_STALLED, patience)):
            break
        if not (in_time := limits.goes_on(search.level, total)):
            break
        _forget(search)
        search.run(min(_BATCH, limits.attempts))

    @cache
    def alone(node: NodeId) -> Unexplained | None:
        goes_on = partial(limits.goes_on, search.level, total)
        return _alone(build(), node, limits.attempts, goes_on) if goes_on() else None

    def refute(line: Line) -> Unexplained | None:
        found = next(filter(None, map(alone, (line.node, *nodes))), None)
        if found is None:
            return None
        return _unexplained(search) if found.line == line else replace(found, first=False)

    found, bounds, line = None, list[str](), search.line
    if line is not None and not in_time:
        found, bounds = _unexplained(search), ["out of time"]
    elif line is not None and search.forgot and not search.system.impossible(line):
        found = refute(line)
        if found is None:
            search, work = Search(build()), search.work
    if found is None:
        found, bounds = _to_the_end(search, build, limits, refute)
    if (found is None or bounds) and (blocked := _blocked(search.system)) is not None:
        found, bounds = replace(blocked, first=found is None), []
    return Decision(search, trail_of(search, search.furthest[0]), work + search.work, found, bounds)


def _forget(search: Search) -> None:
    if search.level - search.floor >= WINDOW:
        forget(search, search.level - WINDOW // 10)


def _thoroughly(search: Search, attempts: int) -> Iterator[None]:
    """Run a search, a batch at a time, and drop old states without loss as long as that works.

    After that, it keeps the states of more lines, as many as the limit of attempts warrants.
    """
    settles, most = True, max(WINDOW, attempts // 10)
    while True:
        if settles and search.level - search.floor >= WINDOW:
            settles = settle(search, search.level - WINDOW // 10, attempts // 5)
        elif search.level - search.floor >= 2 * most:
            forget(search, search.level - most)
        search.run(min(_BATCH, attempts))
        yield


def _to_the_end(
    search: Search,
    build: Callable[[], System],
    limits: Limits,
    refute: Callable[[Line], Unexplained | None],
) -> tuple[Unexplained | None, list[str]]:
    """Return a line that is not explained, if any, and what limited the search for it."""
    system, bounds, batches = search.system, [], _thoroughly(search, limits.attempts)
    while (line := search.line) is not None:
        if system.impossible(line):
            break
        if search.exhausted:
            bounds = [*search.moves.bounds, *_too_early(search, line)]
            if search.forgot:
                first = system.order[search.floor].source
                bounds.append(f"choices before {first} were not revised; raise --search")
            break
        if search.stalled >= _STALLED and (alone := refute(line)):
            return alone, []
        if search.stalled >= _STALLED and (blocked := _blocked(system)):
            return replace(blocked, first=False), []
        if search.stalled >= limits.attempts + PER_LINE * (search.level - search.floor):
            events = ", ".join(worth_logging(system, line))
            advice = f"to decide this line, also log {events}; or else " if events else ""
            limit = f"the search reached its limit of {limits.attempts:,} steps"
            bounds = [*filter(None, [search.unstated]), f"{limit}; {advice}raise --search"]
            break
        if not limits.goes_on(search.level, search.total):
            bounds = ["out of time"]
            break
        next(batches)
    if line is None:
        return None, []
    found = _unexplained(search)
    if not bounds:
        return _cause(search, build, line, limits) or found, []
    return (alone, []) if (alone := refute(line)) else (found, bounds)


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
    batches = _thoroughly(search, attempts)
    while search.line is not None and not (search.moves.bounds or search.forgot) and goes_on():
        if search.exhausted:
            return _unexplained(search)
        if search.stalled >= attempts // 5 + PER_LINE * (search.level - search.floor):
            break
        next(batches)
    return None


def _cause(
    search: Search, build: Callable[[], System], line: Line, limits: Limits
) -> Unexplained | None:
    """Return a line of another node that keeps a rejected line from getting its messages.

    A second search grants the rejected line and all later ones their messages. A line at which a
    node was stuck, and is stuck again, does not just wait for the rejected one.
    """
    system, state = search.system, search.furthest[0]
    triggers = (line.event, *(event for event, _ in search.moves.hidden(state, line.node)))
    others = ((own, search.reach[n]) for n, own in system.lines.items() if n != line.node)
    stuck = [own[reach] for own, reach in others if reach < len(own)]
    if not any(event.kind == "receive" for event in triggers) or not (stuck or system.blocked):
        return None
    again, cause = Search(build(), trusted=line), None
    last = system.order[-1] if system.blocked else max([line, *stuck], key=lambda x: x.position)
    limits = replace(limits, attempts=min(_STALLED, limits.attempts))
    if passes(again, line, limits, 0.25):
        passes(again, last, limits)
        sender = system.blocked and again.line and again.line.node == system.blocked[0].peer
        cause = _unexplained(again) if sender or again.line in stuck else _blocked(system)
    if cause is None:
        return None
    reason = f"{cause.explanation.reason}; {line.source} is not explained either"
    return replace(cause, explanation=cause.explanation._replace(reason=reason), first=False)


def _blocked(system: System) -> Unexplained | None:
    if system.blocked is None:
        return None
    receive, later = system.blocked
    return Unexplained(receive, _event(system, receive), never_sent(system, receive, later))


def passes(search: Search, line: Line, limits: Limits, patience: float = 1) -> bool:
    """Whether a search explains all lines up to this one, which gets `patience` times the limit."""
    own = search.system.lines[line.node]
    if line.rank >= len(own):
        return False
    position = own[line.rank].position  # other options can give another order
    while search.level <= position:
        stalled = search.stalled >= limits.attempts * (patience if search.line == line else 1)
        if search.exhausted or stalled or not limits.goes_on(search.level, search.total):
            return False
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
