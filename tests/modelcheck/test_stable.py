"""`when stable`, `leads to always` and `with fair` in small instances."""

from collections import Counter
from itertools import product
from pathlib import Path

import pytest
from accordant.describe.counterexamples.links import _received
from accordant.describe.counterexamples.stalls import why_stalled
from accordant.finite.steps.successors import machine
from accordant.model.system import Crashed, Model, Received
from accordant.model.term import Sort
from accordant.modelcheck.executions.confirming import confirmed
from accordant.modelcheck.explore.dead_variables import without_dead_values
from accordant.modelcheck.liveness.eventually import decide_eventually as decide
from accordant.modelcheck.liveness.stable import zones
from accordant.verdict import Possible, Reachable, Unknown

from tests.compiling import model_of

SPECS = Path(__file__).parent / "liveness"


def outcome(text: str, **sizes: int) -> str:
    """Return `holds`, the reason of an unknown, or that of a stall."""
    model = model_of(f"protocol P\n{text}" if "protocol" not in text else text)
    (claim,) = model.eventualities
    verdict = confirmed(model, decide(model, claim, 3600, sizes=sizes).verdict)
    if isinstance(verdict, Possible):
        return "holds"
    if isinstance(verdict, Unknown):
        return f"unknown: {verdict.reason}"
    if not claim.stable:
        return "refuted"
    check_deliveries(model, verdict)
    return f"refuted: {why_stalled(model, verdict)}"


def check_deliveries(model: Model, found: Reachable) -> None:
    """A cycle with timeouts delivers each send to a running node once, before the next timeout."""
    assert found.endless is not None
    trace, again = found.trace, found.endless.again
    cycle = list(zip(trace.steps, trace.states, strict=False))[again:]
    if model.byzantine or all(isinstance(step.action.trigger, Received) for step, _ in cycle):
        return
    stopped = {s.arguments[s.action.node] for s in trace.steps if s.action.trigger == Crashed(True)}
    flying, silent = Counter[object](), model.eventualities[0].without
    for step, state in cycle:
        action, arguments = step.action, step.arguments
        node = arguments[action.node]
        if isinstance(trigger := action.trigger, Received):
            copy = (arguments[trigger.sender], node, _received(model, trigger, arguments))
            assert flying[copy] > 0
            flying[copy] -= 1
        else:
            assert not +flying
            assert not isinstance(trigger, Crashed)
        for sends in machine(model).effects(action):
            to = sends.effect.receiver
            if to is not None and (to if isinstance(to, Sort) else to.sort).name not in silent:
                sent = sends(state, tuple(arguments[p] for p in action.parameters))
                flying.update(
                    (node, n, (sends.effect.name, f)) for f, n in sent if n not in stopped
                )
    assert not +flying


def edited(text: str, *edits: tuple[str, str]) -> str:
    for old, new in edits:
        assert old in text
        text = text.replace(old, new)
    return text


RETRY = """
counter Round
message Ping(r: Round)
message Pong(r: Round)
role Client single never crashes:
    round: Round
    done: bool
    timer retry
    on start: arm retry
    on timeout retry:
        round += 1
        send Ping(round) to Server
        arm retry
    on Pong(r) when r = round: done := true
role Server single never crashes:
    on Ping(r): reply Pong(r)
eventually answered when stable: true leads to Client.done
"""
ONCE = ("Server\n        arm retry", "Server")
LINKS = "\nnetwork {}\ncounter"

WATCH = """
message Beat
role Primary single never crashes:
    timer beat after 50 to 60
    on start: arm beat
    on timeout beat:
        send Beat to Watcher
        arm beat
role Watcher single never crashes:
    suspects: bool
    timer silence after 150 to 300
    on start: arm silence
    on Beat:
        suspects := false
        arm silence
    on timeout silence: suspects := true
eventually trusted when stable: true leads to always not Watcher.suspects
"""

