"""Guards read the arguments and answers of calls from the state, and lose no step by that."""

from random import Random

import pytest
from accordant.finite.fast.compiled import known_sizes
from accordant.finite.fast.indexes import Indexes
from accordant.finite.steps import stepping
from accordant.finite.steps.collection_inputs import stored_collections
from accordant.finite.steps.determined_inputs import StoredInputs
from accordant.finite.steps.successors import machine
from accordant.inference.sampling.random_walks import Walker
from accordant.modelcheck.bugs.bug_search import ViolationSearch
from accordant.modelcheck.instances.initial_states import starts
from accordant.modelcheck.sizes.scope import carriers

from tests.compiling import compile_spec, model_of

pytestmark = pytest.mark.ci

NARROW = """
protocol Narrow
opaque Id
enum Colour: Red, Blue
record Row(a: Colour, b: bool, c: Id)
request Put(r: option Row)
request Get
output Got(r: option Row, s: (option Row, option Colour))
service Db:
    row: option Row
    operation put(r: option Row): row := r
    operation get(): option Row = row
    operation pair(): (option Row, option Colour) = (row, some Blue)
role Api single:
    async on request Put(r): await Db.put(r)
    async on request Get:
        let r = await Db.get()
        let s = await Db.pair()
        output Got(r, s)
safety any: forall r: option Row, s: (option Row, option Colour): output Got(r, s) implies true
"""


MAPS = """
protocol Maps
opaque Key
counter Count
record Row(count: Count, owner: option Key)
request Put(k: {key}, v: Key)
request Get
service Db:
    rows: map {key} to {value}
    operation put(k: {key}, v: Key): {write}
    operation scan(): map {key} to {value} = rows
    operation load(given: map {key} to {value}): rows := given
role Api single never crashes:
    seen: map {key} to {value}
    async on request Put(k, v): await Db.put(k, v)
    async on request Get:
        seen := await Db.scan()
        await Db.load(seen)
"""
WRITES = {
    ("Key", "Count"): "rows[k] += 1",
    ("Key", "bool"): "rows[k] := not rows[k]",
    ("Key", "set Key"): "rows[k] += v",
    ("Key", "Row"): "rows[k] := Row(zero, some v) if k = v else Row(rows[k].count.next, none)",
    ("Key", "option Row"): "rows[k] := some Row(zero, some v if k = v else none)",
    ("Key", "map Key to bool"): "rows[k][v] := true",
    ("int", "option bool"): "rows[k] := some true",
}


@pytest.mark.slow
def test_the_same_states_follow_as_when_all_inputs_are_tried(monkeypatch):
    model = model_of(NARROW)
    compare_with_trying(model, ViolationSearch(model).scopes[-1], monkeypatch, walks=12)


@pytest.mark.slow
@pytest.mark.parametrize(("key", "value"), WRITES)
def test_the_same_holds_for_maps_as_arguments_and_answers(key, value, monkeypatch):
    model = model_of(MAPS.format(key=key, value=value, write=WRITES[key, value]))
    read = {action.name for action in model.actions if any(stored_collections(action))}
    assert read >= {"Api.get_after_scan", "Db.load_of_api_runs"}
    scope = ViolationSearch(model).scopes[0].resized("Count", 2)
    compare_with_trying(model, scope, monkeypatch, walks=30)


def compare_with_trying(model, scope, monkeypatch, walks):
    run, sizes = machine(model), known_sizes(model)
    reading = {a.name: stepping.Guard(a, (), Indexes(), sizes) for a in model.actions}
    monkeypatch.setattr(stepping, "stored_inputs", lambda a, known: StoredInputs(a.guard, ()))
    monkeypatch.setattr(stepping, "_MANY_OPTIONS", 100)
    trying = {a.name: stepping.Guard(a, (), Indexes(), sizes) for a in model.actions}
    monkeypatch.undo()

    def after(guards, action, state):
        rows = guards[action.name](state, ())
        return {run.updates(action)(state, row).fingerprint() for row in rows}

    start = next(starts(model, carriers(model, scope), {}))
    walker, enabled = Walker(model, Random(0)), set()
    for _ in range(walks):
        for _, _, state in walker.swarm(start):
            for action in model.actions:
                assert after(reading, action, state) == after(trying, action, state), action.name
                if after(reading, action, state):
                    enabled.add(action.name)
    assert enabled == {action.name for action in model.actions}


@pytest.mark.parametrize("name", ["rows", "keys"])
def test_walks_take_the_answers_of_wide_calls(name):
    model = compile_spec(f"tests/specs/wide/{name}.accord").model
    answers = {a.name for a in model.actions if "_after_" in a.name}
    wanted = frozenset(
        answer for answer in answers if "every_row" not in answer and "put" not in answer
    )
    assert len(wanted) >= 2
    assert ViolationSearch(model).novelty.actions(wanted, 3.0) == wanted
