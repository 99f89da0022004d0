"""An execution with integers as text, data, a page, a scenario and a schedule."""

from functools import cache
from typing import Any

from accordant.conformance import Monitor
from accordant.describe.counterexamples.executions import (
    counterexample_data,
    counterexample_text,
    trace_data,
    trace_text,
)
from accordant.describe.counterexamples.scenario import scenario_text
from accordant.diagnostics import Source
from accordant.document.common import Execution
from accordant.finite.steps.successors import initial_structure, rigid_structure
from accordant.frontend import compile_source
from accordant.model.term import Sort
from accordant.modelcheck.executions.replaying import replay
from accordant.pipeline.files.modules import module_of
from accordant.pipeline.simulation.schedules import schedule_of
from accordant.report.html.document import Change
from accordant.report.html.executions import execution
from accordant.verdict import Counterexample, Step, Trace
from accordant_runtime.simulation.replay import replay as run
from msgspec import convert

SPEC = """\
protocol Stock
request Put(shelf: int, amount: int)
output Has(amount: int)

role Node:
    stock: map int to int = 1
    used: set int
    on request Put(shelf, amount):
        stock[shelf] += amount
        used += shelf
        output Has(stock[shelf])

safety never_negative: forall n: Node, k: int: k in n.used implies n.stock[k] >= 0
"""
ONE = compile_source(Source("stock.accord", SPEC))
LARGE = 2**64


@cache
def trace() -> Trace:
    model = ONE.model
    (action,) = (a for a in model.actions if "put" in a.name)
    start = initial_structure(model, rigid_structure(model, {action.node.sort: ("n1",)}))
    inputs = [(10, LARGE), (10, -LARGE), (-7, -3)]
    steps = [Step(action, dict(zip(action.parameters, ("n1", *i), strict=True))) for i in inputs]
    found = replay(model, start, steps)
    assert found is not None
    return found


def test_text_lists_the_entries_that_change() -> None:
    assert trace_text(ONE.model, trace()).splitlines() == [
        "where",
        "  Node: n1",
        "steps",
        f"  1. n1: on request Put(10, {LARGE})",
        f"       n1.stock[10] = {LARGE + 1}",
        "       n1.used = {10}",
        f"       output Has({LARGE + 1}) at n1",
        f"  2. n1: on request Put(10, -{LARGE})",
        "       n1.stock[10] = 1",
        "       output Has(1) at n1",
        "  3. n1: on request Put(-7, -3)",
        "       n1.stock[-7] = -2",
        "       n1.used = {-7, 10}",
        "       output Has(-2) at n1",
    ]


def test_data_and_page_have_the_initial_value_of_each_entry() -> None:
    data: Any = trace_data(ONE.model, trace())
    assert data["elements"] == {"Node": ["n1"]}
    assert data["initial"] == {"n1.used": "{}", "n1.stock[10]": "1", "n1.stock[-7]": "1"}
    assert data["final"]["variables"] == {"n1.stock[-7]": "-2", "n1.used": "{-7, 10}"}
    page = execution(convert(data, Execution), {}, title="", tone="bad")
    assert page.steps[2].changes[0] == Change("n1.stock[-7]", "1", "-2")


def test_the_schedule_breaks_the_property_on_the_code() -> None:
    module = module_of(ONE.protocol)
    schedule = schedule_of(ONE.model, trace(), module)
    assert schedule is not None
    monitor = Monitor(ONE.model)
    run(module, schedule, monitor)
    assert [(v.name, v.step) for v in monitor.violations] == [("never_negative", 3)]


def test_the_scenario_compiles() -> None:
    text = scenario_text(ONE.model, trace(), "found", None)
    assert "Put(10, _)\n    n1: request Put(-7, -3)\n    expect n1.stock[-7] = -2" in text
    assert len(compile_source(Source("stock.accord", SPEC + text)).model.scenarios) == 1


def test_a_counterexample_to_induction_states_the_parameters() -> None:
    text = f"{SPEC}parameter limit\nsafety few: forall n: Node: size(n.used) < limit\n"
    model = compile_source(Source("stock.accord", text)).model
    rigid = rigid_structure(model, {Sort("Node"): ("n1",)}, parameters={"limit": 0})
    found = Counterexample(initial_structure(model, rigid), None, None)
    assert "where\n  Node: n1\n  limit = 0\n" in counterexample_text(model, found)
    data: Any = counterexample_data(model, found)
    assert data["parameters"] == {"limit": 0}