CHAIN = """
role Node single never crashes:
    done: bool
    timer first after 100 to 110
    timer second after 100 to 110
    timer watchdog after 150 to 200
    procedure begin():
        arm first
        disarm second
        arm watchdog
    on start: begin()
    on timeout watchdog: begin()
    on timeout first: arm second
    on timeout second: done := true
eventually finishes when stable: true leads to Node.done
"""

ECHO = """
message Ping
message Pong
role A single never crashes:
    done: bool
    timer late
    on start:
        send Ping to B
        arm late
    on Pong: reply Ping
    on timeout late: done := true
role B single never crashes:
    on Ping: reply Pong
eventually finishes when stable: true leads to A.done
"""

COUNT = """
message Ack
enum Seen: Zero, One, Two, More
role Node single never crashes:
    seen: Seen = Zero
    done: bool
    timer again
    on start: arm again
    on timeout again:
        if seen = Two: done := true
        seen := Zero
        send Ack to self
        send Ack to self
        arm again
    on Ack: seen := One if seen = Zero else (Two if seen = One else More)
eventually counts when stable: true leads to Node.done
"""
TWICE = "send Ack to self\n        send Ack to self"

CLIENT = """
request Release
ask ready(): bool
message Go
role Node single never crashes:
    released: bool
    done: bool
    timer again
    on start: arm again
    on request Release: released := true
    on timeout again:
        send Go to self
        arm again
    on Go when released:
        if ask ready(): done := true
eventually finishes with fair Release, ready: true leads to Node.done
"""
RATES = """
network fifo, reliable
counter Try
counter Epoch
message Offer(t: Try, e: Epoch)
message Refuse(t: Try)
role A single never crashes:
    try: Try
    epoch: Epoch
    timer retry
    on start: arm retry
    on timeout retry:
        try += 1
        epoch += 1
        send Offer(try, epoch) to B
    on Refuse(t): arm retry
role B single never crashes:
    own: Try
    flip: bool
    on Offer(t, e):
        if flip: own += 1
        flip := not flip
        reply Refuse(own)
eventually agrees: true leads to B.own > A.try
"""

LIAR = """
parameter f: f = 1 and total Voter = 2
byzantine at most f of Voter
message Ask
message Answer(yes: bool)
role Client single never crashes:
    done: bool
    timer retry
    on start: arm retry
    on timeout retry:
        broadcast Ask to Voter
        arm retry
    on Answer(yes): done := done or yes
role Voter never crashes:
    on Ask: reply Answer(true)
eventually answered when stable: true leads to always Client.done
"""

GUARD = ("released:\n        if ask ready(): done", "released and ask ready(): done")
SECOND = ("eventually", "    on Go: pass\neventually")
ASKED = (  # the goal reads the history, so that the rounds cannot be renumbered
    ("counter Round", "counter Round\nask more(): bool"),
    ("round += 1", "if ask more(): round += 1\n        else: done := true"),
    ("r = round: done := true", "r = round: pass"),
    ("to Client.done", "to Client.done and sent Ping(_)"),
)
BY_ROUND = (
    ("timer retry", "timer retry(r: Round)"),
    ("timeout retry", "timeout retry(r)"),
    ("arm retry", "arm retry(round)"),
)
FIELDS = (
    ("message Ack", "message Ack(a: option Seen, b: option Seen, s: set Node)"),
    ("send Ack to self", "send Ack(some One, none, {self}) to self"),
    ("on Ack", "on Ack(_, _, _)"),
)
STABLE = ("finishes", "finishes when stable")
RESTARTS = (
    ("timer again", "timer again\n    timer soon after 10 to 20"),
    ("released := true", "arm soon\n    on timeout soon: done := true"),
    ("with fair Release, ready", "when stable with fair Release"),
)
PLAIN = (" when stable", "")
DUPLICATES = (SPECS / "endless_duplicates.accord").read_text("utf-8")

