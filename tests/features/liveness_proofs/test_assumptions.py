"""Links, fair requests, time, calls and earlier claims in proofs.

Each true claim is proved and confirmed by the proof checker. Each false one has the same proof and
lacks one thing that the rule asks for.
"""

import json

import accordant
import pytest
from accordant.diagnostics import Source, SpecError
from accordant.frontend import compile_source

from .steps import failures
from .test_rule import COUNT, HANDSHAKE, NUMBERED, RELAY, edited


def on_links(text, words):
    return edited(text, "message", f"network {words}\nmessage")


FIFO = edited(RELAY, "network reliable", "network fifo, reliable")
ONCE = edited(RELAY, "network reliable", "network at most once, reliable")

RESENT_VALUE = """protocol Resent
counter Try
request Begin(number: Try)
message Hello(number: Try)
role Node never crashes:
    tries: Try
    done: bool
    timer retry
    on start: arm retry
    on request Begin(number) when tries = zero: tries := number
    on timeout retry:
        send Hello(tries) to self
        arm retry
    on Hello(_): done := true
eventually ends:
    forall n: Node: n.tries > zero leads to n.done
    proof:
        inductive n is new or armed(n.retry)
        shrinks t: Try where t = n.tries
        never pending Hello(_) from n to n
        never armed(n.retry)
"""

RELEASE = """protocol Release
request Release(force: bool)
request Toggle
role Node never crashes:
    free: bool
    busy: bool
    on request Release(force) when force and not busy: free := true
    on request Toggle: pass
eventually ends with fair Release:
    forall n: Node: not n.busy leads to n.free
    proof:
        never owed(n.Release(true))
"""

ASKS = """protocol Asks
counter Try
ask ready(number: Try): bool
role Node never crashes:
    done: bool
    tries: Try
    timer poll
    on start: arm poll
    on timeout poll:
        if ask ready(tries): done := true
        arm poll
eventually ends with fair ready:
    forall n: Node, t: Try: n.tries = t leads to n.done
    proof:
        inductive n is new or armed(n.poll)
        never owed(n.ready(t), true)
        never armed(n.poll)
"""

TWO_ASK = edited(
    ASKS,
    "eventually",
    ASKS[ASKS.index("role") : ASKS.index("eventually")].replace("Node", "Other") + "eventually",
    *("t: Try: n", "o: Other, t: Try: n"),
    *("        never owed", "        never owed(o.ready(t), true) and not o.done and n.done\n"
      "        never owed"),
)  # fmt: skip


def asking_in_vain(handler):
    """Return a spec in which another handler may get each `true`, and then decline its event."""
    return edited(
        ASKS,
        *("    timer poll\n", "    open: set Node\n    timer poll\n    timer other\n"),
        *("start: arm poll", "start:\n        arm poll\n        arm other"),
        "eventually",
        f"    on timeout other{handler}\n    on timeout other: arm other\neventually",
    )


ASSUMES = """protocol Assumes
request Toggle
role Node never crashes:
    done: bool
    shut: bool
    timer due
    on start: arm due
    on request Toggle: shut := false
    on timeout due:
        assume not shut
        done := true
eventually ends:
    forall n: Node: not n.shut leads to n.done
    proof:
        inductive n is new or n.done or armed(n.due)
        never armed(n.due)
"""

WATCHDOG = """protocol Watchdog
message Beat
role Leader single:
    timer beat after 20 to 40
    on start: arm beat
    on recover: arm beat
    on timeout beat:
        broadcast Beat to Follower
        arm beat
role Follower:
    trusts: bool
    timer suspect after 150 to 300
    on Beat:
        trusts := true
        arm suspect
    on timeout suspect: trusts := false
eventually trusted when stable:
    forall l: Leader, f: Follower: true leads to always f.trusts
    proof:
        inductive l is new or l is down or armed(l.beat)
        shrinks not (pending Beat to f or (f.trusts and due_before(l.beat, f.suspect)))
        never armed(l.beat)
            and not (pending Beat to f or (f.trusts and due_before(l.beat, f.suspect)))
        shrinks not f.trusts
        never pending Beat to f and not f.trusts
"""

LEASE = """protocol Lease
clocks drift 1 percent
request Renew
role Node never crashes:
    until: int
    done: bool
    timer poll after 10 to 20
    on start:
        until := now + 500
        arm poll
    on request Renew: pass
    on timeout poll:
        if now > until: done := true
        arm poll
eventually ends:
    forall n: Node: true leads to n.done
    proof:
        inductive n is new or armed(n.poll)
        shrinks n.now <= n.until
        never n.now <= n.until
        never armed(n.poll)
"""

