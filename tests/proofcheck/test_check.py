"""The proof checker confirms what is true, and nothing else, whatever a certificate says."""

import os
import subprocess
import sys
import time
from contextlib import closing
from functools import reduce

import pytest
from accordant.certify.writing import certify
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.proofcheck import counting, subjects
from accordant.proofcheck.certificate import (
    FORMAT,
    VERSION,
    Certificate,
    Comparison,
    Evidence,
    Proof,
    Refused,
    Upgrade,
    Version,
    parse,
)
from accordant.proofcheck.check import Options
from accordant.proofcheck.cvc5_process import Cvc5
from accordant.proofcheck.obligations import Obligations
from accordant.proofcheck.solvers import Solver, installed
from accordant.proofcheck.whole import check_certificate
from accordant.prove.quorums.facts import prove_facts
from accordant.verdict import FactProved, FactRefuted
from msgspec.structs import replace

from tests.compiling import compile_text
from tests.deciding import decide_claims
from tests.upgrade.test_claims import MOVED, REGISTER, marked

Z3 = ("Z3", "any")
DEEP = reduce(lambda term, _: ["not", term], range(400), "true")
FLAGS = """
    protocol Flags
    request Go
    role N:
        durable a: bool
        durable b: bool
        on request Go:
            {}
    safety first: forall n: N: not n.a
    safety second: forall n: N: not n.b
    """
TRUE = {
    "lists": """
        protocol Logs
        opaque Item
        request Add(x: Item)
        request Copy
        role N:
            durable log: list Item
            durable copy: list Item
            on request Add(x): log := log + [x]
            on request Copy: copy := log
        safety behind: forall n: N: is_prefix(n.copy, n.log)
        """,
    "sums": """
        protocol Counts
        request Add
        ghost added: int
        role N:
            durable count: int
            on request Add:
                count += 1
                added += 1
        safety counted: sum(n.count for n: N) = added
        """,
    "count of rows": """
        protocol Board
        opaque Id
        opaque Lane
        opaque Text
        record Card(lane: Lane, order: int, title: Text)
        service S:
            cards: map Id to option Card
            function length(lane: Lane): int = size({c in cards where cards[c].lane = lane})
            public operation add(lane: Lane, title: Text):
                let id = fresh Id
                cards[id] := some Card(lane, length(lane), title)
            public operation raise_all(id: Id):
                if id not in cards: return
                let count = length(cards[id].lane)
                for c in {c in cards where cards[c].lane = cards[id].lane}:
                    if cards[c].order + 1 < count: cards[c].order += 1
        safety dense:
            forall a in S.cards:
                S.cards[a].order < size({c in S.cards where S.cards[c].lane = S.cards[a].lane})
        """,
    "sum of a list": """
        protocol Payments
        request Pay(amount: int)
        role N:
            durable log: list int
            on request Pay(amount) when amount > 0: log := log + [amount]
        safety spent: forall n: N: sum(x for x in n.log) >= 0
        """,
    "sum against a total": """
        protocol Budgets
        request Spend
        role N:
            durable left: int = 10
            on request Spend: left -= 1
        safety bounded: sum(n.left for n: N) <= 10 * total N
        """,
    "sums over the contents of options": """
        protocol Held
        request Release
        role N:
            durable balance: int = 10
            durable held: option int = some 3
            on request Release when held is some x:
                held := none
                balance += x
        safety together:
            sum((n.balance + x if n.held is some x else n.balance) for n: N) = 13 * total N
        safety apart:
            sum(n.balance for n: N) + sum((x if n.held is some x else 0) for n: N) = 13 * total N
        """,
    "a step that tests a sum of rows": """
        protocol Books
        opaque Id
        opaque Account
        record Leg(account: Account, credit: option int)
        function or_zero(x: option int): int = y if x is some y else 0
        service Store:
            legs: map Id to option Leg
            operation post(id: Id, a: Account, n: int):
                let own = sum(or_zero(legs[e].credit) for e in legs where legs[e].account = a)
                if id not in legs and own + n >= 0:
                    legs[id] := some Leg(a, some n)
        safety covered:
            forall a: Account: 0 <= sum(
                or_zero(Store.legs[e].credit) for e in Store.legs where Store.legs[e].account = a
            )
        """,
    "wide options": """
        protocol Copies
        opaque Key
        record Row(next: Key, previous: Key, first: Key, last: Key)
        request Put(key: Key, row: Row)
        role N:
            durable rows: map Key to option Row
            durable copy: map Key to option Row
            on request Put(key, row):
                rows[key] := some row
                copy[key] := rows[key]
        safety same: forall n: N, k: Key: n.rows[k] = n.copy[k]
        """,
    "sizes": """
        protocol Sizes
        opaque Item
        request Put(x: Item)
        role N:
            durable held: set Item
            on request Put(x) when size(held) < 3: held += x
        safety few: forall n: N: size(n.held) <= 3
        """,
    "counted quorums": """
        protocol Votes
        quorum Most of N: 2 * size > total
        request Vote(by: N)
        role N:
            durable votes: set N
            durable won: bool
            on request Vote(by):
                votes += by
                if size(votes) > size(N) // 2: won := true
        safety enough: forall n: N: n.won implies n.votes includes Most
        """,
}


