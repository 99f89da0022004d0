"""Time in finite instances: the ticks that are tried, and models in which only timers use it."""

from pathlib import Path

import accordant
import pytest
from accordant.finite.reference.evaluator import evaluate
from accordant.model.system import Model, Ticked
from accordant.model.term import Sort, Var
from accordant.modelcheck.bugs.bug_search import ViolationSearch
from accordant.modelcheck.bugs.search import NoveltySearch
from accordant.modelcheck.executions.replaying import is_initial, replay
from accordant.modelcheck.explore.interactive import Path as Execution
from accordant.modelcheck.explore.interactive import small_scope
from accordant.modelcheck.liveness import eventually, possible
from accordant.modelcheck.scenarios import check as scenarios
from accordant.verdict import Impossible, Possible, Reachable, Unknown

from tests.compiling import model_of

LEASE = """protocol Lease
clocks drift 1 percent
request Acquire
message Ask(asked: int)
message Grant(asked: int)
role Server single never crashes:
    holder: option Client
    free: int = 0
    on Ask(asked) from client when now >= free or holder = some client:
        holder := some client
        free := now + 10000
        reply Grant(asked)
role Client never crashes:
    until: int = 0
    on request Acquire: send Ask(now) to Server
    on Grant(asked): until := asked + 9900
safety one_holder: forall a, b: Client: a.now < a.until and b.now < b.until implies a = b
"""

ALARM = """protocol Alarm
clocks drift 1 percent
request Set
role Node single FAULTS:
    durable wanted: bool = false
    durable rung: bool = false
    timer bell after 500 to 900
    on request Set when not wanted:
        wanted := true
        arm bell
    on timeout bell: rung := true
"""


def alarm(claim: str, faults: str = "never crashes") -> Model:
    return model_of(f"{ALARM.replace('FAULTS', faults)}{claim}\n")


def handlers(model: Model, verdict: object) -> list[str]:
    """Return the steps of an execution, which must be one of the model with its clocks."""
    assert isinstance(verdict, Reachable), verdict
    trace = verdict.trace
    assert is_initial(model, trace.states[0])
    assert all(step.action in model.actions for step in trace.steps)
    assert replay(model, trace.states[0], trace.steps) is not None
    return [step.action.handler for step in trace.steps]


def scenario(model: Model) -> Reachable | Impossible | Unknown:
    return scenarios.decide(model, model.scenarios[0], 120).verdict


@pytest.mark.ci
@pytest.mark.parametrize("length", ["9900", "9803"])
def test_random_executions_find_a_lease_that_drift_outlasts(length: str) -> None:
    model = model_of(LEASE.replace("9900", length))
    found = NoveltySearch(model).violation(None, 120)
    assert "tick" in handlers(model, found)


@pytest.mark.ci
def test_explore_limits_the_ticks_and_says_so(tmp_path: Path) -> None:
    spec = tmp_path / "lease.accord"
    spec.write_text(LEASE)
    result = accordant.explore(spec, size="Client=1,tick=1")
    (instance,) = result.instances
    assert (instance.complete, instance.limited, instance.sizes["tick"]) == (True, False, 1)
    assert "readings of up to 1 instant, unrounded clocks" in result.text


@pytest.mark.ci
def test_explore_finds_a_shortest_execution(tmp_path: Path) -> None:
    spec = tmp_path / "lease.accord"
    spec.write_text(LEASE)
    result = accordant.explore(spec, size="Client=2,tick=1")
    assert result.violated == "one_holder"
    assert len(result.data["execution"]["steps"]) == 7


def test_ticks_lead_to_a_threshold_and_to_just_before_it() -> None:
    model = model_of(LEASE)
    path = Execution(model, small_scope(model, {"Client": 1}))
    for handler in ("on_request_acquire", "on_ask"):
        path.take(next(offer for offer in path.offers if offer.step.action.handler == handler))
    assert model.clocks is not None
    server = Var("server", Sort("Server"))
    readings = {
        evaluate(model.clocks.reading(server), offer.after, {server: "s1"})
        for offer in path.offers
        if isinstance(offer.step.action.trigger, Ticked)
    }
    assert readings >= {1, 9999, 10000}


