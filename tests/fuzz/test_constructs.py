"""The three checks of liveness agree on random specs, and the comparison notices if they do not."""

from __future__ import annotations

from collections import Counter
from itertools import chain

import pytest
from accordant.diagnostics import Diagnostics, Source
from accordant.interpreter import operations
from accordant.modelcheck.liveness import fairness
from accordant.modelcheck.scenarios import search
from accordant.syntax import parser
from accordant.syntax.automaton import END
from lark import Token

from tests.fuzz.constructs import examine, texts_of
from tests.fuzz.services import spec_of_seed

pytestmark = pytest.mark.ci


def test_every_rule_of_the_grammar_is_generated():
    lark, _ = parser._parser()
    inlined = {r for r in lark.rules if r.origin.name.startswith("_") or r.options.expand1}
    missing = {rule.alias or rule.origin.name for rule in lark.rules if rule not in inlined}
    missing |= {rule.alias for rule in inlined if rule.alias}
    missing.remove("mistake")  # error recovery
    missing.remove("given_call")  # no generator writes a scenario with calls
    missing.remove("short_operation")  # the same as an operation with a block
    services = (spec_of_seed(seed, Counter()).source.text for seed in range(60))
    for text in chain(services, (text for seed in range(1000) for text in texts_of(seed))):
        feeding = lark.parse_interactive()
        for token in parser.read(Source("fuzz.accord", text), Diagnostics())[1]:
            feeding.feed_token(token)
        missing -= {tree.data for tree in feeding.feed_token(Token(END, "")).iter_subtrees()}
        if not missing:
            break
    assert not missing, sorted(missing)


def test_the_checks_agree():
    outcomes = [examine(seed) for seed in range(12)]
    for outcome in outcomes:
        assert not outcome.findings, "\n".join([outcome.text, *outcome.findings])
    kinds = {outcome.kind for outcome in outcomes}
    assert "model checker: holds; prover: proved; simulator: recovers" in kinds


def test_a_run_in_which_a_node_stays_down_does_not_refute_a_stable_claim():
    outcome = examine(1969)
    assert "on recover:\n        assume flag" in outcome.text
    assert outcome.kind.startswith("model checker: holds")
    assert not outcome.findings


def test_a_hidden_lack_of_values_is_noticed(monkeypatch):
    monkeypatch.setattr(fairness, "_lacking", lambda *_: [])
    assert examine(13).findings == ["stuck in the simulator"]


def test_a_false_refutation_is_noticed(monkeypatch):
    monkeypatch.setattr(fairness, "waits", lambda *_: True)
    assert examine(178).findings == ["proved and refuted"]


COMPANIONS = {
    "imports: refuted": 38,
    "scenarios: reachable, reachable, impossible": 316,
    "possibility: holds": 34,
    "objects: violated": 572,
    "upgrades: stop": 1721,  # with a parameter
}


@pytest.mark.parametrize("result", COMPANIONS)
def test_a_companion_agrees(result):
    outcome = examine(COMPANIONS[result])
    assert not outcome.findings, "\n".join([outcome.text, *outcome.findings])
    assert result in outcome.counts


def test_a_scenario_that_code_cannot_take_is_noticed(monkeypatch):
    monkeypatch.setattr(search, "with_earlier_answers", lambda _, action: action)
    assert examine(316).findings == ["the scenario never is reachable"]


def test_a_wrong_verdict_on_a_history_is_noticed(monkeypatch):
    monkeypatch.setattr(operations.Claim, "holds", lambda *_: True)
    assert any(finding.startswith("histories differ") for finding in examine(531).findings)
