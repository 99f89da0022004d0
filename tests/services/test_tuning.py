"""The manual's way to a value that operators change at a restart."""

import asyncio

import accordant
import pytest
from accordant_runtime import start

from tests.features.live_upgrades.versions import build
from tests.manual import read
from tests.upgrade.verified import edited

SECTION = read("docs/upgrades.md#values-that-operators-tune")
LEASES = SECTION.partition("```accord\n")[2].partition("```")[0]


@pytest.mark.ci
def test_the_proof_covers_the_range_and_no_more(tmp_path):
    spec = tmp_path / "leases.accord"
    spec.write_text(LEASES)
    assert accordant.verify(spec, jobs=1).status == "proved"
    spec.write_text(edited(LEASES, ("min(60000,", "min(60001,")))
    assert accordant.verify(spec, jobs=1).status == "refuted"


def test_a_node_restarts_with_another_value(tmp_path):
    module = build(tmp_path, "leases", LEASES)
    services = {"Locks": f"sqlite:///{tmp_path}/locks.db"}

    async def granted(lease):
        options = {"services": services, "answers": {"lease": lease}}
        async with start(module, "w", role="Worker", data=tmp_path / "w", **options) as worker:
            return (await worker.call(module.Renew(), module.Renewed)).length

    assert [asyncio.run(granted(one)) for one in (5000, 9000, 1)] == [5000, 9000, 1000]
