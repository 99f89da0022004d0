"""A liveness check that has to stop lists the instances that held, and advises a small one."""

import json
import shlex
from pathlib import Path

import pytest
from accordant.deadline import Deadline, OutOfTime, limited
from accordant.modelcheck.liveness import eventually
from accordant.modelcheck.liveness.survey.surveying import Survey

from benchmarks.without import without
from tests.command.running import run
from tests.compiling import model_of
from tests.slow_machine import slow_while

ECHO = """protocol Echo
network reliable
request Go
message Ping
role Node never crashes:
    asked: bool
    heard: bool
    on request Go when not asked:
        asked := true
        broadcast Ping to Node
    on Ping: heard := true
"""
EVENTUALLY = "eventually live: forall n: Node: n.asked leads to n.heard\n"
WRONG_PROOF = """eventually live:
    forall n: Node: n.asked leads to n.heard
    proof:
        always not n.asked
"""
CALLING = """protocol Calling
service Db:
    done: bool
    operation finish(): done := true
role Node never crashes:
    every 100:
        await Db.finish()
eventually live: true leads to Db.done
"""
OPEN = "safety caused: forall n: Node: n.heard implies exists m: Node: m.asked\n"
POSSIBLE = "possible live: forall n: Node: n.heard\n"
ONLY_WITH_TWO = {
    "eventually": "eventually live: forall a, b: Node: a != b and a.asked leads to b.heard\n",
    "possible": "possible live: forall a, b: Node: a != b implies b.heard\n",
}


def late_with(monkeypatch, nodes):
    """Let time run out in the first instance with so many nodes."""
    real = Survey.scope

    def scope(self, scope, *more, **keywords):
        if scope.size("Node") >= nodes:
            raise OutOfTime
        return real(self, scope, *more, **keywords)

    monkeypatch.setattr(Survey, "scope", scope)


def verified(tmp_path, text, *options):
    spec = tmp_path / "echo.accord"
    spec.write_text(text)
    result = run("verify", spec, "--json", "--no-cache", "--jobs", "1", *options)
    (report,) = json.loads(result.out)
    (claim,) = (*report["eventualities"], *report["possibilities"])
    return result.code, claim


@pytest.mark.ci
@pytest.mark.parametrize("claim", [EVENTUALLY, POSSIBLE], ids=["eventually", "possible"])
def test_a_timeout_lists_what_held_and_advises_it(tmp_path, monkeypatch, claim):
    late_with(monkeypatch, 3)
    code, found = verified(tmp_path, ECHO + claim)
    assert (code, found["status"]) == (3, "unknown")
    assert found["reason"] == "out of time with 3 Node; until then it held in these instances"
    assert [one["sizes"] for one in found["instances"]] == ["1 Node", "2 Node"]
    assert found["next"].endswith("--only live --size Node=2")
    assert "settles for less" in found["next_caveat"]
    assert run(*shlex.split(found["next"])[1:], "--jobs", "1").code == 0


@pytest.mark.slow
@pytest.mark.parametrize("claim", ONLY_WITH_TWO.values(), ids=ONLY_WITH_TWO)
def test_an_instance_in_which_the_claim_cannot_fail_has_not_held(tmp_path, monkeypatch, claim):
    late_with(monkeypatch, 3)
    assert [one["sizes"] for one in verified(tmp_path, ECHO + claim)[1]["instances"]] == ["2 Node"]
    late_with(monkeypatch, 2)
    _, found = verified(tmp_path, ECHO + claim)
    assert found["instances"] == []
    assert found["reason"].startswith("out of time with 2 Node")
    assert "held" not in found["reason"]
    assert "Node=1" not in found["next"]


def test_nothing_has_held_if_a_pass_would_need_a_proof(tmp_path, monkeypatch):
    late_with(monkeypatch, 2)
    text = ECHO.replace(" never crashes", "").replace(
        "    on Ping", "    on recover: pass\n    on Ping"
    )
    claim = (
        "eventually live without recover: forall n: Node: n.asked leads to n.heard or not n.asked\n"
    )
    _, found = verified(tmp_path, text + claim)
    assert found["reason"].startswith("out of time with 2 Node")
    assert found["instances"] == []


def test_a_check_that_had_little_time_is_advised_the_default_limits(tmp_path, monkeypatch):
    late_with(monkeypatch, 1)
    _, found = verified(tmp_path, ECHO + EVENTUALLY, "--search", "5")
    assert found["next"].endswith("echo.accord --only live")
    assert "--" not in found["reason"]


