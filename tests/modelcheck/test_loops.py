"""Fair loops, held against all loops of small graphs."""

from collections.abc import Sequence
from itertools import combinations

import pytest
from accordant.modelcheck.liveness.graphs.fair_cycles import Graph, Kind, fair_part, loop
from hypothesis import given
from hypothesis import strategies as st

AWAITED = 0b01
"""Of two events the first is awaited, as a timer; the second is a message."""

EVENTS = st.integers(0, 3)
STATES = 3
EDGES = st.lists(
    st.tuples(
        st.integers(0, STATES - 1), st.integers(0, STATES - 1), EVENTS, EVENTS, st.booleans()
    ),
    max_size=6,
)


def graph_of(can: Sequence[int], edges: Sequence[tuple[int, int, int, int, bool]]) -> Graph:
    graph = Graph(AWAITED, can=list(can))
    for state in range(len(can)):
        own = [(to, took, sent, lasts) for at, to, took, sent, lasts in edges if at == state]
        numbers = range(len(graph.kinds), len(graph.kinds) + len(own))
        graph.kinds += [Kind(took, sent, lasts) for _, took, sent, lasts in own]
        graph.targets.append([to for to, *_ in own])
        graph.by.append(list(numbers))
    return graph


def is_fair(graph: Graph, states: set[int], kinds: Sequence[Kind]) -> bool:
    """Whether a loop through these states, by such steps, leaves nothing out."""
    for event in (1, 2):
        waits = all(graph.can[state] & event for state in states)
        taken = any(kind.took & event for kind in kinds)
        sent = any(kind.sent & event for kind in kinds)
        if waits and not taken and sent != bool(event & AWAITED):
            return False
    return True


def is_closed(states: set[int], steps: Sequence[tuple[int, int]]) -> bool:
    """Whether some steps lead from each of the states to each."""
    for first in states:
        reached = {first}
        while more := {to for at, to in steps if at in reached} - reached:
            reached |= more
        if reached != states:
            return False
    return True


@pytest.mark.ci
@given(st.lists(EVENTS, min_size=STATES, max_size=STATES), EDGES)
def test_a_fair_loop_is_found_if_there_is_one(
    can: list[int], edges: list[tuple[int, int, int, int, bool]]
) -> None:
    graph = graph_of(can, edges)
    steps = [(s, to, n) for s in range(STATES) for to, n in graph.steps(s) if graph.kinds[n].lasts]
    exists = any(is_fair(graph, {state}, ()) for state in range(STATES))
    for size in range(1, len(steps) + 1):
        for chosen in combinations(steps, size):
            states = {state for at, to, _ in chosen for state in (at, to)}
            if is_closed(states, [(at, to) for at, to, _ in chosen]):
                exists |= is_fair(graph, states, [graph.kinds[n] for _, _, n in chosen])

    part = fair_part(graph, range(STATES), can)
    assert (part is not None) == exists
    if part is not None:
        first = min(part.states)
        found = loop(graph, part, first, can)
        at = first
        for before, to, number in found:
            assert before == at
            assert (to, number) in graph.steps(before)
            at = to
        assert at == first
        kinds = [graph.kinds[number] for _, _, number in found]
        assert all(kind.lasts for kind in kinds)
        assert is_fair(graph, {first, *(to for _, to, _ in found)}, kinds)


def test_a_loop_is_found_that_is_fair_only_as_a_whole() -> None:
    graph = graph_of([AWAITED] * 3, [(at, (at + 1) % 3, AWAITED, 0, True) for at in range(3)])
    part = fair_part(graph, range(3), graph.can)
    assert part is not None
    assert set(part.states) == {0, 1, 2}


def test_a_message_that_is_not_sent_again_may_stay_lost() -> None:
    delivery = 1 << AWAITED.bit_length()
    graph = graph_of([delivery, 0], [(0, 1, delivery, 0, True)])
    assert fair_part(graph, [0], graph.can) is not None
