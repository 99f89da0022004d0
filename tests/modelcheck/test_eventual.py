"""`eventually`: what must come about in fair executions, in small instances."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any, NoReturn

import pytest
from accordant.cache import Cache
from accordant.model.system import Model
from accordant.model.validate import validate
from accordant.modelcheck.liveness import eventually as eventual
from accordant.modelcheck.liveness.eventually import decide_eventually as decide
from accordant.modelcheck.liveness.fairness.labels import labelled
from accordant.modelcheck.liveness.graphs import state_graph
from accordant.native.build import NoCompiler
from accordant.verdict import Possible, Reachable, Unknown
from msgspec.structs import replace

from tests.compiling import model_of

SPECS = Path(__file__).parents[2] / "specs"

LOCK = """
protocol Lock
message Take
message Give
message Free
message Done
request Want
request End
role Server single never crashes:
    holder: option Client = none
    on Take from client when holder = none or holder = some client:
        holder := some client
        reply Give
    on Free from client:
        if holder = some client:
            holder := none
        reply Done
role Client never crashes:
    timer retry
    state Idle (initial):
        on request Want:
            become Waiting
            arm retry
    state Waiting:
        on Give:
            become Holding
            arm retry
        on timeout retry:
            send Take to Server
            arm retry
    state Holding:
        HANDLER:
            become Leaving
            arm retry
    state Leaving:
        on Done: become Idle
        on timeout retry:
            send Free to Server
            arm retry
eventually WHAT
"""


def lock(what: str, handler: str = "on timeout retry") -> Model:
    return model_of(LOCK.replace("WHAT", what).replace("HANDLER", handler))


SERVED = "served: forall c: Client: c is Waiting leads to c is Holding"
LEAVES = "leaves: forall c: Client: c is Holding leads to c is Idle"
LEFT = "forall c: Client: c is Leaving leads to c is Idle"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("handler", "what", "status"),
    [
        # Whoever holds the lock may keep it for ever, if nothing but a wish makes it go.
        ("on request End", SERVED, "refuted"),
        ("on request End", LEAVES, "refuted"),
        ("on request End", f"left: {LEFT}", "holds"),
        ("on timeout retry", LEAVES, "holds"),
        ("on timeout retry", f"left without Server: {LEFT}", "refuted"),
        # Others may always be first: what it sends arrives just when the lock is taken.
        ("on timeout retry", SERVED, "refuted"),
        # A message that comes late takes the lock for a client that has gone.
        (
            "on timeout retry",
            "any: (exists c: Client: c is Waiting) leads to exists c: Client: c is Holding",
            "refuted",
        ),
    ],
)
def test_verdicts(handler: str, what: str, status: str) -> None:
    model = lock(what, handler)
    assert validate(model) == []
    with_labels = labelled(model, model.eventualities[0]).model
    *actions, _ = with_labels.actions  # the last is no node's: it looks at a state
    assert validate(replace(with_labels, actions=tuple(actions))) == []
    result = decide(model, model.eventualities[0], 60.0)
    assert result.status == status, result.verdict


def steps(verdict: object) -> list[str]:
    """Return the actions of an execution that goes on for ever; behind | those that repeat."""
    assert isinstance(verdict, Reachable)
    assert verdict.endless is not None
    names = [step.action.name for step in verdict.trace.steps]
    return [*names[: verdict.endless.again], "|", *names[verdict.endless.again :]]


def test_a_lock_that_nobody_gives_back() -> None:
    model = lock(SERVED, "on request End")
    verdict = decide(model, model.eventualities[0], 60.0).verdict
    # One client would do: its lock may be given back late. But that is a longer execution.
    assert isinstance(verdict, Reachable)
    assert verdict.endless is not None
    last = verdict.trace.states[-1]
    (state,) = (s for s in model.symbols if s.name == "Client.state")
    assert sorted(map(str, last.functions[state].values())) == ["Holding", "Waiting"]
    assert steps(verdict)[-2:] == ["|", "Client.on_timeout_retry_waiting"]


FORGETFUL = """
protocol Forgetful
message Ping
message Pong
role Server never crashes:
    on Ping: reply Pong
role Client:
    durable asked: bool
    durable answered: bool
    timer again
    on start:
        asked := true
        arm again
    on timeout again:
        broadcast Ping to Server
        ARM
    on Pong: answered := true
    RECOVER
