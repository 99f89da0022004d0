"""The search for a bug keeps its share of the work, whatever the proof is doing."""

import math
from contextlib import nullcontext
from dataclasses import dataclass, replace

import accordant
import pytest
from accordant.deadline import meter, spend
from accordant.modelcheck.background import Beside, Question
from accordant.modelcheck.shallow import first_look
from accordant.modelcheck.trace_transfer import by_name
from accordant.options.stages import Stage
from accordant.pipeline.proof.claims import decide_claims
from accordant.pipeline.proof.stages import selection
from accordant.pipeline.proof.stages.of_spec import ENGINES, final_report, first_state
from accordant.pipeline.proof.stages.scheduler import Engine, ProofState, run
from accordant.pipeline.proof.stages.state import with_answers
from accordant.prove.effort import quick_round
from accordant.prove.observer import NOBODY, Observer
from accordant.prove.options import VerifyOptions

from tests.compiling import compile_text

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


@dataclass
class CountingSearch:
    """Finds a bug once it has had the work that is `needed`."""

    needed: float = math.inf
    work: float = 0.0
    is_wanted: bool = True

    @property
    def has_found(self):
        return self.work >= self.needed

    def catch_up(self, work):
        spend(work - self.work)
        self.work = work

    def wait(self, seconds, work):
        self.catch_up(self.work + work)

    def close(self):
        self.is_wanted = False


def state_with(search):
    return ProofState(options=VerifyOptions(), observer=NOBODY, search=search)


def working(units):
    def engine(state):
        for _ in range(4 * units):
            spend(0.25)

    return engine


@pytest.mark.parametrize("weight", [0.5, 1.0, 4.0])
def test_the_search_gets_the_share_that_the_weights_give_it(weight):
    search, before = CountingSearch(), meter().done
    table = [Engine(Stage.DERIVED, working(8), weight), Engine(Stage.INFERENCE, working(8))]
    run(table, state_with(search))
    assert search.work == pytest.approx(8 / weight + 8, abs=0.25)
    assert meter().done - before == 16  # so it counts against no limit of an engine
    assert not search.is_wanted


def test_an_engine_waits_for_its_start():
    search, seen = CountingSearch(), []
    engine = Engine(Stage.VERDICTS, lambda state: seen.append(search.work), start=lambda _: 3.0)
    run([engine], state_with(search))
    assert seen == [3.0]


def test_a_bug_ends_only_the_proof_whose_search_has_found_it():
    def outer(state):
        run([Engine(Stage.DERIVED, working(100))], state_with(None))
        pytest.fail("the inner proof has hidden the bug")

    search = CountingSearch(needed=2.0)
    run([Engine(Stage.INFERENCE, outer)], state_with(search))
    assert 2.0 <= search.work < 3.0


def test_a_bug_is_found_while_the_solver_is_busy():
    state = first_state(compile_text(WRONG), VerifyOptions(), infer_seconds=60)
    verdicts = next(engine for engine in ENGINES if engine.stage is Stage.VERDICTS)
    run([Engine(Stage.WRITTEN, working(10**9)), verdicts], state)
    assert state.report.status == "refuted"


def test_a_verdict_that_was_passed_on_is_not_given_again():
    """Without inference none is held back, and a short time limit can cut the first look short."""
    told = []

    def tell(result):
        told.append(result.property.name)
        spend(100)

    text = WRONG.replace("safety", "safety holds: forall n: Node: n.begun or not n.begun\nsafety")
    state = first_state(compile_text(text), VerifyOptions(vacuity=False), Observer(verdict=tell))
    engines = [one for one in ENGINES if one.stage in (Stage.VERDICTS, Stage.SEARCH)]
    run([replace(one, start=lambda _: 0.0) for one in engines], state)
    assert (final_report(state).status, told) == ("refuted", ["holds", "caused"])


