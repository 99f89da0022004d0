"""Inference for replicated sets and registers, whose lemmas are about tagged rows."""

import pytest
from accordant.deadline import Deadline
from accordant.diagnostics import Source
from accordant.frontend import compile_source
from accordant.inference.logs.walks import Executions
from accordant.inference.numeric.templates import Templates
from accordant.inference.sampling import sizes
from accordant.inference.sampling.walks import Walks
from accordant.model.sorts import SetSort
from accordant.pipeline.proof.lemmas.declarations import extended

from benchmarks.infer import bare
from tests.compiling import ROOT
from tests.deciding import decide_claims
from tests.inference.patiently import CHECK, infer

pytestmark = pytest.mark.ci

FOLDER = ROOT / "tests/inference/crdts"
COVERED_ELSEWHERE = {
    "or_set_vectors",  # has a test of its own
    "or_set_state",  # test_spelling.py proves it
    "or_set_causal",  # combines `or_set_ops` and `causal_broadcast`
}


def compiled(name, old="", new=""):
    text = (FOLDER / f"{name}.accord").read_text()
    assert old in text
    return compile_source(Source("crdt.accord", text.replace(old, new)))


def assert_proved(one):
    found = infer(one.model.with_marks)
    assert found.complete, found.reason
    report = decide_claims(extended(one, found.invariants).model, CHECK)
    assert {result.status for result in (*report.properties, *report.linearizabilities)} == {
        "proved"
    }


@pytest.mark.slow
def test_an_observed_remove_set_with_version_vectors_is_proved():
    assert_proved(compiled("or_set_vectors"))


@pytest.mark.slow
@pytest.mark.parametrize(
    "name", sorted({path.stem for path in FOLDER.glob("*.accord")} - COVERED_ELSEWHERE)
)
def test_a_crdt_is_proved_from_safety_alone(name):
    assert_proved(compiled(name))


@pytest.mark.slow
@pytest.mark.parametrize("name", ["vector_clocks", "causal_broadcast", "linearizable_register"])
def test_a_bundled_spec_is_proved_from_safety_alone(name):
    assert_proved(bare(ROOT / f"specs/{name}.accord"))


@pytest.mark.slow
def test_a_merge_that_revives_removed_elements_is_not_proved():
    found = infer(
        compiled("or_set_vectors", " where d.number > clock[d.origin]", " where true").model
    )
    assert (found.complete, found.reason) == (False, "a random execution violates no_resurrection")
    assert found.proved == ("add_wins", "only_added_elements")


def test_random_executions_send_sets_of_any_size():
    model = compiled("or_set_vectors").model
    walks = Walks(model, sizes.first(model), Templates(model).literals, 0)
    (declaration,) = model.sorts_of(SetSort)
    states = walks.states(20, Deadline(None))
    assert max(len(one) for state in states for one in state.carriers[declaration.sort]) > 4
    assert not walks.broken
    last = Executions(model, sizes.first(model), (), 0).execution()[-1]
    assert len(last.carriers[declaration.sort]) > 1


def test_random_executions_of_a_spec_with_quorums_of_a_set():
    model = bare(ROOT / "specs/logless_reconfiguration.accord").model
    walks = Walks(model, sizes.first(model), Templates(model).literals, 0)
    assert len(walks.states(5, Deadline(None))) > 5
    assert not walks.broken
