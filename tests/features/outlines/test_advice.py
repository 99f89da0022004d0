"""Advice on a failed proof about tasks can be followed, and asks for no bookkeeping."""

from pathlib import Path

import accordant
import pytest
from accordant.inference.find import Found
from accordant.pipeline.proof.lemmas import unfinished_report as unfinished
from accordant.pipeline.proof.stages import inference
from accordant.prove.lemmas.declaration import Declaration

from tests.compiling import compile_text
from tests.inference.derived.off import without_derived_lemmas as without_derived_lemmas
from tests.inference.derived.specs import INTERFERENCE

TWO_TASKS = """protocol TwoTasks
request Go
request Check
service Db:
    turns: int
    operation turn(): int:
        turns += 2
        return turns
role Node:
    odd: bool
    async on request Go:
        let n = await Db.turn()
        odd := n % 2 = 1
    async on request Check when not odd:
        invariant not odd
        await sleep(10)
"""

BOOKKEEPING = (
    Declaration("ran", "invariant ran: forall n: Node: n.Go.answered implies Db.ready\n"),
    Declaration("late", "invariant late: delayed(Db.clear()) implies Db.turns % 2 = 0\n"),
)


@pytest.fixture
def failure(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def verify(text, infer_time=0.2, **options):
        Path("p.accord").write_text(text)
        result = accordant.verify("p.accord", jobs=1, search=0.2, infer_time=infer_time, **options)
        return result.data["failure"]

    return verify


@pytest.mark.slow
@pytest.mark.usefixtures("without_derived_lemmas")
def test_the_advice_does_not_ask_for_the_outline_that_fails(failure):
    advice = failure(INTERFERENCE, infer=False)["advice"]
    assert "after line 13" not in advice
    assert "the data that Db.prepare reads, or an `invariant` before line 13" in advice


@pytest.mark.slow
def test_a_step_that_only_prepares_a_violation_names_the_code_that_commits_it(failure):
    advice = failure(TWO_TASKS, infer=False)["advice"]
    assert "Line 15 would fail later, when the code after Db.turn in line 12" in advice


def test_only_lemmas_without_answers_and_late_calls_are_offered():
    plain = Declaration("even", "invariant even: Db.turns % 2 = 0\n")
    found = Found((), False, "time ran out", out_of_time=True, nearly=(*BOOKKEEPING, plain))
    assert unfinished._for_users(compile_text(INTERFERENCE), found) == (plain,)


@pytest.mark.slow
def test_a_failed_inference_points_to_outlines(failure, monkeypatch):
    found = Found((), False, "time ran out", out_of_time=True, nearly=BOOKKEEPING)
    monkeypatch.setattr(inference, "find", lambda *arguments: found)
    failed = failure(INTERFERENCE, infer_time=5)
    assert "additions" not in failed
    assert "`accordant guide prove-a-service`" in failed["advice"]
    assert "--timeout" not in failed["command"]
