"""A parallel portfolio: if inference takes long, further searches start with other seeds.

The seed decides which lemmas come first, and some lead nowhere. Each search is a process on an idle
core, and the first success ends the others. The caller still verifies the result.
"""

import pickle
import sys
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass, replace

from accordant_common.processes import Aside, pipe_for_answers

from accordant.deadline import Deadline
from accordant.inference.find import Found, Options, find
from accordant.model.system import Model

_DELAY = 10.0
"""The seconds after which further searches start."""

_MAX_WORKERS = 3
"""The most further searches: more gain little, and each needs some hundred megabytes."""

_SEED_GAP = 1_000
"""The distance between their seeds, since a search restarts with the next seed."""


class _Solved(Exception):
    """Another search has succeeded."""

    def __init__(self, found: Found) -> None:
        super().__init__()
        self.found = found


@dataclass(frozen=True, slots=True)
class _Job:
    model: Model
    options: Options


class _Portfolio:
    """The further searches, once they have started."""

    def __init__(
        self, model: Model, options: Options, count: int, delay: float, stack: ExitStack
    ) -> None:
        self._model, self._options, self._count = model, options, count
        self._stack = stack
        self._deadline, self._delay = Deadline(options.seconds), Deadline(delay)
        self._workers: list[Aside] = []
        self.found: Found | None = None

    def poll(self) -> None:
        """Start them when it is time; raise `_Solved` if one has succeeded."""
        if self.found is not None:
            raise _Solved(self.found)
        if not self._workers and self._delay.remaining <= 0:
            for number in range(1, self._count + 1):
                seed = self._options.seed + number * _SEED_GAP
                chosen = replace(self._options, seconds=self._deadline.remaining, seed=seed, jobs=1)
                job = _Job(self._model, chosen)
                aside = Aside("accordant.inference.portfolio", job, self._keep)
                self._workers.append(self._stack.enter_context(aside))

    def _keep(self, found: Found) -> None:
        if found.complete:
            self.found = found

    def wait(self) -> None:
        """Wait until one succeeds, all end, or time runs out."""
        for worker in self._workers:
            while self.found is None and not worker.has_ended and self._deadline.remaining > 0:
                worker.wait(0.1)


def find_in_parallel(
    model: Model,
    options: Options,
    others: int,
    progress: Callable[[str], None] = lambda text: None,
    busy: float = 0.0,
) -> Found:
    """Run `find`, and if it takes long, up to `others` further searches (three at most).

    `busy`: the seconds for which their cores have other work.
    """
    with ExitStack() as stack:
        portfolio = _Portfolio(model, options, min(others, _MAX_WORKERS), max(_DELAY, busy), stack)
        last = ""

        def report(text: str) -> None:
            nonlocal last
            if text != last:  # the search repeats a message in order to poll
                progress(f"inferring invariants: {text}")
                last = text
            portfolio.poll()

        progress("inferring invariants")
        try:
            found = find(model, options, report)
            if not found.complete:
                portfolio.wait()
            return portfolio.found or found
        except _Solved as solved:
            return solved.found


def main() -> None:
    """Run one search, and send its result to the parent process."""
    target = pipe_for_answers()
    try:
        job: _Job = pickle.load(sys.stdin.buffer)
        pickle.dump(find(job.model, job.options), target)
        target.flush()
    except EOFError, BrokenPipeError:
        return
