"""The reference evaluator rejects an execution with any part that is not the model's."""

from dataclasses import replace

import pytest
from accordant.finite.steps.stepping import Updates
from accordant.modelcheck.bugs.bug_search import ViolationSearch
from accordant.modelcheck.executions.confirming import confirmed
from accordant.modelcheck.executions.replaying import ReplayError
from msgspec import structs

from tests.compiling import model_of

SPEC = """protocol P
request Put(x: int)
role N single:
    durable seen: set int = {40}
    durable count: map int to int
    durable idle: bool
    on request Put(x) when x > 0:
        seen += x
        for i in range(x): count[i] += 1
safety few: size(N.seen) < 3
"""
MODEL = model_of(SPEC)
SYMBOLS = {symbol.name: symbol for symbol in MODEL.symbols}


@pytest.fixture(scope="module")
def found():
    return ViolationSearch(MODEL).find_violation("few", 600.0)


def with_table(found, number, name, change):
    states, symbol = list(found.trace.states), SYMBOLS[name]
    kind = "relations" if symbol in states[number].relations else "functions"
    tables = getattr(states[number], kind)
    states[number] = replace(states[number], **{kind: {**tables, symbol: change(tables[symbol])}})
    return structs.replace(found, trace=structs.replace(found.trace, states=tuple(states)))


def test_a_real_execution_is_confirmed(found):
    assert len(found.trace.steps) == 2
    assert confirmed(MODEL, found) is found


@pytest.mark.parametrize(
    ("number", "name", "change"),
    [
        (0, "N.seen", lambda rows: frozenset()),
        (-1, "N.seen", lambda rows: rows | {(next(iter(rows))[0], 77)}),
        (-1, "N.count", lambda table: {row: n + (row[1] == 0) for row, n in table.items()}),
        (-1, "N.count", lambda table: {row: n for row, n in table.items() if row[1] != 0}),
    ],
)
def test_a_wrong_state_is_not(found, number, name, change):
    with pytest.raises(ReplayError, match=name):
        confirmed(MODEL, with_table(found, number, name, change))


def test_nor_is_a_change_of_another_variable(found):
    node = next(iter(found.trace.states[0].relations[SYMBOLS["N.seen"]]))[0]
    with pytest.raises(ReplayError, match="has changed"):
        confirmed(MODEL, with_table(found, -1, "N.idle", lambda _: frozenset({(node,)})))


def test_nor_is_a_step_that_is_not_enabled(found):
    first, *rest = found.trace.steps
    arguments = {v: 0 if v.name == "x" else value for v, value in first.arguments.items()}
    steps = (structs.replace(first, arguments=arguments), *rest)
    with pytest.raises(ReplayError, match="guard"):
        confirmed(MODEL, structs.replace(found, trace=structs.replace(found.trace, steps=steps)))


def test_nor_is_an_execution_without_the_violation(found):
    trace = structs.replace(found.trace, states=found.trace.states[:2], steps=found.trace.steps[:1])
    with pytest.raises(ReplayError, match="violation of few"):
        confirmed(MODEL, structs.replace(found, trace=trace))


@pytest.mark.ci
def test_a_fault_in_the_compiled_evaluator_is_an_error_and_no_refutation(monkeypatch):
    """The spec is safe. Its evaluator is made to lose every update of `count`."""
    model = model_of(SPEC.replace("size(N.seen) < 3", "size(N.seen) < 2 or N.count[0] > 0"))
    changes = Updates.changes

    def lossy(*arguments):
        return {s: change for s, change in changes(*arguments).items() if s.name != "N.count"}

    monkeypatch.setattr(Updates, "changes", lossy)
    with pytest.raises(ReplayError, match="reference evaluator"):
        confirmed(model, ViolationSearch(model).find_violation("few", 600.0))
