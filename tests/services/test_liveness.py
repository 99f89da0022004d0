"""`eventually` and `possible` on specs with services, tasks and fresh values."""

from textwrap import dedent

import pytest
from accordant.diagnostics import SpecError
from accordant.model.fairness import Fairness
from accordant.model.system import Model
from accordant.model.term import symbols_of
from accordant.modelcheck.executions.confirming import confirmed
from accordant.modelcheck.liveness import eventually, possible
from accordant.verdict import Possible, Reachable, Unknown

from tests.compiling import compile_spec, model_of

STORE = """
protocol P
opaque Token
enum Side: North, East, South
request Go
output Finished
service S:
    done: bool
    owner: option Token
    seen: set Token
    operation finish(): done := true
    operation undo(): done := false
    operation read(): bool = done
    operation write(token: Token): done := true
    operation keep(token: Token): seen += token
    operation has(token: Token): bool = token in seen
    operation note(token: option Token):
        if token is some known: seen += known
    operation release(): owner := none
    operation lock(token: Token): bool:
        if owner is none: owner := some token
        return owner = some token
"""

ONCE = "role W single never crashes:\n    async on start: await S.finish()\n"
RETRIES = "role W single never crashes:\n    async on start: await S.finish() until answered\n"
EVERY = "role W single:\n    every 10 to 20: await S.finish()\n"
STOPS = RETRIES.replace("never crashes", "stops")
ENDS = """
role W single never crashes:
    over: bool
    async on start:
        try: await S.finish()
        except Unknown: pass
        over := true
"""
UNDOES = """
role W single never crashes:
    async on start:
        await S.undo() until answered
        await S.finish() until answered
        output Finished
"""
SPINS = """
role V single never crashes:
    rang: bool
    every 10 to 20: rang := true
role W single never crashes:
    async on start:
        while true: await S.read() until answered
"""
TICKS = SPINS.replace("while true: await", "await")
LOCKS = """
role W single:
    every 10 to 20:
        let token = fresh Token
        let held = await S.lock(token)
        if held: await S.finish() until answered
"""
BREAKS_LOCK = LOCKS + "        else: await S.release()\n"
ANEW = (
    "role W single:\n    every 10 to 20:\n        let t = fresh Token\n        await S.write(t)\n"
)
HOARDS = """
role W single never crashes:
    kept: set Token
    async on request Go when kept != {}: await S.finish()
    every 10 to 20:
        let token = fresh Token
        kept += token
"""
DRAWS = ONCE + "    every 10 to 20:\n        let token = fresh Token\n        await S.has(token)\n"
COUNTS = """
role W single never crashes:
    async on start:
        for side in Side:
            let token = fresh Token
            await S.keep(token) until answered
            let there = await S.has(token) until answered
        await S.finish() until answered
"""
KEYED = """
request Put(token: option Token)
role W single never crashes:
    async on request Put(token) by token: await S.note(token) until answered
"""
PUT = "forall t: Token: requested Put(some t) leads to t in S.seen"
DONE = "true leads to S.done"

