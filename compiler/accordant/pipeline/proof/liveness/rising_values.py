"""A last look for a livelock with ever greater values, if model checking has left a claim open.

Such a livelock needs nodes that interfere, and enough values to go round twice. The usual instances
get there last, since they have to decide the claim with any number of requests and crashes. This
one has as few of those as a budget allows, so it is small. It can only refute.

Needed by benchmarks/broken/latch_contenders_requeue_for_ever.accord.
"""

from typing import Final

from accordant.finite.domains import compacted, has_ticks
from accordant.heuristics import heuristic
from accordant.model.system import Eventuality, Model
from accordant.modelcheck.instances import small_instances
from accordant.modelcheck.liveness import decide_eventually as decide
from accordant.modelcheck.liveness.fairness import Budget, labelled
from accordant.modelcheck.liveness.graphs import STAGE, period, shiftable
from accordant.modelcheck.sizes import has_several_nodes
from accordant.verdict import EventualityResult, Reachable

_MOST: Final = 8.0
_SHARE: Final = 0.5
"""The most work, and the share of the model check's that it gets in addition."""


def refutation(model: Model, claim: Eventuality, work: float) -> EventualityResult | None:
    """Return the refutation of a claim whose model check had so much `work`, if one is found."""
    # A stable network gets further values anyway, and models with clocks are not checked.
    if claim.stable or has_ticks(model) or not (sizes := _sizes(model, claim)):
        return None
    with heuristic("the search for a livelock with rising values"):
        found = decide(model, claim, min(_MOST, _SHARE * work), states=STAGE, sizes=sizes)
        return found if isinstance(found.verdict, Reachable) else None
    return None


def _sizes(model: Model, claim: Eventuality) -> dict[str, int]:
    """Return the sizes of the instance; none if no values can be shifted."""
    scopes = (scope for _, scope in small_instances(model) if has_several_nodes(model, scope))
    sorts = shiftable(labelled(compacted(model), claim), in_sets=True)
    if not sorts or (scope := next(scopes, None)) is None:
        return {}
    roles = (role for role, _ in model.role_sorts() if role not in model.singles)
    sizes = {role.name: scope.size(role.name) for role in roles}
    for sort in sorts:
        sizes[sort.name] = 3 + 2 * period(model, sort, lambda role: scope.size(role.name))
    return sizes | Budget(claim, scope).choices(model)[-1]
