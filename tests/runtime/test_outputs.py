"""Outputs of simulated nodes that crash between a step and telling what it had to tell."""

from pathlib import Path

import pytest
from accordant.conformance import Monitor
from accordant_runtime.membership import make_cluster
from accordant_runtime.simulation.simulator import simulate

from tests.runtime.building import model_of, module_of

SPEC = Path(__file__).parents[1] / "cluster" / "outbox.accord"
SEEDS = range(40)


@pytest.mark.regression
@pytest.mark.ci
def test_what_is_handled_is_told() -> None:
    module, monitor = module_of(SPEC), Monitor(model_of(SPEC))
    cluster = make_cluster(module)
    torn = 0
    for seed in SEEDS:
        run = simulate(module, cluster, seed, steps=200, observer=monitor)
        assert monitor.violations == []
        warehouse = run.nodes["w1"]
        if warehouse is not None:
            told = {told.output.order for told in run.outputs}  # type: ignore[attr-defined]
            assert warehouse.handled <= told  # type: ignore[attr-defined]
        torn += run.faults["torn"]
    assert torn


@pytest.mark.ci
def test_an_output_that_is_not_stored_is_missed_and_that_is_found() -> None:
    module, monitor = module_of(SPEC), Monitor(model_of(SPEC))
    cluster = make_cluster(module)
    found = set()
    for seed in SEEDS:
        simulate(module, cluster, seed, steps=200, observer=monitor, stored_outputs=False)
        found |= {violation.name for violation in monitor.violations}
    assert found == {"what_is_handled_is_told"}
