"""Units of integers, by union-find: only integers of the same unit are worth comparing.

Two integers have the same unit if the spec copies one to the other, or compares or adds them.
Unlike `classes`, this follows integers through arithmetic and into lists and maps.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable

from accordant.model.system import Model
from accordant.model.term import (
    INT,
    Apply,
    Equal,
    Number,
    Operation,
    Sum,
    Term,
    Var,
    children,
)


class Units:
    """The units of the integers in a model's actions and properties."""

    def __init__(self, model: Model) -> None:
        self._parents: dict[Hashable, Hashable] = {}
        for property_ in model.properties:
            self.of(property_.formula, property_.name)
        for action in model.actions:
            formulas = [action.guard, *(part.formula for part in action.contents)]
            formulas += (assertion.formula for assertion in action.assertions)
            formulas += (Equal(Apply(u.symbol, u.formals), u.value) for u in action.updates)
            for formula in formulas:
                self.of(formula, action.name)

    def of(self, term: Term, scope: Hashable) -> Hashable:
        """Return the unit of an integer, and join those that a term relates.

        Variables of different scopes are unrelated. A literal has no unit, which is None.
        """
        inner = [self.of(child, scope) for child in children(term)]
        match term:
            case Var():
                return self._joined([(scope, term)]) if term.sort == INT else None
            case Apply(symbol=symbol):
                for column, unit in enumerate(inner):
                    self._joined([(symbol, column), unit])
                return self._joined([symbol]) if term.sort == INT else None
            case Operation():
                return self._operation(term, inner)
            case Number():
                return None
            case _:
                unit = self._joined(inner)
                if isinstance(term, Sum) and unit is None:
                    unit = self._joined([Sum])
                return unit if term.sort == INT else None

    def _operation(self, term: Operation, inner: list[Hashable]) -> Hashable:
        """Number the columns of an element, or of a key and its value; -1 is for indexes."""
        makes = term.operator in ("empty", "unit", "entry")
        whole, columns = (term.sort, inner) if makes else (term.arguments[0].sort, inner[1:])
        if term.operator in ("length", "slice", "at"):
            index = self._joined([(whole, -1), *columns])
            found = self._joined([(whole, term.position)]) if term.operator == "at" else index
        else:
            for column, unit in enumerate(columns[: -1 if term.operator == "get" else None]):
                self._joined([(whole, column), unit])
            found = self._joined([(whole, len(columns) - 1 + term.position)])
        return found if term.sort == INT else None

    def _joined(self, places: Iterable[Hashable]) -> Hashable:
        roots = []
        for place in places:
            while place in self._parents:
                place = self._parents[place]
            roots += [place] * (place is not None and place not in roots)
        self._parents.update(dict.fromkeys(roots[1:], roots[0]) if roots else {})
        return roots[0] if roots else None
