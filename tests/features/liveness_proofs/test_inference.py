"""`infer` finds proofs that `verify` accepts, and none of a false claim."""

from __future__ import annotations

import re

import accordant
import pytest

from .test_protocols import BROADCAST
from .test_rule import FALSE, HANDSHAKE, RELAY, edited

HIGHEST = """\
protocol Highest
ordered Term
message Tell(term: Term)
role Server:
    durable term: Term = zero
    durable told: Term = zero
    timer tell after 20 to 40
    on start:
        pick drawn in Term where drawn > term
        term := drawn
        arm tell
    on recover: arm tell
    on timeout tell:
        send Tell(term) to self
        arm tell
    on Tell(number) when number > told: told := number
eventually known when stable:
    true leads to exists s: Server: forall r: Server: r.term <= s.told
"""
"""Only in a finite set of servers does one have the greatest term."""


def bare(folder, text):
    (path := folder / "spec.accord").write_text(re.sub(r"    proof:\n(        .*\n)*", "", text))
    return path


@pytest.mark.ci
def test_a_written_proof_is_verified_and_checked(tmp_path):
    spec = bare(tmp_path, HANDSHAKE)
    result = accordant.infer(spec, write=True, jobs=1)
    assert result.proofs["joins"] in spec.read_text()
    checked = accordant.verify(spec, check=True, jobs=1)
    assert (checked.status, checked.claim("joins").status) == ("proved", "proved")


@pytest.mark.ci
@pytest.mark.parametrize("order", ["fifo", "at most once"])
def test_a_proof_is_found_on_ordered_links(tmp_path, order):
    spec = bare(tmp_path, edited(RELAY, "network reliable", f"network {order}, reliable"))
    assert "never" in accordant.infer(spec, jobs=1).proofs["ends"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "name"), [(BROADCAST, "delivers"), (HIGHEST, "known")], ids=["quorums", "maximum"]
)
def test_the_conclusion_gets_its_witnesses(tmp_path, text, name):
    spec = bare(tmp_path, re.sub(r"\n+(?=        )", "\n", text))
    result = accordant.infer(spec, jobs=1, time=900)
    assert (result.invariants, [*result.proofs]) == ({}, [name])


@pytest.mark.ci
def test_a_false_claim_gets_no_proof(tmp_path):
    spec = bare(tmp_path, FALSE["sent once"])
    before = spec.read_text()
    result = accordant.infer(spec, write=True, jobs=1)
    assert (result.proofs, spec.read_text()) == ({}, before)
    assert "joins is refuted" in result.text