CASES = {
    "a call may be unknown": (ONCE, f"eventually p: {DONE}", Reachable),
    "an old call may be unknown": (ONCE, f"eventually p when stable: {DONE}", Reachable),
    "a repeated call is answered": (RETRIES, f"eventually p: {DONE}", Possible),
    "a periodic call is answered": (EVERY, f"eventually p: {DONE}", Possible),
    "a stable call is answered": (EVERY, f"eventually p when stable: {DONE}", Possible),
    "a call ends": (ENDS, "eventually p: forall w: W: true leads to w.over", Possible),
    "a call ends without the service": (
        ENDS,
        "eventually p without S: forall w: W: true leads to w.over",
        Possible,
    ),
    "a stable call ends without the service": (
        ENDS,
        "eventually p when stable without S: forall w: W: true leads to w.over",
        Possible,
    ),
    "a service may stop": (RETRIES, f"eventually p without S: {DONE}", Reachable),
    "a stable service may stop": (EVERY, f"eventually p when stable without S: {DONE}", Reachable),
    "a caller may pause": (RETRIES, f"eventually p without W: {DONE}", Reachable),
    "a caller may stop": (STOPS, f"eventually p: {DONE}", Reachable),
    "a call lands late": (UNDOES, "eventually p: true leads to always S.done", Reachable),
    "a call lands before stability": (
        UNDOES,
        "eventually p when stable: output Finished leads to S.done",
        Reachable,
    ),
    "calls go before timers": (
        SPINS,
        "eventually p when stable: forall v: V: true leads to v.rang",
        Reachable,
    ),
    "timers are fair to a loop": (
        SPINS,
        "eventually p: forall v: V: true leads to v.rang",
        Possible,
    ),
    "time passes for a halted service": (
        TICKS,
        "eventually p when stable without S: forall v: V: true leads to v.rang",
        Possible,
    ),
    "a lock is orphaned": (LOCKS, f"eventually p: {DONE}", Reachable),
    "a stable lock is orphaned": (LOCKS, f"eventually p when stable: {DONE}", Reachable),
    "a lock is broken": (BREAKS_LOCK, f"eventually p when stable: {DONE}", Possible),
    "a new value makes a new call": (ANEW, f"eventually p: {DONE}", Reachable),
    "a stable new call is answered": (ANEW, f"eventually p when stable: {DONE}", Possible),
    "each key is served": (KEYED, f"eventually p: {PUT}", Possible),
    "each stable key is served": (KEYED, f"eventually p when stable: {PUT}", Possible),
    "any outcome is possible": (EVERY, "possible p: S.done", Possible),
    "a lost call is stuck": (ONCE, "possible p: S.done", Reachable),
    "an orphaned lock is stuck": (LOCKS, "possible p: S.done", Reachable),
    "drawing does not help": (DRAWS, "possible p: S.done", Reachable),
    "more values help": (COUNTS, "possible p: S.done", Possible),
    "values are added": (COUNTS, f"eventually p: {DONE}", Possible),
    "stable values are added": (COUNTS, f"eventually p when stable: {DONE}", Possible),
    "values run out": (HOARDS, f"eventually p: {DONE}", Unknown),
    "stable values run out": (HOARDS, f"eventually p when stable: {DONE}", Unknown),
    "a broken lock is not stuck": (BREAKS_LOCK, "possible p: S.done", Possible),
    "nothing is possible without the service": (EVERY, "possible p without S: S.done", Reachable),
}


def decided(model: Model, **sizes: int) -> object:
    """Return the verdict on the only liveness property of a model."""
    for claim in model.possibilities:
        return confirmed(model, possible.decide_possible(model, claim, 600, sizes=sizes).verdict)
    (one,) = model.eventualities
    return confirmed(model, eventually.decide_eventually(model, one, 600, sizes=sizes).verdict)


def with_store(roles: str, claim: str) -> Model:
    return model_of(f"{STORE}{dedent(roles)}\n{claim}\n")


@pytest.mark.ci
@pytest.mark.slow(but=["a call ends without the service", "a service may stop"])
@pytest.mark.parametrize("case", CASES)
def test_verdict(case: str) -> None:
    roles, claim, expected = CASES[case]
    sizes = {"Token": 1} if roles == KEYED else {}
    assert isinstance(decided(with_store(roles, claim), **sizes), expected)


@pytest.mark.slow
def test_a_cycle_draws_values_that_were_never_used() -> None:
    found = decided(with_store(LOCKS, f"eventually p: {DONE}"))
    assert isinstance(found, Reachable)
    assert found.endless is not None
    assert found.endless.raised == ("Token",)


def test_a_verdict_says_how_many_calls_are_delayed() -> None:
    found = decided(with_store(EVERY, f"eventually p: {DONE}"))
    assert isinstance(found, Possible)
    assert found.instances[0].sizes == "1 W, 1 Token, up to 1 equal delayed call"


@pytest.mark.slow
@pytest.mark.parametrize("name", ["casskop", "effect", "jobs_insists"])
@pytest.mark.parametrize(("version", "expected"), [("broken", Reachable), ("fixed", Possible)])
def test_reported_bug(name: str, version: str, expected: type) -> None:
    model = compile_spec(f"tests/services/specs/{name}_{version}.accord").model
    sizes = {"Worker": 1, "Job": 1, "Attempt": 3} if name == "jobs_insists" else {}
    assert isinstance(decided(model, **sizes), expected)


RINGS = """
eventually p when stable:
    forall v: V: true leads to v.rang
    proof:
        inductive v.rang or armed(v.every) or v is new
        never armed(v.every)
"""


def test_a_proof_cannot_rely_on_timers_while_calls_repeat() -> None:
    with pytest.raises(SpecError, match="needs an event that must happen"):
        with_store(SPINS, RINGS)
    with_store(TICKS.replace(" until answered", ""), RINGS)


def test_a_proof_lets_calls_overtake_messages() -> None:
    roles = "message Ping\nrole V single:\n    on Ping: send Ping to V\n" + ONCE
    model = with_store(roles, f"eventually p when stable: {DONE}")
    fairness = Fairness(model, model.eventualities[0], ())
    own = [step.action for step in fairness.tail if step.action.role != "V"]
    assert own
    assert all(symbols_of(action.guard).isdisjoint(fairness.symbols) for action in own)
