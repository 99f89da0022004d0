"""The first advice names the open claim and step, and the form of the line to write."""

import re
from dataclasses import replace
from pathlib import Path

import pytest
from accordant.cache import Cache
from accordant.describe.proofs.failure import failure_of
from accordant.pipeline.proof.claims import VerifyOptions, decide_claims
from accordant.pipeline.proof.stages.of_spec import prove_without_inference
from accordant.prove.effort.policy import Policy

from tests.compiling import compile_text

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


class Brief(Policy):
    """The solver's highest effort takes minutes to fail."""

    def allows(self, effort):
        return effort != "highest only"


OPTIONS = VerifyOptions(
    timeout=3000,
    counterexample_seconds=2.0,
    search=False,
    instances=False,
    vacuity=False,
    policy=Brief(),
)


def decided(text):
    return decide_claims(compile_text(text).model, OPTIONS)


def advice_on(text):
    return failure_of(decided(text), "a.accord").advice


def test_the_completed_form_closes_the_proof():
    advice = advice_on(RELAY)
    assert advice.startswith("The proof of `caused` fails in Node.on_ready (line 10).")
    assert "must hold of `begun` and `heard`" in advice
    (form,) = re.findall("`(invariant NAME: .*?)`", advice)
    line = form.replace("NAME", "announced").replace("…", "peer.begun")
    assert decided(f"{RELAY}{line}\n").status == "proved"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "claim", "premise"),
    [
        ("delta_fix", "active_is_complete", "sent "),
        ("chord_fix", "callback_comes_last", "output Finished(c, _)"),
    ],
)
def test_the_advice_comes_from_the_failing_step(name, claim, premise):
    advice = advice_on((SPECS / f"{name}.accord").read_text())
    assert advice.startswith(f"The proof of `{claim}` fails in ")
    (form,) = re.findall("`(invariant NAME: .*?)`", advice)
    assert premise in form


@pytest.mark.slow
def test_a_claim_with_many_variables_can_use_a_count_at_the_nodes_of_the_step(tmp_path):
    spec = compile_text((SPECS / "scholten.accord").read_text())
    report = prove_without_inference(spec, replace(OPTIONS, cache=Cache(tmp_path)))
    assert {result.status for result in report.properties} == {"proved"}
