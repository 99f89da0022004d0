"""A step that only lacks a value in an instance is enabled, and a reported lasso is fair."""

from pathlib import Path

import pytest
from accordant.model.system import Action, Model
from accordant.modelcheck.liveness import eventually, possible
from accordant.modelcheck.liveness.fairness import labels as fairness
from accordant.modelcheck.liveness.new_values.confirm_fairness import unfairness
from accordant.modelcheck.sizes.scope import REQUESTS
from accordant.verdict import Possible, Reachable, Unknown
from msgspec.structs import replace

from tests.compiling import model_of

SPECS = Path(__file__).parent / "liveness"

PINGS = """protocol Pings
counter Index
request Submit
message Ping(more: bool)
role Leader single never crashes:
    last: Index
    log: set Index
    sent_to: map Follower to Index
    timer beat
    on start: arm beat
    on request Submit:
        last += 1
        log += last
        for f in Follower: sent_to[f] := last
    on timeout beat:
        for f in Follower:
            if last > zero: send Ping(sent_to[f].next in log) to f
        arm beat
role Follower never crashes:
    heard: bool
    on Ping(more): heard := true
eventually hears: forall f: Follower: Leader.last > zero leads to f.heard
"""

CALLS = """protocol Calls
counter Index
request Go
output Done
service Db:
    last: Index
    cursor: map Client to Index
    seen: map Client to bool
    operation begin():
        last := zero + 1
        for c in Client: cursor[c] := last
    operation peek():
        for c in Client:
            if cursor[c].next > last: seen[c] := true
role Client never crashes:
    async on request Go:
        await Db.begin() until answered
        await Db.peek() until answered
        output Done
eventually done when stable: requested Go leads to output Done
"""

OUTBID = """protocol Outbid
counter Index
request Bid(n: Index)
request Outbid(n: Index)
role Node single never crashes:
    last: Index
    open: bool
    on request Bid(n):
        last := n
        open := true
    on request Outbid(n) when n > last: open := false
eventually closes with fair Outbid: Node.open leads to not Node.open
"""


def edited(text: str, *edits: tuple[str, str]) -> str:
    for old, new in edits:
        assert old in text
        text = text.replace(old, new)
    return text


def decided(text: str, **sizes: int) -> Possible | Reachable | Unknown:
    model = model_of(text)
    return eventually.decide_eventually(model, model.eventualities[0], 60, sizes=sizes).verdict


NEXT = "sent_to[f].next in log"
SEND = f"if last > zero: send Ping({NEXT}) to f"
NO_TIMER = ("    timer beat\n    on start: arm beat\n", ""), ("        arm beat\n", "")
RIGHT = {
    "next": PINGS,
    "plus": edited(PINGS, (NEXT, "sent_to[f] + 1 in log")),
    "twice": edited(PINGS, (NEXT, "sent_to[f].next.next in log")),
    "condition": edited(PINGS, (SEND, "if sent_to[f].next > last: send Ping(true) to f")),
    "inner loop": edited(PINGS, (SEND, "for i in log: send Ping(i.next in log) to f")),
    "procedure": edited(
        PINGS,
        (SEND, "ping(f)"),
        ("    on start", f"    procedure ping(f: Follower):\n        {SEND}\n    on start"),
    ),
    "every": edited(PINGS, *NO_TIMER, ("on timeout beat", "every 10 to 20")),
    "request": edited(
        PINGS,
        *NO_TIMER,
        ("on timeout beat", "on request Beat"),
        ("counter Index", "counter Index\nrequest Beat"),
        ("hears:", "hears with fair Beat:"),
    ),
    "answer": edited(
        PINGS,
        ("counter Index", "counter Index\nask ready(): bool"),
        ("on timeout beat:", "on timeout beat:\n        let go = ask ready()"),
        ("if last > zero", "if go and last > zero"),
        ("hears:", "hears with fair ready:"),
    ),
    "stable": edited(PINGS, ("hears:", "hears when stable:")),
    "operation": CALLS,
}


@pytest.mark.regression(only=["condition", "inner loop", "next", "plus", "stable", "twice"])
@pytest.mark.ci
@pytest.mark.slow(only=["answer", "every", "operation", "procedure", "request"])
@pytest.mark.parametrize("text", RIGHT.values(), ids=RIGHT.keys())
def test_a_next_value_in_a_loop_refutes_nothing(text: str) -> None:
    assert isinstance(decided(text), Possible)


