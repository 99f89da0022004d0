"""The advice for a proof in which only the late effects of calls are open."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from accordant.describe.counterexamples.calls import part_of
from accordant.model.calls import CallSite
from accordant.model.layout import FieldLayout
from accordant.model.system import Model
from accordant.verdict import ObligationResult

if TYPE_CHECKING:
    from accordant.inference.printing.values import Values


def late_effects(model: Model, open_: Iterable[ObligationResult]) -> str:
    """Say that only late effects are open, and how to cover them. Empty if any other step is."""
    sites: dict[str | None, CallSite] = {}
    for result in open_:
        action = result.obligation.action
        part = None if action is None else part_of(model, action)
        if part is None or part[1] != "lands":
            return ""
        sites.setdefault(part[0].lands, part[0])
    names = " or ".join(f"{site.service}.{site.operation}" for site in sites.values())
    form = invariant_form(model, next(iter(sites.values())))
    return (
        f"Only late effects of calls are open: a call of {names} can still take effect after its "
        f"caller has stopped waiting. An invariant of this form covers every such call: `{form}`."
    )


def invariant_form(model: Model, site: CallSite) -> str:
    """Return the beginning of an invariant about every delayed call of an operation."""
    from accordant.inference.printing.values import Values

    request = next(one for one in model.requests if one.name == site.lands)
    fields = request.fields[1:]  # the first tells equal calls apart
    values = Values(model, str)
    call = site.written(["_" if field.member else field.name for field in fields])
    bound = ", ".join(_binding(values, field) for field in fields if not field.member)
    quantifier = f"forall {bound}: " if bound else ""
    return f"invariant late_{site.operation}: {quantifier}delayed({call}) implies …"


def _binding(values: Values, field: FieldLayout) -> str:
    type_ = values.type_text(field.shape)
    return f"{field.name}: option {type_}" if field.optional else f"{field.name}: {type_}"
