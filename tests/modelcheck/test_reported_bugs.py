"""Plain `verify` finds deep bugs from the trackers of other projects, without a scenario."""

import accordant
import pytest
from accordant.native.build import compiler

from tests.command.running import ROOT

pytestmark = [pytest.mark.slow, pytest.mark.skipif(compiler() is None, reason="needs a C compiler")]

VIOLATED = {
    "finished_shard_leased_again": "finished_shards_are_not_replayed",
    "latch_contenders_requeue_for_ever": "someone_leads",
    "dead_member_gossiped_for_ever": "dead_members_are_forgotten",
}


@pytest.mark.parametrize("name", VIOLATED)
def test_the_bug_is_found(name):
    path = ROOT / f"benchmarks/broken/{name}.accord"
    result = accordant.verify(path, jobs=1, cache=False, timeout=3600)
    claims = (*result.data["properties"], *result.data["eventualities"])
    assert [one["name"] for one in claims if one["status"] == "refuted"] == [VIOLATED[name]]