eventually answered: forall c: Client: c.asked leads to c.answered
"""


@pytest.mark.ci
@pytest.mark.slow(only=["arm again-on recover: arm again-None"])
@pytest.mark.parametrize(
    ("arm", "recover", "ending"),
    [
        ("arm again", "on recover: arm again", None),
        # It sends once, and the message may be lost.
        ("asked := true", "on recover: arm again", ["Client.on_timeout_again", "|"]),
        # The timer is gone with the crash, and the node comes back without it.
        ("arm again", "on recover: asked := true", ["Client.on_recover", "|"]),
        ("arm again", "", ["Client.crash", "|"]),
    ],
)
def test_timers_run_only_if_they_are_armed(arm: str, recover: str, ending: Sequence[str]) -> None:
    model = model_of(FORGETFUL.replace("ARM", arm).replace("RECOVER", recover))
    verdict = decide(model, model.eventualities[0], 60.0).verdict
    if ending is None:
        assert isinstance(verdict, Possible)
    else:
        assert steps(verdict)[-len(ending) :] == ending


@pytest.mark.slow
def test_two_phase_commit_blocks_without_its_coordinator() -> None:
    model = model_of((SPECS / "flawed" / "two_phase_commit_blocking.accord").read_text("utf-8"))
    verdict = decide(model, model.eventualities[0], 60.0).verdict
    assert isinstance(verdict, Reachable)
    assert steps(verdict) == [
        "Coordinator.on_request_begin",
        "Participant.on_prepare",
        "Participant.on_timeout_inquire",
        "|",
        "Participant.on_timeout_inquire",
    ]
    assert verdict.endless is not None
    assert (verdict.endless.since, dict(verdict.endless.values)) == (2, {"p": "p1", "t": "t0"})


GROWING = """
protocol Growing
ordered Term
role Server never crashes:
    term: Term = zero
    done: bool
    timer next
    on start: arm next
    on timeout next:
        pick fresh in Term where fresh > term
        term := fresh
        arm next
    on request Stop: done := true
request Stop
eventually WHAT
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("what", "found"),
    [
        # It goes on for ever with ever new terms, of which an instance has a few.
        ("done: forall s: Server: s.term > zero leads to s.done", None),
        # Another server uses up the terms meanwhile.
        ("goes: forall s: Server: s.term = zero leads to s.term > zero", "with 2 Server, 8 Term"),
        ("first: true leads to exists s: Server: s.term > zero", {()}),
        ("never: forall s: Server: s.term < zero leads to s.done", "the premise never holds"),
        ("nowhere: forall s: Server: s.term > zero leads to s.term = zero", None),
    ],
)
def test_an_instance_ends(what: str, found: object) -> None:
    model = model_of(GROWING.replace("WHAT", what))
    verdict = decide(model, model.eventualities[0], 60.0).verdict
    if found is None:
        assert verdict.endless.raised == ("Term",)
    elif isinstance(verdict, Unknown):
        assert isinstance(found, str)
        assert verdict.reason.startswith(found)
    else:
        assert isinstance(verdict, Possible)
        assert {instance.lacks for instance in verdict.instances} == found


@pytest.mark.slow
def test_the_evaluator_finds_the_same(monkeypatch: pytest.MonkeyPatch) -> None:
    def none(*given: Any, **named: Any) -> NoReturn:
        raise NoCompiler

    models = [lock(SERVED, "on request End"), lock(LEAVES)]
    native = [decide(model, model.eventualities[0], 60.0, states=1_000) for model in models]
    monkeypatch.setattr(state_graph, "NativeGraph", none)
    evaluated = [decide(model, model.eventualities[0], 60.0, states=1_000) for model in models]
    assert steps(native[0].verdict) == steps(evaluated[0].verdict)
    assert native[1].verdict.instances == evaluated[1].verdict.instances
    assert "without a C compiler" in evaluated[1].verdict.skipped[0].reason


@pytest.mark.slow
def test_what_is_not_seen_whole_is_unknown() -> None:
    model = lock(LEAVES)
    verdict = decide(model, model.eventualities[0], 60.0, states=20).verdict
    assert isinstance(verdict, Unknown)
    assert verdict.reason.startswith("more than 20 states with 1 Server, 2 Client")


@pytest.mark.slow
def test_what_holds_is_remembered(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    model, cache = (
        model_of(GROWING.replace("WHAT", "d: true leads to exists s: Server: s.term > zero")),
        Cache(tmp_path),
    )
    first = decide(model, model.eventualities[0], 60.0, cache)
    monkeypatch.setattr(eventual._LeadsTo, "verdict", None)
    assert decide(model, model.eventualities[0], 60.0, Cache(tmp_path)) == first


def test_a_timeout_whose_handler_asks_is_not_ignored() -> None:
    model = model_of("""protocol Asking
ask fine: bool
role Node single never crashes:
    answer: bool = false
    done: bool = false
    timer once
    on start: arm once
    on timeout once:
        let given = ask fine
        answer := given
        done := true
eventually ends: true leads to Node.done
""")
    assert isinstance(decide(model, model.eventualities[0], 60).verdict, Possible)
