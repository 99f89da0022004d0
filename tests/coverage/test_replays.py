"""The original's execution of a scenario counts for an edit only if the edited code can make it."""

import pytest

from .specs import covered, outcomes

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


@pytest.mark.ci
def test_a_scenario_notices_another_state_or_first_handler():
    found = outcomes(covered(DOOR))
    assert found["delete `rung := true`"] == "caught"
    assert found["treat `locked` as true"] == "caught"
    assert found["delete `tried := true`"] == "unclaimed"
