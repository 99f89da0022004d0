"""How `explore` divides its time among instances."""

import gc
import weakref
from dataclasses import replace
from pathlib import Path

import accordant
import pytest
from accordant.frontend import compile_file
from accordant.modelcheck.bugs.search import NoveltySearch
from accordant.modelcheck.executions.replaying import violations
from accordant.modelcheck.explore.exhaustive import (
    Ending,
    ExploreOptions,
    Schedule,
    Seen,
    Turn,
    Visited,
)
from accordant.modelcheck.instances.enumeration import growing_scopes

OVERSOLD = Path(__file__).parent / "lists/oversold.accord"
TERMS = Path(__file__).parents[2] / "benchmarks/broken/terms_broken.accord"


def result(turn: Turn, ending: Ending, states: int = 1) -> Seen:
    return Seen(Visited(turn.scope, states, states, 1, ending == "done"), ending)


@pytest.mark.slow
def test_a_shallow_bug_that_needs_longer_lists_is_found() -> None:
    found = accordant.explore(OVERSOLD, time=25)
    assert (found.status, found.violated) == ("refuted", "never_oversold")
    assert not found.instances[0].complete


def test_unfinished_probes_are_repeated_for_longer_and_then_searched_in_order() -> None:
    model = compile_file(OVERSOLD).model
    sizes = {"Client": 1, "Sku": 1, "list Line": 1}
    schedule, taken = Schedule(model, ExploreOptions(sizes, 600.0)), []
    for turn in schedule.turns():
        taken += [turn] * turn.reduced
        done = turn.number == 0 or (turn.number == 1 and turn.probe is None)
        schedule.record(turn, result(turn, "done" if done else "time", 9 if turn.probe else 5))
    assert [(turn.number, turn.probe) for turn in taken[:6]] == [
        (number, taken[0].probe) for number in range(6)
    ]
    lengths = [turn.probe for turn in taken if turn.number == 3]
    assert len(lengths) > 1
    assert lengths == sorted(set(lengths))
    assert [(turn.number, turn.probe) for turn in taken[-2:]] == [(1, None), (2, None)]
    found = schedule.summary()
    assert found.ending == "time"
    assert [(v.complete, v.states) for v in found.visited[:3]] == [(True, 9), (True, 5), (False, 9)]


@pytest.mark.slow
def test_novelty_search_gets_as_much_work_as_the_probes_and_keeps_nothing_from_being_done() -> None:
    model = compile_file(TERMS).model
    sizes = {"Server": 2, "Command": 2}
    schedule, taken = Schedule(model, ExploreOptions(sizes, 600.0)), []
    for turn in schedule.turns():
        taken.append(turn)
        done = turn.probe is None or turn.number == 0
        schedule.record(turn, replace(result(turn, "done" if done else "time"), work=1.0))
    probed = sum(turn.probe is not None for turn in taken)
    assert taken[1].deep is not None
    assert probed <= sum(turn.deep or 0 for turn in taken) <= 2 * probed + taken[1].deep
    found = schedule.summary()
    assert found.ending == "done"
    assert [one.scope for one in found.visited] == [*growing_scopes(model, sizes)]


def test_an_interrupt_ends_the_probes() -> None:
    schedule = Schedule(compile_file(OVERSOLD).model, ExploreOptions(seconds=600.0))
    for turn in schedule.turns():
        schedule.record(turn, result(turn, "interrupted" if turn.number else "time"))
    assert (len(schedule.seen), schedule.summary().ending) == (2, "interrupted")


@pytest.mark.ci
@pytest.mark.parametrize("ending", ["done", "time"])
def test_an_only_instance_is_searched_deeply_unless_it_is_soon_finished(ending) -> None:
    model = compile_file(OVERSOLD).model
    schedule, kinds = Schedule(model, ExploreOptions(dict(next(growing_scopes(model)).sizes))), []
    for turn in filter(lambda turn: turn.reduced, schedule.turns()):
        kinds.append("deep" if turn.deep else "probe" if turn.probe else "whole")
        schedule.record(turn, result(turn, ending))
    assert kinds == (["probe"] if ending == "done" else ["probe", "deep", "whole"])


def test_no_probes_when_resuming() -> None:
    schedule = Schedule(compile_file(OVERSOLD).model, ExploreOptions(resume=True))
    assert next(schedule.turns()).probe is None


@pytest.mark.slow
def test_no_time_goes_to_instances_in_which_nothing_can_fail() -> None:
    found = accordant.explore(TERMS, time=600)
    assert found.violated == "one_history"
    assert min(instance.sizes["Command"] for instance in found.instances) == 2


@pytest.mark.slow
def test_given_sizes_are_explored_and_said_to_be_too_small() -> None:
    found = accordant.explore(TERMS, size="Server=1,Command=1,Term=2,Index=2")
    assert found.status == "unknown"
    assert found.data["too_small_for"] == {"one_history": {"Command": 2}}
    assert "one_history cannot fail in the fully explored instances" in found.text
    assert "needs at least 2 Command" in found.text


@pytest.mark.ci
def test_a_deep_turn_keeps_to_the_given_sizes_and_shortens_what_it_finds() -> None:
    model = compile_file(TERMS).model
    sizes = {"Server": 2, "Command": 2, "Term": 3, "Index": 2}
    (scope,) = growing_scopes(model, sizes)
    seen = Turn(0, scope, 600.0, deep=300.0).take(model, ExploreOptions(sizes))
    assert (seen.ending, seen.deep.sizes) == ("broken", (scope.describe(model),))
    assert "one_history" in violations(model, seen.found.trace)
    assert seen.found.bound.endswith("has fewer steps")


def test_a_deep_turn_frees_its_search_without_the_cycle_collector(monkeypatch) -> None:
    """A search has hundreds of megabytes in C, of which the collector knows nothing."""
    searches = []

    def watched(*arguments):
        searches.append(weakref.ref(search := NoveltySearch(*arguments)))
        return search

    monkeypatch.setattr("accordant.modelcheck.explore.exhaustive.NoveltySearch", watched)
    model = compile_file(TERMS).model
    gc.disable()
    try:
        Turn(0, next(growing_scopes(model)), 600.0, deep=0.01).take(model, ExploreOptions())
        assert [search() for search in searches] == [None]
    finally:
        gc.enable()


@pytest.mark.ci
def test_assumptions_that_allow_only_small_instances_are_not_vacuous(tmp_path) -> None:
    path = tmp_path / "alone.accord"
    path.write_text(
        """protocol Alone
request Go
role Node:
    const first: Node
    durable on_duty: bool
    on request Go: on_duty := true
assume alone: forall n, m: Node: n.first = m
safety one: forall a, b: Node: a.on_duty and b.on_duty implies a = b
"""
    )
    found = accordant.explore(path)
    assert found.status == "holds"
    assert [i.sizes for i in found.instances if i.states] == [{"Node": 1}]
