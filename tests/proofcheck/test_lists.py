"""The proof checker confirms what the prover proves about lists, and none of the false twins."""

import math

import pytest
from accordant.certify.lists import LIST_ATTEMPTS, ListSearch
from accordant.proofcheck.certificate import Evidence, Fold, Proof, parse
from accordant.proofcheck.encoding import Encoder
from accordant.proofcheck.obligations import Obligations, Subject
from accordant.proofcheck.whole import check_certificate

from tests.compiling import model_of
from tests.proofcheck.list_specs import CASES
from tests.proofcheck.test_check import Z3, certified, options, statuses

STEP = "s in N.on_request_go"
SAMPLE = ("extend sum", "filter is shorter", "filter and map")


def searched(text, attempt):
    """The evidence that one attempt finds for the handler, from all hypotheses."""
    model = model_of(text)
    step = next(one for one in Obligations(Subject(model)) if one.name == STEP)
    search = ListSearch(Encoder(model), step, Evidence(tuple(step.hypotheses)), attempt)
    return search.run(math.inf)


@pytest.mark.ci
@pytest.mark.slow(but=["filter and map"])
@pytest.mark.parametrize("name", SAMPLE)
def test_a_spec_is_confirmed_and_its_false_twin_is_not(name):
    text, twin = CASES[name].text(), CASES[name].false_twin()
    spec, certificate, checked = certified(text, Z3)
    assert checked.status == "confirmed"
    assert check_certificate(parse(certificate.text()), spec, options()).status == "confirmed"
    assert statuses(twin, certificate.proof)[STEP] == "rejected"
    # The laws and the effort that prove the spec do not prove its twin.
    enough = next(attempt for attempt in LIST_ATTEMPTS if searched(text, attempt))
    assert searched(twin, enough) is None


@pytest.mark.soak("test_a_spec_is_confirmed_and_its_false_twin_is_not")
@pytest.mark.parametrize("name", [name for name in CASES if name not in SAMPLE])
def test_the_other_specs(name):
    test_a_spec_is_confirmed_and_its_false_twin_is_not(name)


def test_a_fold_must_be_a_binder_of_the_obligation():
    proof = Proof({STEP: Evidence(laws=(Fold("|sum 0|"),))})
    assert statuses(CASES["extend sum"].text(), proof)[STEP] == "rejected"
