"""Maps that note what may have changed, and a comparison that trusts them."""

import random
from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from accordant.conformance import Monitor
from accordant.conformance import monitor as monitoring
from accordant.conformance.changes import Tracker
from accordant.conformance.touched import Touched, TouchedInside
from accordant_runtime.membership import make_cluster, nodes
from accordant_runtime.node import Node
from accordant_runtime.simulation.simulator import simulate
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.runtime.building import ALL_CONSTRUCTS, SPECS, model_of, module_of

RAFT = SPECS / "previous" / "raft_1.accord"
KEYS = st.integers(0, 5)


def call(target: dict[int, Any], number: int, key: int, value: Any) -> Any:
    """Do one of the things that can be done to a dict."""
    try:
        match number:
            case 0:
                target[key] = value
            case 1:
                del target[key]
            case 2:
                return target.setdefault(key, value)
            case 3:
                return target.pop(key)
            case 4:
                return target.pop(key, None)
            case 5:
                return target.popitem()
            case 6:
                target.clear()
            case 7:
                target.update({key: value})
            case 8:
                target |= {key: value}
            case 9:
                return target[key]
            case 10:
                return target.get(key)
            case 11:
                return key in target, len(target), list(target)
            case 12:
                return list(target.items()), list(target.values()), target.copy()
            case _:
                return target | {key: value}, {key: value} | target
    except KeyError:
        return KeyError
    return None


STEPS = st.lists(st.tuples(st.integers(0, 13), KEYS, st.integers(0, 3), st.booleans()))


@pytest.mark.slow
@settings(derandomize=True, deadline=None)
@given(st.dictionaries(KEYS, st.integers(0, 3)), STEPS)
def test_it_is_a_dict_and_notes_every_change(
    start: dict[int, int], steps: list[tuple[int, int, int, bool]]
) -> None:
    map_, twin = Touched(start), dict(start)
    before = dict(start)
    for number, key, value, settle in steps:
        assert call(map_, number, key, value) == call(twin, number, key, value)
        assert map_ == twin
        if map_.touched is not None:
            for at in before.keys() | twin.keys():
                assert at in map_.touched or before.get(at) == twin.get(at)
        if settle:
            map_.reset()
            before = dict(twin)


@pytest.mark.ci
@settings(derandomize=True, deadline=None)
@given(st.dictionaries(KEYS, st.frozensets(st.integers(0, 3))), STEPS, st.randoms())
def test_values_that_change_are_noted_when_they_are_given_out(
    start: dict[int, frozenset[int]],
    steps: list[tuple[int, int, int, bool]],
    rng: random.Random,
) -> None:
    map_, twin = (type_({k: set(v) for k, v in start.items()}) for type_ in (TouchedInside, dict))
    assert isinstance(map_, TouchedInside)
    before = {key: frozenset(value) for key, value in twin.items()}
    for number, key, value, settle in steps:
        mine, other = (call(t, number, key, {value}) for t in (map_, twin))
        assert mine == other
        if isinstance(mine, set):
            change = rng.choice([set.add, set.discard])
            change(mine, value)
            change(other, value)
        assert dict(map_) == twin
        if map_.touched is not None:
            for at in before.keys() | twin.keys():
                assert at in map_.touched or before.get(at) == twin.get(at)
        if settle:
            map_.reset()
            before = {key: frozenset(value) for key, value in twin.items()}


@pytest.fixture
def _few(monkeypatch: pytest.MonkeyPatch) -> None:
    """Every map, however small, is one that notes what it touches."""
    monkeypatch.setattr(monitoring, "Tracker", partial(Tracker, many=0))


@pytest.mark.ci
@pytest.mark.slow(but=["spec8-changes8"])
@pytest.mark.usefixtures("_few")
@pytest.mark.parametrize(
    ("spec", "changes"),
    [
        (RAFT, {}),
        (SPECS / "raft.accord", {}),
        (ALL_CONSTRUCTS, {}),
        (SPECS / "map_reduce.accord", {}),
        # Another entry than that of the step is changed, added, or gone.
        (RAFT, {"self.entry[index] = command": "self.entry[1] = self.entry[index] = command"}),
        (RAFT, {"self.entry.pop(index, None)": "self.entry.pop(index, None); self.entry[9] = 'x'"}),
        (RAFT, {"self.probe[follower] = following": "self.probe.clear()"}),
        # A value inside is changed where the model changes none, or not where it does.
        (RAFT, {"self.behind.discard(follower)": "self.acks[(self.term, 1)] = {self.id}"}),
        (RAFT, {"setdefault((self.term, index), set()).add(follower)": "get((), set())"}),
        (RAFT, {"self.committed = index": "self.committed = index; self.acks.clear()"}),
    ],
)
def test_what_the_code_touched_is_what_the_model_changes(
    spec: Path, changes: Mapping[str, str]
) -> None:
    sizes = {"f": 1, "spare": 1} if spec == ALL_CONSTRUCTS else {}
    module = module_of(spec, tuple(changes.items()))
    monitor = Monitor(model_of(spec), check="end", invariants=False)
    kinds = set()
    for seed in range(8):
        simulate(module, make_cluster(module, sizes), seed, steps=400, observer=monitor)
        kinds |= {violation.kind for violation in monitor.violations}
    assert kinds == ({"mismatch"} if changes else set())


def raft_node(many: int) -> tuple[Monitor, Tracker, Any]:
    module = module_of(RAFT)
    cluster = make_cluster(module)
    code = {
        node: Node(module, cluster, node, r, {}).code for node, r in nodes(module, cluster).items()
    }
    monitor = Monitor(model_of(RAFT), check="end")
    monitor.begin(module, cluster, code)
    return monitor, Tracker(monitor._abstraction, many), next(iter(code.values()))


@pytest.mark.ci
def test_a_change_in_two_places_at_once_is_found_by_comparing_everything() -> None:
    """Code that breaks the rule that its values lie in one place."""
    _, tracker, code = raft_node(2)
    term, both = code.term, {code.id}
    code.acks = {(term, 1): both, (term, 2): both}
    tracker.note(code)
    assert isinstance(code.acks, TouchedInside)
    code.acks[term, 1].clear()
    found = tracker.changes(code)
    assert found is not None
    assert found.entries == {"acks": [(term, 1)]}
    tracker.keep(code, found)
    for _ in range(1030):  # now and then it does so by itself
        found = tracker.changes(code)
        assert found is not None
        if found.values:
            break
        tracker.keep(code, found)
    assert found.entries == {"acks": [(term, 2)]}
    tracker.keep(code, found)
    found = tracker.changes(code, whole=True)
    assert found is not None
    assert not found.values


@pytest.mark.slow
def test_one_map_in_two_variables_stays_one() -> None:
    _, tracker, code = raft_node(1)
    code.acks = code.confirms = {(code.term, 1): {code.id}}
    tracker.note(code)
    assert code.acks is code.confirms
    assert type(code.acks) is dict


def test_what_no_step_did_is_found_before_a_crash() -> None:
    monitor, _, code = raft_node(1)
    assert not monitor.settle(code)
    code.entry[3] = "from nowhere"
    assert monitor.settle(code)
    (violation,) = monitor.violations
    assert (violation.kind, violation.name) == ("mismatch", "Server.variables")
    assert "from nowhere" in violation.detail
