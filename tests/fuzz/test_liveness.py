"""No liveness claim is both proved and refuted, and the comparison notices a wrong proof rule."""

from __future__ import annotations

from collections import Counter

import pytest
from accordant.model.fairness import Fairness, Step

from tests.fuzz.liveness import examine, main

pytestmark = pytest.mark.ci


def test_no_refuted_claim_is_proved():
    outcomes = [examine(seed) for seed in range(22)]
    for outcome in outcomes:
        assert not outcome.findings, "\n".join([outcome.text, *outcome.findings])
    kinds = Counter(outcome.kind for outcome in outcomes)
    assert kinds["proved, holds"] >= len(outcomes) // 6, kinds
    assert kinds["not proved, refuted"] >= len(outcomes) // 3, kinds


WRONG_RULES = {
    "a restart postpones nothing": (7, Step, "takes_or_postpones", Step.takes),
    "no event is ignored": (4, Fairness, "_events", lambda _: ()),
    "every event must happen": (20, Fairness, "why_unfair", lambda *_: ""),
}


@pytest.mark.parametrize("rule", WRONG_RULES)
def test_a_wrong_rule_is_noticed(monkeypatch, rule):
    seed, *change = WRONG_RULES[rule]
    monkeypatch.setattr(*change)
    assert examine(seed, all_forms=False).findings == ["false proof"]


def test_a_run_prints_its_totals(capsys):
    assert main(["1", "1"]) == 0
    assert " 0 findings\n" in capsys.readouterr().out
