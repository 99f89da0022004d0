"""Which ghosts a step *sweeps*: it changes them at values that the run has not yet mentioned.

A value that is added to a finite state gets the initial interpretation. That is right unless a step
has assigned all values at once, as in `reached := {x: Point where true}`, which only a ghost
allows. A three-valued evaluation overapproximates the ghosts and sorts that are affected.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from functools import partial
from typing import assert_never

from accordant.finite.domains import computed_sorts
from accordant.model.slicing import ghosts as ghosts
from accordant.model.sorts import OrderedSort, SetSort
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
    symbols_of,
)


def sweeps(model: Model, *, appending: bool = False) -> Mapping[Symbol, frozenset[Sort]]:
    """Return the ghosts that a step may have changed at new values, and the sorts of these.

    `appending`: a new value of a counter lies above every value that a step has seen.
    """
    orders = frozenset(d.less for d in model.sorts_of(OrderedSort) if appending and d.next)
    members = frozenset(d.member for d in model.sorts_of(SetSort))
    at_new, own = partial(_AtNew, orders=orders, members=members), ghosts(model)
    updates = [one for action in model.actions for one in action.updates if one.symbol in own]
    found: dict[Symbol, frozenset[Sort]] = {}
    for sort in {d.sort for d in model.sorts if d.grows} - computed_sorts(model):
        initial = {update.symbol: update for update in model.initial}
        waiting = [(one, new) for one in updates for new in one.formals if new.sort == sort]
        while changed := {
            one.symbol
            for one, new in waiting
            if at_new(frozenset(one.formals), initial, new=frozenset((new,))).changes(one)
        }:
            # Another ghost may be given what is in one of these.
            found |= {symbol: found.get(symbol, frozenset()) | {sort} for symbol in changed}
            waiting = [(one, new) for one, new in waiting if one.symbol not in changed]
            initial = {symbol: first for symbol, first in initial.items() if symbol not in changed}
    return found


def swept_above(model: Model) -> frozenset[Symbol]:
    """Return the ghosts whose rows at further ordered values are unknown."""
    further = {d.sort for d in model.sorts if d.truncated}
    return frozenset(symbol for symbol, sorts in sweeps(model).items() if sorts & further)


def holds_when_unused(model: Model, formula: Term, variable: Var) -> bool:
    """Whether a formula certainly holds if no step has mentioned the value of a variable."""
    swept = sweeps(model)
    initial = {one.symbol: one for one in model.initial if one.symbol not in swept}
    ranging, new = frozenset(free_variables(formula)), frozenset((variable,))
    return _AtNew(ranging, initial, frozenset(), frozenset(), new).holds(formula) is True


@dataclass(frozen=True, slots=True)
class _AtNew:
    """Evaluates formulas in which the variables `new` are a value that was not yet mentioned.

    The `ranging` variables may be any value, also that one. All others are values of the step.
    In the `orders`, a new value lies above these, and by the `members` it is in no such set.
    """

    ranging: frozenset[Var]
    initial: Mapping[Symbol, Update]
    orders: frozenset[Symbol]
    members: frozenset[Symbol]
    new: frozenset[Var]

    def changes(self, update: Update) -> bool:
        """Whether the update may change its symbol at the new value."""
        before = self._value(Apply(update.symbol, update.formals))
        held = self.holds(before) if before.sort == BOOL else None
        values = [update.value]
        for value in values:
            if isinstance(value, Ite):
                condition = self.holds(value.condition)
                values += [value.then] * (condition is not False)
                values += [value.otherwise] * (condition is not True)
            elif self._value(value) != before and (held is None or self.holds(value) is not held):
                return True
        return False

    def holds(self, term: Term) -> bool | None:
        """Return whether a formula holds; None if that depends."""
        match term:
            case Truth(value=value):
                return value
            case Not(operand=operand):
                return _opposite(self.holds(operand))
            case And(operands=operands):
                return _all(map(self.holds, operands))
            case Or(operands=operands):
                return _opposite(_all(_opposite(self.holds(operand)) for operand in operands))
            case Implies(left=left, right=right):
                return _opposite(_all((self.holds(left), _opposite(self.holds(right)))))
            case Ite(condition=condition, then=then, otherwise=otherwise):
                chosen = self.holds(condition)
                if chosen is None:
                    values = {self.holds(then), self.holds(otherwise)}
                    return values.pop() if len(values) == 1 else None
                return self.holds(then if chosen else otherwise)
            case Iff(left=left, right=right):
                sides = self.holds(left), self.holds(right)
                return None if None in sides else sides[0] == sides[1]
            case Equal(left=left, right=right):
                first, second = self._value(left), self._value(right)
                if first == second or (isinstance(first, Element) and isinstance(second, Element)):
                    return first == second
                return False if self._differ(left, right) or self._differ(right, left) else None
            case Apply(symbol=symbol, arguments=(low, high)) if symbol in self.orders:
                if self._differ(low, high):
                    return False
                return True if self._differ(high, low) else None
            case Apply(symbol=symbol, arguments=arguments) if symbol in self.initial:
                start = self.initial[symbol]
                pairs = list(zip(start.formals, arguments, strict=True))
                new = frozenset(formal for formal, argument in pairs if argument in self.new)
                ranging = frozenset(formal for formal, one in pairs if not self._is_old(one))
                return replace(self, new=new, ranging=ranging).holds(start.value) if new else None
            case Quantified(kind="exists", variables=variables, body=body):
                inner = replace(
                    self, new=self.new.difference(variables), ranging=self.ranging.union(variables)
                )
                return False if inner.holds(body) is False else None
            case Apply(symbol=symbol, arguments=(*columns, whole)) if symbol in self.members:
                return False if self._lacks(whole, columns) else None
            case Operation(operator="contains", arguments=(whole, *columns)):
                return False if self._lacks(whole, columns) else None
            case Var() | Element() | Apply() | Quantified():
                return None
            case Number() | Arithmetic() | AtMost() | Sum() | Operation() | Join():
                return None
            case _:
                assert_never(term)

    def _value(self, term: Term) -> Term:
        """Return the initial value for a read at the new value, if that is a constant."""
        if isinstance(term, Apply) and term.symbol in self.initial:
            first = self.initial[term.symbol].value
            varies = free_variables(first) or any(one.mutable for one in symbols_of(first))
            if self.new.intersection(term.arguments) and not varies:
                return first
        return term

    def _differ(self, new: Term, old: Term) -> bool:
        return new in self.new and self._is_old(old)

    def _lacks(self, whole: Term, columns: Iterable[Term]) -> bool:
        return not self.new.isdisjoint(columns) and self._is_old(whole)

    def _is_old(self, term: Term) -> bool:
        """Whether a term is a value that the step has.

        No constant or unswept function makes new ones. But `[b]` has whatever `b` ranges over.
        """
        if isinstance(term, Ite):
            return self._is_old(term.then) and self._is_old(term.otherwise)
        free, sorts = free_variables(term), {one.sort for one in self.new}
        if term in self.ranging or not self.new.isdisjoint(free):
            return False
        if isinstance(term, Apply) and (term.symbol in self.initial or not term.symbol.mutable):
            return True
        return not any(one.sort in sorts for one in free & self.ranging)


def _all(values: Iterable[bool | None]) -> bool | None:
    found = set(values)
    return False if False in found else None if None in found else True


def _opposite(value: bool | None) -> bool | None:
    return None if value is None else not value


def swept(model: Model) -> frozenset[Sort]:
    """Return the sorts at whose new values a step may already have changed a ghost.

    A run's structure has only the values mentioned so far, so a new one forces a replay of the run.
    It has all values of a counter up to the highest.
    """
    return frozenset(sort for sorts in sweeps(model, appending=True).values() for sort in sorts)
