"""The search for a bug runs first and alone, and a violation ends the run."""

import os
import time
from contextlib import closing, nullcontext
from math import inf
from xml.etree import ElementTree

import accordant
import psutil
import pytest
from accordant.deadline import OutOfTime, limited, spend
from accordant.heuristics import ReplayError
from accordant.modelcheck.bugs import background
from accordant.modelcheck.bugs.background import BugSearch, Question
from accordant.modelcheck.bugs.bug_search import EARLY_STEPS, ViolationSearch
from accordant.modelcheck.bugs.search import NoveltySearch
from accordant.modelcheck.executions.trace_transfer import by_name
from accordant.options.stages import Stage
from accordant.pipeline.proof.lemmas.claims import decide_claims
from accordant.pipeline.proof.obligations import induction
from accordant.pipeline.proof.obligations.scheduler import Engine, run
from accordant.pipeline.proof.stages import searches
from accordant.pipeline.proof.stages.of_spec import final_report, first_state
from accordant.pipeline.proof.stages.state import with_answers
from accordant.prove.options import VerifyOptions

from benchmarks.without import without
from tests.command.running import ROOT
from tests.compiling import compile_spec, compile_text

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
OTHERS = """invariant told: sent Go implies exists m: Node: m.begun
eventually spreads: forall n: Node: n.begun leads to n.heard
scenario begins:
    with n: Node
    n: request Begin
    expect n.begun
"""


def verify(tmp_path, text, **options):
    (path := tmp_path / "spec.accord").write_text(text)
    return accordant.verify(path, **{"jobs": 1, "cache": False, **options})


def forbidden(*_, **__):
    pytest.fail("it was not to be called")


@pytest.mark.parametrize("options", [{}, {"infer": False}, {"only": "caused"}, {"quick": True}])
def test_a_violation_ends_the_run_before_any_proof(tmp_path, monkeypatch, options):
    monkeypatch.setattr(induction.Induction, "__init__", forbidden)
    monkeypatch.setattr("accordant.modelcheck.scenarios.check.decide", forbidden)
    result = verify(tmp_path, WRONG + OTHERS, **options)
    assert (result.status, result.claim("caused").status) == ("refuted", "refuted")


def test_the_other_claims_are_reported_as_not_checked(tmp_path):
    result = verify(tmp_path, WRONG + OTHERS)
    claims = (*result.data["properties"], *result.data["eventualities"], *result.data["scenarios"])
    assert {one["name"]: (one["status"], one.get("cause")) for one in claims} == {
        "caused": ("refuted", None),
        **dict.fromkeys(("told", "spreads", "begins"), ("unknown", "not_checked")),
    }
    assert result.text.count("not checked\n") == 3
    assert "`--only told`" in result.text
    cases = ElementTree.fromstring(result.junit()).iter("testcase")
    outcomes = {case.get("name"): [one.tag for one in case][:1] for case in cases}
    assert [outcomes[name] for name in ("told", "spreads", "begins")] == [["skipped"]] * 3


def test_a_false_invariant_is_followed_by_a_look_at_the_safety_claims(tmp_path):
    result = verify(tmp_path, WRONG + "invariant idle: forall n: Node: not n.begun\n")
    assert (result.claim("idle").status, result.claim("caused").status) == ("refuted", "refuted")


def test_claims_with_stored_proofs_are_not_searched(tmp_path, monkeypatch):
    assert verify(tmp_path, RIGHT, cache=tmp_path / "cache").status == "proved"
    with monkeypatch.context() as patch:
        patch.setattr(BugSearch, "__init__", forbidden)
        assert verify(tmp_path, f"# edited\n{RIGHT}", cache=tmp_path / "cache").status == "proved"
    assert verify(tmp_path, WRONG, cache=tmp_path / "cache").status == "refuted"


@pytest.mark.regression
def test_a_wrong_record_of_proofs_only_delays_the_search(tmp_path, monkeypatch):
    monkeypatch.setattr(searches, "proved_claims", lambda *_: frozenset({"caused"}))
    assert verify(tmp_path, WRONG).status == "refuted"


@pytest.mark.regression
def test_a_claim_that_is_both_proved_and_violated_gets_no_verdict():
    state = first_state(compile_text(WRONG), VerifyOptions())
    run([Engine(Stage.SEARCH, searches.first)], state)
    state.proved.add("caused")
    with pytest.raises(ReplayError, match="violates caused, which is proved"):
        final_report(state)


@pytest.mark.regression
@pytest.mark.parametrize("jobs", [1, 2])
def test_a_selected_claim_brings_its_false_invariant_into_the_search(tmp_path, jobs):
    text = RIGHT + "invariant silent: not sent Go\n"
    with without("derived-lemmas"):
        result = verify(tmp_path, text, only="caused", quick=True, jobs=jobs)
    assert result.claim("silent").status == "refuted"
    assert "--only caused" not in result.text


@pytest.mark.regression
def test_a_violation_outlasts_a_time_limit_in_its_shortening(tmp_path, monkeypatch):
    def late(*_):
        raise OutOfTime

    monkeypatch.setattr(NoveltySearch, "shown", late)
    assert verify(tmp_path, WRONG).claim("caused").status == "refuted"


MISPLACED = """protocol Misplaced
request Write
request Read
output Written
output Found(value: bool)
object Register:
    value: bool
    on request Write:
        value := true
        output Written
    on request Read: output Found(value)
linearizable atomic: Register
role Node single never crashes:
    value: bool
    on request Write:
        value := true
        linearize self
        output Written
    on request Read: output Found(value)
possible stuck: not Node.value
"""


