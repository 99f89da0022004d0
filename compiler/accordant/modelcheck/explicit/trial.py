"""Breadth-first search by the evaluator, for as long as compiling the instance would not pay."""

from collections import Counter
from collections.abc import Collection

from accordant.finite.structure import Structure
from accordant.model.system import Model
from accordant.modelcheck.explicit.breadth_first import EvaluatedVisit, Node

_MOST = 600
"""The states that the evaluator searches while a small instance would be compiled."""

_AHEAD = 3
"""The levels that are expected to grow like the last one."""

_LEAST = 120
"""With fewer states, the growth says little."""


class TrialVisit(EvaluatedVisit):
    """A visit that gives up once the growth of its levels predicts too many states."""

    def __init__(self, model: Model, start: Structure, claims: Collection[str] | None) -> None:
        self._levels = Counter[int]()
        self._expected = 0.0
        super().__init__(model, start, claims, _MOST)

    def _look(self, node: Node) -> None:
        if node.depth not in self._levels and len(self.nodes) > _LEAST:
            last = self._levels[node.depth - 1]
            growth = last / max(1, self._levels[node.depth - 2])
            self._expected = len(self.nodes) + sum(last * growth**n for n in range(1, _AHEAD + 1))
        self._levels[node.depth] += 1
        super()._look(node)

    def _is_full(self) -> bool:
        return self._expected > _MOST or super()._is_full()