CALLS = """protocol Calls
counter Try
service Store:
    done: bool
    operation read(): bool = done
    operation finish(number: Try): done := true
role Worker:
    tries: Try
    every 10 to 20:
        await Store.read()
        await Store.finish(tries)
eventually ends:
    forall w: Worker, t: Try: t = zero leads to Store.done
    proof:
        inductive w is up and not w is new and w.every.awaits = none implies armed(w.every)
        inductive w.every.awaits = Store.finish and w.every.answered implies Store.done
        inductive w.tries = zero and w.every.finish_number = zero
        never w.every.awaits = Store.finish
        never w.every.awaits = Store.read
        never armed(w.every)
"""
NEW_CALLS = edited(
    CALLS,
    *("        await Store.read", "        tries := tries.next\n        await Store.read"),
    *("        inductive w.tries = zero and w.every.finish_number = zero\n", ""),
)
STABLE_CALLS = edited(NEW_CALLS, "ends:", "ends when stable:")

ECHO = """protocol Echo
message Ping
role Node never crashes:
    left: int
    rang: bool
    timer bell
    on start:
        left := 5
        send Ping to self
        arm bell
    on Ping when left > 0:
        left -= 1
        send Ping to self
    on timeout bell: rang := true
eventually rings when stable:
    forall n: Node: true leads to n.rang
    proof:
        inductive n is new or n.rang or armed(n.bell)
        every Ping shrinks m: Node, k: int where 0 < k and k <= m.left
        never armed(n.bell)
"""

HELD = edited(
    ECHO,
    *("    on Ping when left > 0:\n", "    on Ping when left > 0:\n        assume left != 0\n"),
)

COMPUTES = edited(
    HANDSHAKE,
    *("message Hello", "ask draw(): bool\nmessage Hello"),
    *(
        "on Hello: reply",
        "on Hello:\n        let lot = ask draw()\n        assume lot\n        reply",
    ),
    *("joins", "joins when stable"),
)

TWICE = (
    COUNT
    + """eventually passes_both:
    forall n, m: Node, s: Step: n.at <= s and m.at <= s leads to n.at > s and m.at > s
    proof:
        meanwhile true
        by passes(n, s)
        always n.at > s
        by passes(m, s)
"""
).replace("n.at <= s leads to n.at > s\n", "true leads to n.at > s\n", 1)

TRUSTING = (
    WATCHDOG
    + """eventually both when stable:
    forall l: Leader, f, g: Follower: true leads to f.trusts and g.trusts
    proof:
        by trusted(l, f)
        by trusted(l, g)
"""
)

TRUE = {
    "reliable fifo": FIFO,
    "reliable at most once": ONCE,
    "lossy fifo with new messages": on_links(NUMBERED, "fifo"),
    "lossy at most once": on_links(HANDSHAKE, "at most once"),
    "stable at most once": edited(on_links(NUMBERED, "at most once"), "joins", "joins when stable"),
    "a value that stops changing": RESENT_VALUE,
    "fair request": RELEASE,
    "fair question": ASKS,
    "assume": ASSUMES,
    "faster timer": WATCHDOG,
    "deadline": LEASE,
    "stable deadline": edited(LEASE, "ends:", "ends when stable:"),
    "repeated calls": CALLS,
    "until answered": edited(
        NEW_CALLS, "Store.finish(tries)", "Store.finish(tries) until answered"
    ),
    "stable calls": STABLE_CALLS,
    "an exchange that ends": ECHO,
    "an assume that holds": HELD,
    "an earlier claim": TWICE,
    "an earlier claim for good": TRUSTING,
}
"""The seeds of `tests/fuzz/liveness_edits.py` choose among these, so a new one changes them."""

ALL_TRUE = TRUE | {
    "a question of two roles": TWO_ASK,
    "an assume that some answer satisfies": COMPUTES,
}


@pytest.mark.ci
@pytest.mark.slow(but=["stable at most once", "stable deadline"])
@pytest.mark.parametrize("name", ALL_TRUE)
def test_it_is_proved_and_confirmed(tmp_path, name):
    (spec := tmp_path / "spec.accord").write_text(ALL_TRUE[name])
    result = accordant.verify(spec, certificate=(file := tmp_path / "proof.json"), jobs=1)
    assert {claim["status"] for claim in result.data["eventualities"]} == {"proved"}, result.text
    checked = accordant.check_proof(file, spec=spec, jobs=1)
    assert (checked.status, checked.data["uncovered"]) == ("confirmed", [])