@pytest.mark.ci
@pytest.mark.regression
def test_a_misplaced_mark_leaves_no_selected_claim_unchecked(tmp_path):
    result = verify(tmp_path, MISPLACED, only=["atomic", "stuck"], search=0.3)
    assert (result.claim("atomic").status, result.claim("stuck").status) == ("holds", "refuted")


@pytest.mark.ci
def test_one_job_and_several_show_the_same_counterexample(tmp_path):
    alone, *others = (verify(tmp_path, WRONG + OTHERS, jobs=jobs) for jobs in (1, 2, 4))
    assert alone.status == "refuted"
    assert [one.data["properties"] for one in others] == [alone.data["properties"]] * 2


@pytest.mark.ci
def test_a_violation_from_another_process_ends_an_engine_at_once():
    def start(state):
        state.search = BugSearch(Question(state.one.model, ("caused",)), jobs=2)

    def busy(state):
        while True:
            spend(0.0)

    state = first_state(compile_text(WRONG), VerifyOptions(jobs=2))
    limited(600, lambda: run([Engine(Stage.SEARCH, start), Engine(Stage.WRITTEN, busy)], state))
    assert final_report(state).status == "refuted"


@pytest.mark.ci
def test_its_processes_yield_to_the_proof_after_the_early_steps_and_end_with_it():
    before = {*psutil.Process().children()}
    question = Question(compile_spec("specs/paxos.accord").model, ("agreement",))
    with closing(BugSearch(question, jobs=4)) as search:
        (first,) = {*psutil.Process().children()} - before
        search.take_steps(EARLY_STEPS, question.names)
        while first.nice() == os.nice(0) or len(search._processes) < 2:
            time.sleep(0.01)
        assert search.bound.steps > 0
    assert {*psutil.Process().children()} <= before
    assert not search.has_found


def test_with_one_job_it_has_its_turns_in_the_pauses_of_long_work():
    def endless():
        while True:
            spend(0.5)

    with closing(BugSearch(Question(compile_text(WRONG).model, ("caused",)))) as search:
        assert search.beside(lambda: "a quick proof", inf) == "a quick proof"
        assert search.beside(endless, inf) is None
        assert [one.name for one in search.executions] == ["caused"]


def test_a_violation_from_a_worker_counts(monkeypatch):
    model = compile_text(WRONG).model
    found = ViolationSearch(model).find_violation("caused")

    def searching(*arguments):
        arguments[-1]([by_name(found)])
        return nullcontext()

    monkeypatch.setattr(background, "searching", searching)
    with closing(BugSearch(Question(model, ("caused",), inf), pool=object())) as search:
        search.ask_workers()
        assert search.has_found
        assert [one.name for one in search.executions] == ["caused"]


def test_a_violation_counts_in_a_model_to_which_a_lemma_has_added_a_history():
    found = ViolationSearch(compile_text(WRONG).model).find_violation("caused")
    lemma = "invariant asked: forall n: Node: n.begun implies requested Begin at n\n"
    report = decide_claims(compile_text(WRONG + lemma).model, VerifyOptions(search=False))
    assert report.model.symbols != compile_text(WRONG).model.symbols
    assert with_answers(report, {"caused": found}).status == "refuted"


SEATS = """protocol Seats
opaque Guest
opaque Show
request Book(show: Show, guest: Guest)
role Office single never crashes:
    booked: map Show to set Guest
    on request Book(show, guest) when size(booked[show]) <= {limit}: booked[show] += guest
safety fits: forall s: Show: size(Office.booked[s]) <= {limit}
"""


@pytest.mark.ci
@pytest.mark.regression
@pytest.mark.parametrize("limit", ["4", "20", "2 * 16"])
def test_a_limit_on_identifiers_need_not_be_scaled_down(tmp_path, limit):
    assert verify(tmp_path, SEATS.format(limit=limit), infer=False).status == "refuted"


BATCHES = """protocol Batches
request Stage
request Flush
request Drop
role Writer single:
    staged: int
    lost: bool
    on request Stage: staged += 1
    on request Drop: staged := 0
    on request Flush:
        if staged > 100: lost := true
        staged := 0
safety whole: not Writer.lost
"""


@pytest.mark.ci
def test_a_batch_is_filled_although_every_other_step_empties_it(tmp_path):
    assert verify(tmp_path, BATCHES, quick=True).status == "refuted"


@pytest.mark.ci
@pytest.mark.regression
def test_a_limit_of_two_does_not_hide_a_bug_that_needs_four_identifiers():
    path = ROOT / "benchmarks/broken/kestra_bug.accord"
    assert accordant.verify(path, jobs=1, cache=False).status == "refuted"


@pytest.mark.ci
@pytest.mark.parametrize("seed", range(3))
def test_shortening_removes_useless_elections_and_voters(seed):
    path = ROOT / "benchmarks/broken/valkey_bug.accord"
    result = accordant.verify(path, jobs=1, cache=False, seed=seed)
    assert len(result.counterexample.steps) == 11


PINGS = """protocol Pings
request Go
message Ping(loud: bool)
role Node:
    bad: bool
    a: int
    b: int
    on request Go:
        a += 1
        b += 2
        broadcast Ping(true) to Node
    on Ping(loud):
        if not loud: bad := true
safety good: forall n: Node: not n.bad
"""


def test_a_further_invariant_leaves_a_proved_claim_proved(tmp_path):
    """The invariant would prove the claim too, and the solver prefers what is written."""
    invariant = "invariant more: not sent Ping(false) and forall n: Node: n.a = 3 implies n.b = 6\n"
    result = verify(tmp_path, PINGS + invariant, infer=False, search=0.1)
    assert (result.claim("good").status, result.claim("more").status) == ("proved", "unknown")
