"""The part of an obligation that needs no laws about maps.

In a spec that sends a map, few obligations depend on how the map was built. The others are tried
first with lookups as uninterpreted functions, by the faster methods for first-order logic.

Why it is sound. The encoding is that of `collection_encoding`, without its laws. Formulas are then
only weakened: below conjunctions, disjunctions and quantifiers, parts are replaced by `true`. If
the result has no model, the original has none. A model of the result is no counterexample.

Needed by benchmarks/papers/stoppable_paxos.accord.
"""

from collections.abc import Iterable
from dataclasses import replace
from functools import lru_cache

from accordant.model.formulas.forms import quantified
from accordant.model.term import (
    INT,
    TRUE,
    And,
    Or,
    Quantified,
    Symbol,
    Term,
    conjunction,
    disjunction,
    symbols_of,
)
from accordant.prove.encoding import Collections
from accordant.prove.goals import Hypothesis, Task
from accordant.prove.obligations import has_integers


class FirstOrder:
    """Restricts formulas to a model's symbols, and the operations that its properties use."""

    def __init__(
        self, collections: Collections, symbols: Iterable[Symbol], properties: Iterable[Hypothesis]
    ) -> None:
        self._collections = collections
        own = dict.fromkeys(symbols)
        used = {h.name: collections.hypothesis(h).symbols - own.keys() for h in properties}
        self._about_maps = {name for name, operations in used.items() if operations}
        operations = sorted(set[Symbol]().union(*used.values()), key=str)
        self.symbols = (*own, *(s for s in operations if INT not in (*s.arguments, s.result)))
        self._known = frozenset(self.symbols)
        self._weakened = lru_cache(10_000)(self._weaken)

    def hypothesis(self, hypothesis: Hypothesis) -> Hypothesis:
        """Return a consequence of a hypothesis, under the same digest."""
        formula = self._weakened(self._collections.formula(hypothesis.formula))
        return replace(hypothesis, formula=formula, symbols=symbols_of(formula))

    def task(self, task: Task) -> Task | None:
        """Return a task whose proof is one of `task`; None if it is about a map that is built."""
        encoded = tuple(map(self._collections.formula, task.formulas))
        formulas = tuple(map(self._weakened, encoded))
        if formulas != encoded and task.obligation.name in self._about_maps:
            return None
        symbols = task.symbols.union(*map(symbols_of, formulas))
        return replace(task, formulas=formulas, symbols=symbols)

    def _weaken(self, formula: Term) -> Term:
        if symbols_of(formula) <= self._known and not has_integers(formula):
            return formula
        if isinstance(formula, And | Or):
            connect = conjunction if isinstance(formula, And) else disjunction
            return connect(map(self._weakened, formula.operands))
        if isinstance(formula, Quantified) and all(v.sort != INT for v in formula.variables):
            return quantified(formula.kind, formula.variables, self._weakened(formula.body))
        return TRUE
