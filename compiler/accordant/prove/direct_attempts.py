"""Which hypotheses `direct` is given for a task, and for how long."""

from __future__ import annotations

import random
import time
from collections.abc import Iterator, Sequence
from itertools import product
from typing import Final

from accordant.model.term import Quantified, Term, subterms, symbols_of
from accordant.prove.direct import Direct, Reach, Tactic
from accordant.prove.obligations import Hypothesis, Task, total_digest
from accordant.prove.theory import Theory

_BUDGET: Final = 500_000
"""The solver's steps in a first attempt."""

_PARTS: Final = 6
"""How often in one round a task is tried with a random part of the hypotheses with witnesses."""


class DirectProver:
    """Tries the tasks of a theory with lists that have a `question`."""

    def __init__(self, theory: Theory, seed: int) -> None:
        self._theory, self._seed = theory, seed
        self._direct = Direct(theory.sorts, theory.members)
        graphs = {symbol for symbol in theory.total if symbol.mutable}
        own = [h for h in theory.properties if h.source or graphs.isdisjoint(h.symbols)]
        self._properties = {h.digest for h in own}
        self._heavy = {h.digest for h in own if _has_witness(h)}
        self._total = frozenset(map(total_digest, theory.total))

    def prove(
        self,
        task: Task,
        usable: Sequence[Hypothesis],
        effort: str,
        near: Sequence[frozenset[str]],
        deadline: float,
    ) -> frozenset[str] | None:
        """Return the digests of what a proof uses; None if none is found."""
        assert task.question is not None
        every = [h for h in usable if h.digest in self._properties]
        for some, tactic in self._attempts(task, every, effort, near):
            if (seconds := deadline - time.monotonic()) <= 0:
                break
            given = {h.digest: h.source or h.formula for h in (*self._theory.axioms, *some)}
            core = self._direct.prove(task.question, given, tactic, seconds)
            if core is not None:
                return core | self._total
        return None

    def _attempts(
        self, task: Task, every: list[Hypothesis], effort: str, near: Sequence[frozenset[str]]
    ) -> Iterator[tuple[Sequence[Hypothesis], Tactic]]:
        light = [h for h in every if h.digest not in self._heavy or h.name == task.obligation.name]
        assert task.question is not None
        goal, seed, reaches = task.question.goal, self._seed, (Reach.NARROW, Reach.NORMAL)
        if not effort.startswith("on to"):
            for core, reach in product(near, reaches):
                yield [h for h in every if h.digest in core], Tactic(4 * _BUDGET, reach, seed)
            if len(light) < len(every):
                yield light, Tactic(_BUDGET, Reach.NARROW, seed)
            yield from ((every, Tactic(4 * _BUDGET, reach, seed)) for reach in reaches)
            close = [h for h in every if is_close(h.source or h.formula, goal)]
            yield close, Tactic(4 * _BUDGET, Reach.NARROW, seed)
            yield light, Tactic(_BUDGET, Reach.WIDE, seed)
        chance = random.Random(seed)
        for round_ in {"glance": (), "on to long": (1, 2), "long": (0, 1, 2)}.get(effort, (0,)):
            budget, seed = 4 * _BUDGET * 2**round_, self._seed + 1 + round_
            yield from ((every, Tactic(budget, reach, seed, split=True)) for reach in reaches)
            drowned = self._direct.steps >= budget and len(light) < len(every)
            for number in range(_PARTS if drowned else 0):
                some = [h for h in every if h in light or chance.random() < 0.75]
                yield some, Tactic(budget, reaches[number % 2], seed, split=True)
            yield every, Tactic(budget, Reach.WIDE, seed)


def is_close(hypothesis: Term, goal: Term) -> bool:
    """Whether a hypothesis mentions no messages or tallies other than those of a goal."""
    others = symbols_of(hypothesis) - symbols_of(goal)
    return not any(s.is_history or (s.holder and len(s.arguments) > 1) for s in others)


def _has_witness(hypothesis: Hypothesis) -> bool:
    parts = subterms(hypothesis.formula)
    return any(isinstance(part, Quantified) and part.kind == "exists" for part in parts)
