"""Each refusal of the liveness checker has a line, and advice that works."""

import pytest
from accordant.modelcheck.liveness import eventually, possible
from accordant.verdict import Cause, Possible, Unknown

from tests.compiling import model_of

EXPIRY = """protocol Expiry
clocks drift 1 percent
record Row(tries: int, due: int)
request Begin
role Node single never crashes:
    begun: bool
    done: bool
    {variable}
    on request Begin when not begun:
        begun := true
        {store}
    every 100:
        if begun and {test}: done := true
{claim}
"""
ENDS = "eventually ends: forall n: Node: n.begun leads to n.done"
PLAIN = {"variable": "due: int", "store": "due := now + 500", "test": "due <= now", "claim": ENDS}

REFUSED = {
    "set": (
        {
            "variable": "due: set int",
            "store": "due += now + 500",
            "test": "any(t <= now for t in due)",
        },
        9,
    ),
    "key": (
        {"variable": "due: map int to int", "store": "due[now] := 1", "test": "due[now] = 0"},
        9,
    ),
    "own_integer": (
        {"claim": "eventually ends: forall n: Node, t: int: n.due = t leads to n.now > t"},
        14,
    ),
}


def verdict(**parts):
    model = model_of(EXPIRY.format_map(PLAIN | parts))
    if model.possibilities:
        return possible.decide(model, model.possibilities[0], 60).verdict
    return eventually.decide(model, model.eventualities[0], 60).verdict


@pytest.mark.parametrize("name", REFUSED)
def test_a_refusal_has_a_line_and_advice(name):
    parts, line = REFUSED[name]
    refusal = verdict(**parts)
    assert refusal.cause is Cause.UNSUPPORTED
    assert f"(line {line}); " in refusal.reason
    assert "an `int` variable of its own" in refusal.reason


def test_a_possible_claim_is_refused_where_code_reads_the_clock():
    refusal = verdict(claim="possible ends: forall n: Node: n.done")
    assert "(line 9); state it as an `eventually`" in refusal.reason


@pytest.mark.ci
def test_the_advice_works():
    assert isinstance(verdict(), Possible)


@pytest.mark.ci
def test_a_count_beside_a_time_is_not_taken_for_a_reading():
    held = verdict(
        variable="row: option Row\n    other: option int",
        store="row := some Row(1, now + 500)\n        other := some now",
        test="row is some r and r.due <= now",
        claim="eventually ends: forall n: Node: n.row is some and n.other is some "
        "leads to n.done and n.row is some r and r.tries = 1",
    )
    assert isinstance(held, Possible)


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


@pytest.mark.parametrize("name", ADVISED)
def test_following_the_advice_gives_a_verdict(name):
    def decided(text):
        model = model_of(text)
        return eventually.decide(model, model.eventualities[0], 60).verdict

    text, line, old, new = ADVISED[name]
    refusal = decided(text)
    assert type(refusal) is Unknown
    assert f"(line {line}); " in refusal.reason
    assert isinstance(decided(text.replace(old, new)), Possible)
