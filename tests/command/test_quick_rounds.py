"""A quick round has one budget, and the next one repeats nothing that has failed."""

from collections import Counter

import accordant
import pytest
from accordant.inference.derived.candidate import Candidate, Kind
from accordant.inference.derived.flow import Flow
from accordant.model.term import Apply, AtMost, Number
from accordant.pipeline.proof.stages import selection
from accordant.prove.counterexample import Context, CounterexampleFinder
from accordant.prove.effort import quick_round
from accordant.prove.lemmas.on_demand import OnDemand
from accordant.prove.solvers.engines import Engines, Outcome
from accordant.prove.solvers.light import Light, Result
from accordant.verdict import Obligation

from benchmarks.without import without
from tests.compiling import model_of

pytestmark = pytest.mark.ci

DRIFT = """protocol Drift
request Go
request Hop
role Node single never crashes:
    a: int
    b: int
    on request Go:
        a += 1
        b += 2
    on request Hop:
        a += 2
        b += 4
safety in_step: Node.a = 2 implies Node.b = 4
safety grows: Node.a >= 0
"""

WITH_A_LEMMA = """request Put(n: int)
message Note(n: int)
role Peer:
    last: int
    on request Put(n) when n > 0:
        send Note(n) to self
    on Note(n):
        last := n
"""

BOTH = "in_step: (Node.a = 2 implies Node.b = 4) and forall o: Other: o.last >= 0"


@pytest.fixture
def verify(tmp_path, monkeypatch):
    """Verifies versions of one file, which counts as a large spec."""
    monkeypatch.setattr(quick_round, "_SMALL", 0.0)

    def run(text, **options):
        spec = tmp_path / "drift.accord"
        spec.write_text(text)
        options = {"quick": True, "search": 0.2, **options}
        return accordant.verify(spec, jobs=1, cache=tmp_path / "cache", **options)

    return run


def counting(monkeypatch, owner, name):
    calls = []
    original = getattr(owner, name)

    def counted(*arguments):
        calls.append(arguments)
        return original(*arguments)

    monkeypatch.setattr(owner, name, counted)
    return calls


def failing(result):
    return [one for one in result.data["obligations"] if one["status"] == "refuted"]


@pytest.mark.slow
def test_a_failing_step_is_reused_until_an_invariant_excludes_it(verify, monkeypatch):
    searches = counting(monkeypatch, CounterexampleFinder, "find")
    assert len(failing(verify(DRIFT))) == 1
    searches.clear()
    assert len(failing(verify(DRIFT + "invariant loose: Node.a > -5\n"))) == 1
    assert not searches
    assert len(failing(verify(DRIFT + "invariant even: Node.b % 2 = 0\n"))) == 1
    assert searches
    assert verify(DRIFT + "invariant twice: Node.b = 2 * Node.a\n").ok


@pytest.mark.slow
def test_a_false_invariant_is_refuted_in_code_that_was_searched_before(verify):
    assert verify(DRIFT + WITH_A_LEMMA).status == "not inductive"
    assert verify(DRIFT + WITH_A_LEMMA + "invariant low: Node.b < 6\n").status == "refuted"


@pytest.mark.slow
def test_the_code_is_analysed_again_only_if_it_has_changed(verify, monkeypatch):
    analyses = counting(monkeypatch, Flow, "_solve")
    text = DRIFT + WITH_A_LEMMA
    verify(text)
    analyses.clear()
    text += "invariant twice: Node.b = 2 * Node.a\nsafety s: forall p: Peer: p.last >= 0\n"
    assert verify(text).ok
    assert not analyses
    assert verify(text.replace("n > 0", "n > 1").replace("last >= 0", "last != 1")).ok
    assert analyses


def test_failed_attempts_are_not_repeated_and_do_not_bind_a_full_run(verify, monkeypatch):
    text = DRIFT + "invariant twice: Node.b = 2 * Node.a\n"
    attempts = Counter()

    def give_up(engines, task, hypotheses, attempt, seconds):
        attempts[task.digest, task.inductive, hypotheses, attempt] += 1
        accordant.deadline.spend(1.0)
        return Outcome("unknown")

    monkeypatch.setattr(Light, "prove", lambda *_: Result("unknown"))
    with monkeypatch.context() as patch, without("derived-lemmas"):
        patch.setattr(Engines, "run", give_up)
        first = verify(text)
        assert first.status == "unknown"
        assert "stopped_early" in {one["cause"] for one in first.data["failure"]["undecided"]}
        tasks = {key[0] for key in attempts}
        assert verify(text).status == "unknown"
        assert {key[0] for key in attempts} > tasks
        assert set(attempts.values()) == {1}
    assert verify(text, quick=False).ok


