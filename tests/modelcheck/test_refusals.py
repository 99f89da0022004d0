"""Each refusal of the liveness checker has a line, and advice that works."""

import accordant
import pytest
from accordant.modelcheck.liveness import eventually, possible
from accordant.verdict import Cause, Possible, Unknown

from tests.compiling import model_of

EXPIRY = """protocol Expiry
clocks drift 1 percent
request Begin
role Node single never crashes:
    begun: bool
    done: bool
    due: int
    on request Begin when not begun:
        begun := true
        due := now + 500
    every 100:
        if begun and due <= now: done := true
"""
ENDS = "eventually ends: forall n: Node: n.begun leads to n.done\n"
PROOF = """    proof:
        inductive not n is new implies armed(n.every)
        meanwhile n.begun
        shrinks n.now <= n.due
        never n.now <= n.due
        never armed(n.every)
"""
BOUNDED = EXPIRY.replace("1 percent", "1 percent, timers late 10")


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (EXPIRY + ENDS, "(line 8); if the claim is true, end it with a `proof:`"),
        (EXPIRY + ENDS.replace("n.done", "n.now > 5"), "(line 13); if the claim is true"),
        (EXPIRY + "possible ends: Node.done", "(line 8); state it as an `eventually`"),
        (BOUNDED + ENDS, "(line 2); leave out `timers late`"),
    ],
    ids=["code", "claim", "possible", "bounds"],
)
def test_a_claim_is_refused_where_it_depends_on_a_clock(text, expected):
    model = model_of(text)
    checker = possible.decide_possible if model.possibilities else eventually.decide_eventually
    refusal = checker(model, *model.possibilities, *model.eventualities, 60).verdict
    assert refusal.cause is Cause.UNSUPPORTED
    assert expected in refusal.reason


def test_a_proof_decides_a_claim_that_depends_on_a_clock(tmp_path):
    (spec := tmp_path / "expiry.accord").write_text(EXPIRY + ENDS + PROOF)
    assert accordant.verify(spec, jobs=1, cache=False).claim("ends").status == "proved"


PING = """protocol Ping
message Ask
request Begin
network at most once
role Node single never crashes:
    begun: bool
    done: bool
    timer again
    on request Begin when not begun:
        begun := true
        send Ask to self
        arm again
    on timeout again: done := true
    on Ask:
        done := done
eventually ends when stable: forall n: Node: n.begun leads to n.done
"""
PENDING = PING.replace("leads to n.done", "leads to not pending Ask")
ASSUMES = PING.replace("at most once", "at most once, reliable").replace(
    "done := done", "assume not begun"
)
RECOVERS = (
    PING.replace(" never crashes", "")
    .replace("when stable", "without recover")
    .replace("to n.done", "to n.done or not n.begun")
    .replace("    on Ask:", "    on recover: pass\n    on Ask:")
)

ADVISED = {
    "assume": (ASSUMES, 15, "assume", "require"),
    "pending": (PENDING, 16, "message Ask", "message Ask reliable"),
    "recover": (RECOVERS, 17, " without recover", ""),
}
"""A spec, the line of its refusal, and the edit that the refusal advises."""


@pytest.mark.ci
@pytest.mark.parametrize("name", ADVISED)
def test_following_the_advice_gives_a_verdict(name):
    def decided(text):
        model = model_of(text)
        return eventually.decide_eventually(model, model.eventualities[0], 60).verdict

    text, line, old, new = ADVISED[name]
    refusal = decided(text)
    assert type(refusal) is Unknown
    assert f"(line {line}); " in refusal.reason
    assert isinstance(decided(text.replace(old, new)), Possible)
