"""Outputs that a protocol repeats by itself are not also delivered from the store."""

import asyncio
from contextlib import suppress

import pytest
from accordant.conformance import Monitor
from accordant.emit import emit
from accordant_runtime.host.host import TAKEN, Host, HostError
from accordant_runtime.membership import make_cluster
from accordant_runtime.simulation.replay import replay
from accordant_runtime.simulation.simulator import simulate

from tests.compiling import ROOT, compile_text
from tests.emit.building import loaded_text
from tests.host.applications import Recorder
from tests.host.clusters import configure
from tests.host.modules import generated

RAFT = generated("raft")
MIXED = """
protocol Mixed
request Go
output Kept
output volatile volatile
role Node single:
    on request Go:
        output Kept
        output volatile
"""


def build(text):
    return loaded_text(emit(compile_text(text).protocol, spec_path="t", proved=False), "volatiles")


def host(module, data, app):
    config, sockets = configure(module, dict.fromkeys(module.ROLES, 1))
    ((id, listener),) = sockets.items()
    return Host(module, id, config, data, app, listener=listener)


@pytest.mark.regression
@pytest.mark.ci
def test_raft_applies_in_order_after_a_crash(tmp_path):
    class Crashing(Recorder):
        def output(self, output):
            if output.index == 5:
                raise OSError("crash")
            super().output(output)

    async def main():
        async with host(RAFT, tmp_path, app := Crashing()) as node:
            await app.until(lambda: app.outputs)
            with suppress(HostError):
                for command in range(4):
                    await node.request(RAFT.Submit(command))
                await node.wait()
        async with host(RAFT, tmp_path, app := Recorder()):
            await app.until(lambda: len(app.outputs) >= 6)
        assert [output.index for output in app.outputs] == [1, 2, 3, 4, 5, 6]

    asyncio.run(main())


@pytest.mark.parametrize(("paused", "again"), [(False, [1]), (True, [1, 2])])
def test_only_a_crash_discards_and_numbers_are_not_reused(tmp_path, paused, again):
    module = build(MIXED)

    class NeverDone(Recorder):
        pause_on_stop = True

        def output(self, output):
            super().output(self.node.output_number)
            return asyncio.Future()

    async def run(request, pause=True):
        async with host(module, tmp_path, app := NeverDone()) as node:
            await (node.request(module.Go()) if request else asyncio.sleep(0))
            if not pause:
                node.kill()
        (tmp_path / TAKEN).unlink()
        return app.outputs

    assert asyncio.run(run(True, paused)) == [1, 2]
    assert asyncio.run(run(False)) == again
    assert asyncio.run(run(True)) == [*again, 3, 4]


def test_marking_an_output_does_not_strand_data():
    plain = MIXED.replace("volatile volatile", "volatile")
    assert build(MIXED).SPEC_SHA256 == build(plain).SPEC_SHA256


@pytest.mark.slow
def test_the_simulator_finds_a_property_that_needs_the_output():
    declaration = "output Shipped(order: Order)"
    text = (ROOT / "tests/cluster/outbox.accord").read_text()
    text = text.replace(declaration, f"{declaration} volatile")
    module, monitor, found = build(text), Monitor(compile_text(text).model), set()
    for seed in range(40):
        run = simulate(module, make_cluster(module), seed, steps=200, observer=monitor, record=True)
        names = {violation.name for violation in monitor.violations}
        replay(module, run.schedule, monitor)
        assert {violation.name for violation in monitor.violations} == names
        found |= names
    assert found == {"what_is_handled_is_told"}
