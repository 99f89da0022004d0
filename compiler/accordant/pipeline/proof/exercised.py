"""What a model check has to have done before its claim passes.

Small instances may hold only because the code never runs in them, or because a bug lies deeper. So
each reachable handler must have run in an instance that decides the claim, and an `eventually` must
also have been probed from deep states. A user who has chosen the instance gets a warning instead.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import TypeAlias

from msgspec.structs import replace

from accordant.describe.handlers import handler_list
from accordant.model.system import Model
from accordant.modelcheck import LATE, MORE_TIME, RAISE_LIMITS
from accordant.modelcheck.instances.handler_sizes import HandlerSizes, covering
from accordant.modelcheck.instances.scope import Scope, size_option
from accordant.verdict import Cause, Possible, PropertyResult, Reachable, Unknown

_Verdict: TypeAlias = Possible | Reachable | Unknown


def failures(model: Model, properties: Iterable[PropertyResult]) -> set[str]:
    """Return the statuses that keep a report from passing. Linearization points have none."""
    hidden = {claim.name for claim in model.linearizabilities}
    hidden |= {claim.lemma.name for claim in model.linearizabilities if claim.lemma is not None}
    counted = (one for one in properties if one.property.name not in hidden)
    return {one.status for one in counted if one.status != "proved"}


def exercised(
    model: Model,
    verdict: _Verdict,
    sizes: HandlerSizes,
    check: Callable[[Mapping[str, int]], _Verdict],
    given: Mapping[str, int],
) -> _Verdict:
    """Return the verdict that counts. `check` decides it with other sizes than the `given`."""
    if not isinstance(verdict, Possible):
        return verdict
    missing = sizes.missing(verdict.ran)
    allowed = [scope for scope in missing.values() if scope.is_within(Scope(tuple(given.items())))]
    larger = covering(allowed) if allowed else Scope(())
    further = {**dict((*larger.sizes, *larger.parameters)), **given}
    again = verdict if further == given else check(further)
    if isinstance(again, Reachable):
        return again
    if isinstance(again, Possible):
        verdict = _joined(verdict, again)
        missing = sizes.missing(verdict.ran)
    # The sizes were enough for these handlers, so some bound on executions is in their way.
    is_bounded = isinstance(again, Possible) and all(one in allowed for one in missing.values())
    options = _option(model, covering(missing.values())) if missing else ()
    cautions = []
    if missing:
        need = "longer executions than are checked" if is_bounded else f"`{' '.join(options)}`"
        names = handler_list(model, missing)
        cautions.append(f"{names} never ran in an instance that decides it; that needs {need}")
    if verdict.unprobed:
        cautions.append(f"it was not searched from deep states: {verdict.unprobed}")
    if sizes.was_stopped:
        cautions.append(f"{LATE} in the search for the handlers that have not run")
    verdict = replace(verdict, cautions=tuple(cautions))
    if given or not cautions:
        return verdict
    reason = "; ".join(cautions)
    if isinstance(again, Unknown):
        reason = f"{reason}; there it is unknown: {again.reason}"
        # If neither time nor states were lacking, a still larger instance will hardly be finished.
        is_limited = again.out_of_time or again.cause is Cause.STATES
        cause = again.cause if again.is_at_limit or not missing else Cause.HANDLER_NOT_RUN
        smaller = () if is_limited else verdict.largest
        return Unknown(
            reason, again.options or options, again.out_of_time, verdict, smaller, cause=cause
        )
    if verdict.is_probe_late or sizes.was_stopped:
        return Unknown(
            f"{reason}{RAISE_LIMITS}", MORE_TIME, out_of_time=True, held=verdict, cause=Cause.TIME
        )
    if not missing:
        return Unknown(
            f"{reason}; with `--size` it passes without that search",
            held=verdict,
            cause=Cause.NOT_PROBED,
        )
    return Unknown(
        reason,
        options,
        held=verdict,
        smaller=options if is_bounded else (),
        cause=Cause.HANDLER_NOT_RUN,
    )


def unexercised(verdict: _Verdict) -> _Verdict:
    """Return the verdict of a brief check, in a report that fails for another reason."""
    if not isinstance(verdict, Possible):
        return verdict
    return replace(verdict, cautions=("only small instances are checked until safety is proved",))


def _option(model: Model, scope: Scope) -> tuple[str, str]:
    """Return the option for an instance. If nothing can grow, it names a single role."""
    flag, sizes = size_option(model, scope)
    return flag, sizes or f"{next(iter(model.singles)).name}=1"


def _joined(first: Possible, second: Possible) -> Possible:
    """Return that a claim holds in the instances of two checks, with the bounds of both."""
    known = {one.sizes for one in first.instances if one.decides}
    added = {one.sizes: one for one in second.instances if one.sizes not in known}
    if not any(one.decides for one in added.values()):
        return first
    budget = first.budget
    if second.budget not in budget:
        budget = f"{budget}; in larger instances, {second.budget}" if budget else second.budget
    return replace(
        first,
        instances=(*(one for one in first.instances if one.sizes not in added), *added.values()),
        skipped=tuple(one for one in first.skipped if one.sizes not in added),
        budget=budget,
        bounded=tuple(dict.fromkeys((*first.bounded, *second.bounded))),
        ran=tuple(sorted({*first.ran, *second.ran})),
    )
