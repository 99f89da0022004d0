"""The backward search: lemmas from the pre-images of violations."""

from pathlib import Path

import pytest
from accordant.deadline import Deadline
from accordant.inference.candidate_sources import Backward
from accordant.inference.sampling import sizes
from accordant.inference.source import Options, Problem
from accordant.pipeline.claims import verify
from accordant.pipeline.lemmas import extended

from tests.compiling import compile_text
from tests.inference.patiently import CHECK


def searched(name, old="", new=""):
    text = (Path(__file__).with_name("backward") / f"{name}.accord").read_text("utf-8")
    assert old in text
    one = compile_text(text.replace(old, new))
    source = Backward(Problem(one.model, sizes.first(one.model), Options(), Deadline(None), print))
    source.run()
    return one, source


@pytest.mark.slow
@pytest.mark.parametrize("name", ["shard_lease", "hub_set"])
def test_it_is_proved_from_safety_alone(name):
    one, source = searched(name)
    assert not source.reason
    assert verify(extended(one, source.proof()).model, CHECK).status == "proved"


@pytest.mark.slow
def test_a_lease_that_counts_from_its_grant_is_not_proved():
    _, source = searched("shard_lease", "until := asked_at + ttl", "until := now + ttl")
    assert source.reason
    assert not source.failure().proved
