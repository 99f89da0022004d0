"""Which quorums of non-node values must be enumerated, because counting does not suffice."""

from functools import lru_cache

from accordant.finite.domains.normal_form import Normalizer
from accordant.model.formulas.membership import mentioned
from accordant.model.formulas.substitute import bound_variables
from accordant.model.system import Model, QuorumLayout
from accordant.model.term import Sort


def listed(model: Model) -> tuple[QuorumLayout, ...]:
    """Return the quorums of non-node values for which some formula needs the sets themselves."""
    if all(quorum.met is None for quorum in model.quorums):
        return ()
    return _listed(model)


@lru_cache(maxsize=16)
def _listed(model: Model) -> tuple[QuorumLayout, ...]:
    quantified: set[Sort] = set()
    for formula in mentioned(model):
        normalizer = Normalizer(counting=True)
        normal = normalizer.term(formula)
        assert normalizer.counts is not None
        for term in (normal, *(f for count in normalizer.counts.values() for f in count.formulas)):
            quantified.update(variable.sort for variable in bound_variables(term))
    return tuple(q for q in model.quorums if q.met is not None and q.sort in quantified)
