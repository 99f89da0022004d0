"""Whether a node goes on or recovers after a planned stop."""

import asyncio

import pytest

from tests.host.applications import Recorder
from tests.host.test_volatile_outputs import build, host

MARKED = """
protocol Marked
request Mark
request Look
role Node single:
    marked: bool
    recovered: bool
    on request Mark: marked := true
    on request Look: pass
    on recover: recovered := true
"""


@pytest.mark.ci
@pytest.mark.parametrize("remembers", [True, False])
def test_a_paused_node_goes_on_only_if_its_application_remembers(tmp_path, remembers):
    module, first, second = build(MARKED), Recorder(), Recorder()
    first.pause_on_stop, second.pause_on_stop = True, remembers

    async def main():
        async with host(module, tmp_path, first) as node:
            await node.request(module.Mark())
        async with host(module, tmp_path, second) as node:
            await node.request(module.Look())  # the first step has run by then
            assert (node.code.marked, node.code.recovered) == (remembers, not remembers)

    asyncio.run(main())
