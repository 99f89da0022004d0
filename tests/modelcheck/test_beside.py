"""The search for executions beside inference: in turns with it, or in a process of its own."""

from dataclasses import replace
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import accordant
import pytest
from accordant.deadline import limited
from accordant.inference.find import Found
from accordant.modelcheck.background import Beside, Question, answers
from accordant.modelcheck.instances.enumeration import search_scopes
from accordant.modelcheck.portfolio import Search
from accordant.modelcheck.replay import broken_properties
from accordant.pipeline import verify
from accordant.pipeline.proof.claims import VerifyOptions
from accordant.pipeline.proof.stages import inference as found
from accordant.pipeline.verify import run_stages
from accordant.verdict import NotReached, Reachable

from tests.compiling import compile_spec, compile_text
from tests.inference.derived.off import without_derived_lemmas as without_derived_lemmas
from tests.inference.specimens import ALARM, written

pytestmark = pytest.mark.usefixtures("without_derived_lemmas")

SPEC = "specs/flawed/one_phase_paxos.accord"


@pytest.mark.slow
def test_its_executions_are_those_of_the_model() -> None:
    model = compile_spec(SPEC).model.without_scenarios
    with Beside(Question(model, ("agreement", "validity"), 30.0, jobs=2)) as search:
        search.wait(600.0)
        assert search.has_found
        answers = search.answers
    broken = answers["agreement"]
    assert isinstance(broken, Reachable)
    assert "agreement" in broken_properties(model, broken.trace.states[-1])
    assert all(step.action in model.actions for step in broken.trace.steps)
    assert isinstance(answers["validity"], NotReached)


def test_it_ends_when_nobody_needs_it_any_more() -> None:
    model = compile_spec("specs/paxos.accord").model
    with Beside(Question(model, ("agreement",), 600.0, jobs=2)) as search:
        search.catch_up(1.0)
        process = search._process._process
    assert process.returncode is not None
    assert search.executions == ()


@pytest.mark.slow
def test_an_execution_ends_the_search_for_invariants(monkeypatch: pytest.MonkeyPatch) -> None:
    one = compile_spec(SPEC)
    plain = replace(one, model=one.model.without_scenarios)
    report = run_stages(plain, VerifyOptions(), inference=60.0)
    (agreement,) = (r for r in report.properties if r.property.name == "agreement")
    assert agreement.status == "refuted"
    assert report.inferred.notes == ()


@pytest.mark.slow
def test_the_search_for_invariants_is_in_the_time_that_is_told(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    clock = [0.0]
    find = found._find

    def slow(*told: Any) -> Any:
        clock[0] += 100.0
        return find(*told)

    monkeypatch.setattr(found, "_find", slow)
    monkeypatch.setattr(verify, "time", SimpleNamespace(monotonic=lambda: clock[0]))
    one = compile_text(ALARM)
    report = run_stages(one, VerifyOptions(), inference=60.0)
    assert (report.status, report.seconds) == ("proved", 100.0)


@pytest.mark.slow
@pytest.mark.parametrize(("given", "work"), [({}, float("inf")), ({"search": 70}, 70)])
def test_both_searches_get_the_time_limit_unless_an_option_says_less(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, given: Any, work: float
) -> None:
    given_seconds, find = [], found._find

    def noting(one: Any, options: VerifyOptions, progress: Any, seconds: float, *rest) -> Found:
        given_seconds.append(seconds)
        return find(one, options, progress, seconds, *rest)

    monkeypatch.setattr(found, "_find", noting)
    limits = set()
    monkeypatch.setattr(Beside, "has_ended", False)
    monkeypatch.setattr(Beside, "_continue", lambda own, *_, **__: limits.add(own.question.work))
    path = written(tmp_path, ALARM)
    assert accordant.verify(path, timeout=1000, cache=False, **given).status == "proved"
    assert limits == {work}
    assert 240 < given_seconds[0] <= 900


def test_an_execution_interrupts_inference_that_reports_no_progress(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def silent() -> None:
        search._found.set()
        while True:
            next(search_scopes(model))

    model = compile_text(ALARM).model
    monkeypatch.setattr(found, "_find", lambda *told: limited(60.0, silent))
    with Beside(Question(model, (), 0.0, jobs=2)) as search:
        beside = partial(found.find_beside, None, VerifyOptions(), search, lambda *told: None, 60.0)
        assert limited(120.0, beside) is None


def test_with_one_job_it_takes_turns_in_this_process(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("accordant.modelcheck.background.Aside", None)
    model = compile_text(f"{ALARM}safety never: false\n").model
    with Beside(Question(model, ("never",), 1.0)) as search:
        assert search.unless_found(lambda: "a quick proof") == "a quick proof"
        assert search.executions == ()
        search.catch_up(0.1)
        assert search.unless_found(lambda: "a late proof") is None
        assert isinstance(search.answers["never"], Reachable)


def test_the_search_goes_on_to_larger_instances_when_the_usual_ones_are_finished() -> None:
    model = compile_text(
        """protocol Climb
counter Height
request Up
role Climber single:
    durable height: Height
    durable top: bool
    on request Up:
        top := height > zero.next.next.next.next
        height := height.next
safety below: not Climber.top
"""
    ).model
    search = Search(model)
    assert search.sweep.violation("below", 600) is None
    assert search.sweep.idle
    assert len(search.find_violation("below", 600).trace.steps) == 6


@pytest.mark.slow
def test_the_search_ends_when_nothing_is_left_and_says_what_it_has_checked() -> None:
    *_, (name, last) = answers(Question(compile_text(ALARM).model, ("only_if_pressed",), 3600.0))
    assert name == "only_if_pressed"
    assert [instance.sizes for instance in last.complete] == [
        "1 Button, 2 Bell",
        "1 Button, 3 Bell",
    ]
    assert last.partial == ()
