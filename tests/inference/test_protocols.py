"""Model-written protocols with no invariant: each is proved from its `safety` alone."""

import pytest
from accordant.pipeline.proof.lemmas.declarations import extended

from benchmarks.infer import bare, verdict
from tests.compiling import ROOT, compile_spec
from tests.deciding import decide_claims
from tests.inference.patiently import CHECK, infer

FILES = [path.stem for path in sorted((ROOT / "tests/inference/protocols").glob("*.accord"))]


@pytest.mark.slow
@pytest.mark.parametrize(
    "name",
    [
        name
        for name in FILES
        if name not in ("abd", "german", "last_write_wins")  # test_spelling.py proves these
    ],
)
def test_it_is_proved_from_safety_alone(name: str) -> None:
    one = compile_spec(f"tests/inference/protocols/{name}.accord")
    found = infer(one.model)
    assert found.complete, found.reason
    report = decide_claims(extended(one, found.invariants).model, CHECK)
    assert {result.status for result in report.properties} == {"proved"}


@pytest.mark.slow
@pytest.mark.parametrize(
    "name",
    [
        "previous/multi_paxos_1",
        "reliable_broadcast",
        "previous/three_phase_commit_1",
    ],
)
def test_a_spec_of_the_library_is_proved_without_its_invariants(name: str) -> None:
    """test_reproducible.py proves `shard_transfer`."""
    one = bare(ROOT / f"specs/{name}.accord")
    assert verdict(one, infer(one.model)) == "proved"
