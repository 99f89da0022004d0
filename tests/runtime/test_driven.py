"""Tests that drive the simulator see the links, clocks and shared constants of their module."""

from pathlib import Path

from accordant.conformance import Monitor
from accordant.pytest_plugin.runners import run_on_simulator
from accordant_runtime.simulation.observer import Observer
from accordant_runtime.step import Deliver

from tests.compiling import ROOT
from tests.runtime.building import model_of, module_path


class Deliveries(Observer):
    violations = ()

    def __init__(self):
        self.numbers = {}

    def before(self, step, code):
        if isinstance(step, Deliver):
            self.numbers.setdefault(type(step.message).__name__, []).append(step.message.number)


def test_durable_links_outlast_a_partition_and_a_crash():
    async def body(cluster):
        await cluster.partition([["n1"], ["n2"]])
        for _ in range(10):
            await cluster.request("n1", cluster.module.Go("n2"))
        await cluster.sleep(1)
        await cluster.kill("n2")
        await cluster.heal()
        await cluster.sleep(1)
        assert not seen.numbers
        await cluster.restart("n2")
        await cluster.sleep(1)

    seen, every = Deliveries(), list(range(1, 11))
    path = module_path(Path(__file__).with_name("streams.accord"))
    run_on_simulator(path, body, check=False, nodes=2, observer=seen)
    assert seen.numbers.keys() == {"Ordered", "Sure", "Exact"}
    assert seen.numbers["Ordered"] == sorted(seen.numbers["Exact"]) == every


def test_timers_follow_the_clock_and_shared_constants_are_given():
    async def body(cluster):
        await cluster.request("n1", cluster.module.Route("k"))
        await cluster.until(lambda: cluster.outputs)
        (told,) = cluster.outputs
        assert 100 <= told.output.delay <= 201

    spec = ROOT / "tests/emit/specs/systems.accord"
    shared = {"patience": 99, "home": ["n1"], "peers": {}}
    monitor = Monitor(model_of(spec))
    run_on_simulator(module_path(spec), body, check=False, shared=shared, observer=monitor)
    assert monitor.step > 5
