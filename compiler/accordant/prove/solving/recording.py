"""Finds the hint for an obligation that is proved.

A hint is recorded only after it has replayed. The light encoding comes first, since it is by far
the quickest to set up, and with the few hypotheses of an unsat core it proves much that it does not
with all. A hint that works with other seeds too is preferred: it is likelier to outlast an edit of
its handler, and another release of the solver.
"""

from collections.abc import Iterator, Set
from typing import Final

from accordant.deadline import Deadline, time_left
from accordant.prove.goals import Goal
from accordant.prove.obligations import Effort, Theory
from accordant.prove.solving.replay import LIGHT, Hint, Replayed, Replays
lazy from accordant.prove.solvers import Prover

_OTHER_SEEDS: Final = (1, 2)

_FEW_STEPS: Final = 10_000
"""E-matching that takes no more has hardly made a choice, so other seeds are not tried."""

_NONE: Final = "none"
"""Stands for the attempt in the note that an obligation has no hint."""


def record(
    replays: Replays, goal: Goal, core: Set[str], without: Set[str]
) -> frozenset[str] | None:
    """Give the file a hint for a goal that follows from a `core`, and return what that uses.

    The file's own stays if it works, so that lines change only where they must.
    """
    end = Deadline(time_left())
    hint = replays.hint(goal)
    is_usable = hint is not None and without.isdisjoint((*hint.uses, *hint.also))
    if not (
        hint and is_usable and (replays.has_worked(goal, hint) or replays.once(goal, hint, end))
    ):
        in_vain = replays.made(_NONE, core)
        if replays.has_worked(goal, in_vain):
            return None
        if (hint := _HintSearch(replays, goal, end).best(core, without)) is None:
            if end.seconds_left > 0:
                replays.cache.store(replays.label(goal, in_vain), ())
            return None
    replays.put(goal, hint)
    return frozenset(hint.uses)


class _HintSearch:
    def __init__(self, replays: Replays, goal: Goal, end: Deadline) -> None:
        self._replays = replays
        self._work = replays.work
        self._goal = goal
        self._end = end
        self._tried: set[Hint] = set()

    def best(self, core: Set[str], without: Set[str]) -> Hint | None:
        """Return the first hint that works with all seeds, or else the first that works."""
        lucky = None
        for hint, found in self._working(core, without):
            if self._is_robust(hint, found):
                return hint
            lucky = lucky or hint
        return lucky

    def _is_robust(self, hint: Hint, found: Replayed) -> bool:
        if found.digests is None and found.steps <= _FEW_STEPS:
            return True
        return all(self._replays.replay(self._goal, hint, self._end, s) for s in _OTHER_SEEDS)

    def _working(self, core: Set[str], without: Set[str]) -> Iterator[tuple[Hint, Replayed]]:
        """Yield hints that replay, the cheapest first."""
        background = self._background(core)
        for by in LIGHT:
            yield from self._replayed(by, core)
            yield from self._replayed(by, core | background)
        yield from self._by_prover(core | background, "high", 0)
        yield from self._by_prover(core | background, "normal", 1)
        whole = Theory.of(self._work.assuming(self._work.names - without))
        found = Prover(whole, 0).prove(self._goal.task, "highest", (), self._end)
        if found.status == "unsat":
            yield from self._replayed(found.attempt, found.given)
            yield from self._by_prover(found.given, "highest", 0)

    def _background(self, core: Set[str]) -> frozenset[str]:
        """Return the axioms about what a goal and a core mention. Some engines build them in."""
        symbols = self._work.light.symbols(self._goal, core)
        axioms = ((one, {s for s in one.symbols if s.arguments}) for one in self._work.axioms)
        return frozenset(one.name for one, own in axioms if (own or one.symbols) <= symbols)

    def _by_prover(
        self, names: Set[str], effort: Effort, seed: int
    ) -> Iterator[tuple[Hint, Replayed]]:
        theory = self._replays.theory(self._goal, [*names])
        found = Prover(theory, seed).prove(self._goal.task, effort, (), self._end)
        if found.status == "unsat":
            yield from self._replayed(found.attempt, found.given)

    def _replayed(self, by: str, given: Set[str]) -> Iterator[tuple[Hint, Replayed]]:
        """Yield an attempt if it works: with only the hypotheses that it uses, and with all."""
        if (hint := self._replays.made(by, given)) in self._tried:
            return
        self._tried.add(hint)
        if (found := self._replays.once(self._goal, hint, self._end)) is not None:
            yield from self._replayed(by, found.core)
            yield self._replays.made(by, found.core, given), found
