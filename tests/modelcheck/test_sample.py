"""Samples of reachable states, as columns of bits."""

from __future__ import annotations

import pytest
from accordant.model.term import BOOL
from accordant.modelcheck.explicit.sample import instance, sample

from tests.finite.exploring import explore
from tests.native.instances import model_of


@pytest.mark.ci
def test_all_states_of_a_small_instance_are_in_the_columns() -> None:
    model = model_of("flexible_paxos")
    start = instance(model)
    found = sample(model, start)
    expected = set()
    for state in explore(model, start).states:
        rows = {
            atom
            for atom in found.columns
            if atom.row in state.relations.get(atom.symbol, ())
            or (atom.value is not None and state.functions[atom.symbol][atom.row] == atom.value)
        }
        expected.add(frozenset(rows))
    assert found.complete
    assert found.states == len(expected)
    assert expected == {
        frozenset(atom for atom, column in found.columns.items() if column >> i & 1)
        for i in range(found.states)
    }


@pytest.mark.ci
def test_a_large_instance_is_sampled_by_the_same_executions_every_time() -> None:
    model = model_of("flexible_paxos")
    start = instance(model, {"Acceptor": 3, "Ballot": 4})
    one, other = (sample(model, start, limit=3000, seed=seed) for seed in (1, 2))
    assert not one.complete
    assert one.states == other.states == 3000
    assert one.columns != other.columns
    assert one.columns == sample(model, start, limit=3000, seed=1).columns
    for update in model.initial:  # the initial state is the first
        if update.symbol.result == BOOL and update.symbol.name.startswith("sent."):
            assert not any(c & 1 for a, c in one.columns.items() if a.symbol == update.symbol)


def test_a_function_has_one_value_in_every_state() -> None:
    model = model_of("shard_transfer")
    found = sample(model, instance(model, {"Epoch": 3}), limit=500, seed=3)
    values: dict[object, int] = {}
    for atom, column in found.columns.items():
        if atom.value is not None:
            key = atom.symbol, atom.row
            assert not values.get(key, 0) & column
            values[key] = values.get(key, 0) | column
    assert values
    assert set(values.values()) == {found.all}


def test_only_the_wanted_symbols_have_columns() -> None:
    model = model_of("shard_transfer")
    symbol = next(s for s in model.symbols if s.name.startswith("sent."))
    found = sample(model, instance(model), symbols={symbol})
    assert {atom.symbol for atom in found.columns} == {symbol}
