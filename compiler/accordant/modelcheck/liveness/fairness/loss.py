"""A model in which messages are lost for good, for `possible`.

On default links every message ever sent can still arrive, so a lost one never blocks anything. Here
a further step loses all that is in flight on default and at-most-once links that are not reliable.
Losing fewer only leaves more steps enabled, so this is the worst case. The histories keep what was
sent, since formulas may read them; deliveries read a copy that the step clears.
"""

from typing import Final

from msgspec.structs import replace

from accordant.finite.domains import assume, observed
from accordant.model.formulas.forms import transform
from accordant.model.system import Action, Forged, Model, Received, Update
from accordant.model.term import (
    BOOL,
    FALSE,
    TRUE,
    Apply,
    Term,
    Var,
    conjunction,
    conjuncts,
    disjunction,
)
from accordant.modelcheck.executions import formals
from accordant.modelcheck.liveness.fairness.links import deliveries, with_relations
from accordant.modelcheck.liveness.fairness.reductions import keeps_all_executions

LOSS: Final = "lose the messages in flight"
"""The name of the further step."""


@keeps_all_executions("it only adds a step")
def with_loss(model: Model, formula: Term) -> Model | None:
    """Return the model with that step; None if no message can be lost."""
    special = {link.message for link in model.links if link.reliable or link.order != "any"}
    receiving = [
        action
        for action in model.actions
        if isinstance(action.trigger, Received) and action.trigger.message not in special
    ]
    copies = {
        history: replace(history, name=f"in flight {history.name}")
        for action in receiving
        for history, _, _ in deliveries(model, action)
    }
    lossy = (link for link in model.links if link.order == "at most once" and not link.reliable)
    seen = observed(model, (formula,))
    pending = [one.symbol for link in lossy for one in link.pending if one.symbol not in seen]
    if not copies and not pending:
        return None

    def in_flight(atom: Apply) -> Term:
        return Apply(copies.get(atom.symbol, atom.symbol), atom.arguments)

    actions = []
    for action in model.actions:
        guard, updates = action.guard, list(action.updates)
        if action in receiving:
            assumed = set(conjuncts(action.assumption))
            parts = (c if c in assumed else transform(c, in_flight) for c in conjuncts(guard))
            guard = conjunction(parts)
        for update in (update for update in action.updates if update.symbol in copies):
            old = Apply(update.symbol, update.formals)
            value = disjunction((in_flight(old), assume(update.value, old, False)))
            updates.append(Update(copies[update.symbol], update.formals, value))
        actions.append(replace(action, guard=guard, updates=tuple(updates)))
    lost = tuple(Update(s, formals(s.arguments), FALSE) for s in (*copies.values(), *pending))
    nobody, forged = Var("self", BOOL), Forged("", BOOL, None, ())
    losing = Action(LOSS, "", LOSS, nobody, forged, (), (), (), TRUE, lost, ())
    return with_relations(model, copies.values(), (*actions, losing))