def options(solver=None):
    return Options(time.monotonic() + 600, solver=solver or installed())


def certified(text, solver=None):
    spec = compile_text(text)
    return spec, *certify(
        spec, decide_claims(spec.model, VerifyOptions(search=False)), options(solver)
    )


def statuses(text, proof, declarations="", solver=None):
    spec = compile_text(text)
    version = Version("test.accord", subjects.digest(spec), declarations)
    checked = check_certificate(Certificate(FORMAT, VERSION, version, proof), spec, options(solver))
    return {verdict.name: verdict.status for verdict in checked.parts["spec"]}


@pytest.mark.ci
@pytest.mark.slow(but=["count of rows-*"])
@pytest.mark.parametrize("solver", [None, Z3], ids=["installed", "Z3"])
@pytest.mark.parametrize("name", TRUE)
def test_a_certificate_from_either_solver_is_confirmed_by_both(name, solver):
    spec, certificate, checked = certified(TRUE[name], solver)
    assert checked.status == "confirmed"
    for other in (None, Z3):
        again = check_certificate(parse(certificate.text()), spec, options(other))
        assert len(again.having("confirmed")) == len(checked.parts["spec"]) > 1


@pytest.mark.ci
@pytest.mark.slow(but=["sizes-< 3-< 4", "sums-added += 1-added += 2"])
@pytest.mark.parametrize(
    ("name", "old", "new"),
    [
        ("lists", "log + [x]", "[x] + log"),
        ("sums", "added += 1", "added += 2"),
        ("count of rows", "order + 1 <", "order <"),
        ("sizes", "< 3", "< 4"),
        ("counted quorums", "> size(N)", ">= size(N)"),
    ],
)
def test_the_evidence_for_a_right_spec_does_not_confirm_a_wrong_one(name, old, new):
    _, certificate, _ = certified(TRUE[name])
    assert {*statuses(TRUE[name].replace(old, new), certificate.proof).values()} != {"confirmed"}


@pytest.mark.slow
def test_evidence_by_columns_has_its_own_version_and_confirms_no_wrong_spec():
    _, certificate, _ = certified(TRUE["wide options"])
    assert certificate.proof.obligations["same in N.on_request_put"].columns
    assert certificate.version == 4
    wrong = TRUE["wide options"].replace("copy[key] := rows[key]", "copy[key] := rows[row.next]")
    assert statuses(wrong, certificate.proof, solver=Z3)["same in N.on_request_put"] == "rejected"


@pytest.mark.ci
def test_corollaries_cannot_be_circular():
    names = "first", "second"
    evidence = {f"{a} as a corollary": Evidence((b,)) for a, b in (names, names[::-1])}
    text = FLAGS.format("a := true").replace("not n.b", "not n.a")
    found = statuses(text, Proof(evidence, corollaries=names))
    assert found == {"first as a corollary": "rejected", "second as a corollary": "confirmed"}


def test_an_omitted_claim_is_no_hypothesis():
    evidence = {"second in N.on_request_go": Evidence(("first",))}
    found = statuses(FLAGS.format("b := a"), Proof(evidence, omitted=("first",)))
    assert (found["first"], found["second in N.on_request_go"]) == ("undecided", "rejected")


def test_no_property_is_a_hypothesis_of_the_initial_state():
    text = FLAGS.format("pass").replace("a: bool", "a: bool = true")
    assert (
        statuses(text, Proof({"first initially": Evidence(("first",))}))["first initially"]
        == "rejected"
    )


@pytest.mark.ci
@pytest.mark.slow(but=["0", "term3"])
@pytest.mark.parametrize(
    "term", [0, "x0", "true) (assert false", ["any", "Int", 0], [], None, 1.5, DEEP]
)
def test_an_instance_must_be_a_closed_term_of_the_right_sort(term):
    spec, certificate, _ = certified(TRUE["lists"], Z3)
    name, found = next(
        (n, e) for n, e in certificate.proof.obligations.items() if "Add" in n.title()
    )
    instances = tuple([rule, *[term] * len(terms)] for rule, *terms in found.instances)
    proof = Proof({**certificate.proof.obligations, name: replace(found, instances=instances)})
    checked = check_certificate(replace(certificate, proof=proof), spec, options())
    assert [verdict.name for _, verdict in checked.having("rejected")] == [name]


def test_a_law_must_be_about_a_sum_of_the_obligation():
    evidence = {"counted initially": Evidence(laws=(Comparison(((1, "|sum 0|"),)),))}
    assert statuses(TRUE["sums"], Proof(evidence))["counted initially"] == "rejected"


