"""A loop refutes a claim only if the values that its fair request omits make no difference."""

import pytest
from accordant.verdict import Cause, Possible, Reachable, Unknown

from tests.modelcheck.test_lacking_values import decided, edited

TILL = """protocol Ticket
counter Month
request Pay(x: int)
role Till single never crashes:
    paid: bool
    last: int
    covered: Month
    on request Pay(x) when x // 100 = 25: paid := true
eventually settles with fair Pay: true leads to Till.paid
"""
CODE = " when x // 100 = 25: paid := true"
OF_MONTHS = ("x: int", "x: Month")
CHECKING = "\n    timer check\n    on start: arm check\n    on timeout check:\n        arm check\n"


@pytest.mark.ci
@pytest.mark.parametrize(
    "code", [CODE, ":\n        if x * 7 = 7000: paid := true", ": paid := paid or x // 100 = 25"]
)
def test_the_instance_gets_the_value_that_is_accepted(code):
    assert isinstance(decided(edited(TILL, (CODE, code))), Possible)


TRUE_CLAIMS = {
    "later month": (
        OF_MONTHS,
        (CODE, ": covered := max(covered, x)"),
        ("true leads to Till.paid", "forall m: Month: Till.covered = m leads to Till.covered > m"),
    ),
    "month far ahead": (OF_MONTHS, (CODE, " when x > covered + 1 + 1 + 1 + 1: paid := true")),
    "long list": (("x: int", "x: list bool"), (CODE, " when len(x) * 3 = 60: paid := true")),
    "large set": (("x: int", "x: set Month"), (CODE, " when size(x) * 3 = 60: paid := true")),
    "stored": (
        (CODE, f" when x >= last: last := x{CHECKING}        if last // 100 >= 25: paid := true"),
    ),
    "sent": (
        ("request Pay(x: int)", "request Pay(x: int)\nmessage Paid(enough: bool)"),
        (CODE, ": send Paid(x // 100 = 25) to self\n    on Paid(enough) when enough: paid := true"),
    ),
    "armed": (
        (CODE, " when x // 100 = 25: arm t if idle\n    timer t\n    on timeout t: paid := true"),
    ),
    "stable": (("settles with", "settles when stable with"),),
    "clocks": (
        ("counter Month", "counter Month\nclocks drift 0"),
        (CODE, " when x // 100 = 25 and now >= last:\n        paid := true\n        last := now"),
    ),
}


@pytest.mark.ci
@pytest.mark.parametrize("edits", TRUE_CLAIMS.values(), ids=TRUE_CLAIMS)
def test_a_true_claim_is_not_refuted(edits):
    assert not isinstance(decided(edited(TILL, *edits)), Reachable)


def test_the_verdict_says_that_the_counterexample_is_unconfirmed():
    found = decided(edited(TILL, *TRUE_CLAIMS["later month"]))
    assert isinstance(found, Unknown)
    assert found.cause is Cause.UNCONFIRMED
    assert "the fair request `Pay` is never made with some values" in found.reason


FALSE_CLAIMS = {
    "refused": ((CODE, " when x * 2 = 25: paid := true"),),
    "no effect": ((CODE, ":\n        if x * 2 = 25: paid := true"),),
    "no effect that matters": ((CODE, " when x > last: last := x"),),
    "same effect": (
        ("    last: int\n", "    last: int\n    odd: bool\n"),
        (CODE, ":\n        paid := odd and x * 2 = 25\n        odd := not odd"),
    ),
    "only another request reads it": (
        ("counter Month", "counter Month\nrequest Confirm"),
        (CODE, " when x > 0: last := x\n    on request Confirm when last > 0: paid := true"),
    ),
    "no earlier month": (OF_MONTHS, (CODE, " when x < covered: paid := true")),
    "refused by the state": (
        ("x: int", "x: list bool"),
        (CODE, " when paid and len(x) > 9: paid := true"),
    ),
    "taken by another handler": (
        ("    on request", "    on request Pay(x) when x > 0: pass\n    on request"),
    ),
}


@pytest.mark.parametrize("edits", FALSE_CLAIMS.values(), ids=FALSE_CLAIMS)
def test_harmless_values_do_not_hide_a_bug(edits):
    assert isinstance(decided(edited(TILL, *edits)), Reachable)
