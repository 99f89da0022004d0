"""A model without the state that only its properties mention.

Ghost variables exist for proofs: no message, output or variable of a node depends on them. They are
not needed to decide whether a step conforms, and some grow with the whole history.
"""

from __future__ import annotations

from msgspec import Struct
from msgspec.structs import astuple, replace

from accordant.finite.sweeps import ghosts
from accordant.model.system import Action, Model, Received
from accordant.model.term import Sort, Symbol, conjunction, conjuncts, free_among, symbols_of


def steps_only(model: Model) -> Model:
    """Return the model without properties, and without the ghosts that no step depends on."""
    dropped = ghosts(model)
    while True:
        needed = {symbol for action in model.actions for symbol in _read(action, dropped)}
        kept = dropped - needed
        if kept == dropped:
            break
        dropped = kept
    actions = tuple(
        replace(
            action,
            updates=tuple(u for u in action.updates if u.symbol not in dropped),
            assertions=tuple(a for a in action.assertions if not symbols_of(a.formula) & dropped),
        )
        for action in model.actions
    )
    model = replace(model, actions=actions, properties=())
    return model if model.positions is None else without_links(model)


def without_links(model: Model) -> Model:
    """Return the model on default links, unless a step depends on what is in flight.

    The caller must check the order and number of deliveries itself. A queue does that in constant
    time, whereas the model compares each position with all others.
    """
    actions = []
    for action in model.actions:
        hidden = {v for v in action.fresh if v.sort == model.positions}
        if isinstance(trigger := action.trigger, Received):
            hidden.update(trigger.copy)
            trigger = replace(trigger, copy=())
        plain = replace(
            action,
            trigger=trigger,
            parameters=tuple(v for v in action.parameters if v not in hidden),
            fresh=tuple(v for v in action.fresh if v not in hidden),
            guard=conjunction(c for c in conjuncts(action.guard) if not free_among(hidden, c)),
            updates=tuple(u for u in action.updates if u.symbol.kind != "pending"),
        )
        read = _read(plain, set()).union(*(symbols_of(a.formula) for a in plain.assertions))
        if any(symbol.kind == "pending" for symbol in read):
            return model
        actions.append(plain)
    return replace(model, actions=tuple(actions), links=(), positions=None)


def without_unused_quorums(model: Model) -> Model:
    """Return the model without the sorts of quorums that only facts mention.

    A run lists all quorums of nodes, which is impossible once many have joined. A protocol that
    admits them uses only the quorums of a set, and those are counted.
    """
    used: set[Sort] = set()
    seen: set[int] = set()
    waiting: list[object] = [model.actions, model.initial, model.properties, model.roles]
    waiting += [model.ghosts, model.linearizabilities]
    while waiting:
        if isinstance(part := waiting.pop(), Sort):
            used.add(part)
        elif isinstance(part, Struct | tuple) and id(part) not in seen:
            seen.add(id(part))
            waiting += part if isinstance(part, tuple) else astuple(part)
    unused = {quorum.sort for quorum in model.quorums} - used
    return replace(
        model,
        sorts=tuple(one for one in model.sorts if one.sort not in unused),
        symbols=tuple(one for one in model.symbols if unused.isdisjoint(one.arguments)),
        quorums=tuple(one for one in model.quorums if one.sort not in unused),
        axioms=tuple(
            one
            for one in model.axioms
            if all(unused.isdisjoint(symbol.arguments) for symbol in symbols_of(one.formula))
        ),
        facts=(),
    )


def without_timed_invariants(model: Model) -> Model:
    """Return the model without the invariants that read clocks, which estimates may violate."""
    clocks = {symbol for symbol in model.symbols if symbol.kind == "clock"}
    kept = (p for p in model.properties if p.kind == "safety" or not clocks & symbols_of(p.formula))
    return replace(model, properties=tuple(kept))


def _read(action: Action, dropped: set[Symbol]) -> set[Symbol]:
    """Return what the action's guard reads, and the updates of what is not dropped."""
    terms = [action.guard, *(content.formula for content in action.contents)]
    terms += [update.value for update in action.updates if update.symbol not in dropped]
    return {symbol for term in terms for symbol in symbols_of(term)}
