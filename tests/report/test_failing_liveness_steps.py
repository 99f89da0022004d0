"""A round on a written liveness proof ends soon after its failing step, and says what to repair."""

from pathlib import Path

import pytest
from accordant.deadline import OutOfTime
from accordant.describe.proofs.liveness_advice import unshown_progress
from accordant.diagnostics import Source
from accordant.frontend import compile_source
from accordant.pipeline.proof.liveness import liveness_proof
from accordant.pipeline.proof.liveness.liveness_claims import Liveness
from accordant.searches import LATE, MORE_TIME
from accordant.verdict import Cause, EventualityResult, Gap, OutlineStep, Unknown

from tests.command.running import run

COUNT = """\
protocol Count
role Node never crashes:
    count: int
    timer tick
    on start: arm tick
    on timeout tick:
        count += 1
        if count < 2: arm tick
eventually reaches:
    forall n: Node: true leads to n.count >= 2
    proof:
        inductive not n is new and n.count < 2 implies armed(n.tick)
        never armed(n.tick)
"""

pytestmark = pytest.mark.usefixtures("in_a_folder")


@pytest.fixture
def in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def given_work(monkeypatch):
    """Let every model check run out of work. Return how much each was given."""
    given = []

    def checked(self, claim, decide, work):
        given.append(work)
        return EventualityResult(
            claim, Unknown(LATE, MORE_TIME, out_of_time=True, cause=Cause.TIME)
        )

    monkeypatch.setattr(Liveness, "_checked", checked)
    return given


def command(name, *options, text=COUNT):
    Path("count.accord").write_text(text, "utf-8")
    return run(name, "count.accord", "--jobs=1", "--no-cache", *options)


@pytest.mark.slow
def test_the_step_comes_first_with_its_state_and_the_long_check_is_named(given_work):
    result = command("verify")
    assert result.code != 0
    parts = (
        "unknown: model checked only briefly",
        "its proof fails: `never` in line 13",
        "n1.count = ",
        "- If this state cannot occur",
        "next: accordant verify count.accord --only reaches --search 60",
    )
    places = [result.out.index(part) for part in parts]
    assert places == sorted(places)
    assert "briefly" not in command("verify", "--only", "reaches", "--search", "60").out
    assert given_work == [6, 120]


@pytest.mark.slow
def test_build_does_not_pass_and_keeps_the_long_check(given_work):
    assert command("build").code == 3
    assert given_work == [120]


@pytest.mark.slow
def test_the_short_check_still_refutes():
    result = command("verify", text=COUNT.replace("if count < 2", "if count < 1"))
    assert "reaches is violated by this fair execution" in result.out


@pytest.mark.slow
def test_without_a_state_smaller_steps_are_advised(given_work, monkeypatch):
    monkeypatch.setattr(liveness_proof, "_counterexample", lambda *_, **__: None)
    text = command("verify").out
    assert "the solver gave up" in text
    assert "- Smaller steps help" in text


@pytest.mark.slow
def test_the_time_limit_is_no_failure_and_names_the_step(given_work, monkeypatch):
    monkeypatch.setattr(liveness_proof, "_counterexample", lambda *_, **__: None)
    monkeypatch.setattr(liveness_proof, "time_left", lambda: 0.0)
    result = command("verify", "--quick")
    assert result.code != 0
    assert (
        "was not checked to the end: the time limit was reached at `never` in line 13" in result.out
    )
    assert "fails" not in result.out


@pytest.mark.slow
def test_no_proof_is_advised_if_time_runs_out_before_the_written_one(monkeypatch):
    def late(*_, **__):
        raise OutOfTime

    monkeypatch.setattr(Liveness, "_liveness_proof", late)
    out = command("verify").out
    assert "its proof was not checked to the end: the time limit was reached" in out
    assert "append a `proof:`" not in out


@pytest.mark.slow
def test_the_constant_with_most_values_is_named_and_no_second_proof_advised():
    constants = "    const quick: bool\n    const depth: map Node to int\n"
    text = COUNT.replace("    count: int\n", f"{constants}    count: int\n")
    text = text.replace("count += 1", "count += 1 if quick or depth[self] > 0 else 2")
    out = command("verify", "--search", "5", "--size", "Node=2", text=text).out
    assert "too many possible values (`depth` has the most)" in out
    assert "end it with" not in out


def test_a_saved_outline_is_not_advised_again_and_its_step_has_its_names():
    model = compile_source(Source("count.accord", COUNT)).model
    lines = (
        "choose b: bool where b iff n.count = 0",
        "choose unused: bool where unused iff n.count = 1",
        "choose c: bool where c iff b and n is up",
        "never c and armed(n.tick)",
    )
    outline = tuple(OutlineStep(line, line.startswith("choose")) for line in lines)
    skipped = Unknown("not model checked with --save-outlines", cause=Cause.NOT_TRIED)
    result = EventualityResult(model.eventualities[0], skipped, None, outline, Gap(()))
    unshown = unshown_progress(model, "count.accord", result)
    assert unshown.step.splitlines() == [lines[0], *lines[2:]]
    assert unshown.advice[-1].lines == ["accordant verify count.accord --quick --only reaches"]