def test_a_shallow_search_for_a_step_leaves_out_only_unrelated_messages():
    model = model_of(
        DRIFT
        + """message Range(low: int, high: int)
role Peer:
    width: int
    on start: send Range(1, 2) to self
    on Range(low, high): width := high - low
invariant rising: forall low, high: int: sent Range(low, high) implies low < high
safety narrow: forall p: Peer: p.width < 2
"""
    )
    finder = CounterexampleFinder(Context(model, model.properties)).shallow()
    actions = {action.name: action for action in model.actions}
    (sent,) = (symbol for symbol in model.symbols if symbol.kind == "sent")
    unrelated = finder.find(Obligation("preserved", "in_step", actions["Node.on_request_go"]))
    assert not unrelated.before.relations[sent]
    related = finder.find(Obligation("preserved", "narrow", actions["Peer.on_range"]))
    assert related.before.relations[sent]


SUMS = """protocol Sums
opaque K
request Go(x: int)
request Add(k: K)
request Step
message Val(x: int)
role A never crashes:
    on request Go(x) when x > 0:
        broadcast Val(x) to B
role B never crashes:
    bal: map K to int
    z: int
    y: int
    p: int
    q: int
    on request Add(k):
        z += 5 - bal[k]
        bal[k] := 5
    on request Step:
        p += 2
        if p = 1001: q := 1
    on Val(x):
        y := x + z
safety other: forall b: B: b.q = 0
safety positive: forall b: B: b.y >= 0
"""

TOTAL = "total: forall b: B: b.z = sum(b.bal[k] for k: K)\n"


def test_a_repaired_claim_is_not_suspected_again(verify):
    assert "does not preserve positive" in verify(SUMS).text
    repaired = f"{SUMS}invariant {TOTAL}invariant each: forall b: B, k: K: b.bal[k] >= 0\n"
    text = verify(repaired).text
    assert "does not preserve other" in text
    assert "does not preserve positive" not in text


def guessing(monkeypatch, bounds):
    """Let the further candidates say that `a` is at most each of some bounds."""

    def guesses(flow, deadline, loops):
        (a,) = (symbol for symbol in flow.model.symbols if symbol.name == "Node.a")
        value = Apply(a, (Apply(flow.model.singles[a.arguments[0]], ()),))
        return [Candidate(Kind.CARRIED, "guess", AtMost(value, Number(n))) for n in bounds]

    monkeypatch.setattr(selection, "further", guesses)


def test_wrong_guesses_leave_the_failing_step_and_do_not_slow_the_next_round(verify, monkeypatch):
    guessing(monkeypatch, range(-12, 0))
    selections = counting(monkeypatch, OnDemand, "select")
    assert len(failing(verify(DRIFT + WITH_A_LEMMA))) == 1
    assert [call[0].has_ended for call in selections] == [False, True]
    monkeypatch.delattr(selection, "further")
    repaired = "invariant twice: Node.b = 2 * Node.a\nsafety s: forall p: Peer: p.last >= 0\n"
    assert verify(DRIFT + WITH_A_LEMMA + repaired).ok


@pytest.mark.slow
def test_a_further_candidate_that_is_true_in_the_failing_state_is_not_tried(verify, monkeypatch):
    guessing(monkeypatch, [-1, 50, 60])
    attempts = counting(monkeypatch, Light, "attempt")
    assert len(failing(verify(DRIFT + WITH_A_LEMMA))) == 1
    offered = {
        name
        for _, goal, usable, _ in attempts
        for name in usable
        if goal.obligation.name == "in_step"
    }
    assert {name for name in offered if "guess" in name} == {"derived_guess_1"}


@pytest.mark.slow
def test_only_the_lemmas_of_blocked_claims_are_postponed(verify, monkeypatch):
    stamps = WITH_A_LEMMA.replace("Put", "Set").replace("Note", "Stamp").replace("Peer", "Other")
    text = DRIFT + WITH_A_LEMMA + stamps + "safety apart: forall p: Peer: p.last >= 0\n"
    text = text.replace("in_step: Node.a = 2 implies Node.b = 4", BOTH)
    attempts = counting(monkeypatch, Light, "attempt")
    result = verify(text)
    claims = {claim["name"]: claim["status"] for claim in result.data["properties"]}
    assert (claims["apart"], claims["in_step"]) == ("proved", "unknown")
    tried = {goal.obligation.name for _, goal, _, _ in attempts}
    assert {name.split("_")[2] for name in tried if name.startswith("derived_")} == {"note"}
    assert {one["claim"] for one in result.data["failure"].get("undecided", ())} <= {"in_step"}
    assert verify(text + "invariant twice: Node.b = 2 * Node.a\n").ok


@pytest.mark.slow
def test_an_edited_assumption_is_searched_again(verify):
    hop = "on request Hop(n) when a = 0:\n        assume n = 0\n        b += n\n"
    text = DRIFT.replace("on request Hop:\n        a += 2\n        b += 4\n", hop)
    text = text.replace("request Hop\n", "request Hop(n: int)\n") + WITH_A_LEMMA
    assert verify(text, search=None).status == "not inductive"
    assert verify(text.replace("assume n = 0", "assume n >= 0"), search=None).status == "refuted"
