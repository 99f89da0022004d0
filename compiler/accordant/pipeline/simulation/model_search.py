"""Model checking after a simulation: for a shorter schedule, or a violation that seeds miss.

Leaving steps out of a run ends where each of them is needed by the others; another execution may
need fewer. And where no seed has broken anything, one may still be possible. So the states of such
a cluster are explored, in the order of their distance. What is found counts once the code has taken
it.
"""

from collections.abc import Collection
from typing import Final

from accordant_runtime.contract import Module
from accordant_runtime.membership import by_role, make_cluster, parameters
from accordant_runtime.schedule import Schedule
from accordant_runtime.simulation.faults import PRESETS
from accordant_runtime.simulation.mixed import mixture_of
from accordant_runtime.simulation.replay import replay
from accordant_runtime.simulation.shrink import Shrunk

from accordant.conformance import Monitor, Violation
from accordant.model.system import Model
from accordant.testing.campaign import CampaignResult, Plan, Reproduced
lazy from accordant.modelcheck.explore import ExploreOptions, explore
lazy from accordant.pipeline.simulation.schedules import schedule_of

_SHORTER: Final = 3.0
"""Seconds for a shorter way."""

_SHARE, _LEAST = 0.1, 1.0
"""How much of the seeds' time goes into looking for what they missed; less than that is none."""


def shortened(module: Module, model: Model, plan: Plan, known: Reproduced) -> Reproduced:
    """Return a violation with a shorter schedule, if there is one and it is soon found."""
    if all(known.violation.name != property_.name for property_ in model.properties):
        return known  # what the code does wrong is in no state of the model
    found = _found(module, model, plan, (known.violation.name,), _SHORTER)
    if found is None or len(found[1].steps) >= len(known.shrunk.schedule.steps):
        return known
    shrunk = Shrunk(found[1], known.shrunk.replays + 1, minimal=True)
    return Reproduced(known.violation, known.schedule, shrunk)


def missed(module: Module, model: Model, plan: Plan, result: CampaignResult) -> Reproduced | None:
    """Return a violation that none of the seeds had, if there is one and they took long."""
    seconds = _SHARE * result.seconds
    if seconds < _LEAST:
        return None
    claims = [p.name for p in model.properties if plan.invariants or p.kind == "safety"]
    found = _found(module, model, plan, claims, seconds)
    if found is None:
        return None
    violation, schedule = found
    return Reproduced(violation, schedule, Shrunk(schedule, 1, minimal=True))


def _found(
    module: Module, model: Model, plan: Plan, claims: Collection[str], seconds: float
) -> tuple[Violation, Schedule] | None:
    """Return what breaks one of the claims in a cluster of the plan, as the code has taken it."""
    if plan.constants or plan.faults != PRESETS["default"] or not claims:
        return None  # an execution may have other constants, and any faults
    cluster = make_cluster(module, plan.sizes)
    sizes = {role: len(ids) for role, ids in by_role(module, cluster).items()}
    sizes |= parameters(module, cluster)
    found = explore(model, ExploreOptions(sizes=sizes, seconds=seconds, claims=claims)).found
    plain = module if (mixture := mixture_of(module)) is None else mixture.plain
    schedule = None if found is None else schedule_of(model, found.trace, plain)
    if found is None or schedule is None:
        return None
    monitor = Monitor(model, invariants=plan.invariants)
    replay(module, schedule, monitor)
    broken = (v for v in monitor.violations if (v.kind, v.name) == ("property", found.name))
    violation = next(broken, None)
    return None if violation is None else (violation, schedule)
