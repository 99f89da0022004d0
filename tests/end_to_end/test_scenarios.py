"""What the scenarios of the specs say can happen does, on the model and on the generated code."""

import re
from pathlib import Path

import pytest
from accordant.conformance import Monitor
from accordant.modelcheck.scenarios.check import decide
from accordant.pipeline.simulation.schedules import schedule_of
from accordant.verdict import Reachable
from accordant_runtime.schedule import dumps, loads
from accordant_runtime.simulation.replay import replay

from tests.flawed.cases import SPECS, compiled, module

SCENARIOS = {
    path: re.findall(r"^scenario (\w+)", path.read_text("utf-8"), re.MULTILINE)
    for path in sorted(SPECS.rglob("*.accord"))
}


def test_every_protocol_has_one() -> None:
    assert [path for path in SPECS.glob("*.accord") if not SCENARIOS[path]] == []


@pytest.mark.ci
@pytest.mark.slow(but=["map_reduce-a_lost_worker_is_replaced", "raft_election-the_votes_are_split"])
@pytest.mark.parametrize(
    ("path", "name"),
    [
        pytest.param(path, name, id=f"{path.stem}-{name}")
        for path, names in SCENARIOS.items()
        for name in names
    ],
)
def test_it_happens_on_the_generated_code(path: Path, name: str) -> None:
    code, model = module(path), compiled(path).model
    (scenario,) = (scenario for scenario in model.scenarios if scenario.name == name)
    found = decide(model, scenario, 60).verdict
    assert isinstance(found, Reachable)

    schedule = schedule_of(model, found.trace, code)
    assert schedule is not None
    monitor = Monitor(model, invariants=False)
    played = replay(code, loads(code, dumps(code, schedule)), monitor)
    assert played.ignored == ()
    assert played.skipped == ()
    assert len(played.taken) == len(schedule.steps) == monitor.step

    violated = scenario.expectation if isinstance(scenario.expectation, str) else None
    assert {violation.name for violation in monitor.violations} == ({violated} - {None})
    # What was sent is as much on both sides; the names of ordered values differ.
    for symbol, rows in found.trace.states[-1].relations.items():
        if symbol.name.startswith("sent."):
            assert len(rows) == len(monitor.structure.relations[symbol]), symbol.name
