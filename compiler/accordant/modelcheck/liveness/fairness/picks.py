"""The value that generated code takes for a `pick`, where the model allows any.

Code takes the first candidate of a list, that of a set in the order of `repr`, the least of
integers, and the least value above given bounds. Nodes and opaque values have names that the user
chooses; an instance orders them as its carriers do.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from itertools import combinations

from accordant.finite.domains import Structure, interval, is_determined
from accordant.finite.reference import carrier
from accordant.finite.steps import event_inputs
from accordant.model.formulas.forms import instantiate, transform
from accordant.model.formulas.operations import contains, length, sliced
from accordant.model.sorts import EnumSort
from accordant.model.system import Action, Choice, Model
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    ZERO,
    Apply,
    Sort,
    Symbol,
    Term,
    Var,
    at_most,
    conjunction,
    disjunction,
    equal,
    exists,
    implication,
    negation,
)


def orders(model: Model) -> tuple[Symbol, ...]:
    """Return the rigid relations that order the candidates of the model's picks."""
    choices = (c for a in model.actions for c in a.choices if c.kind == "pick" and c.among is None)
    sorts = (v.sort for choice in choices for v in choice.variables)
    return tuple(dict.fromkeys(map(_order, sorts)))


def with_orders(model: Model, state: Structure) -> Structure:
    """Return the state with a meaning for `orders`."""
    relations = dict(state.relations)
    for symbol in orders(model):
        sort = symbol.arguments[0]
        members = next((d.pick_order for d in model.sorts_of(EnumSort) if d.sort == sort), ())
        relations[symbol] = frozenset(combinations(members or carrier(state, sort), 2))
    return replace(state, relations=relations)


def other_pick(action: Action, fresh: bool = True) -> Term:
    """Return the condition under which code would pick other values than a step's arguments.

    Without `fresh`, only picks from sets count.
    """
    of_sets = [v for v in _picked(action) if v not in action.fresh]
    above = [v for v in _picked(action) if v in action.fresh] if fresh else []
    cases = [_earlier(taker, of_sets, ()) for taker in action.takers]
    return disjunction((*cases, _earlier(action, above, of_sets)))


def greater_pick(model: Model, action: Action) -> Term:
    """Return that a step picks a greater value of an ordered type than it has to."""
    of_sets = [v for v in _picked(action) if v not in action.fresh]
    above = [v for v in _picked(action) if v in action.fresh and v.sort in model.orders]
    less = {_order(sort): symbol for sort, symbol in model.orders.items()}
    return transform(
        _earlier(action, above, of_sets), lambda a: Apply(less.get(a.symbol, a.symbol), a.arguments)
    )


def _earlier(action: Action, picked: Sequence[Var], fixed: Sequence[Var]) -> Term:
    """Return that the action accepts the same event with lexicographically earlier picks."""
    if not picked:
        return FALSE
    answers = (v for choice in action.choices if choice.kind == "ask" for v in choice.variables)
    given = {action.node, *event_inputs(action), *answers, *fixed}
    copies = {p: Var(f"other {p.name}", p.sort) for p in action.parameters if p not in given}
    earlier: Term = FALSE
    listed = {v: c for c in action.choices if c.among is not None for v in c.variables}
    for own in reversed(picked):
        less: Term = Apply(_order(own.sort), (copies[own], own))
        if own in listed:
            less = _occurs_earlier(listed[own], copies)
        elif own.sort == INT and _is_guarded(own, action):  # also outside the range
            less = negation(at_most(own, copies[own]))
        earlier = disjunction((less, conjunction((equal(copies[own], own), earlier))))
    options = [content for content in action.contents if content.value is None]
    shared = action.definitions_in(action.guard, *(content.formula for content in options))
    contents = [implication(exists(c.variables, c.formula), c.formula) for c in options]
    contents += map(equal, shared.keys(), shared.values())
    enabled = instantiate(conjunction((action.guard, *contents)), copies)
    return exists(copies.values(), conjunction((earlier, enabled)))


def _is_guarded(variable: Var, action: Action) -> bool:
    """Whether a pick has finitely many candidates; in a branch that is not taken it is anything."""
    others = set(action.parameters) - {variable}
    span = interval(variable, (action.guard,), others, {INT})
    return span is not None or is_determined(variable, action.guard)


def _occurs_earlier(choice: Choice, copies: Mapping[Var, Var]) -> Term:
    """Return that the copies of a pick's variables are in its list before they themselves are."""
    assert choice.among is not None
    end = Var("end of the earlier ones", INT)
    before = sliced(choice.among, ZERO, end)
    found = contains(before, (copies[variable] for variable in choice.variables))
    inside = (at_most(ZERO, end), at_most(end, length(choice.among)))
    return exists(
        (end,), conjunction((*inside, found, negation(contains(before, choice.variables))))
    )


def _picked(action: Action) -> list[Var]:
    return [v for choice in action.choices if choice.kind == "pick" for v in choice.variables]


def _order(sort: Sort) -> Symbol:
    return Symbol(f"picked before, of {sort}", (sort, sort), BOOL, mutable=False)
