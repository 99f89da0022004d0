"""When the selection of derived lemmas gives way to the first pass of the search."""

import accordant
import pytest
from accordant.deadline import meter, spend
from accordant.modelcheck.novelty.search import NoveltySearch
from accordant.options.stages import Stage
from accordant.pipeline.proof.stages import budget, first_pass, searches
from accordant.pipeline.proof.stages.of_spec import first_state
from accordant.prove.options import VerifyOptions

from tests.compiling import ROOT, compile_text

RIGHT = """protocol Relay
request Begin
message Go
role Node never crashes:
    begun: bool
    heard: bool
    on request Begin:
        begun := true
        broadcast Go to Node
    on Go: heard := true
safety caused: forall n: Node: n.heard implies exists m: Node: m.begun
"""
WRONG = RIGHT.replace("exists m: Node: m.begun", "n.begun")
PASS = [Stage.SECOND_SEARCH, Stage.DEEP_SEARCH, Stage.SMALL_INSTANCES]


@pytest.fixture
def turns(monkeypatch):
    """The stages that get a turn. Each takes much work, and finds nothing."""
    taken = []

    def take_turn(state, stage):
        taken.append(stage)
        spend(10.0)

    monkeypatch.setattr(searches, "take_turn", take_turn)
    return taken


@pytest.fixture
def no_head_start(monkeypatch):
    monkeypatch.setattr(budget.Budget, "head_start", lambda *given, **named: 0.0)


def state_after_a_failed_proof(**options):
    state = first_state(compile_text(RIGHT), VerifyOptions(**options), infer_seconds=60)
    state.failure = object()
    state.findings.search = NoveltySearch(state.one.model)  # the first search has begun
    return state


def test_the_pass_runs_once_after_the_head_start_and_counts_against_no_limit(turns):
    state = state_after_a_failed_proof()
    with first_pass.beside_selection(state) as search:
        spend(0.5)
        search.between_attempts(True)
        assert not turns
        spend(0.5)
        before = meter().done
        search.between_attempts(False)
        search.between_attempts(True)
    assert turns == PASS
    assert meter().done == before
    for stage in PASS:
        searches.later_search(stage, state)
    assert turns == [*PASS, Stage.DEEP_SEARCH]


def test_a_proof_that_is_only_hard_is_not_interrupted(turns):
    state = state_after_a_failed_proof()
    state.failure = None
    with first_pass.beside_selection(state) as search:
        spend(100.0)
        search.between_attempts(False)
        assert not turns
        search.between_attempts(True)
    assert turns == PASS


@pytest.mark.parametrize(
    ("options", "expected"),
    [({"search": False}, []), ({"skipped": frozenset(PASS[:2])}, PASS[2:])],
    ids=["build", "skipped"],
)
def test_the_pass_leaves_out_what_is_not_wanted(turns, no_head_start, options, expected):
    with first_pass.beside_selection(state_after_a_failed_proof(**options)) as search:
        search.between_attempts(True)
    assert turns == expected


def verify(tmp_path, text, jobs):
    (path := tmp_path / "spec.accord").write_text(text)
    skipped = ["first-search", "second-search", "first-inference", "inference"]
    return accordant.verify(path, jobs=jobs, cache=False, skip=skipped, profile=True)


@pytest.mark.ci
def test_a_bug_ends_the_selection_with_the_same_report_for_one_job_and_two(tmp_path, no_head_start):
    alone, beside = (verify(tmp_path, WRONG, jobs) for jobs in (1, 2))
    assert alone.status == beside.status == "refuted"
    assert alone.data["properties"] == beside.data["properties"]
    inside = ["derived-lemmas", "deep-search"]
    assert inside in [one["path"] for one in alone.data["profile"]["stages"]]
    assert inside not in [one["path"] for one in beside.data["profile"]["stages"]]


def test_with_two_jobs_a_proof_does_not_wait_for_the_pass(tmp_path, monkeypatch, no_head_start):
    monkeypatch.setattr("accordant.modelcheck.background.Beside.wait", None)
    assert verify(tmp_path, RIGHT, jobs=2).status == "proved"


def test_a_failing_step_that_candidates_exclude_does_not_start_the_pass(turns):
    with first_pass.beside_selection(state_after_a_failed_proof()) as search:
        spend(100.0)
        search.between_attempts(False, is_excluded=True)
        assert not turns
        search.between_attempts(True, is_excluded=True)
    assert turns == PASS


@pytest.mark.slow
def test_a_hard_proof_with_derived_lemmas_needs_no_first_pass(monkeypatch):
    begun = []
    monkeypatch.setattr(first_pass.FirstPass, "_begin", lambda search: begun.append(search))
    path = ROOT / "tests/inference/derived/one_height.accord"
    assert accordant.verify(path, jobs=1, cache=False).status == "proved"
    assert not begun
