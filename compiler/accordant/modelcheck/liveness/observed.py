"""What the verdict on an `eventually` depends on, apart from the guards of steps.

That is more than its formulas. Fairness is owed to a question only if it is repeated with the same
arguments, so a slice must keep whatever the arguments of a `fair` question are computed from.
"""

from __future__ import annotations

from collections.abc import Iterator

from accordant.model.system import Action, Elements, Eventuality, Model
from accordant.model.term import Symbol, Term, symbols_of


def fair_arguments(action: Action, claim: Eventuality) -> Iterator[Term]:
    """Yield the arguments of the `fair` questions of an action, and the terms that they use."""
    for question in action.questions:
        for field in question.fields if question.name in claim.fair else ():
            yield from action.unfolded(*([field.formula] if isinstance(field, Elements) else field))


def observed_terms(model: Model, claim: Eventuality) -> Iterator[Term]:
    """Yield the formulas of a claim, and what says if and how its `fair` questions are asked."""
    yield claim.before
    yield claim.after
    for action in model.actions:
        yield from fair_arguments(action, claim)
        yield from action.unfolded(*(q.condition for q in action.questions if q.name in claim.fair))


def observed_symbols(model: Model, claim: Eventuality) -> set[Symbol]:
    """Return the symbols of the `observed_terms`."""
    return {symbol for term in observed_terms(model, claim) for symbol in symbols_of(term)}
