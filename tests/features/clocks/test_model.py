"""The model of time: what is provable about clocks and timers, and what is not."""

import pytest
from accordant.model.system import Ticked
from accordant.model.validate import validate
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.verdict import Refuted

from tests.compiling import model_of
from tests.deciding import decide_claims
from tests.features.clocks.variants import NAMES, variant

LEASE_INVARIANTS = """
definition covered(c: Client, end: int):
    c.now < end implies Server.holder = some c
        and 101 * (end - c.now) <= 99 * (Server.free - Server.now)
invariant asked: forall c: Client, t: int: sent Ask(t) from c implies t <= c.now
invariant held: forall c: Client: covered(c, c.until)
invariant granted: forall c: Client, t: int: sent Grant(t) to c implies covered(c, t + 9800)
invariant near: Server.free <= Server.now + 10000
"""

TIMERS = """
protocol Timers
clocks drift 1 percent
opaque Key
request Go(key: Key)
role Node:
    since: int = 0
    open: bool
    keys: set Key
    timer t after 100 to 200
    timer each(key: Key) after 50 to 60
"""


def failing(model):
    """Return the refuted obligations, as the names of their claims and actions."""
    assert validate(model) == []
    report = decide_claims(model, VerifyOptions(search=False, instances=False))
    refuted = [r.obligation for r in report.obligations if isinstance(r.verdict, Refuted)]
    assert refuted or all(result.status == "proved" for result in report.properties)
    return {(o.name.split()[0], o.action and o.action.handler) for o in refuted}


@pytest.mark.parametrize("name", NAMES)
def test_the_model_is_valid(name):
    assert validate(variant(name).model) == []


@pytest.mark.slow
def test_rounding_costs_a_millisecond():
    """101 * 9801 <= 99 * 9999, and the server may round away almost 1 of its 10000 ms."""

    def with_length(length):
        more = LEASE_INVARIANTS.replace("9800", length)
        return variant("lease", "9800", length, more).model

    assert failing(with_length("9801")) == set()
    assert failing(with_length("9802")) == {("granted", "on_ask")}


def test_only_clocks_that_matter_exist():
    text = (
        "protocol P\nclocks drift 0\nrequest Go\nrole A:\n    x: int\n    on request Go: x := {}\n"
    )
    text += "role B:\n    y: bool\n"
    model = model_of(text.format("now"))
    assert [clock.holder for clock in model.clocks.clocks] == ["A"]
    assert model.actions[-1].trigger.fast == ()
    assert not any(isinstance(a.trigger, Ticked) for a in model_of(text.format("1")).actions)


@pytest.mark.parametrize(
    ("claim", "fails"),
    [
        ("a.now >= 0", set()),
        ("old(a.now) <= a.now", set()),
        ("a.now = b.now", {None, "tick"}),
        ("a.now = old(a.now)", {"tick"}),
        ("99 * (a.now - old(a.now)) <= 101 * (b.now - old(b.now))", set()),
        ("100 * (a.now - old(a.now)) <= 101 * (b.now - old(b.now))", {"tick"}),
        ("a.now < b.now or a.now >= b.now", set()),
        ("max(a.now, 5) <= max(b.now, 5) or b.now < a.now", set()),
    ],
)
def test_what_is_known_of_clocks(claim, fails):
    text = "protocol P\nclocks drift 1 percent\nrole N:\n    x: bool\n"
    text += f"safety p: forall a, b: N: {claim}\n"
    assert failing(model_of(text)) == {("p", action) for action in fails}


@pytest.mark.ci
@pytest.mark.parametrize(("waited", "fails"), [(100, set()), (101, {("assert", "on_timeout_t")})])
def test_a_timer_never_fires_early(waited, fails):
    text = f"""
    on request Go(_):
        since := now
        arm t
    on timeout t: assert now >= since + {waited}
invariant i: forall n: Node, d: int: deadline(n.t) = some d implies d = n.since + 100
"""
    assert failing(model_of(TIMERS + text)) == fails


@pytest.mark.ci
@pytest.mark.parametrize(
    ("body", "holds"),
    [
        (["arm t"], "deadline(self.t) = some (now + 100)"),
        (["arm t", "disarm t"], "deadline(self.t) = none"),
        (["disarm t", "arm t if idle"], "deadline(self.t) = some (now + 100)"),
        (["if open: arm t", "if not open: disarm t"], "open iff deadline(self.t) != none"),
        (["for k in keys: arm each(k)"], "key in keys implies deadline(self.each(key)) != none"),
    ],
)
def test_timer_statements_apply_in_order(body, holds):
    def handler(formula):
        lines = (*body, f"assert {formula}")
        return TIMERS + "    on request Go(key):\n" + "".join(f"        {x}\n" for x in lines)

    assert failing(model_of(handler(holds))) == set()
    assert failing(model_of(handler(f"not ({holds})"))) == {("assert", "on_request_go")}


@pytest.mark.parametrize(("phrase", "fails"), [(" if idle", set()), ("", {("p", "on_request_go")})])
def test_arming_if_idle_keeps_the_deadline(phrase, fails):
    text = f"""
    on request Go(_): arm t{phrase}
    on timeout t: open := true
safety p:
    forall n: Node: old(deadline(n.t)) != none and deadline(n.t) != none
        implies old(deadline(n.t)) = deadline(n.t)
"""
    assert failing(model_of(TIMERS + text)) == fails


def test_a_crash_and_an_ignored_timeout_make_a_timer_idle():
    text = """
protocol P
clocks drift 0
request Go
role Node:
    durable open: bool
    timer t
    on request Go:
        open := true
        arm t
    on timeout t when now > 1000: open := false
safety p: forall n: Node: n.open implies deadline(n.t) != none
"""
    assert failing(model_of(text)) == {("p", "crash"), ("p", "skip_timeout_t")}


@pytest.mark.slow
def test_the_handler_of_a_timer_that_is_never_armed_is_dead():
    text = """
    on request Go(_): open := true
    on timeout t: open := false
invariant idle: forall n: Node: deadline(n.t) = none
"""
    report = decide_claims(model_of(TIMERS + text), VerifyOptions(search=False))
    dead = [f.name for f in report.findings if f.kind == "dead_action"]
    assert (report.status, dead) == ("unreachable handler", ["Node.on_timeout_t"])
