"""Compiled guards and updates against trying everything and recomputing everything."""

from collections.abc import Iterator
from random import Random
from typing import Never

import pytest
from accordant.deadline import meter
from accordant.finite.domains.structure import Row, Structure
from accordant.finite.fast.indexes import Indexes
from accordant.finite.reference.evaluator import carrier
from accordant.finite.steps.stepping import Change, Guard, Updates
from accordant.model.system import Update
from accordant.model.term import (
    TRUE,
    Apply,
    Equal,
    Not,
    Sort,
    Symbol,
    Var,
    conjunction,
    disjunction,
    ite,
)
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec.structs import replace

from tests.finite.random_actions import (
    apply_by_definition,
    enabled_by_definition,
    random_action,
)
from tests.finite.vocabulary import (
    LESS,
    LINK,
    NODE,
    SEEN,
    TERM,
    TIME,
    UP,
    VALUE,
    VOTE,
    ZERO,
    random_structure,
)
from tests.thorough import examples


def differences(before: Structure, after: Structure) -> dict[Symbol, Change]:
    """Return what is different in two states, by comparing every row."""
    found = {}
    for symbol, rows in after.relations.items():
        old = before.relations[symbol]
        if rows != old:
            found[symbol] = Change(rows - old, old - rows)
    for symbol, table in after.functions.items():
        was = before.functions[symbol]
        if table != was:
            put = {row: value for row, value in table.items() if was[row] != value}
            found[symbol] = Change(put=put)
    return found


@pytest.mark.slow
@settings(derandomize=True, deadline=None, max_examples=examples(100))
@given(st.randoms(use_true_random=False))
def test_updates_agree_with_recomputing_every_row(rng: Random) -> None:
    action = random_action(rng)
    updates = Updates(action.updates, action.parameters, Indexes(), {})
    structure = random_structure(rng)
    for _ in range(3):
        arguments = {v: rng.choice(carrier(structure, v.sort)) for v in action.parameters}
        after, changes = updates.apply(structure, tuple(arguments.values()))
        assert after == apply_by_definition(action.updates, structure, arguments)
        assert changes == differences(structure, after)
        structure = after


@pytest.mark.slow
@settings(derandomize=True, deadline=None, max_examples=examples(100))
@given(st.randoms(use_true_random=False))
def test_guards_agree_with_trying_every_assignment(rng: Random) -> None:
    action = random_action(rng)
    known = tuple(v for v in action.parameters if rng.random() < 0.4)
    guard = Guard(action, known, Indexes(), {})
    structure = random_structure(rng)
    for _ in range(2):
        values = {v: rng.choice(carrier(structure, v.sort)) for v in known}
        found = [
            dict(zip(action.parameters, row, strict=True))
            for row in guard(structure, values.values())
        ]
        assert found == enabled_by_definition(action, structure, values)
        structure = random_structure(rng, structure)


def test_an_update_of_one_row_looks_at_no_carrier() -> None:
    node, other, a, b = (Var(name, NODE) for name in ("node", "other", "a", "b"))
    row = Equal(a, node), Equal(b, other)
    gained = Update(
        LINK, (a, b), disjunction((Apply(LINK, (a, b)), Not(disjunction(map(Not, row)))))
    )
    time = Var("time", TIME)
    put = Update(TERM, (a,), ite(row[0], time, Apply(TERM, (a,))))
    source = Updates((gained, put), (node, other, time), Indexes(), {}).source
    assert "carriers[" not in source
    assert ".items()" not in source


def test_an_entry_is_found_though_its_old_value_is_written_as_its_own() -> None:
    """`m[time] += value` where `self` is `node`, and after it perhaps `m[time] := {}`."""
    node, value, a, t, v = (
        Var("node", NODE),
        Var("value", VALUE),
        Var("a", NODE),
        Var("t", TIME),
        Var("v", VALUE),
    )
    time = Apply(TERM, (node,))
    entry = conjunction((Equal(t, time), Equal(v, value)))
    more = disjunction((Apply(VOTE, (node, t, v)), entry))
    full = Apply(UP, (node,))
    kept = ite(full, conjunction((Not(Equal(t, time)), more)), more)
    update = Update(VOTE, (a, t, v), ite(Equal(a, node), kept, Apply(VOTE, (a, t, v))))
    source = Updates((update,), (node, value), Indexes(), {}).source
    assert "carriers[" not in source


class Unwalked(frozenset[Row]):
    """Rows that can be asked for, but not gone through."""

    def __iter__(self) -> Iterator[Row]:
        raise AssertionError("somebody goes through all times there are")

    def __sub__(self, other: object) -> Never:  # as an index does
        raise AssertionError("somebody goes through all times there are")


def test_what_is_cleared_is_looked_for_among_what_is_there() -> None:
    """`clear m[t] where t < time`, of a set and of a value for each time."""
    node, time, a, t = Var("node", NODE), Var("time", TIME), Var("a", NODE), Var("t", TIME)
    at = Symbol("Node.at", (NODE, TIME), TIME, mutable=True)
    cleared = conjunction((Equal(a, node), Apply(LESS, (t, time))))
    updates = (
        Update(SEEN, (a, t), conjunction((Apply(SEEN, (a, t)), Not(cleared)))),
        Update(at, (a, t), ite(cleared, Apply(ZERO, ()), Apply(at, (a, t)))),
    )
    step = Updates(updates, (node, time), Indexes(), {})
    assert "carriers[" not in step.source
    before = random_structure(Random(3))
    nodes, times = before.carriers[NODE], before.carriers[TIME]
    rows = [(n, x) for n in nodes for x in times]
    structure = Structure(
        before.carriers,
        {**before.relations, SEEN: frozenset(rows), LESS: Unwalked(before.relations[LESS])},
        {**before.functions, at: {(n, x): x for n, x in rows}},
    )
    last = next(x for x in times if all((x, y) not in before.relations[LESS] for y in times))
    zero = before.functions[ZERO][()]
    after = step(structure, (nodes[0], last))
    assert after.relations[SEEN] == {(n, x) for n, x in rows if n != nodes[0] or x == last}
    assert after.functions[at] == {
        (n, x): x if n != nodes[0] or x == last else zero for n, x in rows
    }


def test_what_does_not_change_is_the_same_object() -> None:
    structure = random_structure(Random(1))
    node, a, b = (Var(name, NODE) for name in ("node", "a", "b"))
    same = Update(LINK, (a, b), Apply(LINK, (a, b)))
    zero = Update(TERM, (a,), ite(Equal(a, node), Apply(ZERO, ()), Apply(TERM, (a,))))
    updates = Updates((same, zero), (node,), Indexes(), {})
    after = updates(structure, ("n0",))
    assert after.relations is structure.relations
    assert updates(after, ("n0",)) is after


@pytest.mark.parametrize(("size", "counts"), [(10, False), (5_000, True)])
def test_a_guard_counts_a_long_loop_as_work(size, counts):
    """Otherwise a search overruns its budget on the thousands of sets of a wide record."""
    value = Var("value", Sort("Sets"))
    action = replace(random_action(Random(0)), parameters=(value,), guard=TRUE, contents=())
    guard = Guard(action, (), Indexes(), {})
    before = meter().done
    assert len(guard(Structure({value.sort: tuple(range(size))}, {}, {}), ())) == size
    assert (meter().done > before) == counts