BLOCKED = """protocol Blocked
message Suspect
role Monitor single never crashes:
    on Suspect from w: assume w is down
role Worker single stops:
    const healthy: bool
    done: bool
    timer work
    on start: arm work
    on timeout work:
        if healthy: done := true
        else:
            send Suspect to Monitor
            arm work
eventually finishes when stable: true leads to Worker.done or Worker is down
"""

CASES = {
    "growing rounds": (RETRY, "holds"),
    "sent once": (edited(RETRY, ONCE), "refuted: nothing moves because nothing resends `Ping`"),
    "reliable": (edited(RETRY, ONCE, ("\ncounter", LINKS.format("reliable"))), "holds"),
    "fifo": (edited(RETRY, ONCE, ("\ncounter", LINKS.format("fifo"))), "holds"),
    "lossy copies": (edited(RETRY, ONCE, ("\ncounter", LINKS.format("at most once"))), "refuted"),
    "ignored": (edited(RETRY, ("r = round", "r > round")), "c1 keeps ignoring `Pong`"),
    "silent role": (edited(RETRY, ("stable", "stable without Server")), "Server need not respond"),
    "silent timer": (edited(RETRY, ("stable", "stable without retry")), "refuted"),
    "stopped": (edited(RETRY, ("Server single never crashes", "Server single stops")), "refuted"),
    "timer lost": (edited(RETRY, ("Client single never crashes", "Client single")), "refuted"),
    "no premise": (edited(RETRY, ("true leads", "false leads")), "premise never holds"),
    "no start": (
        edited(RETRY, ("on start: arm", "on start:\n        assume done\n        arm")),
        "never becomes stable",
    ),
    "no delivery": (
        edited(
            RETRY, ("on Ping(r): reply", "on Ping(r):\n        assume Client.done\n        reply")
        ),
        "unknown",
    ),
    "no delivery in the execution that stalls": (BLOCKED, "unknown"),
    "clocks": (
        edited(RETRY, ("\ncounter", "\nclocks drift 0\ncounter"), ("r = round", "r > round")),
        "ignoring `Pong`",
    ),
    "each round": (
        edited(
            RETRY,
            (
                "true leads to Client.done",
                "forall r: Round: Client.round = r leads to Client.round > r",
            ),
        ),
        "holds",
    ),
    "retry at once": (
        edited(
            RETRY,
            (
                "when r = round: done := true",
                "when r = round:\n        round += 1\n        reply Ping(round)",
            ),
        ),
        "send each other",
    ),
    "timer for each round": (edited(RETRY, *BY_ROUND), "holds"),
    "timer for each round, ignored": (
        edited(RETRY, *BY_ROUND, ("Pong(r) when r =", "Pong(r) when r >")),
        "ignoring `Pong`",
    ),
    "options and sets": (edited(COUNT, *FIELDS), "holds"),
    "different options": (
        edited(
            COUNT,
            *FIELDS,
            ("none, {self}) to self\n        arm", "some One, {}) to self\n        arm"),
        ),
        "holds",
    ),
    "liar": (LIAR, "holds"),
    "liar undoes": (edited(LIAR, ("done or yes", "yes")), "refuted"),
    "several rates": (RATES, "refuted"),
    "only one answer needs a value": (edited(RETRY, *ASKED), "needs another Round"),
    "heartbeat": (WATCH, "holds"),
    "slow heartbeat": (edited(WATCH, ("50 to 60", "100 to 200")), "the delays may be the cause"),
    "tie": (edited(WATCH, ("50 to 60", "50 to 150")), "the delays may be the cause"),
    "any delay": (edited(WATCH, ("stable", "stable without silence")), "refuted"),
    "unstable": (edited(WATCH, PLAIN), "refuted"),
    "once is enough": (
        edited(WATCH, PLAIN, ("true leads to always", "Watcher.suspects leads to")),
        "holds",
    ),
    "lasting": (edited(CLIENT, ("leads to", "leads to always")), "holds"),
    "delays add up": (CHAIN, "refuted"),
    "race can be won": (edited(CHAIN, ("150 to 200", "150 to 201")), "holds"),
    "fixed delay wins": (edited(CHAIN, ("150 to 200", "205 to 205")), "refuted"),
    "long enough": (edited(CHAIN, ("150 to 200", "221 to 221")), "holds"),
    "restarted by requests": (
        edited(CLIENT, *RESTARTS),
        "refuted: nothing moves",
    ),
    "not restarted": (
        edited(CLIENT, *RESTARTS, ("arm soon\n    on", "arm soon if idle\n    on")),
        "holds",
    ),
    "exchange": (ECHO, "forever, so no time passes"),
    "exchange on fifo": ("network fifo" + ECHO, "forever, so no time passes"),
    "two copies": (COUNT, "holds"),
    "one copy": (edited(COUNT, (TWICE, "send Ack to self")), "refuted"),
    "copies of a loop": (edited(COUNT, (TWICE, "for x in {One, Two}: send Ack to self")), "holds"),
    "three copies": (
        edited(COUNT, (TWICE, "for x in {Zero, One, Two}: send Ack to self")),
        "refuted",
    ),
    "many copies": (edited(COUNT, (TWICE, "for x in Seen: send Ack to self")), "another copy"),
    "fair": (CLIENT, "holds"),
    "unfair request": (edited(CLIENT, ("Release, ready", "ready")), "refuted"),
    "unfair question": (edited(CLIENT, ("Release, ready", "Release")), "refuted"),
    "fair guard": (edited(CLIENT, GUARD), "holds"),
    "fair guard with rival": (edited(CLIENT, GUARD, SECOND), "holds"),
    "stable and fair": (edited(CLIENT, STABLE), "holds"),
    "stable, fair guard": (edited(CLIENT, STABLE, GUARD), "holds"),
    "stable, unfair request": (edited(CLIENT, STABLE, ("Release, ready", "ready")), "refuted"),
    "stable, unfair guard": (edited(CLIENT, STABLE, GUARD, (", ready", "")), "ignoring `Go`"),
    "duplicates end": (DUPLICATES, "holds"),
    "reliable duplicates end": (
        edited(DUPLICATES, ("message Beat", "message Beat reliable")),
        "holds",
    ),
    "resent": (edited(WATCH, PLAIN, ("true leads to always not", "true leads to")), "refuted"),
}


