"""The search from deep states finds deep livelocks, and refutes no true claim."""

import shlex

import accordant
import pytest
from accordant.deadline import Deadline
from accordant.modelcheck.executions.confirming import confirmed
from accordant.modelcheck.instances.enumeration import probe_scopes
from accordant.modelcheck.instances.first_states import begin
from accordant.modelcheck.liveness.concrete.lassos import Lassos
from accordant.modelcheck.liveness.eventually import decide_eventually as decide
from accordant.modelcheck.liveness.fairness.labels import labelled
from accordant.modelcheck.liveness.graphs.labelled import Instance
from accordant.modelcheck.liveness.probe import Probe
from accordant.modelcheck.liveness.survey.surveying import Survey
from accordant.native.build import compiler
from accordant.verdict import Reachable, Unknown

from tests.command.running import ROOT, run
from tests.compiling import compile_spec, model_of

pytestmark = [pytest.mark.ci, pytest.mark.skipif(compiler() is None, reason="needs a C compiler")]

SNAPSHOTS = ROOT / "benchmarks/broken/snapshot_installed_for_ever.accord"
REPAIRED = ROOT / "tests/modelcheck/liveness/snapshot_conflict_cleared.accord"

RELAY = """protocol Relay
enum Stage: Idle, Asked, Busy, Done
request Ask
message Ping
message Pong
role Server single never crashes:
    on Ping: reply Pong
role Client never crashes:
    stage: Stage = Idle
    timer retry after 100 to 100
    on request Ask when stage = Idle:
        stage := Asked
        arm retry
    on timeout retry when stage != Done:
        stage := Busy
        send Ping to Server
        arm retry
    on Pong: stage := Done
eventually answered: forall c: Client: c.stage = Asked leads to c.stage = Done
"""
STABLE = RELAY.replace("answered:", "answered when stable:")
LASTING = RELAY.replace("leads to", "leads to always")
ONCE = RELAY.replace("Server\n        arm retry", "Server")
CASES = {
    "a resend": (RELAY, False),
    "a lost message, after the premise has passed": (ONCE, True),
    "a reliable message is not lost": (ONCE.replace("\n", "\nnetwork reliable\n", 1), False),
    "a stable network": (STABLE, False),
    "a stable network that ignores the answer": (STABLE.replace(":= Done", ":= Busy"), True),
    "a goal that lasts": (LASTING, False),
    "a goal that comes and goes": (LASTING.replace(" when stage != Done", ""), True),
}


@pytest.fixture
def only_the_probe(monkeypatch):
    monkeypatch.setattr(Survey, "_of_instances", lambda survey: Unknown("no small instance"))


def probed(model):
    probe = Probe(model, model.eventualities[0])
    verdict = decide(model, model.eventualities[0], 600, probe=probe).verdict
    assert isinstance(verdict, Reachable) or probe.bound.steps > 0
    return confirmed(model, verdict)


@pytest.mark.parametrize(("text", "is_false"), CASES.values(), ids=CASES)
def test_it_agrees_with_the_graph(text, is_false, request):
    model = model_of(text)
    status = decide(model, model.eventualities[0], 600, sizes={"Client": 1}).status
    assert status == ("refuted" if is_false else "holds")
    request.getfixturevalue("only_the_probe")
    assert isinstance(probed(model), Reachable) is is_false


@pytest.mark.slow(
    but=["a goal that comes and goes", "a lost message, after the premise has passed"]
)
@pytest.mark.parametrize(("text", "is_false"), CASES.values(), ids=CASES)
def test_its_graphs_need_no_concrete_times(text, is_false, only_the_probe, monkeypatch):
    monkeypatch.setattr(Lassos, "like", lambda *_: None)
    assert isinstance(probed(model_of(text)), Reachable) is is_false


@pytest.mark.regression(only=["0"])
@pytest.mark.slow(but=["0"])
@pytest.mark.parametrize("seed", range(3))
def test_a_livelock_that_needs_three_servers_and_two_leaders_is_refuted(seed):
    result = accordant.verify(SNAPSHOTS, seed=seed, jobs=1, cache=False, timeout=3600)
    (claim,) = result.data["eventualities"]
    assert (result.status, claim["status"]) == ("refuted", "refuted")
    assert claim["searched"].startswith("from a deep state with 3 Server")
    assert len(result.counterexample.steps) < 50  # a probe alone has a hundred


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize("name", ["prevote_refused_by_both", "dequeued_workflow_dropped"])
def test_a_bug_that_needs_two_of_something_is_refuted(name, seed):
    path = ROOT / f"benchmarks/broken/{name}.accord"
    result = accordant.verify(path, seed=seed, jobs=1, cache=False, timeout=3600)
    assert {claim["status"] for claim in result.data["eventualities"]} == {"refuted"}


@pytest.mark.slow
def test_its_repair_is_not_refuted(only_the_probe):
    assert isinstance(probed(compile_spec(REPAIRED).model), Unknown)


@pytest.mark.slow
def test_its_repair_passes_only_in_an_instance_that_the_user_has_chosen():
    result = accordant.verify(REPAIRED, jobs=1, cache=False, timeout=3600)
    (claim,) = result.data["eventualities"]
    assert claim["status"] == "unknown"
    assert "(line 109) and Server.on_appended_2 (line 111) never ran" in claim["reason"]
    assert claim["deep"]["sizes"] == ["3 Server, 4 Term, 4 Index"]
    told = run(*shlex.split(claim["next"])[1:])
    assert (told.code, "warning: Server.on_append" in told.out) == (0, True)


def test_a_graph_follows_only_real_steps():
    model = model_of(RELAY)
    (start,), _ = begin(model, next(probe_scopes(model, {}, 3)))
    whole, followed = (Instance(labelled(model, model.eventualities[0]), start) for _ in range(2))
    next(whole.stages(1000, 1, Deadline(None)))
    last = len(whole.space.marks) - 1
    numbers = [0, *(target for _, target, _ in whole.space.path_to(last))]
    states = [whole.space.states[number] for number in numbers]
    assert followed.follow(states, len(states) - 1, (), 0, Deadline(None))
    assert list(followed.space.marks) == [whole.space.marks[number] for number in numbers]
    assert not followed.follow([states[0], states[-1]], 1, (), 0, Deadline(None))
