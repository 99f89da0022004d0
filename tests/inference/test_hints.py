"""Inference tells the verifier which invariants each obligation needs; that is only a hint."""

from dataclasses import replace

import pytest
from accordant.cache import Cache
from accordant.diagnostics import Source
from accordant.frontend import compile_source
from accordant.pipeline.proof.lemmas.declarations import extended
from accordant.prove.lemmas.declaration import Declaration, text_of
from accordant.prove.solvers.engines import Engines
from accordant.verdict import Proved

from tests.compiling import compile_spec
from tests.deciding import decide_claims
from tests.inference.patiently import CHECK, infer


@pytest.fixture(scope="module")
def one():
    return compile_spec("tests/inference/protocols/handover.accord")


@pytest.fixture(scope="module")
def invariants(one):
    return infer(one.model).invariants


def statuses(report):
    return {result.status for result in report.properties}


@pytest.mark.slow
def test_each_obligation_is_proved_from_its_hint(one, invariants, monkeypatch):
    attempt, left_out = Engines.run, []

    def noted(engines, task, hypotheses, *rest):
        if task.obligation.action is not None:
            use = task.obligation.name, task.obligation.action.name
            hinted = {use[0], *(d.name for d in invariants if use in d.supports)}
            others = {d.name for d in invariants if d.supports} - hinted
            assert others.isdisjoint(h.name for h in hypotheses)
            left_out.extend(others)
        return attempt(engines, task, hypotheses, *rest)

    monkeypatch.setattr(Engines, "run", noted)
    assert statuses(decide_claims(extended(one, invariants).model, CHECK)) == {"proved"}
    assert left_out


@pytest.mark.slow
def test_wrong_hints_lose_no_proof(one, invariants):
    wrong = [replace(d, supports=(("nothing", "nowhere"),)) for d in invariants]
    assert statuses(decide_claims(extended(one, wrong).model, CHECK)) == {"proved"}


def test_a_hint_at_a_false_invariant_proves_nothing(one):
    uses = tuple((p.name, a.name) for p in one.model.properties for a in one.model.actions)
    false = Declaration("absurd", "invariant absurd: false\n", uses)
    assert "proved" not in statuses(decide_claims(extended(one, [false]).model, CHECK))


@pytest.mark.slow
def test_the_written_spec_finds_the_proofs_in_the_cache(one, invariants, tmp_path):
    options = replace(CHECK, cache=Cache(tmp_path))
    decide_claims(extended(one, invariants).model, options)
    written = compile_source(Source("written.accord", f"{one.source.text}\n{text_of(invariants)}"))
    verdicts = {result.verdict for result in decide_claims(written.model, options).obligations}
    assert Proved("cache") in verdicts
    assert Proved("solver") not in verdicts
