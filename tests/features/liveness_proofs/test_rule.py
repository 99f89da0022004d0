"""Each condition of the proof rule: a claim is proved with it, and is false or refused without."""

import accordant
import pytest
from accordant.diagnostics import Source, SpecError
from accordant.frontend import compile_source

from benchmarks.without import without

HANDSHAKE = """protocol Handshake

message Hello
message Welcome

role Server single:
    on Hello: reply Welcome

role Client:
    durable joined: bool
    timer retry

    on start: arm retry
    on recover: arm retry

    on timeout retry when not joined:
        send Hello to Server
        arm retry

    on Welcome: joined := true

eventually joins:
    forall c: Client: true leads to c.joined
    proof:
        inductive c is up and not c is new and not c.joined implies armed(c.retry)
        never pending Welcome to c
        never pending Hello from c
        never armed(c.retry)
"""

COUNT = """protocol Count
counter Step
role Node never crashes:
    at: Step
    timer tick
    on start: arm tick
    on timeout tick:
        at := at.next
        arm tick
eventually passes:
    forall n: Node, s: Step: n.at <= s leads to n.at > s
    proof:
        inductive n is new or armed(n.tick)
        shrinks u: Step where n.at <= u and u <= s
        never armed(n.tick)
"""

RELAY = """protocol Relay
request Go
message Ping
message Pong
role Node:
    durable began: bool
    durable done: bool
    on request Go when not began:
        began := true
        send Ping to self
    on Ping: reply Pong
    on Pong: done := true
eventually ends:
    forall n: Node: n.began leads to n.done
    proof:
        inductive n.began implies n.done or pending Ping from n to n or pending Pong from n to n
        never pending Pong from n to n
        never pending Ping from n to n
""".replace("request Go\n", "network reliable\nrequest Go\n", 1)


def edited(text, *edits):
    for old, new in zip(edits[::2], edits[1::2], strict=True):
        assert old in text
        text = text.replace(old, new, 1)
    return text


def claim(tmp_path, text):
    (path := tmp_path / "spec.accord").write_text(text)
    result = accordant.verify(path, jobs=1, liveness_states=2000, search=30)
    return result.data["eventualities"][0]


STABLE = edited(HANDSHAKE, "eventually joins", "eventually joins when stable")
FOR_GOOD = edited(
    HANDSHAKE,
    *("leads to c.joined", "leads to always c.joined"),
    *("        never pending Welcome to c\n", "        shrinks not c.joined\n"
      "        never pending Welcome to c and not c.joined\n"),
    *("pending Hello from c", "pending Hello from c and not c.joined"),
    *("never armed(c.retry)", "never armed(c.retry) and not c.joined"),
)  # fmt: skip
NUMBERED = edited(
    HANDSHAKE,
    *("message Hello\n", "counter Try\nmessage Hello(number: Try)\n"),
    *("on Hello:", "on Hello(_):", "pending Hello", "pending Hello(_)"),
    *("    timer retry", "    durable tries: Try\n    timer retry"),
    *("send Hello to", "tries := tries.next\n        send Hello(tries) to"),
)

TRUE = {
    "resent": HANDSHAKE,
    "stable": STABLE,
    "for good": FOR_GOOD,
    "counter": COUNT,
    "a set is chosen": COUNT + "        choose some_nodes: set Node where true\n",
    "a set of messages shrinks": edited(
        NUMBERED,
        *("joins", "joins when stable"),
        *(
            "never armed(c.retry)",
            "never armed(c.retry)\n        shrinks t: Try where sent Hello(t)",
        ),
    ),
    "reliable": RELAY,
    "new messages on a stable network": edited(NUMBERED, "joins", "joins when stable"),
    "restart if idle": edited(
        HANDSHAKE,
        "    on Welcome",
        "    on request Poke: arm retry if idle\n    on Welcome",
        "message Hello",
        "request Poke\nmessage Hello",
    ),
}


@pytest.mark.ci
@pytest.mark.slow(but=["a set is chosen"])
@pytest.mark.parametrize("name", TRUE)
def test_a_right_proof_is_accepted(tmp_path, name):
    found = claim(tmp_path, TRUE[name])
    assert (found["status"], found["proof"]["failure"]) == ("proved", None)


FALSE = {
    "restarted timer": edited(TRUE["restart if idle"], " if idle", ""),
    "timer lost in a crash": edited(HANDSHAKE, "on recover: arm retry", "on recover: pass"),
    "crash that loses only timers": edited(
        COUNT, " never crashes", "", "    at:", "    durable at:"
    ),
    "sent once": edited(HANDSHAKE, "Server\n        arm retry", "Server"),
    "a new message each time": NUMBERED,
    "ignored message": edited(HANDSHAKE, "on Hello:", "const open: bool\n    on Hello when open:"),
    "ignored timer": edited(
        HANDSHAKE,
        "when not joined",
        "when not joined and keen",
        "    timer",
        "    const keen: bool\n    timer",
    ),
    "receiver stops": edited(HANDSHAKE, "single", "single stops"),
    "receiver stops on a stable network": edited(STABLE, "single", "single stops"),
    "without the receiver": edited(HANDSHAKE, "joins", "joins without Server"),
    "Byzantine receiver": edited(
        HANDSHAKE,
        " single",
        "",
        "message Hello",
        "byzantine at most 1 of Server\nmessage Hello",
        "send Hello",
        "broadcast Hello",
    ),
    "goal lost again": edited(
        FOR_GOOD,
        "    on Welcome",
        "    on request Leave:\n        joined := false\n        arm retry\n    on Welcome",
        "message Hello",
        "request Leave\nmessage Hello",
    ),
    "counter reset": edited(
        COUNT,
        "role",
        "request Reset\nrole",
        "    on start",
        "    on request Reset: at := zero\n    on start",
    ),
    "premise does not last": edited(
        RELAY, "durable began", "began", "on Ping:", "on Ping when began:"
    ),
    "endless chain": edited(RELAY, "on Pong: done := true", "on Pong: reply Ping"),
}


