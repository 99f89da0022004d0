"""Inference does not depend on how a spec is spelled: it searches in a simplified model."""

import pytest
from accordant.diagnostics import Source
from accordant.finite.domains.integers import has_computed_values
from accordant.frontend import compile_source
from accordant.inference.logs.shape import find_log
from accordant.inference.simplify import simplifications
from accordant.model.slicing import Slice, weakened
from accordant.model.validate import validate
from accordant.pipeline.proof.lemmas.declarations import extended
from accordant.prove.encoding.sizes_as_quorums import with_quorum_tests
from accordant.prove.hypotheses.used_assumptions import work_of
from accordant.prove.obligations.generation import has_sums

from tests.compiling import ROOT
from tests.deciding import decide_claims
from tests.inference.patiently import CHECK, infer

ELECTION = """protocol Election
counter Term
quorum Majority of Node: 2 * size > total
message Ask(term: Term)
message Vote(term: Term)
role Node:
    durable term: Term
    votes: set Node
    leads: bool
    timer campaign
    on timeout campaign:
        term := term.next
        votes := {self}
        leads := false
        send Ask(term) to Node - self
    on Ask(t) when t > term:
        term := t
        votes := {}
        leads := false
        reply Vote(t)
    on Vote(t) from voter when t = term and self in votes:
        votes += voter
        if votes includes Majority:
            leads := true
safety one_leader: forall a, b: Node: a.leads and b.leads and a.term = b.term implies a = b
"""

INTEGERS = (("counter Term\n", ""), (": Term", ": int"), ("term.next", "term + 1"))

RAFT = (ROOT / "specs/tutorial/textbook_raft.accord").read_text()

DECLARED = ("quorum Majority of Node: 2 * size > total\n", "")

COUNTED_ELECTION = ELECTION.replace(*DECLARED).replace(
    "votes includes Majority", "size(votes) >= total Node // 2 + 1"
)
"""The spec with which `benchmarks.ablation` shows that the simplifications are needed."""


def rewritten(text, *changes):
    for old, new in changes:
        assert old in text
        text = text.replace(old, new)
    return compile_source(Source("rewritten.accord", text))


def counted(test):
    return DECLARED, ("votes includes Majority", test)


def is_proved(one):
    found = infer(one.model)
    return (
        found.complete
        and decide_claims(extended(one, found.invariants).model, CHECK).status == "proved"
    )


ELECTIONS = {
    "statistic": (
        ("    leads: bool\n", "    leads: bool\n    asked: int\n"),
        ("term := term.next\n", "term := term.next\n        asked += 2\n"),
        ("Ask(term: Term)", "Ask(term: Term, asked: int)"),
        ("Ask(term)", "Ask(term, asked)"),
        ("Ask(t)", "Ask(t, _)"),
    ),
    "counter_statistic": (
        ("counter Term", "counter Steps\ncounter Term"),
        ("    leads: bool\n", "    leads: bool\n    steps: Steps\n"),
        ("votes += voter\n", "votes += voter\n        steps += 1\n"),
    ),
    "term_statistic": (
        ("    leads: bool\n", "    leads: bool\n    wins: Term\n"),
        ("leads := true\n", "leads := true\n            wins := wins.next\n"),
    ),
    "fifo": (("counter Term", "network fifo\ncounter Term"),),
    "clocks": (("counter Term", "clocks drift 1 percent\ncounter Term"),),
    "counted": counted("size(votes) >= total Node // 2 + 1"),
}


@pytest.mark.ci
@pytest.mark.parametrize("name", ELECTIONS)
def test_a_rewritten_election_has_the_symbols_of_the_plain_one(name):
    simple = next(simplifications(rewritten(ELECTION, *ELECTIONS[name]).model))
    plain = rewritten(ELECTION).model
    assert simple.is_promising
    assert not validate(simple.model)
    assert not has_computed_values(simple.model)
    assert {s for s in simple.model.symbols if s.mutable} == {s for s in plain.symbols if s.mutable}


