"""Bounded model checking by itself, as on a machine without a C compiler."""

from itertools import count
from types import SimpleNamespace

import pytest
from accordant.deadline import allowance, meter, spend
from accordant.modelcheck.instances.enumeration import search_scopes
from accordant.modelcheck.small_instance import bounded_search
from accordant.modelcheck.small_instance.bounded_search import SymbolicSearch

from tests.compiling import model_of
from tests.modelcheck.test_search import check
from tests.prove.specimens import ASSERTING, SHARED_GHOST, model_of_file


def search(model, depth=16):
    return SymbolicSearch(model, {scope: rank for rank, scope in search_scopes(model)}, depth)


@pytest.mark.slow
def test_a_layer_holds_several_steps():
    model = model_of_file("flawed/two_phase_commit_majority.accord")
    found = check(model, search(model, 4).violation("agreement", allowance(60)))
    assert len(found.trace.steps) == 7
    assert found.bound.endswith("no execution has fewer steps")


@pytest.mark.slow
def test_only_the_work_that_is_left_goes_to_the_fewest_steps_of_all(monkeypatch):
    def late(*arguments, deepen=bounded_search._deepen):
        found = deepen(*arguments)
        spend(60)
        return found

    monkeypatch.setattr(bounded_search, "_deepen", late)
    monkeypatch.setattr(bounded_search, "_LEAST_WORK", 0.0)
    model = model_of_file("flawed/two_phase_commit_majority.accord")
    found = check(model, search(model, 4).violation("agreement", allowance(60)))
    assert found.bound.endswith("layers has fewer steps")


def test_a_step_sees_what_the_earlier_ones_of_its_layer_did():
    model = model_of(SHARED_GHOST)
    check(model, search(model).violation("quiet", allowance(60)))


def test_an_execution_ends_with_its_failed_assertion():
    model = model_of(ASSERTING)
    found = check(model, search(model).violation(None, allowance(60)))
    assert len(found.trace.steps) == 4
    assert found.trace.steps[-1].action.assertions


@pytest.mark.slow
@pytest.mark.parametrize("name", ["paxos", "timed_lease"], ids=["SAT", "Z3"])
def test_a_search_ends_by_its_work_and_not_by_the_clock(name, monkeypatch):
    model = model_of_file(f"{name}.accord")

    def extent():
        bounded, before = search(model), meter().done
        assert bounded.violation(None, allowance(0.2)) is None
        return bounded.describe(None), round(meter().done - before, 4)

    usual = extent()
    monkeypatch.setattr("accordant.deadline.time", SimpleNamespace(monotonic=count(0, 60).__next__))
    assert extent() == usual
    assert usual[0].startswith("executions of up to")
