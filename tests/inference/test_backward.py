"""The backward search: lemmas from the pre-images of violations."""

from pathlib import Path

import pytest
from accordant.deadline import Deadline
from accordant.inference.backward.samples import as_query
from accordant.inference.candidate_sources import Backward
from accordant.inference.sampling import sizes
from accordant.inference.sampling.evidence import Evidence, is_finite
from accordant.inference.sampling.table import library
from accordant.inference.source import Options, Problem
from accordant.model.term import Equal, Or, Var
from accordant.pipeline.proof.lemmas.claims import decide_claims
from accordant.pipeline.proof.lemmas.declarations import extended

from benchmarks.infer import bare
from tests.compiling import ROOT, compile_spec, compile_text
from tests.inference.patiently import CHECK, infer


def searched(name, old="", new=""):
    text = (Path(__file__).parent / f"{name}.accord").read_text("utf-8")
    assert old in text
    one = compile_text(text.replace(old, new))
    source = Backward(Problem(one.model, sizes.first(one.model), Options(), Deadline(None), print))
    source.run()
    return one, source


@pytest.mark.slow
@pytest.mark.parametrize("name", ["shard_lease", "hub_set"])
def test_it_is_proved_from_safety_alone(name):
    one, source = searched(f"backward/{name}")
    assert not source.reason
    assert decide_claims(extended(one, source.proof()).model, CHECK).status == "proved"


@pytest.mark.slow
def test_a_lease_with_recorded_durations_is_proved():
    one = bare(ROOT / "tests/prove/fixes/leasedur_fixed.accord")
    found = infer(one.model)
    assert found.complete, found.reason
    assert decide_claims(extended(one, found.invariants).model, CHECK).status == "proved"


@pytest.mark.slow
def test_a_lease_that_counts_from_its_grant_is_not_proved():
    _, source = searched("backward/shard_lease", "until := asked_at + ttl", "until := now + ttl")
    assert source.reason
    assert not source.failure().proved


@pytest.mark.slow
@pytest.mark.skipif(library() is None, reason="these samples take a C compiler")
def test_a_finite_spec_is_proved_with_compiled_samples():
    one, source = searched("protocols/exactly_once")
    assert is_finite(one.model)
    assert not source.reason
    assert decide_claims(extended(one, source.proof()).model, CHECK).status == "proved"


@pytest.mark.slow
@pytest.mark.skipif(library() is None, reason="these samples take a C compiler")
def test_a_log_that_is_fenced_and_compacted_is_proved():
    """Its lemmas are about long executions, in which the general search gets lost."""
    one = compile_spec("tests/inference/fenced_log.accord")
    found = infer(one.model)
    assert found.complete, found.reason
    assert decide_claims(extended(one, found.invariants).model, CHECK).status == "proved"


def test_a_literal_with_too_many_variables_for_a_table_finds_no_state():
    model = compile_text("protocol P\nopaque V\nrole R:\n    seen: option V\n").model
    evidence = Evidence(model, (), 0, states=8, native=False)
    evidence.gather([sizes.first(model)])
    values = [Var(f"v{i}", model.sort("V").sort) for i in range(10)]
    same = [Equal(*values[i : i + 2]) for i in range(0, 10, 2)]
    assert evidence.counterexample(as_query([*same, Or(tuple(same[:4]))]))
    assert not evidence.counterexample(as_query([*same, Or(tuple(same))]))


@pytest.mark.slow
def test_the_general_search_has_the_first_turn(monkeypatch):
    """This spec sends sets of numbered rows, and the backward search does not get far with it."""
    begun = []
    monkeypatch.setattr(Backward, "_search", lambda source: begun.append(source) or "no proof")
    one = compile_spec("tests/inference/backward/ordered_outbox.accord")
    found = infer(one.model)
    assert found.complete, found.reason
    assert decide_claims(extended(one, found.invariants).model, CHECK).status == "proved"
    assert not begun
