"""Counterexamples with time: they are found, and their numbers are round."""

import pytest
from accordant.model.clocks import NANOSECONDS
from accordant.model.system import Ticked
from accordant.modelcheck.bugs.bug_search import ViolationSearch
from accordant.modelcheck.executions.replaying import is_initial, violations
from accordant.modelcheck.explore.exhaustive import ExploreOptions, look
from accordant.modelcheck.instances.enumeration import growing_scopes

from tests.compiling import model_of
from tests.deciding import decide_claims
from tests.features.clocks.variants import FOLDER, variant

pytestmark = pytest.mark.slow


def ticks(trace):
    """Return the milliseconds of each tick."""
    steps = (step for step in trace.steps if isinstance(step.action.trigger, Ticked))
    return [step.arguments[step.action.trigger.amount] / NANOSECONDS for step in steps]


def starts(model, trace):
    return {v for clock in model.clocks.clocks for v in trace.states[0].functions[clock].values()}


def test_a_lease_that_ignores_drift_is_refuted():
    model = variant("lease", "9800", "9900").model
    report = decide_claims(model)
    (execution,) = report.executions
    assert report.status == "refuted"
    assert len(execution.trace.steps) == 7
    assert starts(model, execution.trace) == {0}
    (milliseconds,) = ticks(execution.trace)
    assert 10000 / 1.01 <= milliseconds < 9900 / 0.99
    assert milliseconds.is_integer()


def test_a_bug_that_needs_a_fraction_of_a_millisecond_is_found():
    """Without drift, equal durations are wrong only because the server rounds its clock down."""
    text = (FOLDER / "lease.accord").read_text("utf-8")
    model = model_of(text.replace("1 percent", "0").replace("9800", "10000"))
    trace = ViolationSearch(model).find_violation("one_holder", 120).trace
    assert is_initial(model, trace.states[0])
    assert violations(model, trace) == {"one_holder"}
    assert any(start % model.clocks.units for start in starts(model, trace))


@pytest.mark.parametrize(
    ("name", "old", "new", "steps"),
    [
        ("recovery", "2000 to", "1000 to", 10),
        ("keyed", "59000", "61000", 6),
        ("heartbeats", "990", "1100", 16),
    ],
)
def test_long_executions_are_found_with_zones(name, old, new, steps):
    model = variant(name, old, new).model
    asserted = [assertion.name for action in model.actions for assertion in action.assertions]
    (name,) = asserted or [claim.name for claim in model.properties]
    options = ExploreOptions(claims=[name])
    found = next(filter(None, (look(model, s, options, None).found for s in growing_scopes(model))))
    assert is_initial(model, found.trace.states[0])
    assert found.name in violations(model, found.trace)
    assert len(found.trace.steps) == steps
    assert starts(model, found.trace) == {0}
    assert all(amount.is_integer() for amount in ticks(found.trace))
