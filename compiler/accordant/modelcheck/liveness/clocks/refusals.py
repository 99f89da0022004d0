"""What is said of a claim whose spec uses time in a way that zones cannot express."""

from __future__ import annotations

from typing import Final

from accordant.diagnostics import Span
from accordant.finite.domains.clock_taint import timed_symbols
from accordant.model.system import Eventuality, Model, Possibility, Ticked
from accordant.model.term import symbols_of
from accordant.native.zones import Unsupported
from accordant.verdict import Cause, Unknown

UNSUPPORTED: Final = "it depends on a clock in a way that liveness checking does not support"

_IN_A_VARIABLE: Final = (
    "keep each time in an `int` variable of its own, or in a map to `int`, "
    "and only compare it with `now`"
)


def refusal(error: Unsupported, claim: Eventuality) -> Unknown:
    """Return the verdict on a claim. Without a place of its own, the error has the claim's."""
    place = _place(error.span or claim.span, claim.span)
    return Unknown(
        f"{UNSUPPORTED}: {error}{place}; {error.advice or _IN_A_VARIABLE}, "
        "or end the claim with a `proof:`",
        cause=Cause.UNSUPPORTED,
    )


def timed_possibility(model: Model, claim: Possibility) -> Unknown:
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
    return Unknown(
        f"{UNSUPPORTED}: a `possible` claim cannot depend on time{_place(span, claim.span)}; "
        "state it as an `eventually`, or as a `scenario` that ends in `expect`",
        cause=Cause.UNSUPPORTED,
    )


def _place(span: Span | None, claim: Span | None) -> str:
    if span is None:
        return ""
    is_imported = claim is not None and span.source != claim.source
    return f" ({span})" if is_imported else f" (line {span.line})"
