"""The default verdict on liveness agrees with that of a larger instance, and with proofs."""

from random import Random

import pytest

from tests.command.test_exercised import claim_of
from tests.fuzz.rare_specs import fair_spec, rare_spec

pytestmark = pytest.mark.ci


@pytest.fixture(autouse=True)
def in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.slow(but=["0", "1"])
@pytest.mark.parametrize("seed", range(24))
def test_the_default_sizes_give_the_verdict_of_a_larger_instance(seed):
    spec = rare_spec(Random(seed))
    larger = claim_of(spec.text, "--size", spec.size)[1]["status"]
    assert larger == ("holds" if "noted := true" in spec.text else "refuted")
    assert claim_of(spec.text)[1]["status"] == larger


@pytest.mark.slow(but=["0", "1"])
@pytest.mark.parametrize("seed", range(16))
def test_a_claim_is_refuted_only_if_it_has_no_proof(seed):
    spec = fair_spec(Random(seed))
    is_proved = claim_of(spec.with_proof)[1]["status"] == "proved"
    assert claim_of(spec.text)[1]["status"] == ("holds" if is_proved else "refuted")