@pytest.mark.slow
@pytest.mark.parametrize("name", ["statistic", "counted", "integers"])
def test_the_lemmas_are_proved_on_the_rewritten_spec(name, monkeypatch):
    monkeypatch.setattr("accordant.inference.schedule.Mined.is_wanted", False)
    monkeypatch.setattr("accordant.inference.schedule.Backward.is_wanted", False)
    assert is_proved(rewritten(ELECTION, *ELECTIONS.get(name, INTEGERS)))


@pytest.mark.ci
def test_an_integer_that_goes_below_zero_is_no_counter():
    def counters(step):
        model = rewritten(ELECTION, *INTEGERS, ("term + 1", step)).model
        return any(simple.counters for simple in simplifications(model))

    assert counters("term + 1")
    assert not counters("term - 1")


MODES = (
    ("leads: bool", "mode: int = -1"),
    ("leads := false\n        send", "mode := 3\n        send"),
    ("leads := false", "mode := -1"),
    ("leads := true", "mode := 7"),
    ("self in votes", "mode >= 0"),
    ("a.leads and b.leads", "a.mode > 3 and b.mode = a.mode"),
)

SENT_MODES = (
    ("Vote(term: Term)", "Vote(term: Term, mode: int)"),
    ("reply Vote(t)", "reply Vote(t, mode)\n        reply Vote(term.next, 3)"),
    ("Vote(t) from voter when", "Vote(t, theirs) from voter when theirs < mode and"),
    ("mode >= 0", "mode = 3"),
)


@pytest.mark.ci
def test_an_integer_that_holds_only_literals_is_an_enum():
    simple = next(simplifications(rewritten(ELECTION, *MODES).model))
    assert [sorted(members.values()) for members in simple.counters.enums.values()] == [[-1, 3, 7]]
    assert not validate(simple.model)
    assert simple.is_promising
    assert not simple.waits


@pytest.mark.slow
@pytest.mark.parametrize("more", [(), SENT_MODES], ids=["stored", "sent"])
def test_lemmas_about_an_enum_are_proved_of_the_integer(more, monkeypatch):
    monkeypatch.setattr("accordant.inference.schedule.Mined.is_wanted", False)
    monkeypatch.setattr("accordant.inference.schedule.Backward.is_wanted", False)
    assert is_proved(rewritten(ELECTION, *MODES, *more))


def test_a_sort_that_is_only_counted_stays():
    claim = "enum Color: Red, Blue\nsafety two: sum(1 for c: Color) = 2\n"
    assert not validate(Slice(rewritten(ELECTION + claim).model).model)


def test_links_stay_if_a_claim_speaks_of_them():
    claim = "invariant once: forall n: Node: not pending Ask(_) from n to n\n"
    model = rewritten(ELECTION + claim, *ELECTIONS["fifo"]).model
    assert weakened(model) is model
    assert Slice(model).model.positions is not None


@pytest.mark.ci
@pytest.mark.parametrize(
    ("test", "is_read"),
    [
        ("size(votes) > size(Node) // 2", True),
        ("not size(votes) + 0 <= total Node // 2", True),
        ("2 * size(votes) >= total Node", False),
        ("3 * size(votes) > 2 * total Node", False),
        ("size(votes) = total Node // 2 + 1", True),
        ("size(votes) = total Node // 2", False),
    ],
)
def test_only_a_comparison_that_agrees_with_a_quorum_is_read_as_one(test, is_read):
    model = rewritten(ELECTION, ("votes includes Majority", test)).model
    assert (with_quorum_tests(model) is not model) == is_read


@pytest.mark.ci
@pytest.mark.parametrize("threshold", ["size = 1", "size >= 2"])
def test_a_quorum_that_is_not_monotone_or_may_not_exist_is_not_used(threshold):
    test = ("votes includes Majority", threshold.replace("size", "size(votes)"))
    model = rewritten(ELECTION, ("2 * size > total", threshold), test).model
    assert with_quorum_tests(model) is model


