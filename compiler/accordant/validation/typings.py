"""Selects the facts about the types of a node's variables that a formula can need.

A role may have hundreds of variables, of which a step touches a few. A proof from fewer premises is
a proof, so the selection is not trusted.
"""

from collections import Counter
from collections.abc import Sequence

from accordant.validation.logic import Term, all_of, both


class Typings:
    """Facts each of which is about constants of its own."""

    def __init__(self, facts: Sequence[Term]) -> None:
        self.all = all_of(facts)
        constants = {fact: _constants(fact) for fact in facts}
        uses = Counter(constant for own in constants.values() for constant in own)
        self._of = {c: fact for fact, own in constants.items() for c in own if uses[c] == 1}

    def added_to(self, formula: Term) -> Term:
        """Return the conjunction of a formula and the facts about its constants."""
        return both(formula, *(self._of[c] for c in _constants(formula) if c in self._of))


def _constants(formula: Term) -> list[Term]:
    """Return the uninterpreted constants of a formula, in a repeatable order."""
    seen = {formula}
    terms = [formula]
    for term in terms:
        for argument in term.args:
            if argument not in seen:
                seen.add(argument)
                terms.append(argument)
    return [term for term in terms if term.op == "apply" and not term.args]
