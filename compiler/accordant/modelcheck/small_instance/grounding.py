"""What all states of one instance share: its circuit, its values, and its plans for joins."""

from math import prod
from typing import Final

from accordant.deadline import Deadline
from accordant.finite.domains import has_computed_values
from accordant.model.system import Model
from accordant.model.term import (
    FALSE,
    Apply,
    Join,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    Var,
    children,
)
from accordant.modelcheck.circuits import TRUE_LITERAL, BooleanCircuit, IntegerCircuit, Literal
from accordant.modelcheck.sizes import Scope, carriers
from accordant.modelcheck.small_instance.joins import Joins
from accordant.modelcheck.small_instance.values import Values

_STEP_WORK: Final = 8e-6
_STEPS_PER_CHECK: Final = 500
"""The work of computing one value, and after how many the deadline is checked."""

_BOOLEAN_TABLE: Final = 4096
"""The most keys that are listed in a larger instance for the SAT solver, which copes with many."""


class Grounding:
    """The circuit for a `model` with the sizes of a `scope`, and so many `rows` in large tables.

    A parameter that the scope leaves out is unknown. Whatever computes a new value raises
    `OutOfTime` after the `deadline`.
    """

    def __init__(self, model: Model, scope: Scope, rows: int, deadline: Deadline) -> None:
        self.model = model
        self.scope = scope
        self.deadline = deadline
        has_integers = has_computed_values(model)
        self.circuit = IntegerCircuit() if has_integers else BooleanCircuit()
        self.values = Values(model, carriers(model, scope), self.circuit, rows)
        self.limits: list[Literal] = []
        self.initial_values = {update.symbol: update.value for update in model.initial}
        self._most_keys = rows**3 if has_integers or rows <= 2 else _BOOLEAN_TABLE
        self._parts: dict[Term, tuple[tuple[Var, ...], frozenset[Symbol]]] = {}
        self._steps = 0
        self.joins = Joins(self.values, self.parts_of, self.is_dense)

    def limit(self, what: str, size: int, literal: Literal) -> None:
        """Note that the value which is being computed is exact only where a literal is true."""
        if literal != TRUE_LITERAL:
            self.values.bounds[what] = size
            self.limits.append(literal)

    def count_step(self) -> None:
        """Count the work of computing a value."""
        self._steps += 1
        if self._steps % _STEPS_PER_CHECK == 0:
            self.circuit.count_work()
            self.deadline.check(_STEP_WORK * _STEPS_PER_CHECK)

    def parts_of(self, term: Term) -> tuple[tuple[Var, ...], frozenset[Symbol]]:
        """Return the free variables and the symbols of a term."""
        if (found := self._parts.get(term)) is None:
            parts = [self.parts_of(child) for child in children(term)]
            free = dict.fromkeys([term] if type(term) is Var else [v for p in parts for v in p[0]])
            if isinstance(term, Quantified | Sum | Join):
                free = dict.fromkeys(
                    variable for variable in free if variable not in term.variables
                )
            own = frozenset([term.symbol] if type(term) is Apply else ())
            found = self._parts[term] = (*free,), own.union(*[p[1] for p in parts])
        return found

    def starts_empty(self, symbol: Symbol) -> bool:
        """Whether a symbol is a relation that has no rows at first."""
        return self.initial_values.get(symbol) == FALSE

    def is_listed(self, symbol: Symbol) -> bool:
        """Whether a symbol's table has a row for each key."""
        return self._are_few(symbol, symbol.arguments[: len(symbol.arguments) - symbol.unique])

    def is_dense(self, symbol: Symbol) -> bool:
        """Whether trying all arguments of a relation is no worse than trying its rows."""
        return self._are_few(symbol, symbol.arguments)

    def _are_few(self, symbol: Symbol, sorts: tuple[Sort, ...]) -> bool:
        if not self.values.computed.isdisjoint(sorts):
            return False
        keys = prod(self.values.sizes[sort] for sort in sorts)
        return keys <= self._most_keys or not self.starts_empty(symbol)
