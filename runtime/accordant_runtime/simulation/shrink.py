"""Shrinking a failing schedule to a small one that still fails.

Delta debugging (Andreas Zeller and Ralf Hildebrandt, Simplifying and Isolating
Failure-Inducing Input, 2002): leave out ever smaller runs of steps, keep what still fails,
and end when no single step can be left out, and no two. A step that others made impossible by
their absence (a message that is now never sent) is skipped with them, so whole causal chains go
at once.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace

from accordant_runtime.contract import NANOSECONDS, REAL_TIME
from accordant_runtime.schedule import Schedule
from accordant_runtime.step import Entry, Tick

type Attempt = Callable[[Schedule], tuple[Entry, ...] | None]
"""Runs a schedule, skipping what is impossible. If it fails in the way that is looked for,
returns the steps that led there (at most those of the schedule), else None."""


@dataclass(frozen=True, slots=True)
class Shrunk:
    """A failing schedule; `minimal` if no single step of it can be left out.

    `replays` is how many attempts it took.
    """

    schedule: Schedule
    replays: int
    minimal: bool


def shrink(schedule: Schedule, attempt: Attempt, *, max_replays: int = 2000) -> Shrunk:
    """Shorten a failing schedule, for as long as it still fails.

    `attempt` runs a schedule. It returns the steps that led to the failure, or None if there was no
    failure. It is called at most `max_replays` times. If `schedule` itself does not fail, it is
    returned unchanged.
    """
    steps = attempt(schedule)
    if steps is None:
        return Shrunk(schedule, 1, minimal=False)
    work = _Shrinking(schedule, attempt, steps, max_replays - 1)
    minimal = work.leave_out_runs()
    while minimal and work.leave_out_pairs():
        minimal = work.leave_out_runs()
    return Shrunk(schedule.with_steps(work.steps), max_replays - work.left, minimal)


def shrink_clocks(shrunk: Shrunk, attempt: Attempt, *, together: bool = False) -> Shrunk:
    """Return `shrunk` with every clock starting at `now` 0 for which it still fails.

    Clocks that move `together`, as under a bound on skew, keep their differences.
    """
    schedule, replays = shrunk.schedule, shrunk.replays
    nodes = [node for node in schedule.clocks if not together or node != REAL_TIME]
    for moved in [nodes] if together else [[node] for node in nodes]:
        start = min(schedule.clocks[node] for node in moved)
        shift = dict.fromkeys(moved, start - start % NANOSECONDS)
        steps = tuple(
            Tick(tuple((n, reading - shift.get(n, 0)) for n, reading in step.clocks))
            if isinstance(step, Tick)
            else step
            for step in schedule.steps
        )
        starts = {n: reading - shift.get(n, 0) for n, reading in schedule.clocks.items()}
        shifted = replace(schedule, clocks=starts)
        replays += 1
        if (failed := attempt(shifted.with_steps(steps))) is not None:
            schedule = shifted.with_steps(failed)
    return Shrunk(schedule, replays, shrunk.minimal)


class _Shrinking:
    """The shortest steps so far that still fail; `left` is how many replays there may be."""

    def __init__(
        self, schedule: Schedule, attempt: Attempt, steps: tuple[Entry, ...], left: int
    ) -> None:
        self._schedule = schedule
        self._attempt = attempt
        self.steps = steps
        self.left = left

    def leave_out_runs(self) -> bool:
        """Leave out ever smaller runs; return whether no single step can be left out any more."""
        chunk = max(1, len(self.steps) // 2)
        while True:
            start, shorter = len(self.steps), False
            while start > 0 and self.left:
                # From the end: what happens late depends on what came before it, seldom the
                # other way round.
                low = max(0, start - chunk)
                if self._fails(self.steps[:low] + self.steps[start:]):
                    shorter = True
                    start = min(low, len(self.steps))
                else:
                    start = low
            if not self.left:
                return False
            if chunk > 1:
                chunk //= 2
            elif not shorter:
                return True

    def leave_out_pairs(self) -> bool:
        """Leave out two steps that only go together, as a crash and what follows it do.

        Returns whether there were any.
        """
        for high in range(len(self.steps) - 1, 0, -1):
            for low in range(high - 1, -1, -1):
                steps = self.steps
                if not self.left:
                    return False
                if self._fails(steps[:low] + steps[low + 1 : high] + steps[high + 1 :]):
                    return True
        return False

    def _fails(self, steps: tuple[Entry, ...]) -> bool:
        """Say whether fewer steps still fail, and keep them if they do."""
        self.left -= 1
        failed = self._attempt(self._schedule.with_steps(steps))
        if failed is None:
            return False
        self.steps = failed
        return True
