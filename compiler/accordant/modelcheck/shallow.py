"""The look for shallow bugs that comes before anything slow.

It is a short novelty search. That it finds nothing means nothing.
"""

from collections.abc import Collection, Iterable

from accordant.model.system import Model
from accordant.modelcheck.confirm import confirmed
from accordant.modelcheck.instances.needs import Needs
from accordant.modelcheck.novelty.search import NoveltySearch
from accordant.modelcheck.portfolio import Search, SearchOptions
from accordant.verdict import Reachable

_PER_ACTION = 0.002
"""The work of a first look, times the square of the number of actions."""

_PER_INVARIANT = 0.06
"""More work for each written invariant. A written proof that fails often points to a bug."""

_LEAST = 0.08
_MOST = 2.0
"""The limits of that work."""

SHORTER = 1.0
"""The work of each search for a shorter execution."""


def usual_work(model: Model) -> float:
    """Return the work of a first look, which grows with the size of the spec."""
    invariants = sum(claim.kind == "invariant" for claim in model.properties)
    work = _PER_ACTION * len(model.actions) ** 2 + _PER_INVARIANT * invariants
    return min(_MOST, max(_LEAST, work))


def first_look(
    model: Model,
    names: Collection[str],
    hints: Iterable[Needs] = (),
    work: float | None = None,
    seed: int = 0,
    begun: NoveltySearch | Search | None = None,
) -> dict[str, Reachable]:
    """Return confirmed executions that violate some of the claims. Raises `ReplayError`.

    `hints`: the sizes of counterexamples to induction. `work`: if not the `usual_work`.
    `begun`: the search to use, so that the caller can continue it later.
    """
    search = Search(model, SearchOptions(shorter=SHORTER, seed=seed), hints, begun)
    found = search.shallow_violations(names, usual_work(model) if work is None else work)
    return {execution.name: confirmed(model, execution) for execution in found}
