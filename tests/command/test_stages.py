"""Each stage of a proof by itself: its budget, its time in the profile, and leaving it out."""

import re
from dataclasses import replace
from functools import partial

import accordant
import pytest
from accordant.cache import Cache, RunCache
from accordant.deadline import OutOfTime, budget, meter
from accordant.document.proofs import Profile
from accordant.frontend import compile_file
from accordant.options.stages import Stage
from accordant.pipeline.proof.obligations.scheduler import run
from accordant.pipeline.proof.stages import candidates
from accordant.pipeline.proof.stages.of_spec import ENGINES, first_state
from accordant.pipeline.proof.stages.selection import select
from accordant.prove.lemmas import houdini_on_demand as on_demand
from accordant.prove.light.attempt import Light
from accordant.prove.options import VerifyOptions
from accordant.report.text.obligations import profile_lines
from accordant.stopwatch import cpu_seconds
from msgspec import convert

from benchmarks.without import without
from tests.command.running import LOCKSTEP
from tests.compiling import ROOT, compile_text
from tests.slow_machine import slow_while

WIDE = ROOT / "tests/specs/wide"

POSITIVE = """protocol Positive
request Add(n: int)
service Store:
    total: int
    operation add(n: int): total += n
role Front:
    async on request Add(n) when n > 0: await Store.add(n)
safety never_negative: Store.total >= 0
"""
"""It needs the derived lemmas that the argument of a call is positive."""

OVERRUN = 5
"""How many times its counted work a stage may take, on a machine that is as fast as usual."""


def verify(tmp_path, text, skip=(), **options):
    (path := tmp_path / "spec.accord").write_text(text)
    with without(*skip):
        return accordant.verify(path, jobs=1, cache=False, **options)


def stages_of(result):
    return [one["path"][0] for one in result.data["profile"]["stages"] if len(one["path"]) == 1]


@pytest.mark.slow
def test_the_profile_has_the_stages_that_ran_in_their_order(tmp_path):
    result = verify(tmp_path, POSITIVE, profile=True)
    assert result.status == "proved"
    until_verdicts = [s for s in Stage if s is not Stage.SEARCH][: [*Stage].index(Stage.VERDICTS)]
    assert [one for one in stages_of(result) if one != "search"] == ["compiling", *until_verdicts]
    assert ["verdicts", "vacuity"] in [one["path"] for one in result.data["profile"]["stages"]]
    assert result.data["profile"]["proofs"] > 0
    assert "derived-lemmas" in result.text


@pytest.mark.regression
@pytest.mark.ci
def test_a_stage_that_overruns_the_limit_leaves_the_report_of_the_earlier_ones(
    tmp_path, monkeypatch
):
    slow_while(monkeypatch, "inferring invariants", 1000)
    result = verify(tmp_path, LOCKSTEP, search=0.1)
    assert "does not preserve in_step" in result.text
    assert "the time limit was reached" in result.text
    assert result.status == "unknown"


def test_an_inference_that_is_cut_off_leaves_the_claim_unknown(tmp_path, monkeypatch):
    def cut_off(*_):
        raise OutOfTime

    monkeypatch.setattr("accordant.pipeline.proof.stages.inference.find", cut_off)
    result = verify(tmp_path, LOCKSTEP, search=0.1)
    assert "does not preserve in_step" in result.text
    assert result.status == "unknown"


@pytest.mark.slow
def test_a_skipped_stage_does_not_run(tmp_path):
    result = verify(tmp_path, POSITIVE, profile=True, skip=[Stage.DERIVED], quick=True, search=0.1)
    assert result.status == "not inductive"
    assert "derived-lemmas" not in stages_of(result)


@pytest.mark.ci
@pytest.mark.slow(but=["scenarios"])
@pytest.mark.parametrize("stage", sorted({*Stage} - {Stage.VERDICTS, Stage.SEARCH}))
def test_a_bug_is_found_without_any_one_stage(tmp_path, stage):
    assert verify(tmp_path, POSITIVE.replace("n > 0", "n > -2"), skip=[stage]).status == "refuted"


@pytest.mark.parametrize("name", ["verdicts", "guessing"])
def test_only_an_optional_stage_can_be_skipped(tmp_path, name):
    with pytest.raises(ValueError, match="derived-lemmas"):
        verify(tmp_path, POSITIVE, skip=[name])


def obligations(result, status):
    return [one for one in result.data["obligations"] if one["status"] == status]


