"""`accordant simulate`: seeds, violations, and schedules."""

import json
import os
from pathlib import Path

import pytest

from tests.command.running import ASSERTING, ASSUMING, run

pytestmark = pytest.mark.ci

GIVEN = """
protocol Given
request Go
output Gone
role Node:
    const broken: bool
    on request Go:
        assert not broken
        output Gone
"""
ALARM = """
protocol Alarm
role Node single never crashes:
    ready: bool
    rung: bool
    timer bell
    on start:
        ready := true
        arm bell
    on timeout bell: rung := true
eventually starts: true leads to Node.ready
eventually rings: true leads to Node.rung
"""
FEW = ("--seeds", "3", "--steps", "40", "--jobs", "1")


@pytest.fixture
def forgetful(work: Path) -> str:
    assert run("build", "--unproved", "forgetful.accord").code == 0
    return "generated/forgetful.py"


@pytest.mark.slow
def test_a_protocol_that_is_right(work: Path) -> None:
    run("build", "once.accord")
    result = run("simulate", "generated/once.py", *FEW, "--nodes", " Store = 2 ,")
    assert (result.code, result.err) == (0, "")
    assert result.out.startswith("Once: 3 seeds, 120 steps (")
    assert result.out.endswith("no violation\n")


@pytest.mark.slow
def test_the_steps_of_the_liveness_checks_are_counted(work: Path) -> None:
    """Every run has two steps, the start and the timeout, wherever its stable phase begins."""
    Path("alarm.accord").write_text(ALARM)
    arguments = ("simulate", "alarm.accord", "--seeds", "10", "--jobs", "1")
    document = json.loads(run(*arguments, "--json").out)
    assert (document["steps"], document["liveness_steps"]) == (20, 40)
    headline, steps, *_ = run(*arguments).out.splitlines()
    assert headline.startswith("Alarm: 10 seeds, 60 steps, ")
    assert steps.startswith("  steps     20 under faults (")
    assert steps.endswith("), 40 for liveness")
    assert run(*arguments, "--safety-only").out.startswith("Alarm: 10 seeds, 20 steps (")


def test_a_request_that_no_node_is_there_for(work: Path) -> None:
    Path("empty.accord").write_text("protocol Empty\nopaque Value\nrequest Put(value: Value)\n")
    run("build", "--unproved", "empty.accord")
    result = run("simulate", "generated/empty.py", *FEW)
    assert (result.code, result.err) == (4, "")


@pytest.mark.regression
def test_a_cluster_that_the_proof_does_not_cover(work: Path) -> None:
    Path("assuming.accord").write_text(ASSUMING)
    assert run("build", "assuming.accord").code == 0
    module, broken = "generated/assuming.py", "`parameter f: 2 * f < total Store`"
    assert run("simulate", module, *FEW, "--nodes", "Store=3,f=1").code == 0
    simulated = run("simulate", module, *FEW, "--nodes", "Store=2,f=1")
    started = run("cluster", "up", module, "--nodes", "Store=2,f=1", "--data", "data")
    Path("cluster.toml").write_text(
        'protocol = "Once"\nparameters = {f = 1}\n'
        '[nodes.s1]\nrole = "Store"\naddress = "127.0.0.1:7101"\n'
    )
    options = ("--id", "s1", "--cluster", "cluster.toml", "--data", "data")
    alone = run("node", module, *options)
    for result, file in ((simulated, ""), (started, ""), (alone, "cluster.toml: ")):
        assert (result.code, result.out) == (2, "")
        assert result.err == (
            f"accordant: {file}the cluster breaks an assumption of the spec: {broken}\n"
        )


@pytest.mark.slow
def test_without_checks_neither_spec_nor_verdict_is_needed(work: Path) -> None:
    run("build", "once.accord")
    (work / "once.accord").unlink()
    result = run("simulate", "generated/once.py", *FEW, "--evaluate", "off")
    assert result.code == 0
    assert result.out.endswith("done\n")


