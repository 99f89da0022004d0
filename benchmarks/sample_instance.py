"""A sample instance of a model, for tests and benchmarks."""

from collections.abc import Mapping

from accordant.finite.domains.collections import LENGTH
from accordant.finite.domains.integers import RADIUS
from accordant.finite.domains.rigid import all_sets
from accordant.finite.domains.structure import Structure
from accordant.model.sorts import SetSort
from accordant.model.system import Model
from accordant.modelcheck.instances.initial_states import starts
from accordant.modelcheck.sizes.scenario_carriers import small_sets
from accordant.modelcheck.sizes.scope import Sizes, carriers, with_parameters


def instance(model: Model, sizes: Mapping[str, int] | None = None) -> Structure:
    """Return an initial state of the instance with the given sizes of roles and sorts, by name.

    The default size is two, or one for a single role. Parameters such as `faults` have the greatest
    values that the spec allows, and constants their first values. A type with many sets has only
    the small ones. Raises `ValueError` if the spec does not allow the sizes.
    """
    chosen = tuple(
        Sizes(role=2, opaque=2, ordered=2, integer=RADIUS, length=LENGTH)
        .by_name(model, sizes or {})
        .items()
    )
    for scope in with_parameters(model, chosen, given=sizes or {}):
        known = dict(carriers(model, scope))
        for declaration in model.sorts_of(SetSort):
            every = all_sets(declaration.element, known, limit=256)
            known[declaration.sort] = every or small_sets(declaration.element, known)
        for start in starts(model, known, dict(scope.parameters)):
            return start
    raise ValueError("the spec does not allow these sizes")
