"""`explore` with a pool of workers, each of which searches one instance at a time."""

import math
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import dataclass, replace

from accordant_common.workers.pool import Job, Lost, Piece, WorkerPool, WorkerPoolError

from accordant.model.system import Model
from accordant.modelcheck.executions import Execution, by_name, taken_again
from accordant.modelcheck.explore.exhaustive import (
    Ending,
    Exploration,
    ExploreOptions,
    Schedule,
    Seen,
    Turn,
)


@dataclass(frozen=True, slots=True)
class _Answer:
    """The result of an instance, with the execution apart from it."""

    seen: Seen
    execution: Execution | None


def explore_shared(
    pool: WorkerPool,
    model: Model,
    options: ExploreOptions,
    watch: Callable[[int], None] = lambda visited: None,
) -> Exploration:
    """Visit the states of several instances at a time; else it is as `explore`.

    Nothing is saved or resumed. `watch` gets the number of instances so far. A violation counts
    when all instances before it were searched, so the smallest is reported here as well.
    """
    until = math.inf if options.seconds is None else time.monotonic() + options.seconds
    schedule = Schedule(model, options, pool.size)
    ending: Ending = "done"

    def pieces() -> Iterator[Piece[Turn]]:
        nonlocal ending
        for turn in schedule.turns():
            if turn.seconds <= 0:
                ending = "time"
                return
            yield Piece(turn)

    job = Job(_begin, (model, replace(options, saved=None, resume=False)))
    try:
        with closing(pool.share(job, pieces(), deadline=until)) as answers:
            for piece, answer in answers:
                turn = piece.content
                if not isinstance(answer, Lost):
                    execution = answer.execution
                    found = None if execution is None else taken_again(model, execution)
                    schedule.record(turn, replace(answer.seen, found=found))
                elif time.monotonic() >= until:
                    ending = "time"
                else:
                    reason = answer.reason or "its process exited, possibly out of memory"
                    raise WorkerPoolError(f"with {turn.scope.describe(model)}: {reason}")
                watch(len(schedule.seen))
    except KeyboardInterrupt:
        ending = "interrupted"
    return schedule.summary(ending)


def _begin(setup: tuple[Model, ExploreOptions]) -> Callable[[Turn], _Answer]:
    model, options = setup

    def visit(turn: Turn) -> _Answer:
        seen = turn.take(model, options)
        execution = None if seen.found is None else by_name(seen.found)
        return _Answer(replace(seen, found=None), execution)

    return visit
