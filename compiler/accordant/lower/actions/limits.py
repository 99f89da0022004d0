"""The size beyond which a handler is refused."""

from typing import Final

from accordant.diagnostics import Code, Diagnostic, Span, SpecError
from accordant.model.term import Term, is_larger

LARGEST: Final = 50_000
"""Subterms of a formula. The largest of a protocol in `specs/` has a hundredth of that."""

DEEPEST: Final = 180
"""Levels of a formula; Python has to go down them."""


def limit_size(formula: Term, span: Span) -> None:
    """Raise `SpecError` if a formula that comes from `span` is too large to work with.

    Collections are not shared, so a formula can still double with each statement that combines
    whole collections which the handler has written.
    """
    if is_larger(formula, LARGEST, DEEPEST):
        raise too_large(span)


def too_large(span: Span) -> SpecError:
    """Return the mistake of a handler that does more than can be worked with."""
    return SpecError(
        (
            Diagnostic(
                Code.TOO_LARGE,
                "the handler is too large to verify: too many writes precede this point",
                span,
                "split it into two steps; or compute conditions and values from the state before "
                "the step, and use `elif` for mutually exclusive branches",
            ),
        )
    )
