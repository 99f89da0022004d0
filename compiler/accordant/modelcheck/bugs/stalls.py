"""Novelty search for deep states from which fair steps miss a goal.

After each short search, some of its points at which the goal is owed get a *tail* of fair steps
(see `native/concrete/tails.c`). If the goal stays owed, that is a candidate. It proves nothing:
`liveness/probe.py` has to find a fair cycle there.
"""

from collections.abc import Iterator, Sequence
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from accordant.deadline import Deadline
from accordant.model.system import Model, Property
from accordant.model.term import forall, implication
from accordant.modelcheck.bugs.description import Description, Goal
from accordant.modelcheck.bugs.executions import Found
from accordant.modelcheck.bugs.instances import Instance
from accordant.modelcheck.bugs.library import Library
from accordant.modelcheck.bugs.moves import Kind
from accordant.modelcheck.bugs.search import NoveltySearch
from accordant.modelcheck.bugs.stepper import Point

TAIL: Final = 100
"""The most steps of a tail, as in tails.c."""

_EXHAUSTED: Final = 24
"""The search ends when so many more searches of each instance have run out of novel states."""


class Candidate(NamedTuple):
    """The points after the initial one: up to the last recovery, and then those of fair steps."""

    instance: Instance
    stem: Sequence[Point]
    tail: Sequence[Point]


class Stalls(NoveltySearch):
    """The search for one claim. It needs a compiler, as the graphs of the probe do."""

    def __init__(self, model: Model, goal: Goal, instances: Sequence[Instance], seed: int) -> None:
        claim = goal.claim
        shown = forall(claim.variables, implication(claim.before, claim.after))
        guide = Property(kind="safety", name=claim.name, formula=shown)  # for the choice of views
        super().__init__(replace(model, properties=(guide,)), seed=seed, instances=instances)
        self._goal, self._stem = goal, 0
        self._compile((), Deadline(None), beside=0.0)

    @property
    def is_exhausted(self) -> bool:
        """Whether the last searches have run out of novel states."""
        return all(one.exhausted >= _EXHAUSTED for one in self._instances)

    @property
    def was_due(self) -> bool:
        """Whether the premise has held, and without the goal unless that must last."""
        return any(seed.library.c.was_due() for seed in getattr(self.compiled, "seeds", ()))

    def candidates(self, deadline: Deadline) -> Iterator[Candidate]:
        """Search until a deadline, or until there seem to be no more kinds of states."""
        names = (self._goal.claim.name,)
        while self.compiled is not None and deadline.remaining > 0 and not self.is_exhausted:
            if not (found := self._turn(names, deadline)):
                return
            if found is not True:
                path, kinds = found.point.path(), (Kind.START, Kind.RECOVERY)
                rising = sum(
                    bool(one.move and one.move.kind in kinds) for one in path[self._stem :]
                )
                yield Candidate(
                    found.instance, path[: self._stem + rising], path[self._stem + rising :]
                )

    def _description(self) -> Description:
        return Description(self.stepper, goal=self._goal)

    def _walks(self, instance: Instance, names: Sequence[str]) -> None:
        instance.starts = []  # C cannot hold it

    def _result(self, library: Library, point: Any) -> Found:
        self._stem = library.c.stem_length()
        return library.replayed(point)
