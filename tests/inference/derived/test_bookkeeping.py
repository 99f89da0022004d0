"""Specs whose proofs need only bookkeeping are proved without any written or inferred invariant."""

from pathlib import Path

import pytest
from accordant.pipeline.proof.claims import VerifyOptions
from accordant.pipeline.proof.stages.of_spec import prove_without_inference

from tests.compiling import compile_text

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

SPECS = {
    "pair": PAIR,
    "pair_in_a_guard": PAIR.replace(
        "on Inv(s):\n        reply Ack(s)\n        if s > stamp: stamp := s",
        "on Inv(s) when stamp <= s:\n        reply Ack(s)\n        stamp := s",
    ),
    "triple": PAIR.replace("(Version, int)", "(Version, int, Version)"),
    "phases_in_maps": PHASES_IN_MAPS,
    "phases_in_a_record": PHASES_IN_A_RECORD,
    "ids": IDS,
    "late_refund": LATE_REFUND,
}


@pytest.mark.ci
@pytest.mark.parametrize("name", SPECS)
def test_it_is_proved(name: str) -> None:
    report = prove_without_inference(compile_text(SPECS[name]), OPTIONS)
    assert report.status == "proved"
    assert report.inferred.derived


@pytest.mark.ci
def test_a_pair_that_can_fall_is_not() -> None:
    spec = compile_text(PAIR.replace("if s > stamp:", "if s > stamp or s < stamp:"))
    assert prove_without_inference(spec, OPTIONS).status == "not inductive"