@pytest.mark.slow
def test_half_of_the_votes_do_not_elect_one_leader():
    fact = "fact meet: forall p, q: Majority: exists n: Node: n in p and n in q\n"
    claim = "safety meets: forall a, b: Node: {0} and {1} implies (exists n: Node: {2})\n"

    def status(relation):
        sizes = (f"2 * size({node}.votes) {relation} total Node" for node in "ab")
        text = ELECTION.partition("safety")[0] + fact
        text += claim.format(*sizes, "n in a.votes and n in b.votes")
        return decide_claims(rewritten(text).model, CHECK).properties[0].status

    assert status(">") == "proved"
    assert status(">=") != "proved"


ORDERED = """protocol F
network fifo
request Go()
message A()
message B()
role Sender single never crashes:
    gone: bool
    on request Go when not gone:
        gone := true
        broadcast A() to Receiver
        broadcast B() to Receiver
role Receiver never crashes:
    a: bool
    b: bool
    on A(): a := true
    on B(): b := true
safety caused: forall r: Receiver: r.b implies Sender.gone
invariant ordered_: forall r: Receiver: r.b implies r.a
"""


@pytest.mark.slow
def test_an_invariant_that_needs_the_links_is_not_given_up():
    assert is_proved(rewritten(ORDERED))


THRESHOLDS = """protocol Two
parameter f: 3 * f < total Node
quorum Some of Node: size >= f + 1
quorum Most of Node: size >= 2 * f + 1
message Echo()
role Node:
    echoes: set Node
    ready: bool
    done: bool
    timer go
    on timeout go: broadcast Echo() to Node
    on Echo() from n:
        echoes += n
        if size(echoes) >= f + 1:
            ready := true
        if size(echoes) >= 2 * f + 1:
            done := true
safety done_is_ready: forall n: Node: n.done implies n.ready
invariant backed: forall n: Node: n.ready implies exists m: Node: m in n.echoes
invariant real: forall q: Some, n, m: Node: m in q and m in n.echoes implies sent Echo() from m
"""


@pytest.mark.ci
def test_a_proof_that_compares_two_thresholds_keeps_its_arithmetic():
    assert decide_claims(rewritten(THRESHOLDS).model, CHECK).status == "proved"


@pytest.mark.slow
def test_lemmas_that_need_only_facts_about_counted_quorums_carry_back():
    text = (ROOT / "tests/inference/witnesses/hybrid_broadcast.accord").read_text()
    faults = "arbitrary + symmetric"
    enough = f"+ {faults} + omitting + crashing >="
    counted = rewritten(
        text,
        (f"quorum Relay of Node: size > {faults}\n", ""),
        (f"quorum Enough of Node: size {enough} total\n", ""),
        ("echoes includes Relay", f"size(echoes) > {faults}"),
        ("echoes includes Enough", f"size(echoes) {enough} size(Node)"),
    )
    assert is_proved(counted)


RAFTS = {
    "statistic": (
        ("    votes: set Server\n", "    votes: set Server\n    elections: int\n"),
        ("votes := {self}\n", "votes := {self}\n        elections += 1\n"),
    ),
    "fifo": (("counter Term", "network fifo\ncounter Term"),),
    "integers": (
        ("counter Term\ncounter Index\n", ""),
        *((": Term", ": int"), (": Index", ": int"), (" Index", " int")),
        *((".next", " + 1"), (".previous", " - 1"), ("> zero", "> 0")),
    ),
    "counted": (
        ("quorum Majority of Server: 2 * size > total\n", ""),
        *(
            (f"{s} includes Majority", f"2 * size({s}) > size(Server)")
            for s in ("votes", "holders")
        ),
    ),
}