@pytest.mark.ci
def test_a_pass_names_the_bound_on_a_loop_that_takes_next_values() -> None:
    """The claim is false after 29 requests, which no instance has the values for."""
    verdict = decided("""protocol Growing
counter Index
request Grow
role Node single never crashes:
    used: set Index = {zero}
    done: bool
    timer finish
    on start: arm finish
    on request Grow:
        let earlier = used
        for index in earlier: used += index.next
    on timeout finish:
        if size(used) < 30: done := true
eventually ends: true leads to Node.done
""")
    assert isinstance(verdict, Possible)
    assert verdict.budget == "up to 2 requests"


@pytest.mark.ci
def test_only_a_loop_may_need_further_values() -> None:
    text = edited(
        PINGS,
        ("        last += 1\n        log += last\n", ""),
        (SEND, "send Ping(sent_to[f].next.next.next in log) to f"),
        ("Leader.last > zero", "true"),
    )
    assert isinstance(decided(text), Possible)


def test_a_next_value_in_a_loop_leaves_no_state_stuck() -> None:
    claim = "possible hears: forall f: Follower: f.heard\n"
    model = model_of(PINGS[: PINGS.index("eventually")] + claim)
    assert isinstance(possible.decide_possible(model, model.possibilities[0], 60).verdict, Possible)


@pytest.mark.regression
@pytest.mark.ci
def test_a_timed_lasso_does_not_stop_for_a_next_value() -> None:
    text = edited(
        PINGS,
        ("counter Index", "counter Index\nclocks drift 0"),
        ("heard: bool", "heard: bool\n    since: int"),
        ("(more): heard := true", "(more) when now >= since:\n        heard := true"),
        ("heard := true", "heard := true\n        since := now"),
    )
    assert not isinstance(decided(text, Follower=1, Index=2), Reachable)


def test_broken_replication_is_refuted_by_its_own_bug() -> None:
    found = decided((SPECS / "catch_up_broken.accord").read_text("utf-8"), Follower=1)
    assert isinstance(found, Reachable)
    assert found.endless is not None
    loop = {step.action.handler for step in found.trace.steps[found.endless.again :]}
    assert loop == {"on_timeout_beat", "on_append"}


@pytest.mark.regression
@pytest.mark.ci
def test_repaired_replication_holds() -> None:
    text = (SPECS / "catch_up_fixed.accord").read_text("utf-8")
    assert isinstance(decided(text, Follower=1, **{REQUESTS: 3}), Possible)


