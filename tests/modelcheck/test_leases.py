"""`eventually` with leases that read `now`, and with bounds on timers and messages."""

from __future__ import annotations

import pytest
from accordant.modelcheck.confirm import confirmed
from accordant.modelcheck.liveness.eventually import decide
from accordant.verdict import Possible, Reachable

from tests.compiling import model_of

LOCK = """
protocol Lock
clocks drift 1 percent
message Claim
message Granted
message Commit
role Server single never crashes:
    until: int = 0
    done: bool
    on Claim when until <= now:
        until := now + 500
        reply Granted
    on Commit when now < until: done := true
role Worker single never crashes:
    busy: bool
    timer poll after 200 to 300
    timer work after 400 to 400
    on start: arm poll
    on timeout poll:
        if not busy: send Claim to Server
        arm poll
    on Granted:
        busy := true
        arm work
    on timeout work:
        busy := false
        send Commit to Server
eventually commits when stable: true leads to Server.done
"""

ONCE = """
protocol Once
clocks drift 0
request Take
role Node single never crashes:
    held: bool
    until: int = 0
    timer check after 500 to 600
    on request Take when not held:
        held := true
        until := now + 500
        arm check
    on timeout check when now >= until: held := false
eventually frees: Node.held leads to not Node.held
"""

RENEWED = """
protocol Renewed
clocks drift 1 percent
message Ask(asked: int)
message Grant(asked: int)
role Server single never crashes:
    on Ask(asked): reply Grant(asked)
role Client single never crashes:
    until: int = 0
    timer renew after 300 to 400
    on start: arm renew
    on timeout renew:
        send Ask(now) to Server
        arm renew
    on Grant(asked) when asked + 1000 > until: until := asked + 1000
eventually keeps when stable: true leads to always Client.now < Client.until
"""

DETECTOR = """
protocol Detector
clocks drift 0, timers late 20, messages within 50
message Beat reliable
role Peer single stops:
    timer beat after 100 to 100
    on start: arm beat
    on timeout beat:
        send Beat to Monitor
        arm beat
role Monitor single never crashes:
    known: bool
    suspects: bool
    timer silence after 172 to 200
    on Beat when not suspects:
        known := true
        arm silence
    on timeout silence: suspects := true
eventually detects: Peer is down and Monitor.known leads to Monitor.suspects
"""


def verdict(text, **options):
    model = model_of(text)
    return confirmed(model, decide(model, model.eventualities[0], 600, **options).verdict)


def stable(text):
    name = text.partition("eventually ")[2].partition(":")[0]
    return text.replace(f"eventually {name}:", f"eventually {name} when stable:")


def cycle(found):
    """Return the handlers of a lasso's cycle, each with the milliseconds since the cycle began.

    The drift must be in percent.
    """
    assert isinstance(found, Reachable), found
    states, again = found.trace.states, found.endless.again
    clock = next(symbol for symbol in states[0].functions if symbol.kind == "clock")
    times = [max(state.functions[clock].values()) // 10**8 for state in states]
    steps = zip(found.trace.steps[again:], times[again + 1 :], strict=True)
    return [(s.action.handler, t - times[again]) for s, t in steps]


@pytest.mark.ci
def test_work_must_end_within_its_lease():
    # With drift and rounding, the server measures less than (488 + 1) * 101 / 99 + 1 = 499.9 ms.
    assert isinstance(verdict(LOCK.replace("400 to 400", "488 to 488")), Possible)
    steps = dict(cycle(verdict(LOCK.replace("400 to 400", "500 to 500"))))
    assert (steps["on_timeout_work"] - steps["on_granted"]) % max(steps.values()) in (0, 500)


@pytest.mark.ci
def test_without_a_stable_network_the_lease_can_always_expire_first():
    assert "on_timeout_work" in dict(cycle(verdict(LOCK.replace(" when stable", ""))))


@pytest.mark.ci
@pytest.mark.parametrize("form", [str, stable])
def test_a_timer_that_is_as_long_as_the_lease_finds_it_expired(form):
    assert isinstance(verdict(form(ONCE)), Possible)
    for early in (ONCE.replace("500 to 600", "499 to 600"), ONCE.replace(">=", ">")):
        assert [handler for handler, _ in cycle(verdict(form(early)))] == ["tick"]


@pytest.mark.ci
def test_a_later_write_is_not_outlasted():
    extending = "    on request Take when held: until := now + 500\n    on timeout"
    assert isinstance(verdict(ONCE.replace("    on timeout", extending)), Reachable)


@pytest.mark.ci
def test_a_lease_that_counts_from_its_request_is_kept_if_it_is_renewed_in_time():
    assert isinstance(verdict(RENEWED), Possible)
    late = RENEWED.replace("300 to 400", "300 to 1100")
    assert max(time for _, time in cycle(verdict(late))) >= 1000


@pytest.mark.ci
def test_a_reading_that_was_stored_is_not_the_present():
    stale = RENEWED.replace("send Ask(now)", "send Ask(until)")
    assert not isinstance(verdict(stale), Possible)


@pytest.mark.ci
@pytest.mark.parametrize("form", [str, stable])
def test_bounds_on_timers_and_messages(form):
    assert isinstance(verdict(form(DETECTOR)), Possible)
    assert isinstance(verdict(form(DETECTOR.replace(" and Monitor.known", ""))), Reachable)


@pytest.mark.ci
def test_a_stall_that_the_bounds_exclude_is_no_counterexample():
    text = DETECTOR.partition("eventually")[0].replace(
        "    timer s", "    twice: bool\n    timer s"
    )
    text = text.replace("known := true", "twice := known\n        known := true")
    text += "eventually trusts when stable: true leads to Peer is down or Monitor.twice"
    assert isinstance(verdict(text), Possible)
    assert isinstance(verdict(text.replace(", timers late 20, messages within 50", "")), Reachable)
    assert isinstance(verdict(text.replace("172 to", "90 to")), Reachable)


@pytest.mark.ci
def test_a_step_can_send_a_reading_twice():
    twice = "send Ask(now) to Server\n        if now >= until: send Ask(now) to Server"
    assert isinstance(verdict(RENEWED.replace("send Ask(now) to Server", twice)), Possible)


@pytest.mark.ci
@pytest.mark.parametrize("form", [str, stable])
def test_a_fair_question_can_follow_an_expiry(form):
    asking = "check:\n        if now >= until and ask may(): held := false\n        arm check"
    text = ONCE.replace("check when now >= until: held := false", asking)
    text = form(text.replace("request Take\n", "request Take\nask may(): bool\n"))
    assert isinstance(
        verdict(text.replace(": Node.held l", " with fair may: Node.held l")), Possible
    )
    assert isinstance(verdict(text), Reachable)
