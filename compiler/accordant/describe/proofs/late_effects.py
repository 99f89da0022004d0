"""The advice for a proof in which only the late effects of calls are open."""

from collections.abc import Iterable

from accordant.describe.counterexamples.calls import part_of
from accordant.model.calls import CallSite
from accordant.model.system import Model
from accordant.verdict import ObligationResult


def late_effects(model: Model, open_: Iterable[ObligationResult]) -> str:
    """Say how to cover the late effects that are open. Empty if any other step is open."""
    sites: dict[str | None, CallSite] = {}
    for result in open_:
        action = result.obligation.action
        part = None if action is None else part_of(model, action)
        if part is None or part[1] != "lands":
            return ""
        sites.setdefault(part[0].lands, part[0])
    names = " or ".join(f"{site.service}.{site.operation}" for site in sites.values())
    return (
        f"A call of {names} can still take effect after its caller has stopped waiting. At the end "
        "of the spec, write an `invariant` on what is true of every call that is `delayed`, "
        "whichever task has made it."
    )
