"""Whether the form of a formula shows that it holds of finitely many values in each state.

A history, the pending messages and the armed timers are finite, since each step adds finitely many
rows. An ordered value has finitely many below it, as in generated code. An option has one content,
and the sets of code and the values of a set type are finite.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence

from accordant.model.layout import Stored, StoredMap, StoredProduct, StoredSet, leaves
from accordant.model.liveness.context import Context
from accordant.model.sorts import SetSort
from accordant.model.term import (
    INT,
    And,
    Apply,
    AtMost,
    Equal,
    Not,
    Or,
    Quantified,
    Symbol,
    Term,
    Var,
    free_variables,
)


class FiniteSets:
    """The finite relations of a model that has `ghosts` for timers and messages."""

    def __init__(self, context: Context, ghosts: Collection[Symbol]) -> None:
        model = context.model
        self._is_finite = context.is_finite
        self._ghosts = ghosts
        self._orders = set(model.orders.values())
        self._members = {declaration.member for declaration in model.sorts_of(SetSort)}
        of_code = (v for role in model.roles for v in role.variables if v.kind != "ghost")
        self._element_widths = dict(pair for v in of_code for pair in _sets(v.stored))

    def unbounded(self, variables: Sequence[Var], parts: Sequence[Term]) -> list[Var]:
        """Return the variables of which a conjunction may allow infinitely many values.

        A variable is bounded if it has finitely many values for each value of those that are
        already known to be bounded.
        """
        left = [variable for variable in variables if not self._is_finite(variable.sort)]
        while bounded := [one for one in left if self._is_bounded(one, parts, left)]:
            left = [variable for variable in left if variable not in bounded]
        return left

    def _is_bounded(self, variable: Var, parts: Sequence[Term], unbounded: Sequence[Var]) -> bool:
        if any(self._is_element(variable, part, unbounded) for part in parts):
            return True
        pairs = [pair for part in parts for pair in self._comparisons(part)]
        above = any(low == variable and _is_free_of(high, unbounded) for low, high in pairs)
        below = any(high == variable and _is_free_of(low, unbounded) for low, high in pairs)
        return above and (below or variable.sort != INT)

    def _comparisons(self, part: Term) -> list[tuple[Term, Term]]:
        """Return the pairs of which a formula implies that the first is at most the second."""
        match part:
            case Equal(left=left, right=right):
                return [(left, right), (right, left)]
            case AtMost(left=low, right=high) | Not(operand=AtMost(left=high, right=low)):
                return [(low, high)]
            case Apply(symbol=less, arguments=(low, high)) if less in self._orders:
                return [(low, high)]
            case Not(operand=Apply(symbol=less, arguments=(high, low))) if less in self._orders:
                return [(low, high)]
            case _:
                return []

    def _is_element(self, variable: Var, part: Term, unbounded: Sequence[Var]) -> bool:
        """Whether a formula puts a variable into a finite set that no `unbounded` one selects."""
        match part:
            case Apply(symbol=symbol, arguments=row):
                keys, element = self._split(symbol, row)
                return variable in element and all(_is_free_of(key, unbounded) for key in keys)
            case Quantified(kind="exists", variables=own, body=body):
                hidden = (one for one in own if not self._is_finite(one.sort))
                inner = (*unbounded, *hidden)
                return variable not in own and self._is_element(variable, body, inner)
            case And(operands=operands):
                return any(self._is_element(variable, one, unbounded) for one in operands)
            case Or(operands=operands):
                return all(self._is_element(variable, one, unbounded) for one in operands)
            case _:
                return False

    def _split(self, symbol: Symbol, row: Sequence[Term]) -> tuple[Sequence[Term], Sequence[Term]]:
        """Return the columns that select a finite set, and those of an element, if any."""
        if symbol.is_history or symbol in self._ghosts:
            return (), row
        if symbol in self._members:
            return row[-1:], row[:-1]
        keys = len(row) - (symbol.unique or self._element_widths.get(symbol, 0))
        return row[:keys], row[keys:]


def _is_free_of(term: Term, variables: Sequence[Var]) -> bool:
    return free_variables(term).isdisjoint(variables)


def _sets(stored: Stored) -> Iterator[tuple[Symbol, int]]:
    """Yield the sets in a variable, each with the number of columns of an element."""
    if isinstance(stored, StoredSet):
        yield stored.symbol, len([*leaves(stored.element)])
    elif isinstance(stored, StoredMap):
        yield from _sets(stored.value)
    elif isinstance(stored, StoredProduct):
        for part in stored.parts:
            yield from _sets(part)
