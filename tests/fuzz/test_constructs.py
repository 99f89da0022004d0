"""The three checks of liveness agree on random specs, and the comparison notices if they do not."""

from collections import Counter

import pytest
from accordant.interpreter import operations
from accordant.model.liveness.calls import Calls
from accordant.modelcheck.liveness import eventually
from accordant.modelcheck.liveness.fairness import labels as fairness
from accordant.modelcheck.scenarios import check as search

from tests.compiling import compile_text
from tests.features.choices.test_first import SEEDS as FIRST_SEEDS
from tests.features.test_settings import SEEDS as SETTING_SEEDS
from tests.fuzz.constructs import examine, texts_of
from tests.fuzz.coverage import all_constructs, constructs_in
from tests.fuzz.first_specs import FirstSpec
from tests.fuzz.group_specs import GroupSpec, as_import, with_scenario
from tests.fuzz.outline_specs import OutlinedSpec
from tests.fuzz.services import spec_of_seed
from tests.fuzz.setting_specs import SettingSpec
from tests.services.test_grouped_specs import CLEARING
from tests.services.test_grouped_specs import SEEDS as GROUP_SEEDS
from tests.services.test_public_operations import SEEDS as PUBLIC_SEEDS
from tests.services.test_public_operations import public_spec
from tests.services.test_random_specs import OUTLINE_SEEDS

pytestmark = pytest.mark.ci

SEEDS = (
    *(1, 37, 40, 49, 52, 80, 110, 148, 184, 201, 203, 222, 245, 246, 282, 317, 354, 409, 438),
    *(444, 458, 502, 553, 688, 726, 728, 845, 887, 910, 1097, 1100, 1103, 1104, 1439, 1666, 1821),
)
"""After a change to the language or the generators, `tests.fuzz.coverage` finds new ones."""


def test_every_construct_is_generated():
    texts = [text for seed in SEEDS for text in texts_of(seed)]
    # Outlines have a generator of their own, whose specs are compared with the interpreter.
    texts += (spec_of_seed(seed, Counter(), OutlinedSpec).source.text for seed in OUTLINE_SEEDS)
    texts += (spec_of_seed(seed, Counter(), FirstSpec).source.text for seed in FIRST_SEEDS)
    texts += (spec_of_seed(seed, Counter(), SettingSpec).source.text for seed in SETTING_SEEDS)
    grouped = spec_of_seed(GROUP_SEEDS[0], Counter(), GroupSpec).source.text
    texts += (grouped, *as_import(grouped), with_scenario(compile_text(CLEARING)))
    texts += (public_spec(seed) for seed in PUBLIC_SEEDS)
    missing = all_constructs() - constructs_in(texts)
    assert not missing, sorted(missing)


@pytest.mark.slow
def test_the_checks_agree():
    outcomes = [examine(seed) for seed in range(20, 26)]
    for outcome in outcomes:
        assert not outcome.findings, "\n".join([outcome.text, *outcome.findings])
    kinds = {outcome.kind for outcome in outcomes}
    assert "model checker: holds; prover: proved; simulator: recovers" in kinds


PROVED = {
    " fifo": 61,
    " at most once": 369,
    "deadline(a.lapse)": 1821,
    " by peer": 843,
    "choose ": 622,
    "by ends(": 1509,
}


@pytest.mark.slow(but=["choose "])
@pytest.mark.parametrize("words", PROVED)
def test_a_proof_about_links_clocks_or_services_is_confirmed(words):
    outcome = examine(PROVED[words])
    assert not outcome.findings, "\n".join([outcome.text, *outcome.findings])
    checked = "unknown" if "deadline" in words else "holds"  # it has no clocks for liveness
    assert outcome.kind == f"model checker: {checked}; prover: proved; simulator: recovers"
    assert words in outcome.text


@pytest.mark.slow
def test_a_proof_that_relies_on_a_stopped_service_is_noticed(monkeypatch):
    monkeypatch.setattr(Calls, "_is_answering", lambda *_: True)
    assert "proved and refuted" in examine(1052).findings


@pytest.mark.regression
def test_a_run_in_which_a_node_stays_down_does_not_refute_a_stable_claim():
    outcome = examine(1969)
    assert "on recover:\n        assume flag" in outcome.text
    assert outcome.kind.startswith("model checker: holds")
    assert not outcome.findings


@pytest.mark.slow
def test_a_hidden_lack_of_values_is_noticed(monkeypatch):
    monkeypatch.setattr(fairness, "_lacking", lambda *_: [])
    assert examine(13).findings == ["stuck in the simulator"]


def test_a_false_refutation_is_noticed(monkeypatch):
    monkeypatch.setattr(fairness, "waits", lambda *_: True)
    assert examine(178).findings == []  # the reference evaluator finds the lasso unfair
    monkeypatch.setattr(eventually, "unfairness", lambda *_: None)
    assert examine(178).findings == ["proved and refuted"]


COMPANIONS = {
    "imports: refuted": 38,
    "scenarios: reachable, reachable, impossible": 316,
    "possibility: holds": 34,
    "objects: violated": 572,
    "upgrades: stop": 1721,  # with a parameter
}


@pytest.mark.slow(but=["imports: refuted", "upgrades: stop"])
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
