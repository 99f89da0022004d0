"""Mutable rows and states agree with immutable ones."""

from random import Random

import pytest
from accordant.finite.domains.order import Order
from accordant.finite.domains.structure import Row, Structure, Value
from accordant.finite.fast.indexes import FunctionIndex, RelationIndex
from accordant.finite.fast.rows import LiveFunction, LiveRelation, Table
from accordant.finite.runs.mutable_state import LiveState
from accordant.finite.steps.stepping import changed
from accordant.finite.steps.successors import (
    Machine,
    extend,
    initial_structure,
    rigid_structure,
    sized_carriers,
    successors,
)
from accordant.model.system import Model
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.model.examples import BALLOT, VALUE, paxos

ROWS = st.tuples(*[st.integers(0, 2)] * 2, st.integers(0, 30))
COLUMNS = [(0,), (1, 0), (2,), (0, 1, 2)]


def plain(table: Table) -> dict[Value, list[Row]]:
    return {key: sorted(bucket, key=repr) for key, bucket in table.items()}


def by_columns(rows: set[Row], columns: tuple[int, ...]) -> dict[Value, list[Row]]:
    found: dict[Value, list[Row]] = {}
    for row in sorted(rows, key=repr):
        key = tuple(row[column] for column in columns)
        found.setdefault(key[0] if len(key) == 1 else key, []).append(row)
    return found


@pytest.mark.slow
@settings(derandomize=True, deadline=None)
@given(
    st.sets(ROWS),
    st.lists(st.tuples(st.sets(ROWS, max_size=20), st.sets(ROWS), st.sampled_from(COLUMNS))),
)
def test_a_live_relation_is_a_set_with_its_tables(
    start: set[Row], changes: list[tuple[set[Row], set[Row], tuple[int, ...]]]
) -> None:
    live, rows = LiveRelation(start), set(start)
    tables = {}
    indexes = {columns: RelationIndex(columns) for columns in COLUMNS}
    for gained, lost, columns in changes:
        tables[columns] = live.table(columns)
        live.change(gained - rows, lost & rows - gained)
        rows = (rows - lost) | gained
        assert live == rows
        for known, table in tables.items():
            assert live.table(known) is table is indexes[known].refresh(live)
            assert plain(table) == by_columns(rows, known)


@pytest.mark.slow
@settings(derandomize=True, deadline=None)
@given(
    st.dictionaries(ROWS, st.integers(0, 3)),
    st.lists(st.tuples(st.dictionaries(ROWS, st.integers(0, 3)), st.sampled_from([(0,), (3,)]))),
)
def test_a_live_function_is_a_dict_with_its_tables(
    start: dict[Row, int], changes: list[tuple[dict[Row, int], tuple[int, ...]]]
) -> None:
    live, values = LiveFunction(start), dict(start)
    tables = {}
    for put, columns in changes:
        tables[columns] = live.table(columns)
        live.change({row: v for row, v in put.items() if values.get(row) != v})
        values |= put
        assert live == values
        for known, table in tables.items():
            assert live.table(known) is table is FunctionIndex(known).refresh(live)
            assert plain(table) == by_columns({(*r, v) for r, v in values.items()}, known)


def test_an_index_leaves_the_tables_of_others_alone() -> None:
    rows: frozenset[Row] = frozenset({(1, 2), (1, 3)})
    live, order = LiveRelation(rows), Order((1, 2))
    index = RelationIndex((0,))
    index.refresh(live)
    assert plain(index.refresh(frozenset({(4, 5)}))) == {4: [(4, 5)]}
    assert plain(live.table((0,))) == {1: [(1, 2), (1, 3)]}
    index.refresh(order)
    assert plain(index.refresh(rows)) == {1: [(1, 2), (1, 3)]}
    live.change([(7, 7)], [(1, 2), (1, 3)])
    assert plain(index.refresh(live)) == {7: [(7, 7)]}


def start_of(model: Model) -> Structure:
    sizes = {"Proposer": 2, "Acceptor": 3, "Learner": 1, "Ballot": 2, "Value": 1}
    rigid = rigid_structure(model, sized_carriers(model, sizes))
    return initial_structure(model, rigid)


def test_a_live_state_steps_and_grows_as_structures_do() -> None:
    model, rng = paxos(), Random(4)
    machine = Machine(model)
    state = start_of(model)
    live = LiveState(machine, state)
    kept: list[tuple[Structure, Structure]] = []
    for number in range(60):
        if number % 6 == 5:
            owner = rng.choice(["Proposer0", "Proposer1"])
            place = rng.randint(1, len(state.carriers[BALLOT]))
            state = extend(model, state, BALLOT, f"b{number}", place, owner=owner)
            live.grow(BALLOT, f"b{number}", place, owner=owner)
            state = extend(model, state, VALUE, f"v{number}")
            live.grow(VALUE, f"v{number}")
        else:
            action, arguments, after = rng.choice(list(successors(model, state)))
            assert arguments in list(machine.enabled(action, live.structure, {}))
            change = machine.changes(action, live.structure, arguments)
            assert changed(state, change) == after
            undo = live.inverse(change)
            live.move(change)
            live.move(undo)
            assert live.freeze() == state
            live.move(change)
            state = after
        assert live.freeze() == state
        assert live.members == {sort: set(c) for sort, c in state.carriers.items()}
        kept.append((state, live.freeze()))
    assert all(before == frozen for before, frozen in kept)


def test_a_live_state_does_not_grow_by_what_it_has() -> None:
    model = paxos()
    live = LiveState(Machine(model), start_of(model))
    for element, place, owner in (("Ballot1", None, "Proposer0"), ("b", 0, "Proposer0")):
        with pytest.raises(ValueError):  # noqa: PT011
            live.grow(BALLOT, element, place, owner=owner)
    with pytest.raises(ValueError):  # noqa: PT011
        live.grow(BALLOT, "b", None)
    assert live.freeze() == start_of(model)
