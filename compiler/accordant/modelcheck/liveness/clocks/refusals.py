"""What is said of a claim whose spec uses time in a way that zones cannot express."""

from __future__ import annotations

from typing import Final

from accordant.finite.domains.clock_taint import timed_symbols
from accordant.model.system import Model, Possibility, Ticked
from accordant.model.term import symbols_of
from accordant.modelcheck.liveness.refusals import Refusal
from accordant.native.zones import Unsupported
from accordant.verdict import Cause

UNSUPPORTED: Final = "it depends on a clock in a way that liveness checking does not support"

_IN_A_VARIABLE: Final = (
    "keep each time in an `int` variable of its own, or in a map to `int`, "
    "and only compare it with `now`"
)


def refusal(error: Unsupported) -> Refusal:
    """Return the verdict on an `eventually` for which no zones can be built."""
    return Refusal(
        f"{UNSUPPORTED}: {error}; {error.advice or _IN_A_VARIABLE}, "
        "or end the claim with a `proof:`",
        cause=Cause.UNSUPPORTED,
        span=error.span,
    )


def timed_possibility(model: Model, claim: Possibility) -> Refusal:
    """Return the verdict on a `possible` claim that depends on time."""
    assert model.clocks is not None
    clocks = set(model.clocks.clocks)
    span = model.clocks.span if model.clocks.bounded else claim.span
    if not model.clocks.bounded and symbols_of(claim.formula).isdisjoint(timed_symbols(model)):
        readers = (
            action.span
            for action in model.actions
            if not isinstance(action.trigger, Ticked)
            for terms in (
                [part for part, _ in action.conditions],
                [one.value for one in action.updates if one.symbol.kind != "deadline"],
            )
            if any(clocks & symbols_of(term) for term in action.unfolded(*terms))
        )
        span = next(readers, span)
    return Refusal(
        f"{UNSUPPORTED}: a `possible` claim cannot depend on time; "
        "state it as an `eventually`, or as a `scenario` that ends in `expect`",
        cause=Cause.UNSUPPORTED,
        span=span,
    )
