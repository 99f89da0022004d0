"""Links in finite instances, where the number of positions is their capacity.

A send that finds no free position is not enabled: the link is full, and blocks its sender.
"""

from __future__ import annotations

from collections.abc import Iterable

from msgspec.structs import replace

from accordant.model.system import Action, Model
from accordant.model.term import (
    Symbol,
    Term,
    Var,
    conjunction,
    conjuncts,
    exists,
    free_among,
    negation,
    symbols_of,
)


def pending_symbols(model: Model) -> frozenset[Symbol]:
    """Return the relations that hold the messages in flight."""
    return frozenset(pending.symbol for link in model.links for pending in link.pending)


def new_positions(model: Model, action: Action) -> tuple[Var, ...]:
    """Return the parameters for the positions of the messages that an action sends."""
    return tuple(v for v in action.fresh if v.sort == model.positions)


def burst(model: Model) -> int:
    """Return the most positions that one step takes."""
    return max((len(new_positions(model, action)) for action in model.actions), default=0)


def placement(model: Model, action: Action) -> tuple[Term, ...]:
    """Return the conjuncts of the guard that determine the `new_positions`."""
    positions = new_positions(model, action)
    return tuple(part for part in conjuncts(action.above) if free_among(positions, part))


def unblocked(model: Model, action: Action) -> Action:
    """Return the action with the guard that it has if no link is ever full, and no updates."""
    positions, placing = new_positions(model, action), placement(model, action)
    return replace(
        action,
        parameters=tuple(p for p in action.parameters if p not in positions),
        fresh=tuple(p for p in action.fresh if p not in positions),
        guard=conjunction(c for c in conjuncts(action.guard) if c not in placing),
        above=conjunction(c for c in conjuncts(action.above) if c not in placing),
        updates=(),
    )


def blocked(model: Model, action: Action) -> Action:
    """Return an action without updates that is enabled where only a full link prevents this one."""
    room = exists(new_positions(model, action), conjunction(placement(model, action)))
    free = unblocked(model, action)
    return replace(
        free, name=f"{action.name} blocked", guard=conjunction((free.guard, negation(room)))
    )


def observed(model: Model, formulas: Iterable[Term]) -> frozenset[Symbol]:
    """Return the pending relations that the formulas, assumptions or ghost variables read."""
    pending, terms = pending_symbols(model), list(formulas)
    for action in model.actions:
        others = (update.value for update in action.updates if update.symbol.kind == "variable")
        terms += action.unfolded(action.assumption, *others)
    return pending.intersection(symbol for term in terms for symbol in symbols_of(term))
