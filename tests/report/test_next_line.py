"""The first advice names the open claim and step, and a whole lemma or its place."""

import re
from dataclasses import replace
from pathlib import Path

import pytest
from accordant.cache import Cache
from accordant.describe.proofs.failure import failure_of
from accordant.describe.proofs.hidden_exists import hidden_exists
from accordant.pipeline.proof.excluding_lemma import with_excluding_lemma
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.pipeline.proof.stages.of_spec import prove_without_inference
from msgspec import structs

from tests.compiling import compile_text
from tests.deciding import decide_claims

SPECS = Path(__file__).parent / "unfinished"

RELAY = """protocol Relay
request Go(peer: Node)
message Ready(urgent: bool)
role Node never crashes:
    begun: bool
    heard: set Node
    on request Go(peer):
        begun := true
        send Ready(true) to peer
    on Ready(urgent) from peer:
        if urgent: heard += peer
safety caused: forall n, m: Node: m in n.heard implies m.begun
"""

TANKS = """protocol Tanks
request Pour
request Check
role Node single never crashes:
    upper: int = 5
    lower: int
    leaked: bool
    on request Pour when upper > 0:
        upper -= 1
        lower += 1
    on request Check when upper + lower != 5: leaked := true
safety tight: not Node.leaked
"""


OPTIONS = VerifyOptions(
    timeout=3000,
    counterexample_seconds=2.0,
    search=False,
    instances=False,
    vacuity=False,
    is_quick=True,  # the solver's highest effort takes minutes to fail
)


def decided(text):
    return decide_claims(compile_text(text).model, OPTIONS)


def advice_on(text):
    return failure_of(decided(text), "a.accord").advice


def test_without_a_lemma_the_advice_names_the_place():
    advice = advice_on(RELAY)
    assert advice.startswith("The proof of `caused` fails in Node.on_ready (line 10).")
    assert "must hold of `begun` and `heard`" in advice
    assert "…" not in advice


def test_the_lemma_that_is_offered_closes_the_proof():
    advice = failure_of(with_excluding_lemma(decided(TANKS), 0), "a.accord").advice
    (lemma,) = re.findall("`(invariant lemma_1: .*?)`", advice)
    assert decided(f"{TANKS}{lemma}\n").status == "proved"


@pytest.mark.ci
def test_a_lemma_that_a_sampled_state_violates_is_not_offered():
    report = decided(RELAY)
    false = compile_text(f"{RELAY}invariant false_: forall n: Node: not sent Ready(true) from n")
    inferred = structs.replace(report.inferred, likely=false.model.properties[-1:])
    assert not with_excluding_lemma(
        structs.replace(report, inferred=inferred), 0
    ).inferred.excluding


@pytest.mark.parametrize(
    ("words", "other"),
    [
        ("sent Ready(true) to n", "sent Ready(true) from SENDER to n"),
        ("sent Ready(_) from m to n", "sent Ready(VALUE) from m to n"),
        ("sent Ready(true) from m", "sent Ready(true) from m to RECEIVER"),
    ],
)
def test_the_words_that_hide_an_exists_are_quoted(words, other):
    text = f"{RELAY}invariant told: forall n, m: Node: m in n.heard implies {words}\n"
    text += "invariant assumed: forall n: Node: sent Ready(_) from n implies n.begun\n"
    ((claim, sentence),) = hidden_exists(compile_text(text).model)
    assert claim == "told"
    assert re.findall("`(sent .*?)`", sentence) == [words, other]


@pytest.mark.ci
@pytest.mark.slow(but=["delta_fix-active_is_complete"])
@pytest.mark.parametrize(
    ("name", "claim"), [("delta_fix", "active_is_complete"), ("chord_fix", "callback_comes_last")]
)
def test_the_advice_comes_from_the_failing_step(name, claim):
    advice = advice_on((SPECS / f"{name}.accord").read_text())
    assert advice.startswith(f"The proof of `{claim}` fails in ")
    assert "…" not in advice


@pytest.mark.slow
def test_a_claim_with_many_variables_can_use_a_count_at_the_nodes_of_the_step(tmp_path):
    spec = compile_text((SPECS / "scholten.accord").read_text())
    report = prove_without_inference(spec, replace(OPTIONS, cache=Cache(tmp_path)))
    assert {result.status for result in report.properties} == {"proved"}
