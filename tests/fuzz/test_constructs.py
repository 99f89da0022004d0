"""The three checks of liveness agree on random specs, and the comparison notices if they do not."""

from __future__ import annotations

from typing import get_args

import pytest
from accordant.diagnostics import Diagnostics, Source
from accordant.modelcheck.liveness import fairness
from accordant.syntax import tree
from accordant.syntax.parser import parse
from accordant.typecheck.mentions import nodes

from tests.fuzz.constructs import examine, text_of

pytestmark = pytest.mark.ci

NOT_GENERATED = {"ScenarioDeclaration", "Linearize"}


def test_every_construct_is_generated():
    kinds = (tree.Expression, tree.Statement, tree.Declaration)
    missing = {kind.__forward_arg__ for union in kinds for kind in get_args(union)} - NOT_GENERATED
    for seed in range(400):
        parsed = parse(Source("fuzz.accord", text_of(seed)), Diagnostics())
        missing -= {type(node).__name__ for node in nodes(parsed)}
    assert not missing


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
