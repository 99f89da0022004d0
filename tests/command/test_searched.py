"""What is found in the model is what the code does: in fewer steps, or where no seed got to."""

import json
from dataclasses import replace
from pathlib import Path

import pytest
from accordant.conformance import Violation
from accordant.diagnostics import Source
from accordant.emit.module import emit
from accordant.frontend import Compiled, compile_source
from accordant.pipeline.simulation.model_search import missed, shortened
from accordant.testing.campaign import Plan, Reproduced, run_campaign
from accordant_runtime.contract import Module
from accordant_runtime.load import load
from accordant_runtime.schedule import loads
from accordant_runtime.simulation.faults import PRESETS
from accordant_runtime.simulation.shrink import Shrunk

SPEC = """
protocol TwoWays
enum Place: Home, Corner, Edge
request Walk
request Jump
role Walker:
    const brave: bool
    at: Place = Home
    on request Walk:
        if at = Home:
            at := Corner
        else:
            at := Edge
    on request Jump:
        at := Edge
safety nobody_falls: forall w: Walker: w.at != Edge
"""


@pytest.fixture(name="one")
def compiled() -> Compiled:
    return compile_source(Source("two_ways.accord", SPEC))


@pytest.fixture(name="plan")
def planned(one: Compiled, tmp_path: Path) -> Plan:
    path = tmp_path / "two_ways.py"
    path.write_text(emit(one.protocol, spec_path="two_ways.accord", proved=False))
    return Plan(str(path), {"Walker": 1}, seeds=1, steps=0, model=one.model)


def walked(module: Module, plan: Plan) -> Reproduced:
    """Return the violation as a run may have it from which no step can be left out."""
    walk = {"step": "request", "node": "w1", "request": {"Walk": []}}
    schedule = loads(
        module,
        json.dumps(
            {
                "protocol": module.PROTOCOL,
                "spec_sha256": module.SPEC_SHA256,
                "cluster": {"Walker": ["w1"]},
                "parameters": {},
                "constants": {"w1": {"brave": True}},
                "steps": [walk, walk],
            }
        ),
    )
    violation = Violation("property", "nobody_falls", 2, "")
    return Reproduced(violation, schedule, Shrunk(schedule, 1, minimal=True))


@pytest.mark.ci
def test_a_shorter_way_is_found(one: Compiled, plan: Plan) -> None:
    module = load(plan.module)
    known = walked(module, plan)
    found = shortened(module, one.model, plan, known)
    assert len(known.shrunk.schedule.steps) == 2
    assert len(found.shrunk.schedule.steps) == 1
    assert (found.violation, found.schedule) == (known.violation, known.schedule)


def test_constants_that_are_given_stay_and_no_faults_are_added(one: Compiled, plan: Plan) -> None:
    module = load(plan.module)
    known = walked(module, plan)
    for other in ({"constants": {"w1": {"brave": True}}}, {"faults": PRESETS["none"]}):
        assert shortened(module, one.model, replace(plan, **other), known) is known


@pytest.mark.slow
def test_what_no_seed_got_to_is_found_after_a_long_campaign(one: Compiled, plan: Plan) -> None:
    module, result = load(plan.module), run_campaign(plan)
    assert result.first is None
    assert missed(module, one.model, plan, replace(result, seconds=5.0)) is None
    found = missed(module, one.model, plan, replace(result, seconds=60.0))
    assert found is not None
    assert (found.violation.name, found.violation.step) == ("nobody_falls", 1)


@pytest.mark.ci
def test_nothing_is_found_where_all_is_right(plan: Plan) -> None:
    text = SPEC.replace("at := Edge", "at := Corner")
    right = compile_source(Source("two_ways.accord", text))
    path = Path(plan.module)
    path.write_text(emit(right.protocol, spec_path="two_ways.accord", proved=False))
    plan = replace(plan, model=right.model)
    result = replace(run_campaign(plan), seconds=60.0)
    assert missed(load(path), right.model, plan, result) is None
