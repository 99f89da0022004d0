"""A quick round asks the small instance before the prover, and ends at a failing step."""

from collections import Counter

import accordant
import pytest
from accordant.inference.derived.analysis.candidate import Candidate, Kind
from accordant.inference.derived.analysis.flow import Flow
from accordant.model.term import Apply, AtMost, Number
from accordant.pipeline.proof.stages import candidates
from accordant.prove.lemmas.in_instance import InInstance
from accordant.prove.light.attempt import Light
from accordant.prove.light.light_solver import LightSolver
from accordant.prove.solvers.engines import Engines, Outcome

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


@pytest.fixture
def verify(tmp_path):
    """Verifies versions of one file."""

    def run(text, **options):
        spec = tmp_path / "drift.accord"
        spec.write_text(text)
        options = {"quick": True, "search": 0.2, **options}
        return accordant.verify(spec, jobs=1, cache=tmp_path / "cache", **options)

    return run


def counting(monkeypatch, owner, name):
    calls = []
    original = getattr(owner, name)

    def counted(*arguments, **options):
        calls.append(arguments)
        return original(*arguments, **options)

    monkeypatch.setattr(owner, name, counted)
    return calls


def failing(result):
    return [one for one in result.data["obligations"] if one["status"] == "refuted"]


def statuses(result):
    return {one["name"]: one.get("cause") or one["status"] for one in result.data["properties"]}


def test_a_failing_step_ends_a_round_before_the_prover_has_any_work(verify, monkeypatch):
    queries = counting(monkeypatch, LightSolver, "check")
    attempts = counting(monkeypatch, Engines, "run")
    result = verify(DRIFT + "scenario hops:\n    Node: request Hop\n    expect Node.a = 2\n")
    assert (result.status, len(failing(result))) == ("not inductive", 1)
    assert statuses(result) == {"in_step": "unknown", "grows": "not_checked"}
    assert "not checked grows, hops" in result.text
    assert not queries
    assert not attempts
    assert verify(DRIFT + "invariant twice: Node.b = 2 * Node.a\n").ok


def test_a_full_run_proves_the_claims_that_do_not_depend_on_the_open_one(verify):
    text = DRIFT + WITH_A_LEMMA + "safety apart: forall p: Peer: p.last >= 0\n"
    result = verify(text, quick=False, infer=False)
    expected = {"in_step": "unknown", "grows": "proved", "apart": "proved"}
    assert expected.items() <= statuses(result).items()


def test_nothing_is_derived_for_a_written_proof(verify, monkeypatch):
    monkeypatch.delattr(Flow, "_solve")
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


@pytest.mark.regression
@pytest.mark.parametrize("more", ["", WITH_A_LEMMA + "safety s: forall p: Peer: p.last >= 0\n"])
def test_a_stuck_solver_gives_no_step_and_no_advice_to_write_an_invariant(
    verify, monkeypatch, more
):
    text = DRIFT + more + "invariant twice: Node.b = 2 * Node.a\n"
    attempts = Counter()

    def give_up(engines, task, hypotheses, attempt, seconds):
        attempts[task.digest, task.inductive, hypotheses, attempt] += 1
        return Outcome("unknown")

    with monkeypatch.context() as patch:
        patch.setattr(Light, "prove", lambda *_: None)
        patch.setattr(Light, "attempt", lambda *_: None)
        patch.setattr(Engines, "run", give_up)
        result = verify(text)
    assert (result.status, failing(result)) == ("unknown", [])
    advice = result.data["failure"]["advice"]
    assert "the solver is stuck" in advice
    assert "`invariant`" not in advice
    assert attempts
    assert verify(text).ok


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
    assert "does not preserve positive" in verify(SUMS, only=["positive"]).text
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

    monkeypatch.setattr(candidates, "further", guesses)


def test_wrong_guesses_leave_the_failing_step(verify, monkeypatch):
    guessing(monkeypatch, range(-12, 9))
    assert "does not preserve in_step" in verify(DRIFT + WITH_A_LEMMA).text


def test_a_candidate_that_no_core_uses_is_not_asked_about(verify, monkeypatch):
    guessing(monkeypatch, [-1, 50, 60])
    queries = counting(monkeypatch, InInstance, "_query")
    assert len(failing(verify(DRIFT + WITH_A_LEMMA))) == 1
    asked = {one.name for _, obligations in queries for one in obligations}
    assert {name for name in asked if "guess" in name} == {"derived_guess_1"}


@pytest.mark.slow
def test_an_edited_assumption_is_searched_again(verify):
    hop = "on request Hop(n) when a = 0:\n        assume n = 0\n        b += n\n"
    text = DRIFT.replace("on request Hop:\n        a += 2\n        b += 4\n", hop)
    text = text.replace("request Hop\n", "request Hop(n: int)\n") + WITH_A_LEMMA
    assert verify(text, search=None).status == "not inductive"
    assert verify(text.replace("assume n = 0", "assume n >= 0"), search=None).status == "refuted"
