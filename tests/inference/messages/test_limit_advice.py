"""A limit of inference is named at its line, and its advice leads to a spec that is proved."""

import pytest
from accordant.describe.proofs.failure import failure_of
from accordant.describe.proofs.infer import explained
from accordant.describe.spellings.advice import obstacles, spelling_advice
from accordant.inference.find import Found
from accordant.pipeline.proof.lemmas import unfinished_report as unfinished
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.prove.lemmas.declaration import Declaration
from accordant.prove.obligations.observer import Observer

from tests.compiling import compile_text
from tests.deciding import decide_claims
from tests.inference.derived.test_derived import derived, is_proved
from tests.inference.messages.test_spelling_advice import advice_on, line_of
from tests.inference.patiently import infer
from tests.upgrade.verified import edited

RATES = """protocol Rates
request Sell
request Tip
role Shop single never crashes:
    cost: int
    income: int
    on request Sell:
        cost += 2
        income += 3
    on request Tip: income += 1
safety profit: Shop.cost >= 20 implies Shop.income >= 30
"""

ORDER = """protocol Order
request Pay
request Ship
request Close
output Paid
output Shipped
output Closed
role Shop single never crashes:
    paid: bool
    shipped: bool
    regular: bool
    on request Pay:
        paid := true
        output Paid
    on request Ship when not shipped:
        shipped := true
        regular := paid
        output Shipped
    on request Close when regular: output Closed
safety in_order: output Closed implies output Paid before output Shipped
"""
WITH_GHOST = edited(
    ORDER,
    ("role Shop", "ghost prepaid: bool\nrole Shop"),
    ("regular := paid\n", "regular := paid\n        prepaid := output Paid\n"),
    ("output Paid before output Shipped", "prepaid"),
)

LIMITS = {
    "coefficients": (RATES, "income += 3", "`3 * cost - 2 * income`"),
    "ghost": (ORDER, "safety", "in a `ghost`"),
}

READABLE = {
    "an equation": edited(RATES, ("income += 1", "pass")),
    "ghost": WITH_GHOST,
    "not repeated": f"{WITH_GHOST}safety once: not repeated(output Shipped)\n",
}


@pytest.mark.parametrize("name", LIMITS)
def test_a_limit_is_named_at_its_line_but_not_before_a_proof_is_tried(name):
    text, part, words = LIMITS[name]
    protocol = compile_text(text).protocol
    (advice,) = spelling_advice(protocol)
    assert advice.startswith(f"In line {line_of(text, part)}, ")
    assert words in advice
    assert not obstacles(protocol)


@pytest.mark.parametrize("name", READABLE)
def test_the_advised_spelling_gets_no_advice(name):
    assert advice_on(READABLE[name]) == ()


def test_the_advised_bound_completes_the_proof():
    bounded = f"{RATES}invariant margin: 3 * Shop.cost - 2 * Shop.income <= 0\n"
    assert not is_proved(derived(RATES))
    assert is_proved(derived(bounded))
    assert advice_on(bounded) == ()


@pytest.mark.ci
def test_the_advised_invariant_with_before_completes_the_proof():
    (advice,) = advice_on(ORDER)
    assert "an `invariant` can use both" in advice
    reason = "invariant prepaid: Shop.regular implies output Paid before output Shipped\n"
    assert not is_proved(derived(ORDER))
    assert is_proved(derived(ORDER + reason))


PARTLY_PROVED = f"""{ORDER}
definition prepaid: output Paid before output Shipped
invariant was_paid: prepaid implies output Paid
safety unpaid: output Closed implies Shop.paid
"""


def test_a_definition_is_named_only_if_an_open_claim_uses_it():
    protocol = compile_text(PARTLY_PROVED).protocol
    (advice,) = spelling_advice(protocol, {"was_paid"})
    assert advice.startswith(f"In line {line_of(PARTLY_PROVED, 'definition')}, ")
    assert spelling_advice(protocol, {"unpaid"}) == ()


@pytest.mark.ci
@pytest.mark.parametrize("has_time", [True, False], ids=["proved again", "no time for that"])
def test_a_report_names_no_line_of_a_proved_claim(has_time, monkeypatch):
    if not has_time:
        monkeypatch.setattr(unfinished, "_ATTEMPT_SECONDS", 0.0)
    one = compile_text(PARTLY_PROVED)
    options = VerifyOptions(timeout=3000, search=False, instances=False, vacuity=False)
    report = decide_claims(one.model, options)
    assert [r.property.name for r in report.properties if r.status == "proved"] == ["was_paid"]
    lemma = Declaration("helper", "invariant helper:\n    true\n")
    found = Found((lemma,), False, "time ran out", out_of_time=True)
    report = unfinished.with_some_proved(one, found, report, options, Observer())
    advice = failure_of(explained(one, report), "a.accord").advice
    assert f"In line {line_of(PARTLY_PROVED, 'safety in_order')}, " in advice


@pytest.mark.slow
def test_the_advised_ghost_lets_inference_complete_the_proof():
    assert infer(compile_text(WITH_GHOST).model).complete


def test_code_is_named_only_if_its_step_is_open():
    one = compile_text(RATES)
    sell, tip = (action.span for action in one.model.actions)
    (advice,) = spelling_advice(one.protocol, {"profit"}, [sell])
    assert advice.startswith(f"In line {line_of(RATES, 'income += 3')}, ")
    assert spelling_advice(one.protocol, {"profit"}, [tip]) == ()
