"""Specs whose proofs need only bookkeeping are proved without any written or inferred invariant."""

from pathlib import Path

import accordant
import pytest
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.pipeline.proof.stages.of_spec import prove_without_inference

from tests.compiling import compile_text

pytestmark = pytest.mark.ci

HERE = Path(__file__).parent

OPTIONS = VerifyOptions(timeout=3000, search=False, instances=False, vacuity=False)

PAIR = (HERE / "growing_pair.accord").read_text()

PHASES_IN_A_RECORD = (HERE / "record_phases.accord").read_text()

PHASES_IN_MAPS = """protocol Collect
opaque Key
ordered Ballot
request Begin(key: Key, ballot: Ballot)
request Advance(key: Key)
message Commit(key: Key, ballot: Ballot, note: option Key)
message Ack(key: Key, ballot: Ballot)
output Answered(key: Key, ballot: Ballot, by: Node)
output Committing(key: Key, ballot: Ballot)
request Report(key: Key, by: Node)
role Node:
    ballot: map Key to Ballot
    committing: set Key
    answers: map Key to set Node
    on request Begin(key, b):
        ballot[key] := b
        committing -= key
        answers[key] := {}
    on request Advance(key):
        committing += key
        broadcast Commit(key, ballot[key], none) to Node
    on Commit(key, b, _): reply Ack(key, b)
    on Ack(key, b) from n when ballot[key] = b: answers[key] += n
    on request Report(key, n):
        if key in committing: output Committing(key, ballot[key])
        if n in answers[key]: output Answered(key, ballot[key], n)
safety phase: forall k: Key, b: Ballot: output Committing(k, b) implies sent Commit(k, b, _)
safety members:
    forall k: Key, b: Ballot, n: Node: output Answered(k, b, n) implies sent Ack(k, b) from n
"""

IDS = """protocol Ids
record Row(leased: bool, tries: int)
request Add
request Lease(ids: set int)
role Db single never crashes:
    rows: map int to option Row
    last: int
    on request Add:
        last += 1
        assert last not in rows and last > 0
        rows[last] := some Row(false, 0)
    on request Lease(ids):
        for id in ids:
            if id in rows: rows[id].leased := true
"""

LATE_REFUND = """protocol Refunds
opaque Tx
record Payment(amount: int, by_card: bool)
request Pay(amount: int)
request Refund(amount: int)
service Db:
    payment: option Payment
    refunded: int
    holder: option Tx
    operation pay(amount: int):
        if payment is none: payment := some Payment(amount, true)
    operation paid(): option Payment = payment
    operation lock(tx: Tx): int:
        holder := some tx
        return refunded
    operation refund(tx: Tx, amount: int):
        if holder = some tx:
            refunded += amount
            holder := none
role Web:
    async on request Pay(amount) when amount > 0: await Db.pay(amount)
    async on request Refund(amount) when amount > 0:
        let payment = await Db.paid()
        if payment is none: return
        invariant Db.payment = payment
        let tx = fresh Tx
        let before = await Db.lock(tx)
        invariant Db.holder = some tx implies Db.refunded <= before
        if amount <= payment.amount - before: await Db.refund(tx, amount)
safety covered: Db.refunded = 0 or Db.payment is some p and Db.refunded <= p.amount
"""

SET_OF_TWO_PHASES = """protocol Tally
enum Mode: Idle, Polling, Voting, Done
request Poll
request Vote
request Stop
request Answer(peer: Node, binding: bool)
message Maybe
message Yes
output Counted(by: Node)
role Node never crashes:
    mode: Mode = Idle
    votes: set Node
    on request Answer(peer, binding):
        if binding: send Yes to peer
        else: send Maybe to peer
    on request Poll:
        mode := Polling
        votes := {}
    on request Vote when mode = Polling:
        mode := Voting
        votes := {}
    on Maybe from n when mode = Polling: votes += n
    on Yes from n when mode = Voting: votes += n
    on request Stop:
        if mode = Voting:
            for n in votes: output Counted(n)
        mode := Done
safety counted: forall n: Node: output Counted(n) implies sent Yes from n
"""

NUMBER_IN_A_ROW = """protocol Attempts
opaque Job
record Row(attempt: int, urgent: bool)
request Add(job: Job)
request Hurry(jobs: set Job)
request Start(job: Job, worker: Worker)
message Take(job: Job, attempt: int)
output Began(job: Job, attempt: int)
role Db single never crashes:
    rows: map Job to option Row
    on request Add(job) when job not in rows: rows[job] := some Row(0, false)
    on request Hurry(jobs):
        for job in jobs:
            if job in rows: rows[job].urgent := true
    on request Start(job, worker) when job in rows:
        rows[job].attempt += 1
        send Take(job, rows[job].attempt) to worker
role Worker never crashes:
    on Take(job, attempt): output Began(job, attempt)
safety known: forall j: Job: output Began(j, _) implies j in Db.rows
"""

ONE_WORKER = """safety one_worker:
    forall a, b: Worker, j: Job, n: int:
        output Began(j, n) at a and output Began(j, n) at b implies a = b
"""

ARMED = """protocol Armed
clocks drift 1 percent
request Check
role Node stops:
    timer flush after 100
    checked: bool
    on start: arm flush
    on timeout flush: arm flush
    on request Check: checked := true
safety soon:
    forall n: Node: n is up and n.checked implies deadline(n.flush) is some d and d <= n.now + 100
"""

SPECS = {
    "pair": PAIR,
    "pair_in_a_guard": PAIR.replace(
        "on Inv(s):\n        reply Ack(s)\n        if s > stamp: stamp := s",
        "on Inv(s) when stamp <= s:\n        reply Ack(s)\n        stamp := s",
    ),
    "triple": PAIR.replace("(Version, int)", "(Version, int, Version)"),
    "phases_in_maps": PHASES_IN_MAPS,
    "phases_in_a_record": PHASES_IN_A_RECORD,
    "set_of_two_phases": SET_OF_TWO_PHASES,
    "kept_record": (HERE / "kept_record.accord").read_text(),
    "kept_tuple": (HERE / "kept_record.accord")
    .read_text()
    .replace("record Cell(old: option Value, new: option Value)", "")
    .replace("Cell(cell[key].new,", "(none,")
    .replace("Cell", "(option Value, option Value)"),
    "key_stays": NUMBER_IN_A_ROW,
    "number_in_a_row": NUMBER_IN_A_ROW + ONE_WORKER,
    "armed": ARMED,
    "ids": IDS,
    "late_refund": LATE_REFUND,
}


@pytest.mark.slow(but=["armed", "key_stays"])
@pytest.mark.parametrize("name", SPECS)
def test_it_is_proved(name: str) -> None:
    report = prove_without_inference(compile_text(SPECS[name]), OPTIONS)
    assert report.status == "proved"
    assert report.inferred.derived


@pytest.mark.slow
def test_a_pair_that_can_fall_is_not() -> None:
    spec = compile_text(PAIR.replace("if s > stamp:", "if s > stamp or s < stamp:"))
    assert prove_without_inference(spec, OPTIONS).status == "not inductive"


@pytest.mark.slow
def test_a_round_proves_late_calls_with_further_candidates_about_a_sum() -> None:
    spec = HERE / "refunds.accord"
    assert accordant.verify(spec, quick=True, jobs=1, cache=False, timeout=3000).ok
