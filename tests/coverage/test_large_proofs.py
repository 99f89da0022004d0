"""Edits of a proof so large that the usual budgets end before any model is found."""

import pytest
from accordant.pipeline.proof.first_failure import Goals
from accordant.prove.solvers import light

from tests.coverage.specs import covered, outcomes

SERVICE = """\
protocol P
request Raise
service Pole:
    up: bool
    seen: bool
    operation hoist():
        up := true
        seen := true
role Client:
    async on request Raise:
        await Pole.hoist()
safety seen_only_up: Pole.seen implies Pole.up
"""


@pytest.mark.ci
def test_the_attempts_for_large_proofs_give_the_same_outcomes(monkeypatch):
    usual = outcomes(covered(SERVICE, cache=False))
    assert {"caught", "unclaimed"} <= set(usual.values())
    monkeypatch.setattr(light, "_LARGE_PROOF", 0)
    monkeypatch.setattr(light.Light, "prove", lambda *_: light.Result("unknown"))
    monkeypatch.setattr(Goals, "_has_failing_step", lambda *_: False)
    monkeypatch.setattr(Goals, "_status", lambda *_: "unknown")
    monkeypatch.setattr(light.Light, "attempt", lambda *_: None)
    assert outcomes(covered(SERVICE, cache=False)) == usual
