"""Inference of invariants about time."""

import pytest
from accordant.inference.find import Options, find
from accordant.inference.printing.formulas import FormulaPrinter, Inexpressible
from accordant.model.term import Quantified, Sort, Var, at_most
from accordant.pipeline.proof.lemmas.claims import VerifyOptions, decide_claims
from accordant.pipeline.proof.lemmas.declarations import extended

from tests.compiling import ROOT, compile_text
from tests.features.clocks.variants import NAMES, variant


def assert_inferred(one):
    found = find(one.model, Options(seconds=300.0))
    assert found.complete, found.reason
    report = decide_claims(extended(one, found.invariants).model, VerifyOptions(search=False))
    assert report.status == "proved"


@pytest.mark.slow
@pytest.mark.parametrize(
    "name", [n if n == "lease" else pytest.param(n, marks=pytest.mark.slow) for n in NAMES]
)
def test_a_lease_is_proved_from_safety_alone(name):
    assert_inferred(variant(name))


@pytest.mark.slow
def test_the_bundled_lease_is_proved_without_its_invariants():
    text = (ROOT / "specs/timed_lease.accord").read_text("utf-8")
    assert_inferred(compile_text(text[: text.index("\nscenario ")]))


@pytest.mark.parametrize(
    "formula",
    [
        "c.now <= c.until + 5",
        "101 * (c.until - c.now) <= 99 * (5 - Server.now)",
        "deadline(c.renew) = some (c.now + 1)",
        "deadline(c.renew) = none",
    ],
)
def test_formulas_about_time_are_printed_as_they_are_written(formula):
    model = variant("timers", more=f"invariant i: forall c: Client: {formula}\n").model
    lowered = model.properties[-1].formula
    assert isinstance(lowered, Quantified)
    assert FormulaPrinter(model).render(lowered.body, {lowered.variables[0]: "c"}) == formula


def test_two_rounded_clocks_cannot_be_compared():
    """As text, the inequality would compare their exact values."""
    model, a, b = variant("lease").model, Var("a", Sort("Client")), Var("b", Sort("Client"))
    with pytest.raises(Inexpressible):
        FormulaPrinter(model).render(at_most(*map(model.clocks.reading, (a, b))), {a: "a", b: "b"})