@pytest.mark.ci(only=["several rates"])
@pytest.mark.parametrize("case", CASES)
def test_verdict(case: str) -> None:
    text, expected = CASES[case]
    found = outcome(text, **({"Round": 2} if "Round" in text else {}))
    assert found == "holds" if expected == "holds" else expected in found


PREVOTE = (SPECS / "prevote_broken.accord").read_text("utf-8")
PREVOTE_FIX = ("PollYes(term)", "PollYes(t)"), ("Polling and t >= term", "Polling and t > term")
REMOVAL = (SPECS / "selfremove_broken.accord").read_text("utf-8")
REMOVAL_FIX = ("leaver or not has_last", "leaver or not last_committed")


@pytest.mark.slow
def test_a_node_that_is_behind_blocks_the_poll() -> None:
    assert "`PollYes`" in outcome(PREVOTE, Node=2, Term=2)
    assert outcome(edited(PREVOTE, *PREVOTE_FIX), Node=3, Term=2) == "holds"


@pytest.mark.ci
def test_a_message_whose_sender_has_moved_on_is_not_blamed() -> None:
    text = """
request Switch
message Hello
message Poll
role Client single never crashes:
    polling: bool
    timer poll
    on start:
        polling := false
        send Hello to Server
    on request Switch:
        polling := true
        arm poll
    on timeout poll:
        send Poll to Server
        arm poll
role Server single never crashes:
    greeted: bool
    done: bool
    on Hello: greeted := true
    on Poll:
        if greeted: done := true
eventually ends when stable: Client.polling leads to Server.done
"""
    assert outcome(text) == "refuted: nothing moves while s1 keeps ignoring `Poll`"
    waiting = edited(text, ("        polling := false\n", ""))
    assert "because nothing resends `Hello`" in outcome(waiting)
    # The message would have an effect, but not the one that the goal needs.
    assert "Hello" not in outcome(edited(waiting, ("if greeted", "if done")))


