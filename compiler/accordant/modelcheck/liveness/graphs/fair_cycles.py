"""Fair cycle detection: Streett emptiness by refining strongly connected components.

Events are bits. Each state has those that `can` be taken; each step has those that it `took` and
`sent`. An event that is enabled in all states of a cycle, and never taken, makes the cycle unfair

- if it is `awaited` and the cycle does not send it: a timer that is not rearmed must fire;
- if it is not awaited and the cycle does send it: a message that is sent infinitely often arrives,
  even if it is then ignored. A message that was sent only before the cycle may be lost.

A `finite` event also makes a cycle unfair if the cycle takes it and does not send it: one send
explains only finitely many deliveries. An execution may stutter, so one state alone is a cycle too.

A component that is unfair for the first reason has no fair cycle. If it is unfair for another, no
fair cycle has the steps that send or take the event. Those are removed, and the rest is decomposed
again (E. Allen Emerson, Chin-Laung Lei, Modalities for Model Checking, 1987).
"""

from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field


@dataclass(frozen=True, slots=True)
class Kind:
    """The label of an edge. One without `lasts`, such as a crash, cannot be part of a cycle.

    The number of the `action` is recorded only for a renewal.
    """

    took: int
    sent: int
    lasts: bool = True
    action: int = 0

    def remains(self, unsent: int) -> bool:
        """Whether such a step can be in a cycle that avoids some events."""
        return self.lasts and not (self.sent | self.took) & unsent


@dataclass(slots=True)
class Graph:
    """Numbered states, each with the `targets` of its edges, and their kinds' numbers in `by`.

    `can`: the enabled events of each state.
    """

    awaited: int = 0
    kinds: Sequence[Kind] = field(default_factory=list)
    can: Sequence[int] = field(default_factory=list)
    targets: Sequence[Sequence[int]] = field(default_factory=list)
    by: Sequence[Sequence[int]] = field(default_factory=list)
    finite: int = 0

    def missed(self, always: int, took: int, sent: int) -> int:
        """Return the events to which a cycle is unfair."""
        return always & ~took & (self.awaited ^ sent) | took & ~sent & self.finite

    def steps(self, state: int) -> Iterator[tuple[int, int]]:
        """Yield the edges from a state: each one's target, and the number of its kind."""
        return zip(self.targets[state], self.by[state], strict=True)


Edge = tuple[int, int, int]
"""An edge: its source, its target, and the number of its kind."""


@dataclass(frozen=True, slots=True)
class Part:
    """A fair strongly connected component, without the steps that send or take `unsent`."""

    states: Collection[int]
    unsent: int


def fair_part(graph: Graph, region: Iterable[int], can: Sequence[int]) -> Part | None:
    """Return a fair component of the region, if there is one. `can`: see `Graph`.

    The first state that is a fair cycle by itself is preferred.
    """
    states = list(region)
    for state in states:
        if can[state] & graph.awaited and state not in graph.targets[state]:
            continue  # an awaited event is enabled, and every step leaves the state
        part = next(fair_parts(graph, (state,), can), None)
        if part is not None:
            return part
    return next(fair_parts(graph, states, can), None)


def fair_parts(graph: Graph, region: Collection[int], can: Sequence[int]) -> Iterator[Part]:
    """Yield the maximal fair components of the region."""
    waiting = [(region, 0)]
    while waiting:
        states, unsent = waiting.pop()
        for part in _components(graph, states, unsent):
            always, took, sent = -1, 0, 0
            for state in part:
                always &= can[state]
                for target, number in graph.steps(state):
                    kind = graph.kinds[number]
                    if target in part and kind.remains(unsent):
                        took |= kind.took
                        sent |= kind.sent
            if not (missed := graph.missed(always, took, sent)):
                yield Part(part, unsent)
            elif not missed & graph.awaited:
                waiting.append((part, unsent | missed))


def _components(graph: Graph, states: Collection[int], unsent: int) -> Iterator[Collection[int]]:
    """Yield the strongly connected components of some states (Robert Tarjan, 1972)."""
    if len(states) == 1:
        yield frozenset(states)
        return
    inside = frozenset(states)
    numbers: dict[int, int] = {}
    lowlink: dict[int, int] = {}
    done: set[int] = set()
    path: list[int] = []

    def after(state: int) -> Iterator[int]:
        steps = ((t, graph.kinds[n]) for t, n in graph.steps(state) if t in inside)
        return (t for t, kind in steps if kind.remains(unsent))

    for first in inside:
        if first in numbers:
            continue
        numbers[first] = lowlink[first] = len(numbers)
        path.append(first)
        calls = [(first, after(first))]
        while calls:
            state, rest = calls[-1]
            for target in rest:
                if target not in numbers:
                    numbers[target] = lowlink[target] = len(numbers)
                    path.append(target)
                    calls.append((target, after(target)))
                    break
                if target not in done:
                    lowlink[state] = min(lowlink[state], numbers[target])
            else:
                calls.pop()
                if calls:
                    before = calls[-1][0]
                    lowlink[before] = min(lowlink[before], lowlink[state])
                if lowlink[state] == numbers[state]:
                    part = set()
                    while state not in part:
                        part.add(path.pop())
                    done |= part
                    yield part


def loop(graph: Graph, part: Part, first: int, can: Sequence[int]) -> list[Edge]:
    """Return a short fair cycle through the state `first`; empty if it may stutter there."""
    found: list[Edge] = []
    while True:
        always, took, sent = can[first], 0, 0
        for state, _, number in found:
            always &= can[state]
            took |= graph.kinds[number].took
            sent |= graph.kinds[number].sent
        missed = graph.missed(always, took, sent)
        here = found[-1][1] if found else first
        if not missed:
            if here == first:
                return found
            found += _shortest_path(graph, part, here, lambda step: step[1] == first)
            continue

        def helps(step: Edge, missed: int = missed, took: int = took) -> bool:
            kind = graph.kinds[step[2]]
            ends = (kind.took | ~can[step[1]]) & ~took | kind.sent & (graph.awaited | took)
            return bool(ends & missed)

        found += _shortest_path(graph, part, here, helps)


def _shortest_path(
    graph: Graph, part: Part, first: int, ends: Callable[[Edge], bool]
) -> list[Edge]:
    """Return a shortest path in a component whose last step satisfies `ends`."""
    reached: dict[int, Edge | None] = {first: None}
    waiting = deque([first])
    while waiting:
        state = waiting.popleft()
        for target, number in graph.steps(state):
            kind = graph.kinds[number]
            if target not in part.states or not kind.remains(part.unsent):
                continue
            step = (state, target, number)
            if ends(step):
                way, before = [step], reached[state]
                while before is not None:
                    way.append(before)
                    before = reached[before[0]]
                return way[::-1]
            if target not in reached:
                reached[target] = step
                waiting.append(target)
    raise AssertionError("a strongly connected part has all ways")
