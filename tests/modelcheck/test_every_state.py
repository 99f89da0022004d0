"""Visits of all states of small instances: what they find, and that they can go on."""

from pathlib import Path

import pytest
from accordant.finite.domains.structure import Structure
from accordant.frontend import compile_file
from accordant.model.system import Model
from accordant.modelcheck.explore import checkpoints
from accordant.modelcheck.explore import exhaustive as every_state
from accordant.modelcheck.explore.breadth_first import EvaluatedVisit, NativeVisit
from accordant.modelcheck.explore.exhaustive import ExploreOptions, explore
from accordant.modelcheck.instances.enumeration import growing_scopes
from accordant.native.build import NoCompiler
from accordant.native.engine import Limits, Stop

HERE = Path(__file__).parent
FLAWED = Path(__file__).parents[2] / "specs" / "flawed"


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

    monkeypatch.setattr("accordant.modelcheck.explore.searched.NativeVisit", no_compiler)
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
    monkeypatch.setattr("accordant.modelcheck.explore.breadth_first._EARLY", 0.0)
    model = compile_file(HERE.parent / "native" / "two_phase_tla.accord").model
    start = start_of(model, {"RM": 7})
    visit = NativeVisit(model, start, limits=Limits(threads=2), symmetric=False)
    stop = Stop.TIME
    while visit.progress.states < 60_000:
        stop, _ = visit.run(0.01)
    assert stop is Stop.TIME
    assert checkpoints.save(visit, tmp_path)
    visit.close()
    later = NativeVisit(model, start, symmetric=False)
    assert checkpoints.restore(later, tmp_path)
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
