"""Hints at the hypotheses that an obligation needs, which inference knows from its own proofs.

The prover makes its attempts with those hypotheses alone, and then with all. Hints are not trusted:
a proof from fewer hypotheses is a proof, and a failure with them counts for nothing.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import product

from accordant.prove.blocking import FrugalChase
from accordant.prove.instantiation import HORIZON, WORK, Chase
from accordant.prove.obligations import Hypothesis, Task
from accordant.prove.prover import Effort, Finding, Prover, Theory, _Attempt

_GLANCE = 30_000
"""Steps of the solver in which it may instantiate the quantifiers itself."""


class HintedProver(Prover):
    """A prover that follows the `hints` of its theory first."""

    _left_out: frozenset[str] = frozenset()

    def prove(
        self, task: Task, effort: Effort, near: Iterable[frozenset[str]], deadline: float
    ) -> Finding:
        """See `Prover.prove`."""
        near, spent = tuple(near), 0.0
        self._left_out = _unneeded(self._theory, task)
        if self._left_out:
            try:
                found = super().prove(task, effort, near, deadline)
            finally:
                self._left_out = frozenset()
            if found.status in ("unsat", "late"):
                return found
            spent = found.seconds
        found = super().prove(task, effort, near, deadline)
        return replace(found, seconds=found.seconds + spent)

    def _attempts(
        self, task: Task, effort: Effort, near: Iterable[frozenset[str]]
    ) -> Iterator[_Attempt]:
        """With a hint, begin with the kinds of attempt by which inference has found its proofs."""
        if effort == "peek":
            given = self._hypotheses(task)
            for core in near:
                cached = tuple(h for h in given if h.digest in core)
                yield _Attempt(cached, False, True, WORK // 6, self._seed, horizon=HORIZON)
            yield _Attempt(self._stratified(task), False, False, _GLANCE, self._seed)
            yield _Attempt(given, False, True, WORK // 10, self._seed, horizon=HORIZON)
            return
        if self._left_out and not effort.startswith("on to"):
            given = self._hypotheses(task)
            yield _Attempt(given, False, False, _GLANCE, self._seed)
            for work, kind in product((WORK // 6, WORK), (Chase, FrugalChase)):
                yield _Attempt(given, False, True, work, self._seed, horizon=HORIZON, kind=kind)
        yield from super()._attempts(task, effort, near)

    def _hypotheses(self, task: Task) -> tuple[Hypothesis, ...]:
        return tuple(h for h in super()._hypotheses(task) if h.name not in self._left_out)


def _unneeded(theory: Theory, task: Task) -> frozenset[str]:
    """Return the names of the properties that have hints, but none at this task."""
    obligation = task.obligation
    if not task.inductive:
        return frozenset()
    use = obligation.name, obligation.action.name if obligation.action else ""
    if not use[1] and all(use not in uses for _, uses in theory.hints):
        return frozenset()
    return frozenset(name for name, uses in theory.hints if use not in uses) - {obligation.name}
