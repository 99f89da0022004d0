"""Who is told of a verification while it runs. Nothing that an observer does steers a proof."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Final, NamedTuple

from accordant.model.system import Model
from accordant.verdict import Obligation, ObligationResult, OpenPart, Result

type Progress = Callable[[int, int, str], None]
"""Called with how much is done, of how much, and a description of the current work."""


class StillOpen(NamedTuple):
    """The solver begins its longest attempts at a `part` of an `obligation`."""

    model: Model
    obligation: Obligation
    part: OpenPart


type News = StillOpen | str


def _ignore(*news: object) -> None:
    pass


@dataclass(frozen=True, slots=True)
class Observer:
    """A function for each kind of news."""

    progress: Progress = _ignore
    verdict: Callable[[Result], None] = _ignore
    """Gets each verdict as soon as it is final, in the order of the report."""
    early: Callable[[Result], None] = _ignore
    """Gets verdicts ahead of their turn, such as proofs beside the search for a bug, and those
    to which inference may still add."""
    step: Callable[[Model, ObligationResult], None] = _ignore
    """Gets a counterexample to induction while the search for a proof continues, and later ones
    that satisfy more lemmas."""
    announce: Callable[[News], None] = _ignore
    """Gets a note on the work that follows, such as the solver's longest attempts."""

    def without_verdicts(self) -> Observer:
        """Return the observer for a verification whose verdicts are not those of the report."""
        return replace(self, verdict=_ignore)


NOBODY: Final = Observer()