@pytest.mark.ci
@pytest.mark.slow(but=["integers"])
@pytest.mark.parametrize("name", RAFTS)
def test_the_log_of_a_rewritten_raft_is_found(name):
    simple = next(simplifications(rewritten(RAFT, *RAFTS[name]).model))
    log = find_log(simple.model)
    assert simple.is_promising
    assert not has_computed_values(simple.model)
    assert (log.epoch.name, log.end.name) == ("Server.current_term", "Server.last_index")


@pytest.mark.slow
def test_a_raft_with_all_rewrites_is_proved():
    order = "statistic", "fifo", "counted", "integers"
    assert is_proved(rewritten(RAFT, *(change for name in order for change in RAFTS[name])))


@pytest.mark.slow
def test_a_search_that_is_lost_gives_the_bounded_one_a_turn():
    assert is_proved(rewritten((ROOT / "tests/inference/etcd_election.accord").read_text()))


REGISTER = """protocol Register
request Write(value: int)
message Copy(value: int)
role Writer single:
    durable value: int = -1
    on request Write(new) when value = -1 and new != 0:
        value := new
        broadcast Copy(new) to Reader
role Reader:
    durable value: int
    on Copy(new) when new != -1: value := new
safety copied: forall r: Reader: r.value != 0 implies r.value = Writer.value
"""


@pytest.mark.ci
def test_integers_that_are_only_tested_for_equality_are_opaque():
    simple = next(simplifications(rewritten(REGISTER).model))
    assert [sorted(literals) for literals in simple.counters.opaques.values()] == [[-1, 0]]
    assert not validate(simple.model)
    ordered = rewritten(REGISTER, ("new != 0", "new > 0")).model
    assert not any(one.counters and one.counters.opaques for one in simplifications(ordered))


@pytest.mark.ci
def test_lemmas_about_an_opaque_integer_name_its_literals(monkeypatch):
    monkeypatch.setattr("accordant.inference.schedule.Mined.is_wanted", False)
    monkeypatch.setattr("accordant.inference.schedule.Backward.is_wanted", False)
    assert is_proved(rewritten(REGISTER))


@pytest.mark.slow
def test_a_size_that_equals_a_majority_implies_a_quorum(monkeypatch):
    monkeypatch.setattr("accordant.inference.schedule.Mined.is_wanted", False)
    monkeypatch.setattr("accordant.inference.schedule.Backward.is_wanted", False)
    assert is_proved(rewritten(ELECTION, *counted("size(votes) = total Node // 2 + 1")))


@pytest.mark.ci
@pytest.mark.parametrize(
    ("claim", "holds"),
    [
        ("n.leads implies n.votes includes Majority", True),
        ("n.votes includes Majority and n.counted implies n.leads", False),
    ],
)
def test_a_size_that_equals_a_majority_is_not_any_quorum(claim, holds):
    tally = "counted := true\n        leads := size(votes) = total Node // 2 + 1"
    model = rewritten(
        ELECTION,
        ("    leads: bool\n", "    leads: bool\n    counted: bool\n"),
        ("leads := false\n", "leads := false\n        counted := false\n"),
        ("if votes includes Majority:\n            leads := true", tally),
        (ELECTION.splitlines()[-1], f"safety claim: forall n: Node: {claim}"),
    ).model
    assert with_quorum_tests(model) is not model
    assert (decide_claims(model, CHECK).status == "proved") == holds


@pytest.mark.ci
def test_the_prover_reads_sizes_as_quorums_in_a_spec_with_lists():
    one = rewritten(
        ELECTION,
        ("votes includes Majority", "2 * size(votes) > size(Node)"),
        ("    leads: bool\n", "    leads: bool\n    won: list Term\n"),
        ("leads := true\n", "leads := true\n            won += term\n"),
        (
            "safety",
            "safety elected: forall n: Node: n.leads implies n.votes includes Majority\nsafety",
        ),
    )
    questions = [task.question for task in work_of(one.model, (), counted=True).tasks]
    values = [update.value for question in questions if question for update in question.updates]
    assert values
    assert not any(map(has_sums, values))