@pytest.mark.ci
@pytest.mark.slow(but=["crash that loses only timers", "premise does not last", "sent once"])
@pytest.mark.parametrize("name", FALSE)
def test_a_false_claim_is_not_proved(tmp_path, name):
    found = claim(tmp_path, FALSE[name])
    assert found["status"] in ("refuted", "unknown")
    assert found["proof"]["counterexample"]


@pytest.mark.slow
def test_the_awaited_event_must_stay_the_same(tmp_path):
    """The timer of the present step is always armed, but it is a different one each time."""
    text = """protocol Moving
request Move
counter Step
role Node never crashes:
    at: Step
    done: bool
    timer due(step: Step)
    on start: arm due(at)
    on request Move:
        at := at.next
        arm due(at) if idle
    on timeout due(step) when step = at: done := true
eventually ends:
    forall n: Node: true leads to n.done
    proof:
        inductive n is new or n.done or armed(n.due(n.at))
        never armed(n.due(n.at))
"""
    assert "Node.on_request_move" in claim(tmp_path, text)["proof"]["failure"]


@pytest.mark.slow
def test_a_claim_that_cannot_fail_is_not_proved(tmp_path):
    found = claim(tmp_path, edited(HANDSHAKE, "true leads", "c.joined leads"))
    assert found["status"] == "unknown"
    assert "no execution" in found["proof"]["failure"]


@pytest.mark.slow
def test_selecting_a_proof_infers_the_invariants_that_the_spec_needs(tmp_path):
    safety = "safety asked: forall c: Client: c.joined implies sent Hello from c\n"
    (path := tmp_path / "spec.accord").write_text(HANDSHAKE + safety)
    result = accordant.verify(path, only="joins", jobs=1)
    assert (result.status, result.claim("joins").status) == ("proved", "proved")


@pytest.mark.ci
def test_a_proof_uses_no_unproved_invariant(tmp_path):
    text = FALSE["sent once"] + "invariant wrong: forall c: Client: c.joined\n"
    with without("search", "inference"):
        found = claim(tmp_path, text)
    assert (found["status"], found["proof"]["failure"]) == ("refuted", "`wrong` is not proved")


REFUSED = {
    "infinitely many values of `u`": edited(COUNT, " and u <= s", ""),
    "needs an event": edited(COUNT, "never armed(n.tick)", "never not armed(n.tick)"),
    "does without `tick`": edited(COUNT, "passes", "passes without tick"),
    "can wait for ever": edited(
        COUNT, "role", "ask ready(): bool\nrole", "timeout tick:", "timeout tick when ask ready():"
    ),
    "may be lost": edited(RELAY, "network reliable\n", ""),
    "can lead to another": edited(
        STABLE, "joined := true", "\n        joined := true\n        reply Hello"
    ),
    "without a delay": edited(STABLE, "timer retry", "timer retry after 0 to 5"),
    "that the proof chooses": edited(
        COUNT, "        inductive", "        choose m: Node where true\n        inductive m = n or"
    ),
    "can only count": COUNT + "        always size({u: Step where u > s}) = 0\n",
}


@pytest.mark.parametrize("words", REFUSED)
def test_a_step_in_a_wrong_form_is_refused(words):
    with pytest.raises(SpecError) as error:
        compile_source(Source("spec.accord", REFUSED[words]))
    (found,) = error.value.diagnostics
    assert found.code.value == "E334"
    assert words in f"{found.message} {found.help}"


def test_the_words_of_a_proof_remain_names():
    names = "proof, inductive, meanwhile, choose, shrinks, armed"
    text = f"""protocol Names
role Node:
    held: option Node
eventually once: forall {names}: Node:
    proof != choose and inductive = meanwhile leads to shrinks = armed or proof.held is some never
"""
    assert not compile_source(Source("spec.accord", text)).model.eventualities[0].proof


def test_a_lasso_shows_an_ignored_timer_with_a_union_field(tmp_path):
    text = """protocol Ignored
union Kind: Urgent(flag: bool), Idle
role Node never crashes:
    done: bool
    const kind: Kind
    timer due(kind: Kind)
    on start: arm due(kind)
    on timeout due(Urgent(_)): done := true
eventually ends:
    forall n: Node: true leads to n.done
"""
    assert claim(tmp_path, text)["status"] == "refuted"
