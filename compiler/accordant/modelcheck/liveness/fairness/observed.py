"""What the verdict on an `eventually` depends on, apart from the guards of steps.

That is more than its formulas. Fairness is owed to a `fair` question or a call only if it is
repeated with the same arguments, so a slice must keep whatever these are computed from.
"""

from collections.abc import Iterator

from accordant.finite.steps import event_inputs
from accordant.model.system import Action, Elements, Eventuality, Model
from accordant.model.term import Term
from accordant.modelcheck.liveness.fairness.calls import call_step


def fair_arguments(model: Model, action: Action, claim: Eventuality) -> Iterator[Term]:
    """Yield the arguments of an action's `fair` questions or failed call, and what they use."""
    step = call_step(model, action)
    if step and step.outcome == "unknown" and not claim.stable:  # no call fails once it is stable
        yield from action.unfolded(*event_inputs(action))
    for question in action.questions:
        for field in question.fields if question.name in claim.fair else ():
            yield from action.unfolded(*([field.formula] if isinstance(field, Elements) else field))


def observed_terms(model: Model, claim: Eventuality) -> Iterator[Term]:
    """Yield the formulas of a claim, and what says which questions and calls are repeated."""
    yield claim.before
    yield claim.after
    for action in model.actions:
        yield from fair_arguments(model, action, claim)
        yield from action.unfolded(*(q.condition for q in action.questions if q.name in claim.fair))
