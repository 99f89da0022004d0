"""Fair loops of a graph: where an execution can go on for ever, and be fair.

Events are bits. In each state some `can` be taken; a step `took` some and `sent` some. What can be
taken in all states of a loop, and never is, makes it unfair

- if it is `awaited` and the loop does not send it: a timer that is not armed anew runs out;
- if it is not awaited and the loop does send it: a message that is sent again and again arrives,
  perhaps where nobody takes it; what was sent before the loop only may be lost.

A `finite` event also makes a loop unfair if the loop takes it and does not send it: one send
explains only finitely many deliveries.

An execution can also stay where it is: a state without steps is a loop as well.

These are conditions of Streett. A strongly connected part that is unfair for the first reason has
no fair loop at all. If it is so for another, no fair loop has the steps that send or take the
event: they are taken away, and what is left falls into parts again (E. Allen Emerson, Chin-Laung
Lei, Modalities for Model Checking, 1987).
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field


@dataclass(frozen=True, slots=True)
class Kind:
    """What steps of one kind do. One that does not `last` is in no loop, as a crash.

    Only with zones are steps told apart by the number of their `action`.
    """

    took: int
    sent: int
    lasts: bool = True
    action: int = 0

    def remains(self, unsent: int) -> bool:
        """Whether a loop without some events can have such a step."""
        return self.lasts and not (self.sent | self.took) & unsent


@dataclass(slots=True)
class Graph:
    """States by number, and the steps from each: where they lead, and their kinds by number.

    `can`: for each state, the events that can be taken there.
    """

    awaited: int = 0
    kinds: Sequence[Kind] = field(default_factory=list)
    can: Sequence[int] = field(default_factory=list)
    targets: Sequence[Sequence[int]] = field(default_factory=list)
    by: Sequence[Sequence[int]] = field(default_factory=list)
    finite: int = 0

    def missed(self, always: int, took: int, sent: int) -> int:
        """Return the events to which a loop is unfair."""
        return always & ~took & (self.awaited ^ sent) | took & ~sent & self.finite

    def steps(self, state: int) -> Iterator[tuple[int, int]]:
        """Yield the steps from a state: where each leads, and the number of its kind."""
        return zip(self.targets[state], self.by[state], strict=True)


Step = tuple[int, int, int]
"""From which state, to which, and the number of its kind."""


@dataclass(frozen=True, slots=True)
class Part:
    """States all of which a fair loop can have, by steps that send or take none of `unsent`."""

    states: Collection[int]
    unsent: int


def fair_part(graph: Graph, region: Iterable[int], can: Sequence[int]) -> Part | None:
    """Return a part of the region that is a fair loop, if there is one. `can`: see `Graph`.

    A loop of one state comes before all others, that of the first such state of the region.
    """
    states = list(region)
    for state in states:
        if can[state] & graph.awaited and state not in graph.targets[state]:
            continue  # something has to happen, and leads elsewhere
        part = next(fair_parts(graph, (state,), can), None)
        if part is not None:
            return part
    return next(fair_parts(graph, states, can), None)


def fair_parts(graph: Graph, region: Collection[int], can: Sequence[int]) -> Iterator[Part]:
    """Yield the maximal parts of the region that are fair loops."""
    waiting = [(region, 0)]
    while waiting:
        states, unsent = waiting.pop()
        for part in _connected(graph, states, unsent):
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


def _connected(graph: Graph, states: Collection[int], unsent: int) -> Iterator[Collection[int]]:
    """Yield the strongly connected parts of some states (Robert Tarjan, 1972)."""
    if len(states) == 1:
        yield frozenset(states)
        return
    inside = frozenset(states)
    numbers: dict[int, int] = {}
    lowest: dict[int, int] = {}
    done: set[int] = set()
    path: list[int] = []

    def after(state: int) -> Iterator[int]:
        steps = ((t, graph.kinds[n]) for t, n in graph.steps(state) if t in inside)
        return (t for t, kind in steps if kind.remains(unsent))

    for first in inside:
        if first in numbers:
            continue
        numbers[first] = lowest[first] = len(numbers)
        path.append(first)
        open_ = [(first, after(first))]
        while open_:
            state, rest = open_[-1]
            for target in rest:
                if target not in numbers:
                    numbers[target] = lowest[target] = len(numbers)
                    path.append(target)
                    open_.append((target, after(target)))
                    break
                if target not in done:
                    lowest[state] = min(lowest[state], numbers[target])
            else:
                open_.pop()
                if open_:
                    before = open_[-1][0]
                    lowest[before] = min(lowest[before], lowest[state])
                if lowest[state] == numbers[state]:
                    part = set()
                    while state not in part:
                        part.add(path.pop())
                    done |= part
                    yield part


def loop(graph: Graph, part: Part, first: int, can: Sequence[int]) -> list[Step]:
    """Return a short fair loop of a part from its state `first`; no step if it can stay there."""
    found: list[Step] = []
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
            found += _way(graph, part, here, lambda step: step[1] == first)
            continue

        def helps(step: Step, missed: int = missed, took: int = took) -> bool:
            kind = graph.kinds[step[2]]
            ends = (kind.took | ~can[step[1]]) & ~took | kind.sent & (graph.awaited | took)
            return bool(ends & missed)

        found += _way(graph, part, here, helps)


def _way(graph: Graph, part: Part, first: int, ends: Callable[[Step], bool]) -> list[Step]:
    """Return a shortest way in a part whose last step `ends` it."""
    reached: dict[int, Step | None] = {first: None}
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
