"""The Houdini loop, which finds the candidate lemmas that are inductive together.

Each obligation is proved with the remaining candidates assumed. A candidate with an obligation that
fails is dropped, and the proofs whose unsat cores used it are made again (Cormac Flanagan and K.
Rustan M. Leino, Houdini, an Annotation Assistant for ESC/Java, 2001). For example, if `agreement`
was proved from `one_vote`, and a step then breaks `one_vote`, that proof no longer counts.

The loop has three users, which differ in the order and the effort of their attempts: `houdini`
proves all candidates of an upgrade, `on_demand` the derived lemmas that cores ask for, and
`inference.houdini.selection` the inferred ones. The verdict on an upgrade rests on this file.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence


class Fixpoint[Claim, Goal](ABC):
    """Claims, their goals, and the cores of the goals' proofs so far."""

    @abstractmethod
    def _goals_of(self, claim: Claim) -> Iterable[Goal]:
        """Return the obligations of a claim."""

    @abstractmethod
    def _core_of(self, goal: Goal) -> Iterable[Claim] | None:
        """Return the claims that the latest proof of a goal uses; None if it has no proof."""

    @abstractmethod
    def _is_dropped(self, claim: Claim) -> bool:
        """Whether a claim may no longer be assumed."""

    @abstractmethod
    def _give_up(self, claim: Claim, goal: Goal) -> None:
        """Drop a candidate whose goal has failed, or note the failure of a required claim."""

    def _settle(
        self,
        claims: Callable[[], Sequence[Claim]],
        attempt: Callable[[Sequence[Claim]], Iterable[tuple[Claim, Goal]]],
        is_stopped: Callable[[], bool] = lambda: False,
    ) -> bool:
        """Continue until no goal of the `claims`, which are those still needed, is open.

        `attempt` gets the needed claims, tries some of their open goals, and yields the failures.
        Returns whether the fixpoint was reached before the loop was stopped.
        """
        while not is_stopped():
            needed = claims()
            if next(self._open_goals(needed), None) is None:
                return True
            for claim, goal in attempt(needed):
                self._give_up(claim, goal)
        return False

    def _is_done(self, goal: Goal) -> bool:
        """Whether a goal has a proof that uses no dropped claim."""
        core = self._core_of(goal)
        return core is not None and not any(map(self._is_dropped, core))

    def _open_goals(self, claims: Iterable[Claim]) -> Iterator[tuple[Claim, Goal]]:
        for claim in claims:
            yield from ((claim, goal) for goal in self._goals_of(claim) if not self._is_done(goal))

    def _used(self, claim: Claim) -> list[Claim]:
        done = filter(self._is_done, self._goals_of(claim))
        return [*dict.fromkeys(other for goal in done for other in self._core_of(goal) or ())]

    def _needed_for(self, roots: Iterable[Claim]) -> list[Claim]:
        """Return the roots that are left, then the claims that their proofs use, and so on."""
        return reached((claim for claim in roots if not self._is_dropped(claim)), self._used)

    def _inductive(
        self, claims: Iterable[Claim], given: Collection[Claim] = ()
    ) -> dict[Claim, list[Claim]]:
        """Return the claims that are proved from each other and the `given`, with their uses."""
        done = (claim for claim in claims if all(map(self._is_done, self._goals_of(claim))))
        uses = {claim: self._used(claim) for claim in done}
        return {claim: uses[claim] for claim in self_supporting(uses, given)}


def reached[Claim](roots: Iterable[Claim], uses: Callable[[Claim], Iterable[Claim]]) -> list[Claim]:
    """Return some claims, then those that they use, and so on."""
    order = [*roots]
    known = {*order}
    for claim in order:
        more = [other for other in uses(claim) if other not in known]
        order += more
        known.update(more)
    return order


def self_supporting[Claim](
    uses: Mapping[Claim, Collection[Claim]], given: Collection[Claim] = ()
) -> list[Claim]:
    """Return the greatest subset of some claims that uses no others, except the `given` ones."""
    left = [*uses]
    while True:
        known = {*left, *given}
        if len(kept := [claim for claim in left if known.issuperset(uses[claim])]) == len(left):
            return left
        left = kept
