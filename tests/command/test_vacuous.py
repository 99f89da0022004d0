"""No command passes a spec that has no execution, or one with a handler that can never run."""

import json
import subprocess
import sys
from pathlib import Path

import pytest
from accordant.deadline import OutOfTime
from accordant.editor.verdicts import verdicts, whole
from accordant.modelcheck.bugs.bug_search import ViolationSearch

from tests.command.running import run

CONTRA = Path(__file__).parent / "specs" / "contra.accord"

DEAD = """protocol Alarm
request Close
request Ring
role Door:
    closed: bool
    broken: bool
    on request Close: closed := true
    on request Ring when broken:
        closed := false
safety whole: forall d: Door: not d.broken
"""


def verified(text, *arguments):
    Path("alarm.accord").write_text(text)
    result = run("verify", "alarm.accord", "--json", *arguments)
    assert result.out, result.err
    return result.code, json.loads(result.out)[0]


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("only", [(), ("--only", "one"), ("--only", "Node.on_request_go")])
def test_contradictory_assumptions_are_vacuous(only):
    code, report = verified(CONTRA.read_text(), *only)
    assert (code, report["status"]) == (1, "vacuous")
    assert [finding["kind"] for finding in report["findings"]] == ["no_initial_state"]


@pytest.mark.regression
@pytest.mark.ci
def test_the_other_commands_refuse_a_vacuous_spec():
    assert run("infer", CONTRA).code == 3
    assert run("build", CONTRA).code == 2
    result = run("explore", CONTRA, "--size", "Node=2,Id=2", "--json", "--junit", "out.xml")
    assert (result.code, json.loads(result.out)["status"]) == (1, "vacuous")
    assert "initial state" in Path("out.xml").read_text()


@pytest.mark.regression
@pytest.mark.ci
def test_the_editor_shows_vacuity():
    _, report = verified(CONTRA.read_text())
    assert whole(report).startswith("vacuous: there is no initial state")
    assert verdicts(report)["one"].title == "proved, but see the first line"


@pytest.mark.regression
@pytest.mark.ci
def test_one_selected_pytest_item_fails_on_a_vacuous_spec():
    Path("contra.accord").write_text(CONTRA.read_text())
    command = [sys.executable, "-m", "pytest", "--accordant", "contra.accord::one"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 1
    assert "one holds only vacuously" in done.stdout


def test_a_vacuity_check_that_runs_out_of_time_is_no_pass(monkeypatch):
    def slow(*arguments):
        raise OutOfTime

    monkeypatch.setattr(ViolationSearch, "has_initial_state", slow)
    code, report = verified(
        "protocol Idle\nrole Node never crashes\ninvariant trivial: true\n", "--no-cache"
    )
    assert (code, report["status"]) == (3, "unknown")


@pytest.mark.regression(only=["only1"])
@pytest.mark.ci
@pytest.mark.slow(but=["only1"])
@pytest.mark.parametrize("only", [(), ("--only", "whole")])
def test_an_unreachable_handler_refutes_nothing(only):
    code, report = verified(DEAD, *only)
    assert (code, report["status"]) == (1, "unreachable handler")
    last = run("verify", "alarm.accord", *only).out.splitlines()[-1]
    assert "nothing is refuted, but Door.on_request_ring of Alarm can never run" in last


@pytest.mark.regression
@pytest.mark.ci
def test_a_property_that_was_not_selected_excludes_no_handler():
    code, report = verified(DEAD + "invariant trivial: true\n", "--only", "trivial")
    assert (code, report["findings"]) == (0, [])


MARKED = DEAD.replace("closed := false\n", "closed := false\n        unreachable\n")


def test_a_marked_handler_is_proved_unreachable():
    code, report = verified(MARKED)
    assert (code, report["status"], report["findings"]) == (0, "proved", [])
    claim = report["properties"][-1]
    assert (claim["name"], claim["status"]) == ("unreachable at line 10", "proved")
    assert verified(MARKED, "--only", "whole")[0] == 0
    assert run("fmt", "alarm.accord").code == 0


@pytest.mark.ci
def test_a_wrong_mark_is_refuted_by_an_execution():
    code, report = verified(MARKED.replace("when broken", "when closed"))
    assert (code, report["status"]) == (1, "refuted")
    assert len(report["properties"][-1]["execution"]["steps"]) == 2
    assert run("explore", "alarm.accord").code == 1
    assert run("build", "--unproved", "alarm.accord").code == 0
    assert "unreachable at line 10" in run("simulate", "generated/alarm.py", "--jobs", "1").out


@pytest.mark.slow
def test_a_mark_in_a_branch_does_not_cover_the_handler():
    text = DEAD.replace("closed := false", "if closed: unreachable")
    assert verified(text)[1]["status"] == "unreachable handler"


def test_the_mark_changes_neither_code_nor_hash():
    Path("alarm.accord").write_text(DEAD)
    assert run("build", "--unproved", "alarm.accord").code == 0
    before = Path("generated/alarm.py").read_text()
    Path("alarm.accord").write_text(MARKED)
    assert run("build", "--unproved", "alarm.accord").code == 0
    assert Path("generated/alarm.py").read_text() == before


def test_unreachable_is_still_a_name():
    text = MARKED.replace("closed", "unreachable").replace(":= true", ":= not unreachable")
    assert verified(text)[0] == 0
