"""`infer` says why a claim gets no proof. test_usual_argument.py has those that get one."""

import re

import accordant
import pytest

from .test_rule import FALSE, HANDSHAKE


def bare(folder, text):
    (path := folder / "spec.accord").write_text(re.sub(r"    proof:\n(        .*\n)*", "", text))
    return path


@pytest.mark.slow
def test_a_claim_about_messages_gets_no_proof(tmp_path):
    spec = bare(tmp_path, HANDSHAKE)
    before = spec.read_text()
    result = accordant.infer(spec, write=True, jobs=1)
    assert (result.proofs, spec.read_text()) == ({}, before)
    assert "joins has no inferred proof: proofs are inferred only for queues" in result.text


@pytest.mark.ci
def test_a_false_claim_gets_no_proof(tmp_path):
    spec = bare(tmp_path, FALSE["sent once"])
    before = spec.read_text()
    result = accordant.infer(spec, write=True, jobs=1)
    assert (result.proofs, spec.read_text()) == ({}, before)
    assert "joins is refuted" in result.text
