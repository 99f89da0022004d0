"""The recheck finds instances for a proof that intersects quorums several times in one step."""

from pathlib import Path

import accordant
import pytest


@pytest.mark.slow
def test_all_of_matchmaker_paxos_is_confirmed():
    """Its proof file has the prover's hints, and none for the recheck."""
    spec = Path(__file__).with_name("specs") / "matchmaker.accord"
    result = accordant.verify(spec, check=True, jobs=1, timeout=900)
    assert result.status == "proved"
    assert "157 of 157 obligations confirmed" in str(result)
