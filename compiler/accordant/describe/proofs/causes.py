"""The cause of an unknown verdict, as documents have it."""

from accordant.document.proofs import Cause
from accordant.verdict import Unknown


def cause_of(verdict: object) -> Cause | None:
    """Return why a verdict is unknown, or None if it is not."""
    return verdict.cause.value if isinstance(verdict, Unknown) else None
