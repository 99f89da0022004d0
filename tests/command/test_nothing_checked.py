"""A command that ends well has looked at something: else it says that it has not, and why."""

import json
from pathlib import Path

import pytest

from tests.command.running import run

SPECS = Path(__file__).parent / "specs"
FEW = ("--seeds", "4", "--steps", "60", "--jobs", "1")

NEVER = """
protocol Never
request Go
output Gone
role Node:
    ready: bool
    on request Go when ready: output Gone
safety quiet: forall n: Node: not n.ready
"""


def built(spec: Path | str) -> str:
    assert run("build", "--unproved", spec).code == 0
    return f"generated/{Path(spec).stem}.py"


@pytest.mark.regression
@pytest.mark.ci
def test_a_timer_that_nothing_starts() -> None:
    verified = run("verify", SPECS / "silent_timer.accord")
    assert "warning[W104]: timer `tick` of Node never fires" in verified.err
    module = built(SPECS / "silent_timer.accord")
    result = run("simulate", module, *FEW)
    assert result.code == 4
    assert result.out.splitlines()[-3:] == [
        "  never ran Node.on_timeout_tick: timer `tick` never fired",
        "  never ran Node.on_beat: no `Beat` arrived",
        "nothing checked: no node took a step in any seed",
    ]
    data = json.loads(run("simulate", module, *FEW, "--json").out)
    assert data["status"] == "nothing checked"
    assert data["handlers"] == {"Node.on_timeout_tick": 0, "Node.on_beat": 0}
    assert set(data["never_ran"]) == set(data["handlers"])


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("check", ["every", "off"])
def test_steps_that_are_all_ignored(work: Path, check: str) -> None:
    Path("never.accord").write_text(NEVER)
    result = run("simulate", built("never.accord"), *FEW, "--evaluate", check)
    assert result.code == 4
    assert result.out.endswith("nothing checked: no node took a step in any seed\n")
    assert ("its guard was false whenever the event occurred" in result.out) == (check == "every")


def test_a_replay_in_which_the_code_ignores_all(work: Path) -> None:
    Path("never.accord").write_text(NEVER)
    module = built("never.accord")
    hasher = next(line for line in Path(module).read_text().splitlines() if "SPEC_SHA256:" in line)
    schedule = {
        "protocol": "Never",
        "spec_sha256": hasher.split('"')[1],
        "cluster": {"Node": ["n1"]},
        "parameters": {},
        "constants": {},
        "steps": [{"step": "request", "node": "n1", "request": {"Go": []}}],
    }
    Path("ignored.json").write_text(json.dumps(schedule))
    result = run("simulate", module, "--replay", "ignored.json")
    assert result.code == 4
    assert result.out.endswith("nothing checked: the code ignored every step\n")


@pytest.mark.regression
@pytest.mark.ci
def test_constants_are_drawn_so_that_the_assumptions_hold() -> None:
    module = built(SPECS / "ring.accord")
    for nodes in (1, 5):
        result = run("simulate", module, *FEW, "--nodes", f"Node={nodes}", "--json")
        data = json.loads(result.out)
        assert (result.code, data["status"]) == (0, "no violation")
        assert data["delayed"] == []
        assert data["handlers"]["Node.on_candidate_2"] > 0


@pytest.mark.slow
def test_what_is_put_off_is_counted_by_assumption() -> None:
    module = built(SPECS / "jobs_wrong_delays.accord")
    result = run("simulate", module, "--seeds", "5", "--jobs", "1", "--faults", "none")
    assert result.code == 0
    assert "times, to satisfy the assumption in line 35: forall w: Worker, c: Call:" in result.out
