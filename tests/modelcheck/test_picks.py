"""`possible` counts only the picks that generated code makes."""

from pathlib import Path

import pytest
from accordant.modelcheck.liveness.possible import decide_possible as decide
from accordant_runtime.load import load

from tests.command.running import run
from tests.compiling import model_of

PICK = (Path(__file__).parent / "liveness" / "possible_pick.accord").read_text("utf-8")


def status(text):
    model = model_of(text)
    return decide(model, model.possibilities[0], 600.0).status


@pytest.mark.regression
@pytest.mark.parametrize("other", ["Abandon", "Wait", "Finish2", "FinishLater", "FinA", "FINE"])
def test_the_verdict_is_what_the_code_does(other, tmp_path):
    text = PICK.replace("Abandon", other)
    (tmp_path / "pick.accord").write_text(text)
    assert run("build", "--unproved", "--output", tmp_path, tmp_path / "pick.accord").code == 0
    module = load(next(tmp_path.glob("*.py")))
    assert "key=repr" in Path(module.__file__).read_text()
    finishes = min(module.Way, key=repr).value == "Finish"
    assert status(text) == ("holds" if finishes else "refuted")


def test_a_condition_may_exclude_the_first_candidate():
    assert status(PICK.replace("Finish}", "Finish} where way != Abandon")) == "holds"


JOBS = """
protocol Jobs
opaque Job
request Add(job: Job)
request Work
role Node single never crashes:
    todo: set Job
    done: set Job
    on request Add(job): todo += job
    on request Work:
        pick job in todo WHERE
        done += job
possible finished: forall j: Job: j in Node.todo implies j in Node.done
"""


def test_code_picks_the_same_element_every_time():
    assert status(JOBS.replace("WHERE", "")) == "refuted"
    assert status(JOBS.replace("WHERE", "where job not in done")) == "holds"


def test_code_does_not_skip_values_of_a_counter():
    text = """
protocol Skip
counter Round
request Go
role Node single never crashes:
    far: bool
    on request Go:
        pick r in Round where r > zero
        if r.previous != zero: far := true
possible skips: Node.far
"""
    assert status(text) in ("refuted", "unknown")