@pytest.mark.slow
def test_a_leaver_that_does_not_campaign_blocks_its_removal() -> None:
    assert "keeps ignoring `timeout election`" in outcome(REMOVAL, Node=2, Term=3)
    fixed = edited(REMOVAL, REMOVAL_FIX)
    assert outcome(fixed, Node=2, Term=3) == "holds"
    slow = outcome(edited(fixed, (" after 20 to 40", "")), Node=2, Term=3)
    assert "`election` (150 to 300) can keep firing before `replicate`" in slow


@pytest.mark.slow
def test_the_fixed_removal_completes_on_three_nodes() -> None:
    assert outcome(edited(REMOVAL, REMOVAL_FIX), Node=3, Term=4) == "holds"


def test_zones_have_exactly_the_integer_times_of_each_sequence() -> None:
    delays = ((1, 2), (3, 3), (2, 5))
    every = list(product(*(range(high + 1) for _, high in delays)))

    def inside(zone: zones.Zone, times: tuple[int, ...]) -> bool:
        pairs = product(enumerate((0, *times)), repeat=2)
        return all(x - y <= zone[i][j] for (i, x), (j, y) in pairs)

    waiting, infeasible = [(zones.anytime(delays), set(every), 0)], 0
    for zone, times, depth in waiting:
        assert {one for one in every if inside(zone, one)} == times
        for fired, (low, _) in enumerate(delays if depth < 4 else (), 1):
            kept = tuple(n * (n != fired) for n in (1, 2, 3))
            reset = {
                tuple(x * bool(k) for x, k in zip(t, kept, strict=True))
                for t in times
                if t[fired - 1] >= low
            }
            later = {tuple(x + wait for x in t) for t in reset for wait in range(6)} & set(every)
            found = zones.after(zone, fired, low, kept, delays)
            assert (found is None) == (not later)
            infeasible += found is None
            waiting += [(found, later, depth + 1)] if found else []
    assert infeasible


DEAD = """
protocol Dead
request Go
request Stop
role Node:
    count: bool
    timer t
    state Idle (initial):
        on request Go:
            count := false
            become Busy
    state Busy:
        on request Go when not count: count := true
        on request Stop: become Idle
    on timeout t: pass
"""


@pytest.mark.parametrize(
    ("edit", "dead"),
    [
        (("pass", "pass"), True),
        (("count := false", "pass"), False),
        (("t: pass", "t:\n        if count: arm t"), False),
        (("t: pass", "t:\n        assume exists n: Node: n.count"), False),
        (("t: pass", "t: become Busy"), False),
    ],
)
def test_a_variable_is_dead_only_if_it_is_overwritten_first(
    edit: tuple[str, str], dead: bool
) -> None:
    model = model_of(edited(DEAD, edit))
    assert (without_dead_values(model, ()).actions != model.actions) == dead


def test_a_variable_is_live_however_many_states_lie_before_its_reader() -> None:
    between = "    state Warm:\n        on request Go: become Busy\n    state Busy:"
    text = edited(DEAD, ("become Busy", "become Warm"), ("    state Busy:", between))
    overwritten, kept = model_of(text), model_of(edited(text, ("count := false", "pass")))
    assert without_dead_values(overwritten, ()).actions != overwritten.actions
    assert without_dead_values(kept, ()).actions == kept.actions
