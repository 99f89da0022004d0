"""The simulator, with nothing but its faults, meets what is wrong with each wrong twin.

The same clusters of the correct specs are clean under the same faults. Only safety counts as
wrong here: an invariant of a wrong protocol often fails long before anybody would notice.
"""

from pathlib import Path

import pytest
from accordant.conformance import Monitor
from accordant.emit import emit
from accordant.testing.campaign import Plan, reproduce, run_campaign
from accordant_runtime.load import load
from accordant_runtime.membership import make_cluster
from accordant_runtime.schedule import dumps, loads
from accordant_runtime.simulation.replay import replay
from accordant_runtime.simulation.simulator import simulate

from tests.flawed.cases import CASES, STEPS, Case, compiled, module

SEEDS = 10_000
CLEAN_SEEDS = 1_000
FEW_SEEDS = 10


CORRECT = list({(case.twin, str(case.twin_sizes)): case for case in CASES}.values())
"""One case for each cluster of a correct spec: several twins are held against the same one."""


def plan_for(spec: Path, case: Case, directory: Path, seeds: int, invariants: bool) -> Plan:
    one = compiled(spec)
    path = directory / f"{spec.stem}.py"
    path.write_text(emit(one.protocol, spec_path=spec.name, proved=False))
    return Plan(
        str(path),
        case.sizes if spec == case.path else case.twin_sizes,
        seeds=seeds,
        steps=STEPS,
        model=one.model,
        invariants=invariants,
        jobs=1,
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    "case", [c for c in CASES if c.unsafe and not c.rare], ids=lambda case: case.name
)
def test_a_flawed_spec_is_caught(case: Case, tmp_path: Path) -> None:
    plan = plan_for(case.path, case, tmp_path, SEEDS, invariants=False)
    found = run_campaign(plan).first
    assert found is not None, f"{case.name} was not caught in {SEEDS} seeds"
    model = compiled(case.path).model
    assert found.violation.kind == "property"
    safety = {p.name for p in model.properties if p.kind == "safety"}
    assert found.violation.name in safety.union(claim.name for claim in model.linearizabilities)

    # What was shrunk from it breaks the same property, in its last step.
    reproduced = reproduce(plan, found.seed)
    assert reproduced is not None
    assert reproduced.violation == found.violation
    schedule = reproduced.shrunk.schedule
    monitor = Monitor(model, invariants=False)
    code = load(plan.module)
    replay(code, loads(code, dumps(code, schedule)), monitor)
    assert found.violation.name in {v.name for v in monitor.violations}
    assert monitor.step == len(schedule.steps)


@pytest.mark.soak("test_a_few_seeds_of_the_correct_spec_are_clean")
@pytest.mark.parametrize("case", CORRECT, ids=lambda case: case.name)
def test_the_correct_spec_is_clean(case: Case, tmp_path: Path) -> None:
    plan = plan_for(case.twin_path, case, tmp_path, CLEAN_SEEDS, invariants=True)
    result = run_campaign(plan)
    assert result.found == ()
    assert result.seeds == CLEAN_SEEDS
    assert result.reached > CLEAN_SEEDS // 2  # it is not clean because nothing happens


@pytest.mark.slow
@pytest.mark.parametrize("case", CORRECT, ids=lambda case: case.name)
def test_a_few_seeds_of_the_correct_spec_are_clean(case: Case) -> None:
    code = module(case.twin_path)
    monitor = Monitor(compiled(case.twin_path).model)
    decided = 0
    for seed in range(FEW_SEEDS):
        run = simulate(
            code, make_cluster(code, case.twin_sizes), seed, steps=STEPS, observer=monitor
        )
        assert monitor.violations == []
        decided += bool(run.outputs)
    assert decided > FEW_SEEDS // 2
