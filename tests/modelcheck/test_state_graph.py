"""The native state graph against the evaluator's, and limits that do not depend on time."""

from math import inf
from pathlib import Path

import pytest
from accordant.cache import Cache
from accordant.deadline import Deadline, OutOfTime
from accordant.modelcheck.instances.enumeration import small_instances
from accordant.modelcheck.instances.initial_states import starts
from accordant.modelcheck.liveness import eventually as eventual
from accordant.modelcheck.liveness import possible
from accordant.modelcheck.liveness.fairness.labels import labelled
from accordant.modelcheck.liveness.graphs.labelled import Instance
from accordant.modelcheck.liveness.graphs.state_graph import CompiledGraph
from accordant.modelcheck.liveness.survey import with_sets
from accordant.native import graph
from accordant.native.build import compiler

from tests.compiling import model_of
from tests.modelcheck.test_eventual import LEAVES, LEFT, SERVED, lock
from tests.modelcheck.test_livelock import DUEL, RESENDS
from tests.modelcheck.test_stable import DUPLICATES

pytestmark = pytest.mark.ci

SHARED_TIMER = (Path(__file__).parent / "liveness" / "shared_timer.accord").read_text("utf-8")
MODELS = {
    "starves": lambda: lock(SERVED),
    "leaves": lambda: lock(LEAVES),
    "without": lambda: lock(f"left without Server: {LEFT}"),
    "resends": lambda: model_of(RESENDS),
    "lasting": lambda: lock(LEAVES.replace("leads to", "leads to always")),
    "duplicates": lambda: model_of(DUPLICATES),
    "duel": lambda: model_of(DUEL),
}


@pytest.mark.slow(only=["leaves", "resends", "without"])
@pytest.mark.skipif(compiler() is None, reason="there is no C compiler")
@pytest.mark.parametrize("name", MODELS)
def test_both_graphs_give_the_same_answers(name, monkeypatch):
    model = MODELS[name]()
    *_, scope = (scope for needed, scope in small_instances(model) if needed)
    start = next(starts(model, with_sets(model, scope), {}))
    instance = Instance(labelled(model, model.eventualities[0]), start)

    def answers(space):
        space.expand(10**6, Deadline(None))
        states, kinds = list(space.states), space.graph.kinds
        good = bytearray(len(states))
        space.spread(good, [n for n, mark in enumerate(space.marks) if mark.before])
        steps = [{(states[t], kinds[k]) for t, k in space.graph.steps(n)} for n in range(len(good))]
        rows = range(instance.labels.rows)
        cycles = [space.search(row) for row in rows]
        return cycles, dict(zip(states, zip(space.marks, steps, good, strict=True), strict=True))

    expected = answers(instance.space)
    monkeypatch.setattr(graph, "_UNOPTIMIZED_SECONDS", inf)
    unoptimized = CompiledGraph(instance.layout, instance.labels)
    assert answers(unoptimized) == expected

    replaced = CompiledGraph(instance.layout, instance.labels)
    replaced.expand(len(unoptimized.states) // 2, Deadline(None))
    first_library = replaced._native._library
    replaced._native._unoptimized_seconds = 0.0
    assert answers(replaced) == expected
    assert replaced._native._library is not first_library
    assert list(replaced.states) == list(unoptimized.states)


@pytest.mark.regression
def test_a_bug_in_a_large_optional_instance_is_found():
    model = model_of(SHARED_TIMER)
    verdict = eventual.decide_eventually(model, model.eventualities[0], 600.0).verdict
    assert verdict.bound.endswith("1 Participant, 2 Transaction")


@pytest.mark.regression
def test_an_instance_over_the_limit_is_searched_in_part_and_reported():
    model = lock(LEAVES)
    (skipped,) = eventual.decide_eventually(
        model, model.eventualities[0], 600.0, states=2_000
    ).verdict.skipped
    assert skipped.sizes == "1 Server, 3 Client"
    assert 0 < skipped.states <= 2_000


FLAGS = """
protocol Flags
role Node never crashes:
    done: bool
    on start: done := true
possible can: forall n: Node: n.done
eventually will: forall n: Node: not n.done leads to n.done
"""


@pytest.mark.regression
@pytest.mark.parametrize("checker", [eventual.decide_eventually, possible.decide_possible])
def test_wherever_time_runs_out_the_verdict_is_unknown(checker, monkeypatch, tmp_path):
    model = model_of(FLAGS)
    (claim,) = model.eventualities if checker is eventual.decide_eventually else model.possibilities
    whole = checker(model, claim, 600.0)

    def check(*_):
        nonlocal left
        left -= 1
        if left < 0:
            raise OutOfTime

    monkeypatch.setattr(Deadline, "check", check)
    for allowed in range(100):
        left = allowed
        result = checker(model, claim, 600.0, Cache(tmp_path))
        if left >= 0:
            break
        assert result.status == "unknown"
    assert allowed > 10
    assert result == whole
    assert len(whole.verdict.instances) == 3