@pytest.mark.parametrize("claim", [EVENTUALLY, POSSIBLE], ids=["eventually", "possible"])
def test_quick_advises_the_usual_run_and_blames_no_time_limit(tmp_path, monkeypatch, claim):
    late_with(monkeypatch, 3)
    _, found = verified(tmp_path, ECHO + claim, "--quick")
    assert found["reason"].startswith("stopped by --quick with 3 Node; until then it held")
    assert found["next"].endswith("echo.accord --only live")
    assert "next_caveat" not in found


@pytest.mark.ci
def test_a_small_instance_is_not_advised_under_a_failed_proof(tmp_path, monkeypatch):
    late_with(monkeypatch, 3)
    _, found = verified(tmp_path, ECHO + WRONG_PROOF)
    assert found["instances"]
    assert found["proof"]["failure"]
    assert found["next"].endswith("echo.accord --only live --search 60")


@pytest.mark.slow
def test_a_single_node_is_not_advised_but_the_least_budget(tmp_path, monkeypatch):
    with monkeypatch.context() as patch:
        late_with(patch, 2)
        _, found = verified(tmp_path, ECHO + EVENTUALLY)
    assert [one["sizes"] for one in found["instances"]] == ["1 Node"]
    assert found["next"].endswith("--only live --size Node=2,requests=2")
    assert run(*shlex.split(found["next"])[1:], "--jobs", "1").code == 0


@pytest.mark.slow
def test_a_check_that_overruns_the_time_limit_lists_what_held(monkeypatch):
    real = Survey.scope

    def scope(self, scope, *more, **keywords):
        while scope.size("Node") == 3:  # only the watchdog ends this
            scope.describe(self.model)
        return real(self, scope, *more, **keywords)

    monkeypatch.setattr(Survey, "scope", scope)
    monkeypatch.setattr("accordant.deadline.GRACE", 0.1)
    model = model_of(ECHO + EVENTUALLY)
    monkeypatch.setattr(eventually, "allowance", lambda work: Deadline(None))
    verdict = limited(
        2.0, lambda: eventually.decide_eventually(model, model.eventualities[0], 60)
    ).verdict
    assert [one.sizes for one in verdict.held.instances] == ["1 Node", "2 Node"]
    assert verdict.smaller == ("--size", "Node=2")


@pytest.mark.slow
def test_a_first_look_survives_the_time_limit_of_a_later_stage(tmp_path, monkeypatch):
    late_with(monkeypatch, 3)
    slow_while(monkeypatch, "inferring invariants", 1000)
    with without("derived-lemmas"):
        code, found = verified(tmp_path, ECHO + OPEN + EVENTUALLY, "--search", "10")
    assert (code, found["status"]) == (3, "unknown")
    assert [one["sizes"] for one in found["instances"]] == ["1 Node", "2 Node"]


@pytest.mark.slow
def test_liveness_continues_its_first_look_in_time_that_inference_leaves(tmp_path, monkeypatch):
    real, checked = Survey.scope, []

    def scope(self, scope, *more, **keywords):
        checked.append(scope.size("Node"))
        if checked == [1, 2, 3]:
            raise OutOfTime
        return real(self, scope, *more, **keywords)

    monkeypatch.setattr(Survey, "scope", scope)
    slow_while(monkeypatch, "inferring invariants", 65)
    options = ("--search", "10", "--timeout", "100")
    with without("derived-lemmas"):
        _, found = verified(tmp_path, ECHO + OPEN + EVENTUALLY, *options)
    assert found["status"] == "holds"
    assert checked == [1, 2, 3, 3]


@pytest.mark.ci
def test_the_advised_instance_names_only_declared_types(tmp_path, monkeypatch):
    late_with(monkeypatch, 3)
    _, found = verified(tmp_path, CALLING)
    assert "delayed call" in found["reason"]
    assert found["next"].endswith("--size Node=2")


@pytest.mark.slow
def test_an_instance_with_too_many_states_does_not_hide_the_smaller_ones(tmp_path):
    code, found = verified(tmp_path, ECHO + EVENTUALLY, "--liveness-states", "8")
    assert (code, found["status"]) == (3, "unknown")
    assert [one["sizes"] for one in found["instances"]] == ["1 Node"]


@pytest.mark.slow
def test_handoff_gets_an_answer_from_the_advised_instance():
    spec = Path(__file__).parent / "liveness/handoff.accord"
    late = run("verify", spec, "--only", "comes_back", "--search", "1", "--jobs", "1")
    assert late.code == 3
    assert "until then it held in these instances with up to" in late.out
    assert "reachable states with 1 Coordinator, 1 Region, 1 Shard" in late.out
    command = late.out.partition("next: accordant ")[2].splitlines()[0]
    assert "--size Region=" in command
    assert f"{command}\n            that settles for less" in late.out
    assert run(*shlex.split(command), "--jobs", "1").code == 0