@pytest.mark.regression(only=["0"])
@pytest.mark.ci
@pytest.mark.slow(but=["0"])
@pytest.mark.parametrize("attempts", [0, 1, 3, 6])
def test_a_selection_that_is_cut_short_shows_no_state(tmp_path, monkeypatch, attempts):
    select, prove = on_demand.OnDemand.select, on_demand.OnDemand._prove
    made = []

    def until_late(selection, goal, due, needed, end):
        if len(made) == attempts:
            for deadline in deadlines:
                deadline._end = 0.0
        made.append(goal)
        return prove(selection, goal, due, needed, end)

    def noting(selection, roots, deadline, *rest, **options):
        deadlines.append(deadline)
        return select(selection, roots, deadline, *rest, **options)

    deadlines = []
    monkeypatch.setattr(on_demand.OnDemand, "_prove", until_late)
    monkeypatch.setattr(on_demand.OnDemand, "select", noting)
    result = verify(tmp_path, POSITIVE, quick=True, search=0.1)
    assert result.status == "proved" or result.data["failure"]["cut_short"]
    assert not obligations(result, "refuted")


@pytest.mark.regression
@pytest.mark.ci
def test_a_derivation_that_is_cut_short_shows_no_state(tmp_path, monkeypatch):
    slow_while(monkeypatch, "deriving lemmas", 250)
    result = verify(tmp_path, POSITIVE, quick=True, search=0.1)
    assert result.status == "unknown"
    assert not obligations(result, "refuted")


@pytest.mark.slow
def test_a_derivation_that_exceeds_its_work_is_reported(tmp_path, monkeypatch):
    monkeypatch.setattr(candidates, "_DERIVATION", 0.0)
    result = verify(tmp_path, POSITIVE, quick=True, search=0.1)
    assert "No lemmas were derived" in result.text


@pytest.mark.slow
def test_the_profile_names_nothing_that_the_spec_lacks(tmp_path):
    result = verify(tmp_path, POSITIVE, profile=True)
    profile = convert(result.data["profile"], Profile)
    text = " ".join(profile_lines(profile))
    assert "a derived lemma" in text
    assert "not proved again" not in text
    assert not re.search(r"derived_|unique |padded |_runs|_lands", text)


@pytest.mark.regression
@pytest.mark.ci
def test_inference_that_is_cut_short_is_unknown(tmp_path, monkeypatch):
    slow_while(monkeypatch, "inferring invariants: ", 100)
    result = verify(tmp_path, LOCKSTEP, search=0.1, infer_time=60)
    assert (result.status, result.exit_code) == ("unknown", 3)
    assert "time ran out" in result.text


def seconds_per_unit():
    """Return how long this machine takes now for what is about one unit of work."""
    begun = cpu_seconds()
    for _ in range(20):
        len({(number % 977, str(number)) for number in range(30_000)})
    return max(1.0, 5 * (cpu_seconds() - begun))


@pytest.mark.slow
@pytest.mark.parametrize("name", ["rows", "keys", "tasks"])
def test_no_stage_overruns_its_budget(monkeypatch, name):
    """The claim is true and lacks a lemma, so every stage has its work to do.

    A loop that does not count its work shows as CPU time beside little work. Time that grows only
    with the size of the spec, such as for compiling it with lemmas, is measured by one compilation.
    """
    monkeypatch.setattr("accordant.inference.patience._PATIENCE", 1.0)
    begun = cpu_seconds()
    one = compile_file(WIDE / f"{name}.accord")
    compiling = cpu_seconds() - begun
    options = VerifyOptions(search_seconds=2.0, counterexample_seconds=1.0)
    state = first_state(one, options, infer_seconds=600)

    def done(engine):
        """The search counts its work by itself."""
        if engine.stage is not Stage.SEARCH:
            return meter().done
        return 0.0 if state.search is None else state.search.here.novelty.work

    def measured(engine, state):
        work, begun = done(engine), cpu_seconds()
        engine.run(state)
        work, seconds = done(engine) - work, cpu_seconds() - begun
        assert work <= 20.5, engine.stage
        assert seconds <= OVERRUN * (seconds_per_unit() * (work + 0.2) + compiling), engine.stage

    with budget(600):
        run([replace(e, run=partial(measured, e)) for e in ENGINES], state)
    assert state.report.status in ("proved", "not inductive", "unknown")


@pytest.mark.ci
def test_a_selection_gives_the_prover_no_obligation_that_a_step_breaks(tmp_path, monkeypatch):
    tried = []
    prove = Light.prove

    def noting(light, goal, usable, deadline):
        tried.append(goal.obligation.key)
        return prove(light, goal, usable, deadline)

    def selected(text):
        tried.clear()
        options = VerifyOptions(cache=RunCache(Cache(tmp_path)))
        return select(compile_text(text), options).suffice

    monkeypatch.setattr(Light, "prove", noting)
    wrong = POSITIVE.replace("n > 0", "n > -2")
    assert not selected(wrong)
    assert not tried
    assert selected(POSITIVE)
