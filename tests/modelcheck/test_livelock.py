"""Lassos up to a renumbering of ordered values: real ones are found, and no others."""

from pathlib import Path

import pytest
from accordant.modelcheck.liveness.eventually import decide_eventually as decide
from accordant.verdict import Reachable

from tests.compiling import model_of

LIVELOCK = (Path(__file__).parent / "liveness" / "livelock.accord").read_text("utf-8")
RAISE = "round := round.next     # and forgets to send again"
RESENDS = LIVELOCK.replace(RAISE, "round := round.next\n        send Try(round) to Server")
ORDERED = LIVELOCK.replace("counter", "ordered").replace(
    RAISE, "pick r in Round where r > round\n        round := r"
)
DUEL = """
protocol Duel
ordered Ballot owned by Proposer
message Prepare(ballot: Ballot)
message Promise(ballot: Ballot)
message Accept(ballot: Ballot)
message Reject(ballot: Ballot)
role Proposer never crashes:
    ballot: Ballot
    timer again
    on start:
        pick b in Ballot where b > ballot and b.owner = self
        ballot := b
        arm again
    on timeout again:
        send Prepare(ballot) to Acceptor
        arm again
    on Promise(b) when b = ballot: reply Accept(b)
    on Reject(other) when other > ballot:
        pick b in Ballot where b > other and b.owner = self
        ballot := b
role Acceptor single never crashes:
    promised: Ballot
    chosen: bool
    on Prepare(b):
        if b >= promised:
            promised := b
            reply Promise(b)
        else:
            reply Reject(promised)
    on Accept(b) when b = promised: chosen := true
eventually chosen: Acceptor.promised > zero leads to Acceptor.chosen
"""


def verdict_on(text):
    model = model_of(text)
    return decide(model, model.eventualities[0], 600.0, states=50_000).verdict


LIVELOCKS = {
    "never resends": LIVELOCK,
    "every answer is stale": RESENDS,
    "an ordered type": ORDERED,
    "steps of two": LIVELOCK.replace(RAISE, "round := round.next.next"),
    "a timer per round": LIVELOCK.replace("timer retry", "timer retry(of_round: Round)")
    .replace("arm retry", "arm retry(round)")
    .replace("timeout retry", "timeout retry(_)"),
    "a growing set": LIVELOCK.replace("done: bool", "done: bool\n    tried: set Round")
    .replace(RAISE, "tried += round\n        round := round.next")
    .replace("when r = round", "when r not in tried"),
    "duelling proposers": DUEL,
}


@pytest.mark.regression(
    only=["a timer per round", "every answer is stale", "never resends", "steps of two"]
)
@pytest.mark.ci
@pytest.mark.slow(only=["duelling proposers"])
@pytest.mark.parametrize("name", LIVELOCKS)
def test_a_livelock_is_refuted(name):
    verdict = verdict_on(LIVELOCKS[name])
    assert isinstance(verdict, Reachable), verdict
    assert verdict.endless.raised in (("Round",), ("Ballot",))
    assert verdict.endless.again < len(verdict.trace.steps)


LIVE = {
    "any answer will do": RESENDS.replace("on Ok(r) when r = round", "on Ok(_)"),
    "the first message is resent": LIVELOCK.replace(
        RAISE, "round := round.next\n        send Try(zero) to Server"
    ).replace("on Ok(r) when r = round", "on Ok(_)"),
    "it ends beyond the instance": LIVELOCK.replace(
        RAISE, "round := round.next\n        if round" + ".previous" * 6 + " > zero: done := true"
    ),
    "the goal is beyond the instance": LIVELOCK.replace(
        "leads to Client.done",
        "leads to Client.done or exists a, b, c, d, e: Round: "
        "a < b and b < c and c < d and d < e and e < Client.round",
    ),
}


@pytest.mark.ci
@pytest.mark.slow(only=["any answer will do", "the first message is resent"])
@pytest.mark.parametrize("name", LIVE)
def test_growing_rounds_alone_are_no_livelock(name):
    verdict = verdict_on(LIVE[name])
    if "beyond the instance" in name:  # a larger one decides it
        assert verdict.instances[0].lacks == ("Round",)
    else:
        assert "needs another Round before it reaches the goal" in verdict.reason


BY_REQUEST = (
    LIVELOCK.replace(RAISE, "send Try(round) to Server")
    .replace("on Ok(r) when r = round", "on Ok(_)")
    .replace("request Go\nmessage", "request Go\nrequest Raise\nmessage")
    .replace("    on timeout", "    on request Raise: round := round.next\n    on timeout")
)


@pytest.mark.regression
@pytest.mark.ci
def test_requests_that_use_up_the_values_of_an_instance_can_starve_the_goal():
    # With a new round before each retry, every message is sent only once and may be lost.
    assert verdict_on(BY_REQUEST).endless.raised == ("Round",)


def test_requests_after_the_goal_leave_nothing_open():
    instances = verdict_on(
        BY_REQUEST.replace("request Raise:", "request Raise when done:")
    ).instances
    assert {instance.lacks for instance in instances} == {()}