@pytest.mark.parametrize("name", ["next", "inner loop", "every", "request"])
def test_the_confirmation_alone_stops_a_false_refutation(
    monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    def only_parameters(model: Model, action: Action) -> tuple[object, ...]:
        return tuple(variable.sort for variable in action.fresh)

    monkeypatch.setattr(fairness, "needed_sorts", only_parameters)
    found = decided(RIGHT[name])
    assert isinstance(found, Unknown)
    assert found.reason.startswith(eventually.UNFAIR)
    assert found.held is None
    monkeypatch.setattr(eventually, "unfairness", lambda *_: None)
    assert isinstance(decided(RIGHT[name]), Reachable)


INTEGERS = edited(OUTBID, ("counter Index\n", ""), ("Index", "int"))
BEYOND = {
    "ordered": OUTBID,
    "stable": edited(OUTBID, ("closes with", "closes when stable with")),
    "integer": INTEGERS,
    "branch": edited(INTEGERS, (" when n > last: open", ":\n        if n > last: open")),
    "list": edited(INTEGERS, (": int", ": list bool"), ("n > last", "len(n) > len(last)")),
    "assume": edited(
        PINGS, (NEXT, "true"), ("beat:", "beat:\n        assume exists i: Index: i > last")
    ),
}


@pytest.mark.parametrize("text", BEYOND.values(), ids=BEYOND.keys())
def test_a_guard_that_needs_a_value_beyond_the_instance_refutes_nothing(text: str) -> None:
    assert not isinstance(decided(text), Reachable)


@pytest.mark.parametrize("guard", ["n > last and false", "n < last and n > last", "n != 1"])
def test_a_fair_request_with_integers_does_not_hide_a_bug(guard: str) -> None:
    text = edited(INTEGERS, ("n > last: open := false", f"{guard}: last := n"))
    assert isinstance(decided(text), Reachable)


RESENDS = """protocol Resends
ask ready(): bool
request Poke
message Ping
role Sender single never crashes:
    timer beat
    on start: arm beat
    on timeout beat:
        send Ping to Receiver
        arm beat
role Receiver single never crashes:
    heard: bool
    on Ping: heard := true
eventually hears: true leads to Receiver.heard
"""
ONCE = ("        arm beat\nrole", "role")
CALLER = """protocol Caller
output Done
service Db:
    operation get(): bool: return true
role Client single never crashes:
    async on start:
        let x = await Db.get() until answered
        output Done
eventually hears: true leads to output Done
"""
ASKING = ("        send Ping", "        if ask ready(): send Ping")
POKED = ("on Ping: heard := true", "on Ping: heard := false\n    on request Poke: heard := true")
WEAKER = {  # a spec, and an edit that assumes less
    "timer": (RESENDS, ("hears:", "hears without beat:"), "timer `beat`"),
    "start": (RESENDS, ("hears:", "hears without Sender:"), "never comes up"),
    "resent": (RESENDS, ("hears:", "hears without Receiver:"), "never"),
    "request": (
        edited(RESENDS, POKED, ("hears:", "hears with fair Poke:")),
        (" with fair Poke", ""),
        "request `Poke`",
    ),
    "question": (
        edited(RESENDS, ASKING, ("hears:", "hears with fair ready:")),
        (" with fair ready", ""),
        "question `ready`",
    ),
    "repeated call": (CALLER, ("hears:", "hears without Db:"), "never answered"),
}


@pytest.mark.parametrize(("text", "edit", "words"), WEAKER.values(), ids=WEAKER.keys())
def test_a_lasso_is_unfair_under_stronger_assumptions(
    text: str, edit: tuple[str, str], words: str
) -> None:
    model = model_of(edited(text, edit))
    found = eventually.decide_eventually(model, model.eventualities[0], 60).verdict
    assert isinstance(found, Reachable)
    assert words in (unfairness(model, model_of(text).eventualities[0], found) or "")


CUT = {  # a spec, and the last step of a fair execution that reaches the goal
    "reliable": (edited(RESENDS, ONCE, ("message Ping", "message Ping reliable")), "on_ping"),
    "fifo": (edited(RESENDS, ONCE, ("message Ping", "message Ping reliable fifo")), "on_ping"),
    "call": (CALLER, "start_after_get"),
}


@pytest.mark.parametrize(("text", "last"), CUT.values(), ids=CUT.keys())
def test_an_execution_cannot_stop_while_a_step_is_owed(text: str, last: str) -> None:
    model = model_of(text[: text.index("leads to")] + "leads to false\n")
    claim = model.eventualities[0]
    found = eventually.decide_eventually(model, claim, 60).verdict
    assert isinstance(found, Reachable)
    assert found.endless is not None
    count = [step.action.handler for step in found.trace.steps].index(last)
    trace = replace(
        found.trace, states=found.trace.states[: count + 1], steps=found.trace.steps[:count]
    )
    cut = replace(found, trace=trace, endless=replace(found.endless, again=count))
    assert "never" in (unfairness(model, claim, cut) or "")


def test_a_loop_is_unfair_if_it_loses_or_invents_each_copy() -> None:
    model = model_of(edited(RESENDS, ("heard := true", "heard := false")))
    claim = model.eventualities[0]
    found = eventually.decide_eventually(model, claim, 60).verdict
    assert isinstance(found, Reachable)
    assert found.endless is not None

    def flaw_with_only(handler: str, model: Model) -> str:
        steps, states = found.trace.steps, found.trace.states
        step = next(one for one in steps if one.action.handler == handler)
        trace = replace(found.trace, states=(*states, states[-1]), steps=(*steps, step))
        looping = replace(found, trace=trace, endless=replace(found.endless, again=len(steps)))
        return unfairness(model, claim, looping) or ""

    assert "must arrive" in flaw_with_only("on_timeout_beat", model)
    assert "is not sent again" in flaw_with_only("on_ping", replace(model, timers=()))
