"""The original's execution of a scenario counts for an edit only if the edited code can make it."""

import pytest

from .specs import covered, found, outcomes

pytestmark = pytest.mark.ci

DOOR = """\
protocol Door
request Knock
request Lock
role Door:
    durable locked: bool
    durable rung: bool
    durable tried: bool
    on request Lock: locked := true
    on request Knock when locked: tried := true
    on request Knock:
        rung := true
safety stays_locked: forall d: Door: old(d.locked) implies d.locked
scenario rings:
    with d: Door
    d: request Knock
    expect d.rung
"""


@pytest.mark.slow
def test_a_scenario_notices_another_state_or_first_handler():
    results = outcomes(covered(DOOR))
    assert results["delete `rung := true`"] == "caught"
    assert results["treat `locked` as true"] == "caught"
    assert results["delete `tried := true`"] == "unclaimed"


@pytest.mark.regression
def test_an_earlier_handler_that_asks_can_take_the_event():
    text = """\
protocol Asks
ask wants(): bool
request Go
request Open
role N:
    durable opened: bool
    durable fell: bool
    on request Open: opened := true
    on request Go when opened:
        if ask wants(): opened := false
    on request Go: fell := true
safety stays:
    forall n: N: old(n.fell) implies n.fell
scenario falls:
    with n: N
    n: request Go
    expect n.fell
"""
    assert outcomes(covered(text))["treat `opened` as true"] == "caught"


@pytest.mark.regression
def test_a_scenario_that_only_needs_more_values_does_not_catch_an_edit():
    text = """\
protocol More
counter Round
enum Step: S0, S1, S2, S3, S4, S5, Done
request Go
role N:
    durable r: Round
    durable s: Step = S0
    on request Go:
        r := r.next
        if s = S0: s := Done
        elif s = S1: s := S2
        elif s = S2: s := S3
        elif s = S3: s := S4
        elif s = S4: s := S5
        else: s := Done
safety grows:
    forall n: N: old(n.r) <= n.r
scenario ends:
    with n: N
    ...
    expect n.s = Done
"""
    assert "change `Done` to `S1`" in found(covered(text))
