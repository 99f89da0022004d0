"""What a model check has to have done before its claim passes.

Small instances may hold only because the code never runs in them, or because a bug lies deeper. So
each reachable handler must have run in an instance that decides the claim, and an `eventually` must
also have been probed from deep states. A user who has chosen the instance gets a warning instead.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TypeAlias

from msgspec.structs import replace

from accordant.describe.handlers import handler_list
from accordant.model.system import Model
from accordant.modelcheck import LATE, MORE_TIME, RAISE_LIMITS
from accordant.modelcheck.handler_sizes import HandlerSizes, covering
from accordant.modelcheck.scope import size_option
from accordant.verdict import Possible, Reachable, Unknown

_Verdict: TypeAlias = Possible | Reachable | Unknown

_UNPROBED = "it was not searched from deep states"


def exercised(
    model: Model,
    verdict: _Verdict,
    sizes: HandlerSizes,
    check: Callable[[Mapping[str, int]], _Verdict] | None,
) -> _Verdict:
    """Return the verdict that counts.

    `check` decides the claim with other sizes. It is None if the user has chosen them.
    """
    if not isinstance(verdict, Possible):
        return verdict
    missing = sizes.missing(verdict.ran)
    again: _Verdict | None = None
    if missing and check is not None:
        larger = covering(missing.values())
        again = check(dict((*larger.sizes, *larger.parameters)))
        if isinstance(again, Reachable):
            return again
        if isinstance(again, Possible):
            verdict = _joined(verdict, again)
            missing = sizes.missing(verdict.ran)
    cautions = []
    options: tuple[str, ...] = ()
    if missing:
        larger = covering(missing.values())
        options = size_option(model, larger)
        names = handler_list(model, missing)
        cautions.append(f"{names} ran in no deciding instance, but with {larger.describe(model)}")
    if verdict.unprobed:
        cautions.append(f"{_UNPROBED}: {verdict.unprobed}")
    verdict = replace(verdict, cautions=tuple(cautions))
    if check is None or not cautions:
        return verdict
    reason = "; ".join(cautions)
    if isinstance(again, Unknown):
        reason = f"{reason}; there it is unknown: {again.reason}"
        return Unknown(reason, again.options or options, again.out_of_time, verdict)
    if verdict.unprobed == LATE:
        return Unknown(f"{reason}{RAISE_LIMITS}", MORE_TIME, out_of_time=True, held=verdict)
    return Unknown(reason, options, held=verdict)


def unexercised(verdict: _Verdict) -> _Verdict:
    """Return the verdict of a brief check, in a report that fails for another reason."""
    if not isinstance(verdict, Possible):
        return verdict
    return replace(verdict, cautions=("only small instances are checked until safety is proved",))


def _joined(first: Possible, second: Possible) -> Possible:
    """Return that a claim holds in the instances of two checks, with the bounds of both."""
    known = {one.sizes for one in first.instances if one.decides}
    added = {one.sizes: one for one in second.instances if one.sizes not in known}
    budget = first.budget
    if second.budget not in budget:
        budget = f"{budget}, and {second.budget}" if budget else second.budget
    return replace(
        first,
        instances=(*(one for one in first.instances if one.sizes not in added), *added.values()),
        skipped=tuple(one for one in first.skipped if one.sizes not in added),
        budget=budget,
        bounded=tuple(dict.fromkeys((*first.bounded, *second.bounded))),
        ran=tuple(sorted({*first.ran, *second.ran})),
    )
