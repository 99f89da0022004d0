"""Which steps and variables can affect a model-checked claim.

A step *matters* if it changes a variable that matters, if it can take an event away from a handler
that matters, or if it uses up an answer to a `fair` question. A variable matters if the claim reads
it, or a step that matters does in its guard or for such a change. Armed timers count as variables.

**Soundness.** The other steps change nothing that the claim or a step that matters depends on, and
fairness never forbids a step. So they can be added to an execution, or removed from it, and what
remains of it is as fair as before and avoids the goal as before. On a stable network any message
delays every timer, so there all that some guard reads matters.
"""

from collections.abc import Iterable
from typing import Literal, NamedTuple

from accordant.finite.steps import same_event
from accordant.model.system import Action, Eventuality, Model, Possibility
from accordant.model.term import Symbol, Term, symbols_of
from accordant.modelcheck.executions import claims, with_arming
lazy from accordant.modelcheck.liveness.fairness import observed_terms

type Subject = Eventuality | Possibility | Literal["safety"] | None
"""A liveness claim, all properties and assertions, or None for linearizability."""


class Influence(NamedTuple):
    """The mutable `symbols` that matter to a claim, and the names of the `actions` that do."""

    symbols: frozenset[Symbol]
    actions: frozenset[str]


def influence_on(model: Model, claim: Subject) -> Influence:
    """Return what can affect a claim. Everything can affect linearizability."""
    actions = [with_arming(model, action) for action in model.actions]
    if claim is None:
        changed = frozenset[Symbol]().union(*(action.changed for action in actions))
        every = changed.union(symbol for symbol in model.symbols if symbol.mutable)
        return Influence(every, frozenset(action.name for action in actions))
    fair: tuple[str, ...] = ()
    if isinstance(claim, str):
        symbols = variables_in(claims(model))
    elif isinstance(claim, Possibility):
        symbols = variables_in([claim.formula])
    else:
        fair = claim.fair
        symbols = variables_in(observed_terms(model, claim))
        if claim.stable:
            symbols = symbols.union(*map(_tested, actions))
    mattering: dict[str, Action] = {}
    count = -1
    while count != len(symbols) + len(mattering):
        count = len(symbols) + len(mattering)
        for number, action in enumerate(actions):
            changes = [update.value for update in action.updates if update.symbol in symbols]
            later = (one for one in actions[number + 1 :] if one.name in mattering)
            if (
                changes
                or (claim == "safety" and action.assertions and not action.raises)
                or any(question.name in fair for question in action.questions)
                or any(same_event(action, one) for one in later)
            ):
                mattering[action.name] = action
                symbols |= _tested(action) | variables_in(action.unfolded(*changes))
    return Influence(frozenset(symbols), frozenset(mattering))


def variables_in(terms: Iterable[Term]) -> set[Symbol]:
    """Return the mutable symbols that some terms read."""
    return {symbol for term in terms for symbol in symbols_of(term) if symbol.mutable}


def _tested(action: Action) -> set[Symbol]:
    options = (content.formula for content in action.contents if content.value is None)
    return variables_in(action.unfolded(action.guard, *options))
