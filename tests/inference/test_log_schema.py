"""Logs in maps: their shape, the derived histories, and the means by which lemmas are proved."""

from functools import cache

import pytest
from accordant.deadline import Deadline
from accordant.diagnostics import Source
from accordant.finite.reference.evaluator import evaluate
from accordant.finite.steps.successors import machine
from accordant.frontend import compile_source
from accordant.inference.advisor import needs
from accordant.inference.logs.evidence import DefiningEvidence
from accordant.inference.logs.histories import Histories
from accordant.inference.logs.schema import Schema
from accordant.inference.logs.shape import find_log
from accordant.inference.printing.declare import declarations
from accordant.inference.sampling import sizes
from accordant.inference.sampling.table import library
from accordant.inference.search.cti_solver import StepSolver
from accordant.inference.search.sparse import SparseTransition, wide_messages
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.pipeline.proof.lemmas.declarations import extended
from accordant.verdict import Obligation

from benchmarks.infer import bare
from tests.compiling import ROOT
from tests.deciding import decide_claims

pytestmark = pytest.mark.skipif(library() is None, reason="this search takes a C compiler")


@cache
def spec(name):
    folder = "specs/tutorial" if name == "textbook_raft" else "tests/inference/logs"
    return bare(ROOT / folder / f"{name}.accord")


@pytest.mark.slow
def test_the_log_is_read_off_the_handlers():
    log = find_log(spec("textbook_raft").model)
    names = [symbol.name for symbol in (log.entries, log.epoch, log.end, log.commit)]
    assert names == [
        f"Server.{x}" for x in ("log.term", "current_term", "last_index", "commit_index")
    ]
    assert [content.name for content in log.contents] == ["log_command"]
    assert not log.exclusive
    assert find_log(spec("plain_raft").model).commit is None


@pytest.mark.slow
@pytest.mark.parametrize("path", ["specs/paxos.accord", "tests/inference/logs/read_index.accord"])
def test_other_specs_have_no_log(path):
    assert find_log(bare(ROOT / path).model) is None


@pytest.mark.ci
@pytest.mark.slow(only=["fetch"])
@pytest.mark.parametrize("name", ["fetch", "step_down"])
def test_the_declarations_compile_to_the_histories_that_the_search_used(name):
    one = spec(name)
    histories = Histories(one.model, find_log(one.model))
    model = extended(one, [*histories.declarations(histories.bodies)]).model
    assert {*histories.bodies} <= {*model.symbols}


@pytest.mark.slow
def test_a_history_avoids_the_names_of_the_spec():
    text = spec("plain_raft").source.text.replace("matched", "held")
    model = compile_source(Source("raft.accord", text)).model
    assert Histories(model, find_log(model)).held.name == "held_2"


@pytest.mark.slow
def test_samples_decide_what_a_message_means():
    model = spec("plain_raft").model
    log = find_log(model)
    histories = Histories(model, log)
    evidence = DefiningEvidence(histories.monotone, histories.model, (), 0, states=4_000)
    evidence.gather([sizes.first(model)])
    schema = Schema(evidence, log, histories, Deadline(3600))
    schema.restart()
    texts = {" ".join(declarations(histories.model, [x])[0].text.split()): x for x in schema.lemmas}

    def offered(formula):
        return [lemma for text, lemma in texts.items() if text.endswith(f": {formula}")]

    assert offered("sent Append(t, i, u, _, _) implies leader_had(t, i, u)")
    assert not offered("sent Append(t, i, _, u, _) implies leader_had(t, i, u)")
    (ack,) = offered(
        "sent Ack(t, i) from s and leader_had(t, j, t) and j <= i implies held(s, t, j)"
    )
    schema.avoid(ack)
    assert ack not in schema.lemmas


@pytest.mark.ci
def test_a_counterexample_with_slots_for_messages_is_a_step_of_the_spec():
    model = spec("plain_raft").model
    assert [symbol.declared for symbol in wide_messages(model)] == ["Append"]
    text = "invariant short: forall s: Server: s is Follower implies s.last = zero\n"
    model = compile_source(Source("raft.accord", spec("plain_raft").source.text + text)).model
    claim = model.properties[-1]
    (append,) = (action for action in model.actions if action.handler == "on_append")
    steps = StepSolver(model, sizes.first(model), Deadline(3600), SparseTransition)

    assert steps.needed(claim, [], by=append) is None
    found = steps.breaking(claim, others=False)
    assert evaluate(claim.formula, found.state, {})
    assert evaluate(append.guard, found.state, found.step.arguments)
    after = machine(model).apply(append, found.state, found.step.arguments)
    assert not evaluate(claim.formula, after, {})
    assert any(symbol.declared == "Append" for symbol, _ in found.core)


COUNTER = """protocol Rounds
counter Round
message Tell(round: Round)
role Node:
    round: Round
    heard: Round
    timer tick
    on timeout tick:
        round := round.next
        send Tell(round) to self
    on Tell(r) from n when n = self: heard := r
history was_in(n: Node, r: Round): n.round = r
invariant told: forall n: Node, r: Round: sent Tell(r) from n implies was_in(n, r)
invariant heard_before: forall n: Node: was_in(n, n.heard)
invariant grows: forall n: Node, r: Round: was_in(n, r) implies r <= n.round
safety not_ahead: forall n: Node: n.heard <= n.round
""".replace("role Node:", "role Node never crashes:")


def test_the_advisor_names_a_minimal_set_of_hypotheses():
    model = compile_source(Source("rounds.accord", COUNTER)).model
    (tell,) = (action for action in model.actions if action.handler == "on_tell")
    goal = Obligation("preserved", "heard_before", tell)
    assert needs(model, [goal], 3600.0) == {goal: {"heard_before", "told"}}


def statuses(text):
    model = compile_source(Source("rounds.accord", text)).model
    report = decide_claims(model, VerifyOptions(instances=False, advisor=needs))
    return {result.property.name: result for result in report.properties}


@pytest.mark.ci
def test_safety_is_a_corollary_of_the_invariants():
    result = statuses(COUNTER)["not_ahead"]
    assert result.status == "proved"
    assert {"heard_before", "grows"} <= {*result.depends_on}


@pytest.mark.slow
def test_a_corollary_of_a_false_invariant_is_not_proved():
    results = statuses(COUNTER.replace("heard := r", "heard := r.next"))
    assert results["heard_before"].status == results["not_ahead"].status == "refuted"


@pytest.mark.slow
def test_two_properties_do_not_follow_from_each_other():
    twice = "safety never: forall n: Node: n.heard = zero\n"
    twice += "invariant also_never: forall n: Node: n.heard <= zero\n"
    results = statuses(COUNTER + twice)
    assert "proved" not in (results["never"].status, results["also_never"].status)
