"""Links in finite instances, where the number of positions is their capacity.

A send that finds no free position is not enabled: the link is full, and blocks its sender.
"""

from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from accordant.model.formulas.forms import numbered, rebuild, rename
from accordant.model.formulas.pending import POSITIONS, earlier_position, in_flight, same_row
from accordant.model.links import Pending
from accordant.model.system import Action, Model, Received, Update
from accordant.model.term import (
    Apply,
    Symbol,
    Term,
    Var,
    conjunction,
    conjuncts,
    disjunction,
    exists,
    free_among,
    ite,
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


def compacted(model: Model) -> Model:
    """Return a model with the same executions, up to positions, that is cheaper to search.

    The messages on a fifo link move up as its head is delivered. Otherwise positions are reused
    only once a link is empty, and a long stream fills any link. Nor does a step check that a
    pending message was sent, as it always was: so the history can stay out of the states.
    """
    if model.positions is None:
        return model
    fifo = [pending for link in model.links if link.order == "fifo" for pending in link.pending]
    actions = (_moving_up(without_sent_checks(model, action), fifo) for action in model.actions)
    return replace(model, actions=tuple(actions))


def without_sent_checks(model: Model, action: Action) -> Action:
    """Return an action that does not check that a pending message was sent."""
    relations = {one.symbol: one for link in model.links for one in link.pending}

    def plain(term: Term) -> Term:
        term = rebuild(term, plain)
        implied = {
            conjuncts(in_flight(relations[part.symbol], part.arguments))[-1]
            for part in conjuncts(term)
            if isinstance(part, Apply) and part.symbol in relations
        }
        return conjunction(c for c in conjuncts(term) if c not in implied) if implied else term

    message = action.trigger.message if isinstance(action.trigger, Received) else None
    linked = any(one.symbol.declared == message for one in relations.values())
    histories = {
        h.symbol for m in model.messages if linked and m.name == message for h in m.histories
    }

    def is_receipt(part: Term) -> bool:
        read = {symbol for symbol in symbols_of(part) if symbol.mutable}
        return bool(read) and read <= histories and part not in conjuncts(action.assumption)

    first = next(filter(is_receipt, conjuncts(action.guard)), None)
    return replace(
        action,
        guard=conjunction(plain(part) for part in conjuncts(action.guard) if part != first),
        above=conjunction(map(plain, conjuncts(action.above))),
        assumption=conjunction(map(plain, conjuncts(action.assumption))),
        updates=tuple(replace(update, value=plain(update.value)) for update in action.updates),
    )


def _moving_up(action: Action, fifo: Sequence[Pending]) -> Action:
    trigger = action.trigger
    if action.raises or not isinstance(trigger, Received):
        return action
    ends = (trigger.sender, action.node)
    link = [one for one in fifo if one.symbol.arguments[:2] == (ends[0].sort, ends[1].sort)]
    if all(one.symbol.declared != trigger.message for one in link):
        return action
    updates, fresh = {update.symbol: update for update in action.updates}, numbered("moving ")

    def stays(one: Pending, row: Sequence[Term], position: Term) -> Term:
        row = (*row[: one.position], position, *row[one.position + 1 :])
        if (update := updates.get(one.symbol)) is None:
            return Apply(one.symbol, row)
        return rename(update.value, fresh, dict(zip(update.formals, row, strict=True)))

    def columns(one: Pending) -> tuple[Var, ...]:
        return tuple(fresh(Var("", sort)) for sort in one.symbol.arguments)

    def at_head(one: Pending) -> Term:
        row = columns(one)
        others = (*row[2 : one.position], *row[one.position + 1 :])
        return exists(others, stays(one, (*ends, *row[2:]), Apply(POSITIONS.zero, ())))

    moved = {}
    for one in link:
        row = columns(one)
        own = row[one.position]
        later, between = fresh(own), fresh(own)
        gap = conjunction((earlier_position(own, between), earlier_position(between, later)))
        is_next = conjunction((earlier_position(own, later), negation(exists((between,), gap))))
        behind = exists((later,), conjunction((stays(one, row, later), is_next)))
        moves = conjunction((same_row(row[:2], ends), negation(disjunction(map(at_head, link)))))
        moved[one.symbol] = Update(one.symbol, row, ite(moves, behind, stays(one, row, own)))
    return replace(action, updates=tuple((updates | moved).values()))


def observed(model: Model, formulas: Iterable[Term]) -> frozenset[Symbol]:
    """Return the pending relations that the formulas, assumptions or ghost variables read."""
    pending, terms = pending_symbols(model), list(formulas)
    for action in model.actions:
        others = (update.value for update in action.updates if update.symbol.kind == "variable")
        terms += action.unfolded(action.assumption, *others)
    return pending.intersection(symbol for term in terms for symbol in symbols_of(term))
