"""The benchmark of request streams runs, and counts work that does not depend on the machine."""

import pytest
from accordant_runtime.load import load

from benchmarks.streams import GENERATED, STREAMS, measure


@pytest.mark.ci
@pytest.mark.slow(but=["consistent_hashing", "two_phase_commit"])
@pytest.mark.parametrize("name", STREAMS)
def test_every_stream_is_served_before_and_after_a_restart(name: str) -> None:
    small, large = measure(load(GENERATED / f"{name}.py"), STREAMS[name], 10)
    assert small.bytes > 0
    assert large.bytes > 0
    assert (large.recovery is None) == (name in ("three_phase_commit", "chain_replication"))
