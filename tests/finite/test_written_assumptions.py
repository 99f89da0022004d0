"""An `assume` can look like what the compiler assumes of a call, and yet leave an input open."""

import pytest
from accordant.finite.steps.collection_inputs import stored_collections
from accordant.finite.steps.successors import machine
from accordant.modelcheck.executions.replaying import broken_properties

from benchmarks.sample_instance import instance
from tests.compiling import model_of

OPEN = """protocol Open
enum Key: A, B
record Row(a: bool, b: bool)
request Go({fields})
role Node single never crashes:
    seen: {seen}
    bad: bool
    on request Go({names}):
        assume {assumed}
        bad := {bad}
safety fine: not Node.bad
"""
CASES = {
    "record": {
        "fields": "rows: map Key to Row",
        "names": "rows",
        "seen": "map Key to bool",
        "assumed": "forall k: Key: seen[k] = rows[k].a",
        "bad": "rows[A].b",
    },
    "list": {
        "fields": "keys: list Key",
        "names": "keys",
        "seen": "set Key = {A}",
        "assumed": "forall k: Key: (k in seen) = (k in keys)",
        "bad": "len(keys) > 1",
    },
    "option": {
        "fields": "known: bool, key: Key",
        "names": "known, key",
        "seen": "option Key",
        "assumed": "(seen = some key) if known else (seen = none)",
        "bad": "key = B",
    },
}


@pytest.mark.regression
@pytest.mark.parametrize("case", CASES)
def test_an_assume_loses_no_step(case):
    model = model_of(OPEN.format(**CASES[case]))
    steps = machine(model).successors(instance(model, {}))
    assert any(broken_properties(model, after) for _, _, after in steps)
    assert not any(any(stored_collections(action)) for action in model.actions)
