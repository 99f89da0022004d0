"""Gives each refusal of the liveness checker a line and advice.

A reason has the form "problem; advice". The line follows the problem.
"""

from __future__ import annotations

from typing import Final, TypeVar

from msgspec.structs import asdict

from accordant.diagnostics import Span
from accordant.model.system import Eventuality, Possibility
from accordant.verdict import Cause, Unknown

_Other = TypeVar("_Other")

_REFUSING: Final = (
    Cause.UNSUPPORTED,
    Cause.UNCONFIRMED,
    Cause.MERGED_COPIES,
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


def placed(verdict: _Other | Unknown, claim: Eventuality | Possibility) -> _Other | Unknown:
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
