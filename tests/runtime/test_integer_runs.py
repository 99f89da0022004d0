"""Runs with integers: conformance checking, shrinking, and counterexamples as reports."""

from pathlib import Path
from typing import Any

import pytest
from accordant.conformance import Monitor
from accordant.testing.campaign import Plan, attempt_for, reproduce, run_campaign
from accordant.testing.state_machine import protocol_machine
from accordant_runtime.membership import make_cluster
from accordant_runtime.schedule import schedule_for
from accordant_runtime.simulation.shrink import shrink
from accordant_runtime.simulation.shrink_values import shrink_integers
from accordant_runtime.simulation.simulator import simulate
from accordant_runtime.step import Deliver, Request
from accordant_runtime.types import Types
from hypothesis import Phase, settings
from hypothesis.stateful import run_state_machine_as_test

from tests.runtime.building import SPECS, model_of, module_of, module_path

SPEC = Path(__file__).parent / "integers.accord"
TWICE = SPECS / "flawed" / "money_transfer_credits_twice.accord"
SIZES = {"Node": 2, "limit": 2}


def violations(module: Any, seeds: int = 20) -> list[str]:
    monitor = Monitor(model_of(SPEC))
    for seed in range(seeds):
        simulate(module, make_cluster(module, SIZES), seed, steps=150, observer=monitor)
        if monitor.violations:
            break
    return [f"{violation.kind}: {violation.detail}" for violation in monitor.violations]


@pytest.mark.slow
def test_every_step_is_a_step_of_the_model() -> None:
    assert violations(module_of(SPEC)) == []


@pytest.mark.parametrize(
    ("old", "new", "detail"),
    [
        ("answer // 2", "int(answer / 2)", "Node.level(n"),
        ("answer // 2", "answer / 2", "is not an integer"),
        ("answer // 2", "(answer // 2 + 2**63) % 2**64 - 2**63", "Node.level(n"),
        ("self.amounts[key] = ", "self.amounts[key] = self.amounts[key + 1] = ", "Node.amounts(n"),
        ("self.keys.add(key)", "self.keys.add(key); self.amounts.pop(0, 0)", "Node.amounts(n"),
        ("self.fees.get(key, 0)", "0", "Node.amounts(n"),
    ],
)
def test_wrong_arithmetic_is_a_mismatch(old: str, new: str, detail: str) -> None:
    (found,) = violations(module_of(SPEC, [(old, new)]))
    assert found.startswith("mismatch")
    assert detail in found


@pytest.mark.ci
def test_integers_shrink_with_the_values_computed_from_them() -> None:
    module: Any = module_of(TWICE)
    paid = Deliver("b2", "b1", module.Paid(2**64))
    steps = (
        Request("b1", module.Deposit(2**65 - 1)),
        Request("b1", module.Transfer("b2", 2**64)),
        paid,
        paid,
    )
    schedule = schedule_for(module, make_cluster(module, {"Branch": 2}), steps)
    attempt = attempt_for(module, model_of(TWICE), "property", "nothing_is_created")
    shrunk = shrink_integers(Types(module), shrink(schedule, attempt), attempt, 2000)
    small = Deliver("b2", "b1", module.Paid(1))
    requests = Request("b1", module.Deposit(1)), Request("b1", module.Transfer("b2", 1))
    assert shrunk.schedule.steps == (*requests, small, small)
    assert shrunk.minimal


@pytest.mark.ci
def test_a_threshold_is_found_and_shrunk_to_its_boundary(tmp_path: Path) -> None:
    spec = tmp_path / "threshold.accord"
    spec.write_text(
        "protocol Threshold\nrequest Set(amount: int)\nrole Node:\n    level: int\n"
        "    on request Set(amount): level := amount\n"
        "safety low: forall n: Node: n.level <= 54321\n"
    )
    plan = Plan(str(module_path(spec)), {"Node": 1}, seeds=20, model=model_of(spec), jobs=1)
    found = run_campaign(plan).first
    assert found is not None
    reproduced = reproduce(plan, found.seed)
    assert reproduced is not None
    module: Any = module_of(spec)
    assert reproduced.shrunk.schedule.steps == (Request("n1", module.Set(54322)),)


@pytest.mark.slow
def test_a_byzantine_node_forges_integers_that_nobody_sent(tmp_path: Path) -> None:
    spec = tmp_path / "credulous.accord"
    spec.write_text(
        "protocol Credulous\nparameter f\nbyzantine at most f of Node\nmessage Level(level: int)\n"
        "role Node:\n    level: int\n    on start: broadcast Level(1) to Node\n"
        "    on Level(n): level := n\n"
        "safety small: forall n: Node: n is correct implies n.level // 1000000 < 1000000\n"
    )
    plan = Plan(
        str(module_path(spec)), {"Node": 2, "f": 1}, seeds=200, model=model_of(spec), jobs=1
    )
    found = run_campaign(plan).first
    assert found is not None
    assert (found.violation.kind, found.violation.name) == ("property", "small")


@pytest.mark.slow
def test_hypothesis_finds_a_duplicate_credit() -> None:
    module = module_of(TWICE)
    machine = protocol_machine(module, make_cluster(module, {"Branch": 2}), model_of(TWICE))
    options = settings(max_examples=500, derandomize=True, deadline=None, phases=[Phase.generate])
    with pytest.raises(AssertionError, match="nothing_is_created"):
        run_state_machine_as_test(machine, settings=options)


@pytest.mark.regression
@pytest.mark.ci
def test_the_maximum_of_an_empty_set_is_a_failed_assertion(tmp_path: Path) -> None:
    spec = tmp_path / "empty.accord"
    spec.write_text(
        "protocol Empty\nrequest Add(x: int)\nrequest Peek\noutput Top(x: int)\n"
        "role Node:\n    xs: set int\n    on request Add(x): xs += x\n"
        "    on request Peek: output Top(max(xs))\n"
    )
    plan = Plan(str(module_path(spec)), {"Node": 1}, seeds=20, model=model_of(spec), jobs=1)
    found = run_campaign(plan).first
    assert found is not None
    assert found.violation.kind == "assertion"
    assert found.violation.detail.startswith("`max` of an empty set in line")
    reproduced = reproduce(plan, found.seed)
    assert reproduced is not None
    module: Any = module_of(spec)
    assert reproduced.shrunk.schedule.steps == (Request("n1", module.Peek()),)
