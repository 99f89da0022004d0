"""Visits of all states of small instances: what they find, and that they can go on."""

from pathlib import Path

import pytest
from accordant.finite.structure import Structure
from accordant.frontend import compile_file
from accordant.model.system import Model
from accordant.modelcheck.explicit import exhaustive as every_state
from accordant.modelcheck.explicit.breadth_first import EvaluatedVisit, NativeVisit, Visit
from accordant.modelcheck.explicit.exhaustive import ExploreOptions, explore
from accordant.modelcheck.explicit.reachability import Sweep
from accordant.modelcheck.instances.enumeration import growing_scopes
from accordant.modelcheck.portfolio import Search
from accordant.modelcheck.replay import broken_properties
from accordant.native.build import NoCompiler
from accordant.native.engine import Limits, Stop

from tests.compiling import model_of

HERE = Path(__file__).parent
FLAWED = Path(__file__).parents[2] / "specs" / "flawed"


TWO_STEPS = """protocol Once
request Do
role Node:
    durable ready: bool
    durable done: bool
    on request Do when not ready:
        ready := true
    on request Do when ready:
        done := true
safety nobody_did:
    forall n: Node: not n.done
safety nobody_else:
    forall n: Node: n.done implies n.ready
"""


def flawed(name: str) -> Model:
    return compile_file(FLAWED / f"{name}.accord").model


@pytest.mark.slow
def test_the_shortest_execution_is_found_with_the_engine_and_without(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    model = flawed("shard_transfer_two_servers")
    native = explore(model, ExploreOptions())

    def no_compiler(*arguments: object, **more: object) -> NativeVisit:
        raise NoCompiler("there is no C compiler")

    monkeypatch.setattr("accordant.modelcheck.explicit.searched.NativeVisit", no_compiler)
    evaluated = explore(model, ExploreOptions())
    assert native.found is not None
    assert evaluated.found is not None
    assert native.found.name == evaluated.found.name
    assert len(native.found.trace.steps) == len(evaluated.found.trace.steps)
    assert (native.without, evaluated.without) == (None, "there is no C compiler")


def start_of(model: Model, sizes: dict[str, int]) -> Structure:
    return every_state.begin(model, next(growing_scopes(model, sizes)))[0][0]


@pytest.mark.ci
def test_a_visit_goes_on_where_it_was_saved(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("accordant.modelcheck.explicit.breadth_first._EARLY", 0.0)
    model = compile_file(HERE.parent / "native" / "two_phase_tla.accord").model
    start = start_of(model, {"RM": 7})
    visit = NativeVisit(model, start, limits=Limits(threads=2), symmetric=False)
    stop = Stop.TIME
    while visit.progress.states < 60_000:
        stop, _ = visit.run(0.01)
    assert stop is Stop.TIME
    assert visit.save(tmp_path)
    visit.close()
    later = NativeVisit(model, start, symmetric=False)
    assert later.restore(tmp_path)
    assert later.progress.states >= 60_000
    assert later.run(600) == (Stop.DONE, ())
    assert later.progress.states == 296_448
    later.close()
    assert not list(tmp_path.rglob("*.states"))


@pytest.mark.slow
def test_memory_and_time_are_limits() -> None:
    model = compile_file(HERE.parent / "native" / "two_phase_tla.accord").model
    full = explore(model, ExploreOptions({"RM": 9}, memory=64 << 20, symmetric=False))
    assert (full.ending, full.visited[-1].complete) == ("memory", False)
    late = explore(model, ExploreOptions({"RM": 12}, seconds=0.1, symmetric=False))
    assert late.ending == "time"


def test_instances_grow_from_the_smallest() -> None:
    model = flawed("shard_transfer_two_servers")
    found = [dict(scope.sizes) for _, scope in zip(range(5), growing_scopes(model), strict=False)]
    assert found[0] == {"Node": 1, "Key": 1, "Value": 1, "Epoch": 2}
    whole = {"Node": 2, "Key": 1, "Value": 1, "Epoch": 3}
    assert [dict(scope.sizes) for scope in growing_scopes(model, whole)] == [whole]


@pytest.mark.slow
def test_the_evaluator_counts_as_the_engine_does() -> None:
    model = flawed("one_phase_paxos")
    start = start_of(model, {"Acceptor": 2, "Proposer": 1, "Learner": 1, "Value": 1, "Ballot": 2})
    slow, quick = EvaluatedVisit(model, start, ()), NativeVisit(model, start, ())
    assert slow.run(60) == quick.run(60) == (Stop.DONE, ())
    assert slow.progress.states == quick.progress.all_states
    quick.close()


def all_that_is_broken(visit: Visit) -> list[tuple[str, int]]:
    """Visit all states but those past broken safety; return what is broken after how many steps."""
    broken: list[tuple[str, int]] = []
    visit.pass_by(())
    while True:
        stop, found = visit.run(60)
        if stop is not Stop.BROKEN:
            assert stop is Stop.DONE
            return sorted(broken)
        broken += [(claim, len(trace.steps)) for claim, trace in found]
        visit.pass_by([claim for claim, _ in found])


@pytest.mark.ci
def test_neither_goes_past_broken_safety() -> None:
    model = flawed("shard_transfer_two_servers")
    start = start_of(model, {"Node": 2, "Key": 1, "Value": 1, "Epoch": 2})
    slow, quick = EvaluatedVisit(model, start), NativeVisit(model, start)
    assert all_that_is_broken(slow) == all_that_is_broken(quick) != []
    assert slow.progress.states == quick.progress.all_states
    assert slow.progress.dropped
    quick.close()


def test_few_states_need_no_compiler(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("accordant.native.build.compiler", lambda: None)
    model = model_of(TWO_STEPS)
    scopes = list(growing_scopes(model, {"Node": 2}))
    assert (found := Sweep(model, scopes).violation("nobody_did", 60)) is not None
    assert len(found.trace.steps) == 2
    assert Sweep(model, scopes).violation("nobody_else", 60) is None


@pytest.mark.slow
def test_a_sweep_answers_for_all_claims_and_goes_past_no_broken_safety() -> None:
    model = flawed("two_phase_commit_majority")
    sweep = Sweep(model, [next(growing_scopes(model, {"Participant": 3, "Transaction": 1}))])
    found = sweep.violation("agreement", 600)
    assert found is not None
    states = found.trace.states
    assert "agreement" in broken_properties(model, states[-1])
    assert all(
        broken_properties(model, state).isdisjoint({"agreement", "unanimity"})
        for state in states[:-1]
    )
    assert sweep.violation("unanimity", 600) is not None
    assert sweep.violation("open_is_undecided", 1) is None


@pytest.mark.slow
def test_a_search_that_is_dropped_frees_its_unfinished_visits() -> None:
    search = Search(flawed("two_phase_commit_majority"))
    sweep = search.sweep
    assert sweep.violation("agreement", 600) is not None  # which pauses a pass
    assert any(instance.visits for instance in sweep._instances.values())
    del search
    assert not any(instance.visits for instance in sweep._instances.values())