@pytest.mark.slow
def test_a_violation_is_saved_and_runs_again(work: Path, forgetful: str) -> None:
    result = run("simulate", forgetful, "--seeds", "20", "--jobs", "1", "--save", "found.json")
    assert result.code == 1
    assert "to replay: accordant simulate generated/forgetful.py --replay found.json" in (
        result.out
    )
    again = run("simulate", forgetful, "--replay", "found.json")
    assert again.code == 1
    assert "violation: property" in again.out
    data = json.loads(run("simulate", forgetful, "--replay", "found.json", "--json").out)
    assert [violation["kind"] for violation in data["violations"]] == ["property"]


@pytest.mark.slow
def test_a_schedule_that_cannot_be_saved_does_not_hide_the_violation(
    work: Path, forgetful: str
) -> None:
    result = run("simulate", forgetful, "--seeds", "20", "--jobs", "1", "--save", "no/such/place")
    assert result.code == 1
    assert result.err == "accordant: cannot write no/such/place: No such file or directory\n"
    assert "violation in seed" in result.out
    assert "to replay" not in result.out


@pytest.mark.slow(but=["off"])
@pytest.mark.parametrize("check", ["every", "end", "off"])
def test_an_assertion_of_the_code_that_fails(work: Path, check: str) -> None:
    Path("asserting.accord").write_text(ASSERTING)
    assert run("build", "--unproved", "asserting.accord").code == 0
    options = ("generated/asserting.py", "--evaluate", check)
    result = run("simulate", *options, *FEW, "--save", "found.json")
    assert (result.code, result.err) == (1, "")
    assert "violation in seed 0: assertion `Store.on_request_put`, step" in result.out
    assert "shrunk to 1 step:" in result.out
    again = run("simulate", *options, "--replay", "found.json")
    assert again.code == 1
    assert "violation: assertion `Store.on_request_put`, step 1: `assert` fails" in again.out


@pytest.mark.slow
def test_a_replay_without_checks_finds_nothing(work: Path, forgetful: str) -> None:
    run("simulate", forgetful, "--seeds", "20", "--jobs", "1", "--save", "found.json")
    result = run("simulate", forgetful, "--replay", "found.json", "--evaluate", "off")
    assert result.code == 0


@pytest.mark.slow
def test_the_same_seeds_give_the_same_result(work: Path, forgetful: str) -> None:
    def data() -> dict[str, object]:
        found = json.loads(run("simulate", forgetful, *FEW, "--json").out)
        return {key: found[key] for key in found if not key.startswith("seconds")} | {
            "steps_per_second": None
        }

    assert data() == data()
    assert set(os.listdir(work / "generated")) - {"__pycache__"} == {"forgetful.py"}


@pytest.mark.slow
def test_constants_are_drawn_or_given(work: Path) -> None:
    Path("given.accord").write_text(GIVEN)
    assert run("build", "--unproved", "given.accord").code == 0
    arguments = ("simulate", "generated/given.py", "--jobs", "1", "--seeds", "5")
    assert run(*arguments).code == 1
    file = Path("constants.toml")
    file.write_text("[Node]\nbroken = true\n[n1]\nbroken = false\n")
    assert run(*arguments, "--nodes", "Node=1", "--constants", file).code == 0
    assert run(*arguments, "--nodes", "Node=2", "--constants", file).code == 1
    file.write_text("[Node]\nbroken = 1\n")
    wrong = run(*arguments, "--constants", file)
    problem = "node n1: the constant `broken`: 1 should be true or false"
    assert (wrong.code, wrong.err) == (2, f"accordant: constants.toml: {problem}\n")
    file.write_text("[Node]\nbrokn = true\n")
    problem = "node n1: the role Node has no constant `brokn`; there are: broken"
    assert run(*arguments, "--constants", file).err == f"accordant: constants.toml: {problem}\n"
