"""How long lists must be able to grow in an instance for the solver."""

from itertools import chain

from accordant.model.system import Model
from accordant.model.term import INT, AtMost, Equal, Number, Operation, Term, subterms

_LEAST, _MOST = 4, 16
"""The range of `longest`, unless a spec writes out a longer list."""


def longest(model: Model) -> int:
    """Return a length that exceeds the small constants that lengths are compared with."""
    found = _LEAST
    terms = [update.value for update in model.initial]
    terms += (*(a.formula for a in model.axioms), *(p.formula for p in model.properties))
    for action in model.actions:
        terms += (action.guard, *(update.value for update in action.updates))
        terms += (*(c.formula for c in action.contents), *(a.formula for a in action.assertions))
    for term in chain.from_iterable(map(subterms, terms)):
        if isinstance(term, AtMost | Equal) and term.left.sort == INT:
            parts = list(subterms(term))
            if any(isinstance(p, Operation) and p.operator == "length" for p in parts):
                numbers = (abs(p.value) for p in parts if isinstance(p, Number))
                found = max((found, *(n + 2 for n in numbers if n + 2 <= _MOST)))
        found = max(found, _written(term))
    return found


def _written(term: Term) -> int:
    if not isinstance(term, Operation):
        return 0
    return sum(map(_written, term.arguments)) if term.operator == "+" else term.operator == "unit"