FALSE = {
    "an assume before a second handler": (
        edited(
            ASSUMES,
            "not n.shut leads",
            "true leads",
            "shut := false",
            "shut := true",
            "eventually",
            "    on timeout due: done := true\neventually",
            *("due:", "due when not done:"),
        ),
        0,
    ),
    "an assume before a second handler of a request": (
        edited(
            RELEASE,
            "busy: free := true\n",
            "busy:\n        assume free\n    on request Release(_): free := true\n",
        ),
        0,
    ),
    "fifo that stalls": (edited(RELAY, "network reliable", "network fifo"), 0),
    "lost copy": (edited(RELAY, "network reliable", "network at most once"), 0),
    "fifo message without a handler": (edited(FIFO, "    on Pong: done := true\n", ""), 2),
    "copy without a handler": (edited(ONCE, "    on Pong: done := true\n", ""), 2),
    "ignored copy": (edited(ONCE, "on Pong:", "on Pong when not began:"), 2),
    "a new copy each time": (on_links(NUMBERED, "at most once"), 4),
    "a value that keeps changing": (
        edited(RESENT_VALUE, " when tries = zero", " when number > tries"),
        2,
    ),
    "a value that is not in the set": (
        edited(
            RESENT_VALUE,
            *("t = n.tries", "t = zero"),
            *("        send Hello", "        tries := tries.next\n        send Hello"),
        ),
        4,
    ),
    "a request that is accepted at times": (
        edited(
            RELEASE,
            "Toggle: pass",
            "Toggle: busy := not busy",
            "proof:",
            "proof:\n        meanwhile true",
        ),
        2,
    ),
    "a request that is refused": (
        edited(RELEASE, "not n.busy leads", "true leads", "force and not busy", "force and busy"),
        0,
    ),
    "a new question each time": (
        edited(
            ASKS,
            *("        arm poll\ne", "        tries := tries.next\n        arm poll\ne"),
            *("proof:", "proof:\n        meanwhile true"),
            *("owed(n.ready(t), true)", "exists u: Try: owed(n.ready(u), true)"),
        ),
        4,
    ),
    "an assume that holds at times": (
        edited(
            ASSUMES, "shut := false", "shut := not shut", "proof:", "proof:\n        meanwhile true"
        ),
        3,
    ),
    "a faster timer that is restarted": (
        edited(
            WATCHDOG,
            "message",
            "request Poke\nmessage",
            "    on start",
            "    on request Poke: arm beat\n    on start",
        ),
        2,
    ),
    "a slower timer that is not restarted": (
        edited(WATCHDOG, "arm suspect", "arm suspect if idle"),
        2,
    ),
    "a deadline that moves": (
        edited(LEASE, "Renew: pass", "Renew when now <= until: until := now + 500"),
        3,
    ),
    "a new call each time": (NEW_CALLS, 3),
    "without the service": (edited(CALLS, "ends:", "ends without Store:"), 4),
    "stable without the service": (edited(STABLE_CALLS, "stable:", "stable without Store:"), 3),
    "without the caller": (edited(CALLS, "ends:", "ends without Worker:"), 0),
    "an endless exchange": (edited(ECHO, "        left -= 1\n", ""), 2),
    "an exchange that is refilled": (
        edited(
            ECHO,
            *("message Ping", "message Ping\nmessage Pong"),
            *(
                "        send Ping to self\n    on timeout",
                "        send Ping to self\n        send Pong to self\n"
                "    on Pong: left += 1\n    on timeout",
            ),
        ),
        2,
    ),
    "a message that is held up": (edited(HELD, "left != 0", "left != 2"), 2),
    "an assume that no answer satisfies": (
        edited(COMPUTES, "assume lot", "assume lot and exists c: Client: c.joined"),
        4,
    ),
    "an earlier claim without its premise": (
        edited(TRUSTING, "true leads to always", "f.trusts leads to always"),
        1,
    ),
    "an earlier goal that does not last": (edited(TWICE, "        always n.at > s\n", ""), 0),
}
"""Each with the first step that fails; 0 is the conclusion. The last one is a gap in a proof."""


@pytest.mark.regression(only=["an assume that no answer satisfies"])
@pytest.mark.slow(but=["a request that is refused", "an assume that no answer satisfies"])
@pytest.mark.ci
@pytest.mark.parametrize("name", FALSE)
def test_the_same_proof_fails_at_the_right_step(name):
    text, number = FALSE[name]
    model = compile_source(Source("spec.accord", text)).model
    assert failures(model, model.eventualities[-1], number)


@pytest.mark.slow
def test_only_a_strict_order_has_a_maximal_node():
    for relation, fails in (("<", False), ("!=", True)):
        step = f"choose m: Node where forall o: Node: not (m.at {relation} o.at and o != n)"
        text = edited(COUNT, "shrinks", f"{step}\n        shrinks")
        model = compile_source(Source("spec.accord", text)).model
        assert bool(failures(model, model.eventualities[0], 2)) == fails