@pytest.mark.parametrize(
    "declarations",
    [
        "assume nothing: false",
        "    require false",
        "network fifo",
        "definition a: false",
        "quorum a of N: size > 0",
        "invariant x: y",
    ],
)
def test_declarations_cannot_change_the_spec(declarations):
    with pytest.raises(Refused):
        statuses(FLAGS.format("a := true"), Proof({}), declarations)


@pytest.mark.ci
@pytest.mark.parametrize("omitted", [(), ("Q is available",)])
def test_an_added_quorum_must_exist(omitted):
    proof = Proof({}, omitted=omitted)
    found = statuses(FLAGS.format("a := true"), proof, "quorum Q of N: size >= 2")
    assert found["Q is available"] == ("undecided" if omitted else "rejected")


@pytest.mark.ci
@pytest.mark.slow(but=["3 [*] size > 2 [*] total", "size = total"])
@pytest.mark.parametrize(
    "threshold",
    [
        "2 * size > total",
        "2 * size >= total",
        "3 * size > 2 * total",
        "size >= 2",
        "size = total",
        "size = 1",
    ],
)
def test_counting_agrees_with_the_prover(threshold):
    model = compile_text(
        f"""
        protocol Quorums
        quorum Q of N: {threshold}
        fact meet: forall p, q: Q: exists n: N: n in p and n in q
        fact three: forall p, q, r: Q: exists n: N: n in p and n in q and n in r
        fact two: forall p: Q: exists a, b: N: a in p and b in p and a != b
        fact around: forall n: N: exists q: Q: n in q
        role N:
            durable x: bool
        """
    ).model
    expected = {
        one.name if one.kind == "fact" else f"{one.name} is {one.kind}": type(one.verdict)
        for one in prove_facts(model)
    }
    solver, answers = Solver(*installed()), {"unsat": FactProved, "sat": FactRefuted}
    with closing(solver):
        found = {
            name: answers[
                solver.answer(counting.script(model, claim), time.monotonic() + 600, decidable=True)
            ]
            for name, claim in counting.claims(model, model.facts)
        }
    assert found == expected


@pytest.mark.slow
def test_a_refuted_quorum_is_not_given_to_the_checker():
    text = FLAGS.format("pass").replace(
        "request Go\n", "request Go\n    quorum Q of N: size > total\n", 1
    )
    spec, certificate, checked = certified(text)
    assert checked.status == "confirmed"
    assert check_certificate(certificate, spec, options()).status == "undecided"


@pytest.mark.regression
@pytest.mark.ci
def test_an_upgrade_cannot_leave_out_the_linearization_points():
    old = compile_text(marked(REGISTER, "value"))
    new, certificate, _ = certified(marked(MOVED, "val2"))  # which loses the register's value
    upgrade = Upgrade("stop", Proof({}))
    subject, _ = subjects.of_upgrade([old], subjects.extended(new, certificate.spec), upgrade)
    proof = Proof({one.name: Evidence(tuple(one.hypotheses)) for one in Obligations(subject)})
    forged = replace(
        certificate,
        previous=(Version("old", subjects.digest(old)),),
        upgrades=(replace(upgrade, proof=proof),),
    )
    checked = check_certificate(forged, new, options(), [old])
    assert checked.status == "undecided"
    assert [verdict.name for _, verdict in checked.having("undecided")] == ["atomic"]


@pytest.mark.ci
def test_cvc5_is_ended_at_the_time_limit_and_answers_the_next_script():
    endless = """(set-logic ALL) (declare-fun f (Int) Int)
        (assert (forall ((x Int)) (< (f x) (f (+ x 1))))) (check-sat)"""
    with closing(Cvc5()) as solver:
        assert solver.run(endless, {"enum-inst": "true"}, 0.3) == ""
        assert solver.run("(set-logic ALL) (check-sat)", {}, 600).strip() == "sat"


@pytest.mark.ci
def test_an_error_of_cvc5_is_not_taken_for_a_hard_obligation():
    with closing(Cvc5()) as solver, pytest.raises(RuntimeError, match="cvc5 failed"):
        solver.run("(check-sat)", {"no such option": 1}, 600)


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux ends a process with its parent")
def test_cvc5_ends_with_a_worker_that_is_killed():
    program = """if True:
        import os, threading
        from accordant.proofcheck.cvc5_process import Cvc5
        solver = Cvc5()
        solver.run("(set-logic ALL) (check-sat)", {}, 600)
        print(solver._process.pid, flush=True)
        threading.Timer(0.3, os._exit, [0]).start()
        endless = "(declare-fun f (Int) Int) (assert (forall ((x Int)) (< (f x) (f (+ x 1)))))"
        solver.run(f"(set-logic ALL) {endless} (check-sat)", {"enum-inst": "true"}, 60)
    """
    pid = int(subprocess.check_output([sys.executable, "-c", program]))
    until = time.monotonic() + 20
    while os.path.exists(f"/proc/{pid}/exe"):  # a zombie has none
        assert time.monotonic() < until
        time.sleep(0.05)
