"""Gives each refusal of the liveness checker a line and advice.

A reason has the form "problem; advice". The line follows the problem.
"""

from typing import Final

from msgspec.structs import asdict

from accordant.diagnostics import Span
from accordant.finite.domains import timed_symbols
from accordant.model.system import Eventuality, Model, Possibility, Ticked
from accordant.model.term import symbols_of
from accordant.verdict import Cause, Unknown

_REFUSING: Final = (
    Cause.UNSUPPORTED,
    Cause.UNCONFIRMED,
    Cause.TOO_LARGE,
    Cause.FEW_VALUES,
    Cause.FULL_LINK,
    Cause.RANGE,
)
"""The causes that lie in the spec, so that more time or more states do not help."""

_PROVE: Final = "if the claim is true, end it with a `proof:`"
_FINISH: Final = "only its `proof:` can show that it holds"
_RESTATE: Final = "state it as a `scenario` that ends in `expect`"


class Refusal(Unknown, frozen=True):
    """A verdict that is due to the code at `span`. Only `placed` lets it leave the checker."""

    span: Span | None = None


def depends_on_time(model: Model, claim: Eventuality | Possibility) -> Refusal:
    """Return the verdict on a claim that has no untimed model, at the place that needs time."""
    assert model.clocks is not None
    clocks = set(model.clocks.clocks)
    own = (claim.before, claim.after) if isinstance(claim, Eventuality) else (claim.formula,)
    span = model.clocks.span if model.clocks.bounded else claim.span
    if not model.clocks.bounded and all(map(timed_symbols(model).isdisjoint, map(symbols_of, own))):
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
    reason = "it depends on a clock, which model checking of liveness does not support"
    if isinstance(claim, Possibility):
        reason += "; state it as an `eventually` with a `proof:`, or as a `scenario`"
    elif model.clocks.bounded:  # these bounds rule out proofs too
        reason += "; leave out `timers late` and `messages within`, or state it as a `scenario`"
    return Refusal(reason, cause=Cause.UNSUPPORTED, span=span)


def placed[Other](verdict: Other | Unknown, claim: Eventuality | Possibility) -> Other | Unknown:
    """Return a verdict with its line, by default the claim's, if it is a refusal.

    One that comes with options needs no change to the spec.
    """
    if not isinstance(verdict, Unknown) or verdict.cause not in _REFUSING or verdict.options:
        return verdict
    fields = asdict(verdict)
    span = fields.pop("span", None) or claim.span
    problem, _, advice = verdict.reason.partition("; ")
    usual = _RESTATE
    if isinstance(claim, Eventuality):
        usual = _FINISH if claim.proof else _PROVE
    fields["reason"] = f"{problem}{_place(span, claim.span)}; {advice or usual}"
    cause = fields.pop("cause")
    return Unknown(**fields, cause=cause)


def _place(span: Span | None, claim: Span | None) -> str:
    if span is None:
        return ""
    is_imported = claim is not None and span.source != claim.source
    return f" ({span})" if is_imported else f" (line {span.line})"
