"""No liveness claim is both proved and refuted, and the comparison notices a wrong proof rule."""

from collections import Counter

import pytest
from accordant.model.liveness import all_steps
from accordant.model.liveness.calls import Calls
from accordant.model.liveness.events import Events
from accordant.model.liveness.messages import Messages
from accordant.model.liveness.races import Races
from accordant.model.liveness.step import Step
from accordant.model.term import TRUE

from tests.fuzz import liveness_edits
from tests.fuzz.liveness import examine, main

pytestmark = pytest.mark.slow


def test_no_refuted_claim_is_proved():
    outcomes = [examine(seed) for seed in range(22)]
    for outcome in outcomes:
        assert not outcome.findings, "\n".join([outcome.text, *outcome.findings])
    kinds = Counter(outcome.kind for outcome in outcomes)
    assert kinds["proved, holds"] >= len(outcomes) // 6, kinds
    assert kinds["not proved, refuted"] >= len(outcomes) // 3, kinds


WRONG_RULES = {
    "a restart postpones nothing": (7, Step, "takes_or_postpones", Step.takes),
    "no event is ignored": (4, all_steps, "_idle_actions", lambda _: ()),
    "an assume holds nothing up": (20, Events, "enabled", lambda *_: TRUE),
}


@pytest.mark.parametrize("rule", WRONG_RULES)
def test_a_wrong_rule_is_noticed(monkeypatch, rule):
    seed, *change = WRONG_RULES[rule]
    monkeypatch.setattr(*change)
    assert examine(seed, all_forms=False).findings == ["false proof"]


def test_no_edit_with_links_clocks_or_calls_is_proved_and_refuted():
    outcomes = [liveness_edits.examine(seed) for seed in range(24)]
    for outcome in outcomes:
        assert not outcome.findings, "\n".join([outcome.text, *outcome.findings])
    assert sum(outcome.kind == "proved, holds" for outcome in outcomes) >= 4


@pytest.mark.parametrize(
    ("seed", "test"), [(206, "_is_reliable"), (575, "_is_faster"), (340, "_is_answering")]
)
def test_an_edit_shows_that_a_condition_is_needed(monkeypatch, seed, test):
    assert not liveness_edits.examine(seed).findings
    (owner,) = (one for one in (Messages, Races, Calls) if hasattr(one, test))
    monkeypatch.setattr(owner, test, lambda *_: True)
    assert liveness_edits.examine(seed).findings == ["false proof"]


def test_a_run_prints_its_totals(capsys):
    assert main(["1", "1"]) == 0
    assert " 0 findings\n" in capsys.readouterr().out
