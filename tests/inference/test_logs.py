"""An election and a log: the bounded language, and protocols that are proved in it."""

from dataclasses import replace
from functools import cache

import pytest
from accordant.deadline import Deadline
from accordant.diagnostics import Source
from accordant.finite.reference.evaluator import evaluate
from accordant.finite.steps.successors import machine
from accordant.frontend import compile_source
from accordant.inference.advisor import needs
from accordant.inference.denial.language import Language
from accordant.inference.denial.records import Records
from accordant.inference.denial.states import State
from accordant.inference.denial_search import compares_logs
from accordant.inference.printing.formulas import FormulaPrinter
from accordant.inference.sampling import sizes
from accordant.inference.sampling.evidence import Evidence
from accordant.inference.sampling.table import library
from accordant.inference.search.cti_solver import StepSolver
from accordant.prove.lemmas.declaration import text_of

from benchmarks.infer import bare, verdict
from tests.compiling import ROOT, compile_spec
from tests.deciding import decide_claims
from tests.inference.patiently import CHECK, infer

pytestmark = [
    pytest.mark.ci,
    pytest.mark.skipif(library() is None, reason="this search takes a C compiler"),
]


def without_invariants(name):
    return bare(ROOT / f"tests/inference/logs/{name}.accord")


@cache
def sampled(name):
    model = without_invariants(name).model
    evidence = Evidence(model, (), 0, states=2_000)
    evidence.gather([sizes.first(model)])
    return evidence


def quorum_formulas(name):
    evidence = sampled(name)
    records = Records(evidence.model, [State(*one) for one in evidence.some_states(200)])
    found = {}
    for one in records.acknowledgements:
        names = {variable: f"x{column}" for column, variable in one.columns.items()}
        formulas = filter(None, (one.certified, one.possible))
        texts = [FormulaPrinter(evidence.model).render(formula, names) for formula in formulas]
        found[one.message.declared] = [text.split(" implies ", 1)[1] for text in texts]
    return found


def test_acknowledgements_are_read_off_the_handlers():
    later = "(exists i: Index: sent Appended(x2, i) from s to x1 and x3 <= i)"
    beat = "s = x1 or sent BeatOk(x2, x3) from s to x1"
    found = quorum_formulas("read_index")
    assert found.keys() == {"Vote", "Appended", "BeatOk"}
    assert found["Vote"] == ["s = x1 or sent Vote(x2) from s to x1"]  # a candidate counts itself
    assert found["Appended"] == [later, f"s.term <= x2 or {later}"]  # only the greatest is kept
    assert found["BeatOk"] == [beat, f"s.term <= x2 or {beat}"]


@pytest.mark.slow
def test_a_lemma_excludes_the_counterexample_and_no_sample():
    evidence, deadline = sampled("read_index"), Deadline(3600)
    model = evidence.model
    steps, language = (
        StepSolver(model, sizes.first(model), deadline),
        Language(evidence, deadline, 0),
    )
    lemmas = []
    for _ in range(25):
        assert steps.needed(model.properties[0], lemmas) is None
        found = steps.breaking(model.properties[0], others=False)
        lemma = next(language.against(found))
        assert not evaluate(lemma.formula, found.state, {})
        assert evidence.holds(lemma.formula)
        lemmas.append(lemma)

    after = machine(model).apply(found.step.action, found.state, found.step.arguments)
    assert language.suppose([found.state], lemmas) == [lemma]
    assert not [*language.against(found)]
    assert not evaluate(model.properties[0].formula, after, {})


@pytest.mark.parametrize(
    ("path", "expected"),
    [
        ("tests/inference/logs/terms.accord", True),
        ("tests/inference/logs/view_change.accord", True),
        ("specs/raft_election.accord", False),
        ("specs/paxos.accord", False),
    ],
)
def test_the_bounded_search_comes_first_where_logs_are_compared(path, expected):
    assert compares_logs(compile_spec(path).model) == expected


@pytest.mark.slow
@pytest.mark.parametrize("name", ["read_index", "terms"])
def test_it_is_proved_from_safety_alone(name):
    """test_spelling.py proves `plain_raft`, and test_reproducible.py `high_watermark`.

    test_simplify.py proves the textbook's Raft, after it has undone four rewrites.
    """
    one = without_invariants(name)
    assert verdict(one, infer(one.model)) == "proved"


@pytest.mark.slow
def test_written_out_invariants_are_proved_without_the_hints_of_inference():
    one = without_invariants("fetch")
    found = infer(one.model)
    assert found.complete
    written = compile_source(
        Source("fetch.accord", f"{one.source.text}\n{text_of(found.invariants)}")
    )
    report = decide_claims(written.model, replace(CHECK, advisor=needs, timeout=900.0))
    assert {result.status for result in report.properties} == {"proved"}
