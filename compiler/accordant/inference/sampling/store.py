"""The samples of one model, which all sources of lemmas share.

Each source asks for the executions that suit it. What one has reached refutes the lemmas of all.
The searches that are guided by counterexamples keep their own tables of states, in `evidence`.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

from accordant.finite.structure import Structure
from accordant.finite.successors import machine
from accordant.inference.sampling.walks import Walks
from accordant.model.system import Model
from accordant.model.term import Term, symbols_of


class Store:
    """Reachable states. `broken` are the claims of the spec that some execution has violated."""

    def __init__(self) -> None:
        self.broken: set[str] = set()
        self._walked: list[tuple[Model, Sequence[Structure]]] = []

    def add(self, walks: Walks, states: Sequence[Structure]) -> None:
        """Keep some states that the evaluator has reached."""
        self.broken |= walks.broken
        self._walked.append((walks.model, states))

    def allows(self, formula: Term, tested: Collection[Structure] = ()) -> bool:
        """Whether a closed formula holds in all states, apart from a batch that was `tested`."""
        symbols = symbols_of(formula)
        for model, states in self._walked:
            applies = states is not tested and symbols <= {*model.symbols}
            if applies and not all(map(machine(model).compile(formula), states)):
                return False
        return True
