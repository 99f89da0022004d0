"""Which ghosts a step *sweeps*: it changes them at values that the run has not yet mentioned.

A value that is added to a finite state gets the initial interpretation. That is right unless a step
has assigned all values at once, as in `reached := {x: Point where true}`, which only a ghost
allows. A three-valued evaluation overapproximates the ghosts and sorts that are affected.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import assert_never

from accordant.finite.domains.collections import computed_sorts
from accordant.model.slicing import ghosts as ghosts
from accordant.model.system import Model, Update
from accordant.model.term import (
    BOOL,
    And,
    Apply,
    Arithmetic,
    AtMost,
    Element,
    Equal,
    Iff,
    Implies,
    Ite,
    Join,
    Not,
    Number,
    Operation,
    Or,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    Truth,
    Var,
    free_variables,
)


def sweeps(model: Model) -> Mapping[Symbol, frozenset[Sort]]:
    """Return the ghosts that a step may have changed at new values, and the sorts of these."""
    initial = {update.symbol: update for update in model.initial}
    growing = {d.sort for d in model.sorts if d.grows} - computed_sorts(model)
    found: dict[Symbol, frozenset[Sort]] = {}
    waiting = ghosts(model)
    while waiting:
        new: dict[Symbol, frozenset[Sort]] = {}
        for action in model.actions:
            for update in action.updates:
                if update.symbol in waiting:
                    sorts = {
                        formal.sort
                        for formal in update.formals
                        if formal.sort in growing and _changes(update, formal, initial)
                    }
                    if sorts:
                        new[update.symbol] = new.get(update.symbol, frozenset()) | sorts
        if not new:
            break
        # Another ghost may be given what is in one of these.
        found |= new
        waiting -= new.keys()
        initial = {symbol: first for symbol, first in initial.items() if symbol not in new}
    return found


def swept_above(model: Model) -> frozenset[Symbol]:
    """Return the ghosts whose rows at further ordered values are unknown."""
    further = {d.sort for d in model.sorts if d.truncated}
    return frozenset(symbol for symbol, sorts in sweeps(model).items() if sorts & further)


def _changes(update: Update, new: Var, initial: Mapping[Symbol, Update]) -> bool:
    """Whether the update may change its symbol where `new` is a value not yet mentioned."""
    if update.symbol.result == BOOL:
        before = _holds(Apply(update.symbol, update.formals), frozenset((new,)), initial)
        return before is None or _holds(update.value, frozenset((new,)), initial) is not before
    # Putting back a constant initial value, as a crash does, changes nothing there either.
    kept: list[Term] = [Apply(update.symbol, update.formals)]
    if (first := initial.get(update.symbol)) and isinstance(first.value, Number | Element):
        kept.append(first.value)
    values = [update.value]
    for value in values:
        if isinstance(value, Ite):
            condition = _holds(value.condition, frozenset((new,)), initial)
            values += [value.then] * (condition is not False)
            values += [value.otherwise] * (condition is not True)
        elif value not in kept:
            return True
    return False


def _holds(term: Term, new: frozenset[Var], initial: Mapping[Symbol, Update]) -> bool | None:
    """Return whether a formula holds if `new` are such values; None if that depends."""
    match term:
        case Truth(value=value):
            return value
        case Not(operand=operand):
            held = _holds(operand, new, initial)
            return None if held is None else not held
        case And(operands=operands):
            return _all(_holds(operand, new, initial) for operand in operands)
        case Or(operands=operands):
            none = _all(_opposite(_holds(operand, new, initial)) for operand in operands)
            return _opposite(none)
        case Implies(left=left, right=right):
            broken = _holds(left, new, initial), _opposite(_holds(right, new, initial))
            return _opposite(_all(broken))
        case Ite(condition=condition, then=then, otherwise=otherwise):
            chosen = _holds(condition, new, initial)
            if chosen is None:
                values = {_holds(then, new, initial), _holds(otherwise, new, initial)}
                return values.pop() if len(values) == 1 else None
            return _holds(then if chosen else otherwise, new, initial)
        case Equal(left=left, right=right) if isinstance(left, Var) and isinstance(right, Var):
            if left == right:
                return True
            return False if (left in new) != (right in new) else None
        case Equal(left=left, right=right):
            # The other side is a value that the step has, since no function makes new ones.
            sides = [side in new for side in (left, right)]
            rest = right if sides[0] else left
            return False if any(sides) and not free_variables(rest) & new else None
        case Apply(symbol=symbol, arguments=arguments) if symbol in initial:
            first = initial[symbol]
            pairs = zip(first.formals, arguments, strict=True)
            fresh = frozenset(formal for formal, argument in pairs if argument in new)
            return _holds(first.value, fresh, initial) if fresh else None
        case Quantified(kind="exists", body=body):
            return False if _holds(body, new, initial) is False else None
        case Operation(operator="contains", arguments=(whole, *columns)):
            return False if new.intersection(columns) and not free_variables(whole) & new else None
        case Var() | Element() | Apply() | Iff() | Quantified():
            return None
        case Number() | Arithmetic() | AtMost() | Sum() | Operation() | Join():
            return None
        case _:
            assert_never(term)


def _all(values: Iterable[bool | None]) -> bool | None:
    found = set(values)
    return False if False in found else None if None in found else True


def _opposite(value: bool | None) -> bool | None:
    return None if value is None else not value


def swept(model: Model) -> frozenset[Sort]:
    """Return the sorts at whose new values a step may already have changed a ghost.

    A run's structure has only the values mentioned so far, so a new one forces a replay of the run.
    """
    return frozenset(sort for sorts in sweeps(model).values() for sort in sorts)