@pytest.mark.parametrize("options", [{"infer": False}, {"only": "caused"}, {"quick": True}])
def test_a_run_without_inference_has_the_same_search(tmp_path, options):
    (path := tmp_path / "spec.accord").write_text(WRONG)
    assert accordant.verify(path, jobs=1, cache=False, **options).status == "refuted"


def test_a_violation_counts_in_a_model_to_which_a_lemma_has_added_a_history():
    found = first_look(compile_text(WRONG).model, ["caused"])
    lemma = "invariant asked: forall n: Node: n.begun implies requested Begin at n\n"
    report = decide_claims(compile_text(WRONG + lemma).model, VerifyOptions(search=False))
    assert report.model.symbols != compile_text(WRONG).model.symbols
    assert with_answers(report, found).status == "refuted"


def test_an_answer_that_comes_while_the_search_gets_a_new_question_ends_it():
    question = Question(compile_text(WRONG).model, ("caused",), math.inf)
    (answer,) = first_look(question.model, question.names).items()
    with Beside(question) as search:
        search.close()
        search._running.callback(search._keep, answer)  # as the reader of a process that is ended
        search.ask(replace(question, seed=1))
        assert search.has_found
        assert search.has_ended


def test_a_violation_from_a_worker_outlasts_a_turn_that_finds_none(monkeypatch):
    model = compile_text(WRONG).model
    (found,) = first_look(model, ["caused"]).values()
    keeps = []

    def searching(*arguments):
        keeps.append(arguments[-1])
        return nullcontext()

    def in_vain(question, search):
        keeps[0](by_name(found))
        yield "caused", search.not_reached("caused")

    monkeypatch.setattr("accordant.modelcheck.on_workers.searching", searching)
    monkeypatch.setattr("accordant.modelcheck.background.answers", in_vain)
    with Beside(Question(model, ("caused",), math.inf), pool=object()) as search:
        search.wait(60)
        assert [one.name for one in search.executions] == ["caused"]


@pytest.mark.parametrize(
    ("text", "status"), [(RIGHT, "proved"), (WRONG, "refuted")], ids=["right", "wrong"]
)
def test_one_job_and_two_give_the_same_verdicts(tmp_path, text, status):
    (path := tmp_path / "spec.accord").write_text(text)
    alone, beside = (accordant.verify(path, jobs=jobs, cache=False) for jobs in (1, 2))
    assert alone.status == beside.status == status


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


@pytest.mark.parametrize("is_hurried", [False, True])
@pytest.mark.parametrize(
    ("more", "status"),
    [("n.a = 3 implies n.b = 6", "unknown"), ("n.a < 2", "refuted")],
    ids=["not inductive", "false"],
)
def test_a_further_invariant_leaves_a_proved_claim_proved(
    tmp_path, monkeypatch, is_hurried, more, status
):
    """The invariant would prove the claim too, and the solver prefers what is written."""
    monkeypatch.setattr(quick_round, "_SMALL", 0.0 if is_hurried else 100.0)
    invariant = f"invariant more: not sent Ping(false) and forall n: Node: {more}\n"
    (path := tmp_path / "spec.accord").write_text(PINGS + invariant)
    result = accordant.verify(path, jobs=1, cache=False, quick=True, search=0.1)
    assert (result.claim("good").status, result.claim("more").status) == ("proved", status)


def test_a_scenario_is_decided_before_the_lemmas_use_up_the_time(tmp_path, monkeypatch):
    def select(*arguments, **options):
        monkeypatch.setattr("accordant.modelcheck.scenarios.check.decide", None)
        return usual(*arguments, **options)

    usual = selection.select
    monkeypatch.setattr(selection, "select", select)
    scenario = "scenario normal:\n    with n: Node\n    n: request Go\n    expect n.a = 1\n"
    (path := tmp_path / "spec.accord").write_text(PINGS + scenario)
    result = accordant.verify(path, jobs=1, cache=False)
    assert (result.status, result.claim("normal").status) == ("proved", "happens")
