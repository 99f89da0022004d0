"""The samples of one model, which all sources of lemmas share.

Each source asks for the executions that suit it. What one has reached refutes the lemmas of all.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence

from accordant.finite.structure import Structure
from accordant.finite.successors import machine
from accordant.inference.sampling.evidence import Evidence, Pools
from accordant.inference.sampling.walks import Walks
from accordant.model.system import Model
from accordant.model.term import Term, symbols_of


class Store:
    """Reachable states. `broken` are the claims of the spec that some execution has violated."""

    def __init__(self) -> None:
        self.broken: set[str] = set()
        self._walked: list[tuple[Model, Sequence[Structure]]] = []
        self._pools: Pools = {}

    def add(self, walks: Walks, states: Sequence[Structure]) -> None:
        """Keep some states that the evaluator has reached."""
        self.broken |= walks.broken
        self._walked.append((walks.model, states))

    def evidence(self, kind: Callable[..., Evidence], *given: object, **named: object) -> Evidence:
        """Return tables of the states of finite instances, starting from those that are known."""
        return kind(*given, shared=self._pools, **named)

    def allows(self, formula: Term, tested: Collection[Structure] = ()) -> bool:
        """Whether a closed formula holds in all states, apart from a batch that was `tested`."""
        symbols = symbols_of(formula)
        for model, states in self._walked:
            applies = states is not tested and symbols <= {*model.symbols}
            if applies and not all(map(machine(model).compile(formula), states)):
                return False
        return True
