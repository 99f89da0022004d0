"""Names for the parts of the guards in a liveness proof, so that an unsat core can list them.

Such a guard has all earlier steps of the proof, of which one obligation needs few.
"""

from collections import defaultdict

from accordant.model.system import Model
from accordant.model.term import Quantified, Term, conjuncts, subterms


def guard_parts(model: Model) -> dict[str, dict[Term, str]]:
    """Return for each probe the quantified conjuncts of its guard, each with its name.

    A conjunct has the same name in all probes of one handler.
    """
    names, found = defaultdict[str, dict[Term, str]](dict), {}
    for action in (one for one in model.actions if one.is_probe):
        own, parts = names[action.handler], conjuncts(action.guard)
        for part in parts:
            if part not in own and has_quantifiers(part):
                own[part] = f"guard {len(own)}"
        found[action.name] = {part: own[part] for part in parts if part in own}
    return found


def has_quantifiers(term: Term) -> bool:
    """Whether a quantifier occurs in a term."""
    return any(isinstance(part, Quantified) for part in subterms(term))
