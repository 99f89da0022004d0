"""What is said and advised of a check of finite instances that has stopped without a verdict."""

from typing import Final

from msgspec.structs import replace

from accordant.deadline import time_left
from accordant.prove.options import VerifyOptions
from accordant.searches import LATE, MORE_TIME, RAISE_LIMITS
from accordant.verdict import Cause, Unknown

AFTER_FIRST_LOOK: Final = "stopped after a first look"
LONG_LOOK: Final = "--search", "60"
"""The options with which a claim is model checked at length, although its proof fails."""


def stopped[Verdict](verdict: Verdict, name: str, options: VerifyOptions) -> Verdict | Unknown:
    """Return the verdict on a check of instances, which says if a quick run has stopped it."""
    return cut_short(verdict, name, "stopped by --quick") if options.is_quick else verdict


def cut_short[Verdict](verdict: Verdict, name: str, why: str) -> Verdict | Unknown:
    """Return the verdict on a claim that was given less than the usual work, and `why`.

    If that work did not suffice, the next run is the usual one. A smaller instance is not advised:
    it has held already, and the usual run may find a bug in a larger one.
    """
    if not (isinstance(verdict, Unknown) and verdict.cause is Cause.TIME):
        return verdict
    late = replace(with_usual_limits(verdict, name), smaller=())
    if time_left() <= 0:
        return late
    reason = late.reason.replace(LATE, why, 1).removesuffix(RAISE_LIMITS)
    return replace(late, reason=reason, cause=Cause.STOPPED_EARLY)


def after_failed_step[Verdict](verdict: Verdict) -> Verdict | Unknown:
    """Return the verdict of the short model check that follows a failing step of a proof."""
    if not isinstance(verdict, Unknown):
        return verdict
    problem = verdict.reason.partition("; ")[0].replace(LATE, "stopped", 1)
    reason = f"model checked only briefly, since its proof is unfinished: {problem}"
    cause = Cause.STOPPED_EARLY if verdict.out_of_time else verdict.cause
    return replace(verdict, reason=reason, cause=cause, options=LONG_LOOK, smaller=())


def with_usual_limits(late: Unknown, name: str) -> Unknown:
    """Return a verdict that advises checking the claim alone, in place of raising the limits."""
    if late.options[-len(MORE_TIME) :] != MORE_TIME:
        return late
    options = "--only", name, *late.options[: -len(MORE_TIME)]
    return replace(late, reason=late.reason.removesuffix(RAISE_LIMITS), options=options)
