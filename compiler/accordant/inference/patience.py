"""The rule that ends inference when nothing has improved for a while."""

from collections.abc import Sequence

from accordant.deadline import Deadline
lazy from accordant.inference.source import Source

_PATIENCE = 60.0
"""The usual work without an improvement. The backward search has gone 40 before it succeeded."""

_USUAL_SECONDS = 300.0
"""A longer time limit than this raises the patience in proportion."""

STALLED = "nothing had improved for a while, so the search was stopped early"


def patience_for(seconds: float) -> float:
    """Return the work without an improvement after which a search with a time limit ends."""
    return _PATIENCE * max(1.0, seconds / _USUAL_SECONDS)


class Progress:
    """Whether some sources have stalled. A source improves when more claims are inductive.

    One with a schema that fits the model has long stages without any, and ends by itself.
    """

    def __init__(self, patience: float) -> None:
        self.has_stalled = False
        self._patience = patience
        self._best: dict[Source, int] = {}
        self._improved_at = 0.0

    def note_turn(self, sources: Sequence[Source]) -> None:
        """Look at the sources after a turn of one of them."""
        work = sum(source.work for source in sources)
        for source in sources:
            count = len(source.inductive() or ())
            if count > self._best.get(source, 0) or source.follows_schema:
                self._best[source] = max(count, self._best.get(source, 0))
                self._improved_at = work
        self.has_stalled = self.has_stalled or work - self._improved_at > self._patience


class UntilStalled(Deadline):
    """A deadline that also passes when the search has stalled, as do those derived from it."""

    def __init__(self, seconds: float, progress: Progress) -> None:
        super().__init__(seconds)
        self._progress = progress

    @property
    def seconds_left(self) -> float:
        """See `Deadline`."""
        return 0.0 if self._progress.has_stalled else super().seconds_left
