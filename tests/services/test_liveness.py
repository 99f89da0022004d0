"""`eventually` and `possible` on specs with services, tasks and fresh values."""

from __future__ import annotations

from textwrap import dedent

import pytest

from accordant.model.system import Model
from accordant.modelcheck.confirm import confirmed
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
FIRST = """
role W single never crashes:
    lost: bool
    kept: set Token
    timer t
    on start: arm t
    on timeout t when not lost:
        let token = fresh Token
        kept += token
        arm t
    on timeout t: lost := true
    every 10 to 20: await S.finish()
"""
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
    "a priority needs no value": (
        FIRST,
        "eventually p: forall w: W: true leads to always S.done and not w.lost",
        Possible,
    ),
    "any outcome is possible": (EVERY, "possible p: S.done", Possible),
    "a lost call is stuck": (ONCE, "possible p: S.done", Reachable),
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
        return confirmed(model, possible.decide(model, claim, 600, sizes=sizes).verdict)
    (one,) = model.eventualities
    return confirmed(model, eventually.decide(model, one, 600, sizes=sizes).verdict)


def with_store(roles: str, claim: str) -> Model:
    return model_of(f"{STORE}{dedent(roles)}\n{claim}\n")


@pytest.mark.parametrize("case", CASES)
def test_verdict(case: str) -> None:
    roles, claim, expected = CASES[case]
    assert isinstance(decided(with_store(roles, claim)), expected)