def test_time_passes_between_the_given_steps_of_a_scenario() -> None:
    steps = "N: request Acquire\n    Server: Ask from N\n    N: Grant\n    "
    lines = f"with a, b: Client\n    {steps.replace('N', 'a')}{steps.replace('N', 'b')}"
    model = model_of(f"{LEASE}scenario s:\n    {lines}expect violation of one_holder\n")
    assert handlers(model, scenario(model)).count("tick") == 1


def test_open_steps_include_ticks() -> None:
    expired = "0 < a.until and a.until <= a.now"
    lines = f"with a: Client\n    a: request Acquire\n    ...\n    expect {expired}"
    model = model_of(f"{LEASE}scenario s:\n    {lines}\n")
    assert sorted(handlers(model, scenario(model))) == [
        "on_ask",
        "on_grant",
        "on_request_acquire",
        "tick",
    ]


def test_a_scenario_that_other_ticks_might_allow_is_unknown() -> None:
    model = model_of(f"{LEASE}scenario s:\n    with a: Client\n    a: Grant\n    expect true\n")
    verdict = scenario(model)
    assert isinstance(verdict, Unknown)
    assert "no such message was sent" in verdict.reason
    assert "other amounts of time" in verdict.reason


def test_a_scenario_with_timers_alone_is_decided() -> None:
    ring = "    Node: timeout bell\n    expect Node.rung"
    model = alarm(f"scenario s:\n    Node: request Set\n{ring}")
    assert handlers(model, scenario(model)) == ["on_request_set", "tick", "on_timeout_bell"]
    verdict = scenario(alarm(f"scenario s:\n{ring}"))
    assert isinstance(verdict, Impossible)
    assert verdict.reason == "the timer is not armed"


@pytest.mark.slow
def test_safety_with_timers_alone_has_a_finite_instance(tmp_path: Path) -> None:
    spec = tmp_path / "alarm.accord"
    spec.write_text(ALARM.replace("FAULTS", "") + "safety asked: Node.rung implies Node.wanted\n")
    result = accordant.explore(spec)
    assert (result.status, [instance.states for instance in result.instances]) == ("holds", [4])
    model = alarm("safety silent: not Node.rung")
    found = ViolationSearch(model).find_violation("silent")
    assert handlers(model, found) == ["on_request_set", "tick", "on_timeout_bell"]


def test_liveness_with_timers_alone_is_decided() -> None:
    claim = "eventually rings: Node.wanted leads to Node.rung\npossible can: Node.rung"
    model = alarm(claim)
    assert isinstance(
        eventually.decide_eventually(model, model.eventualities[0], 60).verdict, Possible
    )
    assert isinstance(possible.decide_possible(model, model.possibilities[0], 60).verdict, Possible)
    model = alarm(claim, faults="")
    for result in (
        eventually.decide_eventually(model, model.eventualities[0], 60),
        possible.decide_possible(model, model.possibilities[0], 60),
    ):
        assert handlers(model, result.verdict) == ["on_request_set", "crash"]


def test_a_lasso_has_its_ticks() -> None:
    text = ALARM.replace("FAULTS", "never crashes").replace("rung := true", "arm bell")
    model = model_of(text + "eventually rings: Node.wanted leads to Node.rung\n")
    verdict = eventually.decide_eventually(model, model.eventualities[0], 60).verdict
    assert isinstance(verdict, Reachable)
    assert verdict.endless is not None
    assert handlers(model, verdict)[verdict.endless.again :] == ["tick", "on_timeout_bell"]


@pytest.mark.regression
@pytest.mark.ci
def test_liveness_that_depends_on_a_clock_is_unknown() -> None:
    model = alarm("eventually late: Node.wanted leads to Node.now % 2 = 1")
    verdict = eventually.decide_eventually(model, model.eventualities[0], 60).verdict
    assert isinstance(verdict, Unknown)
    assert "it depends on a clock" in verdict.reason


@pytest.mark.regression
@pytest.mark.ci
def test_a_goal_that_time_can_undo_may_come_too_late() -> None:
    claim = "eventually gets: forall c: Client: Server.holder = some c leads to c.now < c.until\n"
    model = model_of(LEASE.replace("clocks", "network reliable\nclocks") + claim)
    assert isinstance(
        eventually.decide_eventually(model, model.eventualities[0], 120).verdict, Unknown
    )
