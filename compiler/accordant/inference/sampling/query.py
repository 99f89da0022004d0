"""The rows of a state at which a formula holds.

This is a relational query, which `finite.steps.stepping` compiles to loops over indexed rows.
"""

from collections.abc import Sequence, Set

from accordant.finite.domains import Row, Structure, Value
from accordant.finite.fast import Indexes, known_sizes
from accordant.finite.steps import Updates
from accordant.model.system import Model, Update
from accordant.model.term import BOOL, Symbol, Term, Var


class Query:
    """A formula that guards its `variables`, compiled as the update of an empty relation."""

    def __init__(
        self, model: Model, variables: Sequence[Var], formula: Term, parameters: Sequence[Var] = ()
    ) -> None:
        self._symbol = Symbol("query result", tuple(v.sort for v in variables), BOOL, True)
        update = Update(self._symbol, tuple(variables), formula)
        self._updates = Updates((update,), tuple(parameters), Indexes(), known_sizes(model))

    def __call__(self, state: Structure, *values: Value) -> Set[Row]:
        """Return the values of the variables, given those of the parameters."""
        relations = {**state.relations, self._symbol: frozenset[Row]()}
        changes = self._updates.changes(
            Structure(state.carriers, relations, state.functions), values
        )
        return changes[self._symbol].gained if changes else frozenset()
