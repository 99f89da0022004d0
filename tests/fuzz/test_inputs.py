"""Model-checked liveness agrees with the simulator where inputs never run out."""

import pytest

from tests.fuzz.inputs import examine


@pytest.mark.slow
def test_no_stuck_run_has_a_claim_that_holds():
    outcomes = [examine(seed) for seed in (1, 2, 4, 5, 7, 8)]
    assert [outcome.findings for outcome in outcomes if outcome.findings] == []
    kinds = {outcome.kind for outcome in outcomes}
    assert {"refuted, stuck", "holds, not stuck"} <= kinds


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(10))
def test_a_limit_hides_no_stuck_run(seed):
    outcome = examine(seed, limits=True)
    assert outcome.findings == []
    # That one quorum keeps another from being formed is proved only with a `fact`.
    unproved = ["unknown, not stuck"] * ("quorum" in outcome.text)
    assert outcome.kind in ("refuted, stuck", "holds, not stuck", *unproved)