REFUSED = {
    "depends on the answer to `ask ready`, so the event can wait": edited(
        ASSUMES,
        "role",
        "ask ready(): bool\nrole",
        "assume not shut",
        "let yes = ask ready()\n        assume yes",
    ),
    "block its fifo link": edited(
        FIFO, "on Ping: reply Pong", "on Ping:\n        assume done\n        reply Pong"
    ),
    "an `assume` of the handler in line": edited(COMPUTES, " when stable", ""),
    "about `owed(Node.Release": edited(RELEASE, " with fair Release", ""),
    "about `owed(Node.ready": edited(
        ASKS,
        "poll:\n        if ask ready(tries): done",
        "poll when ask ready(tries):\n        done",
    ),
    "takes a request or question": edited(RELEASE, "n.Release(true)", "n"),
    "cannot depend on `due_before`": edited(
        WATCHDOG, "inductive", "inductive due_before(l.beat, f.suspect) or"
    ),
    "the shorter delay": edited(WATCHDOG, "20 to 40", "20 to 150"),
    "needs `when stable`": edited(WATCHDOG, " when stable", ""),
    "about `due_before(Leader.beat, Follower.suspect)`": edited(
        WATCHDOG, "stable", "stable without suspect"
    ),
    "write `due_before": edited(WATCHDOG, "l.beat, f.suspect", "l.beat"),
    "bound that with `every`": edited(ECHO, "every Ping shrinks", "shrinks"),
    "cannot keep time from passing": edited(ECHO, "every Ping", "every bell"),
    "infinitely many values of `k`": edited(ECHO, "0 < k and ", ""),
    "with a bound on time": edited(LEASE, "1 percent", "1 percent, timers late 5"),
    "needs an event": edited(LEASE, "never n.now <= n.until", "never n.now > n.until"),
    "assumes more than": edited(TRUSTING, "both when stable", "both"),
    "`passes` assumes more": edited(TWICE, "passes_both", "passes_both without tick"),
    "takes an earlier": edited(TWICE, "by passes(n, s)", "by passes_both(n, m, s)"),
    "must be a variable": edited(TWICE, "passes(n, s)", "passes(n, s.next)"),
    "is `on demand`": edited(TWICE, "passes:", "passes on demand:"),
    "assumes that time passes": edited(
        ECHO.partition("    proof:")[0], "rings when stable", "rings"
    )
    + """    proof:
        inductive n is new or n.rang or armed(n.bell)
        never armed(n.bell)
eventually again when stable:
    forall n: Node: true leads to n.rang
    proof:
        by rings(n)
""",
}


@pytest.mark.parametrize("words", REFUSED)
def test_a_step_in_a_wrong_form_is_refused(words):
    with pytest.raises(SpecError) as error:
        compile_source(Source("spec.accord", REFUSED[words]))
    found = error.value.diagnostics[0]
    assert found.code.value == "E334"
    assert words in f"{found.message} {found.help}"


@pytest.mark.parametrize(
    "handler",
    [
        ":\n        let yes = ask ready(tries)\n        require self in open\n        done := yes",
        ":\n        let yes = ask ready(tries)\n        pick m in open\n        done := yes",
        " when (ask ready(tries) or true) and self in open: done := true",
    ],
    ids=["require", "pick", "guard"],
)
def test_an_answer_is_not_owed_if_a_condition_follows_its_question(handler):
    with pytest.raises(SpecError, match=r"nothing is known about `owed\(Node\.ready"):
        compile_source(Source("spec.accord", asking_in_vain(handler)))


@pytest.mark.regression
@pytest.mark.ci
def test_an_answer_is_owed_if_the_conditions_precede_its_question():
    handler = ":\n        pick m in open\n        if ask ready(tries): done := true"
    model = compile_source(Source("spec.accord", asking_in_vain(handler))).model
    assert not any(failures(model, model.eventualities[0], number) for number in range(5))


@pytest.mark.slow
def test_a_claim_counts_only_with_those_that_it_uses(tmp_path):
    spec, file = tmp_path / "spec.accord", tmp_path / "proof.json"
    spec.write_text(edited(TWICE, "passes:", "passes on demand:", "both:", "both on demand:"))
    claims = accordant.verify(spec, only="passes_both", jobs=1).data["eventualities"]
    assert [claim["status"] for claim in claims] == ["proved", "proved"]

    spec.write_text(TWICE)
    accordant.verify(spec, certificate=file, jobs=1)
    data = json.loads(file.read_text())
    data["eventualities"]["passes"] = {}
    file.write_text(json.dumps(data))
    assert accordant.check_proof(file, spec=spec, jobs=1).status != "confirmed"
    del data["eventualities"]["passes"]
    file.write_text(json.dumps(data))
    with pytest.raises(accordant.UsageError, match="uses `passes`"):
        accordant.check_proof(file, spec=spec, jobs=1)

    spec.write_text(edited(TWICE, "at.next\n        arm tick", "at.next"))
    result = accordant.verify(spec, only="passes_both", jobs=1)
    assert result.data["eventualities"][1]["proof"]["waits_for"] == ["passes"]
