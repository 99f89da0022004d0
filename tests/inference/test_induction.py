"""Inductiveness for all sizes, and the counterexample that shows what a proof lacks."""

import pytest
from accordant.deadline import Deadline
from accordant.finite.reference.evaluator import evaluate
from accordant.finite.steps.successors import machine
from accordant.inference.search.induction import Proofs

from tests.inference.specimens import REGISTRATION, registration

WITH_INVARIANTS = f"""{REGISTRATION}
invariant granted_is_owned:
    forall a: Applicant, h: Handle: sent Granted(h) to a implies Registrar.owner[h] = some a

invariant handles_are_owned:
    forall a: Applicant, h: Handle: h in a.handles implies Registrar.owner[h] = some a

invariant nobody_asks:
    forall h: Handle: not requested Register(h)

invariant all_are_owned:
    forall h: Handle: Registrar.owner[h] != none
"""


def test_a_proof_says_what_it_depends_on() -> None:
    model = registration(WITH_INVARIANTS)
    one_owner, granted, handles, *_ = model.properties
    proofs = Proofs(model, Deadline(None))
    assert proofs.needed(one_owner, [granted, handles]) == [granted, handles]
    assert {action for _, action in proofs.uses(one_owner)} == {"Applicant.on_granted"}
    assert proofs.needed(one_owner, [granted]) is None, "what was proved before depends on more"


@pytest.mark.regression
@pytest.mark.ci
def test_what_is_told_of_a_search_without_success_is_proved() -> None:
    """No step breaks that all are owned, but it is not so at the beginning."""
    model = registration(WITH_INVARIANTS)
    proved = Proofs(model, Deadline(None)).among(model.properties, {})
    assert {*proved} == {*model.properties[:3]}
    assert not Proofs(model, Deadline(0)).among(model.properties, {})


def test_where_there_is_no_proof_there_is_a_step() -> None:
    model = registration()
    (one_owner,) = model.properties
    proofs = Proofs(model, Deadline(None))
    assert proofs.needed(one_owner, []) is None
    assert not proofs.insist(long=True)
    found = proofs.breaking()
    assert found is not None
    after = machine(model).apply(found.step.action, found.state, found.step.arguments)
    assert evaluate(one_owner.formula, found.state, {})
    assert not evaluate(one_owner.formula, after, {})
    assert {symbol.name for symbol, _ in found.core} == {"sent.Granted", "Applicant.handles"}
