"""The search for a scenario's execution in its derived model, by novelty search.

Each view shows the scenario's next line, so the furthest states get as much work as the first.
"""

from collections.abc import Sequence

from accordant.finite.domains import Structure
from accordant.modelcheck.bugs import Instance, NoveltySearch, Script
from accordant.modelcheck.scenarios.model import END, NEXT, ScenarioModel
from accordant.modelcheck.sizes import Scope
from accordant.verdict import Trace


def matching(
    derived: ScenarioModel, scope: Scope, starts: Sequence[Structure], work: float
) -> Trace | None:
    """Return a matching execution from one of some initial states of the base model."""
    instance = Instance(scope, starts=[derived.start(start) for start in starts])
    script = Script(NEXT, derived.priority)
    found = NoveltySearch(derived.model, instances=[instance], script=script).execution([END], work)
    return found[1].trace if found and derived.matches(found[1].trace.states[-1]) else None
