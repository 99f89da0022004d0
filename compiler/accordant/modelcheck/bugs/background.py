"""The search for a bug of one proof: in this process, or with several jobs in processes of its own.

The first process has the seed of a single job, and takes the early steps alone. So a shallow bug
has the same counterexample on every machine. Then come the other seeds, all with a low priority, so
that they slow no proof. No process waits for another, and their executions are replayed here.
"""

import os
import pickle
import signal
import sys
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace
from functools import partial
from math import inf
from typing import Final, NamedTuple

from accordant_common.processes import Aside, pipe_for_answers
lazy from accordant_common.workers.pool import WorkerPool

from accordant.deadline import (
    Deadline,
    OutOfTime,
    budget,
    limited,
    meter,
    time_left,
    uncounted,
    unless,
)
from accordant.heuristics import ReplayError, adopt, failed_searches, heuristic
from accordant.model.system import Model
from accordant.modelcheck.bugs.bug_search import (
    EARLY_STEPS,
    SearchOptions,
    ViolationSearch,
    steps_for,
    work_of_steps,
)
from accordant.modelcheck.bugs.executions import Found
from accordant.modelcheck.bugs.search import NoveltySearch
from accordant.modelcheck.executions import Execution, by_name, confirmed, taken_again
from accordant.native import using_cores
from accordant.verdict import DeepBound, NotReached, Reachable, joined
lazy from accordant.modelcheck.bugs.on_workers import searching

_AFTERWARDS: Final = 600_000
"""The steps for the safety claims, once an invariant is violated."""

_BESIDE: Final = 0.25
"""With one job, the work of the search for each unit of inference's."""

_BEFORE_SOLVER: Final = 0.8
"""The share of the time for the last steps, so that the solver has some on a slow machine."""

_OTHER_SEED: Final = 50_000
"""The distance between the seeds of two processes."""

_MOST_PROCESSES: Final = 8
"""Each takes up to about 300 MB."""

_NICENESS: Final = 10
"""On a core that the prover needs, the search gets a tenth of the time."""

_REPORTS, _POLLING = 0.25, 0.01
"""The seconds between two reports of a process, and between two looks at it."""


@dataclass(frozen=True, slots=True)
class Question:
    """Which claims may be violated, and the most `work` of a seed.

    With `wants_all`, a violation is followed by a brief search for each of the other claims.
    """

    model: Model
    names: tuple[str, ...]
    work: float = inf
    seed: int = 0
    wants_all: bool = False


class _News(NamedTuple):
    """What a process has done so far. `notes`: on searches that have failed."""

    bound: DeepBound | None = None
    work: float = 0.0
    is_early: bool = True
    executions: tuple[Execution, ...] = ()
    notes: tuple[tuple[str, str], ...] = ()
    disagreement: str = ""


class _Violated(BaseException):
    """Unwinds the work beside which the search has found a violation."""


class BugSearch:
    """A search and its answers so far. Close it."""

    def __init__(
        self,
        question: Question,
        jobs: int = 1,
        pool: WorkerPool | None = None,
        begun: NoveltySearch | None = None,
    ) -> None:
        """`jobs`: of the search and the proof together. `begun`: a search to continue here."""
        self.question = question
        self.executions: tuple[Reachable, ...] = ()
        """The confirmed violations, as of the last call of any method."""
        self._count = min(_MOST_PROCESSES, jobs // 2)
        seed = question.seed + _OTHER_SEED * self._count
        self.here = ViolationSearch(question.model, SearchOptions(seed=seed), begun=begun)
        self._pool = pool
        self._processes: list[Aside] = []
        self._news: dict[int, _News] = {}
        self._finder: int | None = None  # the first process with a violation
        self._from_workers: Sequence[Execution] = ()
        self._unshortened: Found | None = None
        self._found = threading.Event()
        self._running, self._lock = ExitStack(), threading.Lock()
        self._is_closed = self._has_all_seeds = self._has_workers = False
        if self._count:
            self._start(0)

    def close(self) -> None:
        """End its processes. Its answers remain."""
        with self._lock:
            self._is_closed = True
        self._running.close()
        adopt(dict(note for news in self._news.values() for note in news.notes))

    @property
    def has_processes(self) -> bool:
        """Whether it continues while this process does something else."""
        return bool(self._count) and not self._is_closed

    @property
    def has_found(self) -> bool:
        """Whether there are `executions`. Raises `ReplayError`.

        A process that has a violation is waited for, since it is about to send a shorter one.
        """
        received = self._from_workers
        if self._finder is not None:
            finder = self._processes[self._finder]
            while not finder.has_ended and time_left() > 0:
                finder.wait(_POLLING)
            received = self._news[self._finder].executions
        for news in [*self._news.values()]:
            if news.disagreement:
                raise ReplayError(news.disagreement)
        if not self.executions and self._unshortened is not None:  # the time limit came between
            self._keep([self.here.unshortened(self._unshortened)])
        if not self.executions:
            self._keep([taken_again(self.question.model, one) for one in received])
        return bool(self.executions)

    @property
    def bound(self) -> DeepBound | None:
        """How far all seeds have looked."""
        bounds = (news.bound for news in [*self._news.values()])
        return joined([*filter(None, (*bounds, self.here.novelty.bound))])

    @property
    def answers(self) -> dict[str, Reachable | NotReached]:
        """The violations, and how far it has looked for the other claims."""
        found = {one.name: one for one in self.executions}
        bound, names = self.bound, self.question.names
        return {name: found.get(name) or self.here.not_reached(name, bound) for name in names}

    def unless_found[Result](self, run: Callable[[], Result]) -> Result | None:
        """Return the result of `run`, unless another process finds a violation meanwhile."""
        is_alone = self._is_closed or not (self._count or self._has_workers)
        return run() if is_alone else unless(self._found, run)

    def beside[Result](self, run: Callable[[], Result], steps: float) -> Result | None:
        """Return the result of some long work, unless a violation is found meanwhile.

        Without processes, the search takes up to so many `steps` in the pauses of that work.
        """
        own, names = meter(), self.question.names
        if self._count or own.due < inf:  # or the work is itself a search that takes turns
            return self.unless_found(run)
        earlier, begun, had = own.pause, own.done, self.here.novelty.work

        def pause() -> None:
            own.due = own.done + 1.0
            self._search_here(
                names, min(self.question.work, had + _BESIDE * (own.done - begun)), steps
            )
            if self.has_found:
                raise _Violated

        own.due, own.pause = own.done + 1.0, pause
        try:
            return self.unless_found(run)
        except _Violated:
            return None
        finally:
            own.due, own.pause = inf, earlier

    def ask_workers(self) -> None:
        """Let the workers search too, if there are any. That takes them from the proof."""
        with self._lock:
            if self._pool is not None and not (self._is_closed or self._has_workers):
                self._has_workers = True
                task = self.question.model, self.question.names, self.question.seed
                self._running.enter_context(searching(self._pool, *task, self._receive))

    def take_steps(self, steps: int, names: Sequence[str]) -> None:
        """Search for violations of some of the claims, until there are so many steps in all.

        Of a search in other processes, only the early steps are waited for.
        """
        if not self._count:
            self._search_here(names, min(work_of_steps(steps), self.question.work), steps)
            return
        first = self._processes[0]
        while self._news[0].is_early and not (first.has_ended or self._found.is_set()):
            if time_left() <= 0:
                return
            first.wait(_POLLING)

    def finish(self, work: float, steps: float, names: Sequence[str]) -> None:
        """Search here until all seeds have had so much work or so many steps, the solver last."""
        solver, others = self.here.solver_work(work), [*self._news.values()]
        steps -= sum(news.bound.steps for news in others if news.bound)
        with budget(_BEFORE_SOLVER * time_left() if solver else None):
            self._search_here(names, work - solver - sum(news.work for news in others), steps)
        if not self.has_found:
            with uncounted():
                found = self.here.solved(names, self.here.solver_work(work))
            self._keep([found] if found else [])

    def _search_here(self, names: Sequence[str], work: float, steps: float) -> None:
        """Its work is not counted, so the limits of the engine around it do not depend on it."""
        if self.has_found:
            return
        with uncounted(), using_cores(1):
            if found := self.here.find(names, work - self.here.novelty.work, steps):
                self._unshortened = found
                self._keep([*_shown(self.here, found, replace(self.question, names=(*names,)))])

    def _keep(self, executions: Sequence[Reachable]) -> None:
        self.executions = tuple(confirmed(self.question.model, one) for one in executions)

    # --- other processes; their threads call these --------------------------------------------

    def _start(self, number: int) -> None:
        question = replace(self.question, seed=self.question.seed + _OTHER_SEED * number)
        self._news[number] = _News()
        process = Aside(__name__, (question, not number), partial(self._take, number))
        self._processes.append(self._running.enter_context(process))

    def _start_other_seeds(self) -> None:
        with self._lock:
            if self._is_closed or self._has_all_seeds:
                return
            self._has_all_seeds = True
            for number in range(1, self._count):
                self._start(number)

    def _take(self, number: int, news: _News) -> None:
        self._news[number] = news
        if news.executions or news.disagreement:
            self._finder = number if self._finder is None else self._finder
            self._found.set()
        elif not news.is_early and news.work < self.question.work:
            self._start_other_seeds()

    def _receive(self, executions: Sequence[Execution]) -> None:
        self._from_workers = executions
        self._found.set()


def _shown(search: ViolationSearch, first: Found, question: Question) -> Iterator[Reachable]:
    """Yield short executions for a violation, and for those that a brief search adds.

    Invariants are there for the sake of other claims, so a false one is not the last word.
    """
    invariants, found = search.novelty.invariants, [first]
    steps, work = search.novelty.steps + _AFTERWARDS, min(question.work, work_of_steps(_AFTERWARDS))
    end = search.novelty.work + work
    while question.wants_all or found[-1].point.broken in invariants:
        broken = {one.point.broken for one in found} | (set() if question.wants_all else invariants)
        names = [name for name in question.names if name not in broken]
        if not (names and (other := search.find(names, end - search.novelty.work, steps))):
            break
        found.append(other)
    # Of an invariant and a safety claim, only the latter is worth more than the removal of steps.
    for one in found[:-1]:
        yield search.novelty.shortened(*search.novelty.in_model(one))
    yield search.shown(found[-1])


def main() -> None:
    """Answer one question."""
    target = pipe_for_answers()
    with suppress(EOFError, BrokenPipeError), using_cores(1), failed_searches() as notes:
        question, is_first = pickle.load(sys.stdin.buffer)
        search = ViolationSearch(question.model, SearchOptions(seed=question.seed))
        novelty, is_early, due = search.novelty, is_first, Deadline(_REPORTS)
        known: tuple[Execution, ...] = ()

        def send(disagreement: str = "") -> None:
            nonlocal due
            failed = (*notes.items(),)
            pickle.dump(
                _News(novelty.bound, novelty.work, is_early, known, failed, disagreement), target
            )
            target.flush()
            due = Deadline(_REPORTS)

        def report() -> None:
            if due.remaining <= 0:
                send()

        def run() -> None:
            nonlocal is_early, known
            found = None
            for steps in (steps_for(question.model).first, EARLY_STEPS) if is_first else ():
                work = min(question.work, work_of_steps(steps)) - novelty.work
                found = found or search.find(question.names, work, steps)
            if found is None:
                is_early = False
                send()
                os.nice(_NICENESS)
                found = search.find(question.names, question.work - novelty.work)
            if found is not None:
                known = (by_name(search.unshortened(found)),)
                send()
                known = tuple(map(by_name, _shown(search, found, question)))

        novelty.on_turn = report
        signal.signal(signal.SIGTERM, lambda *_: sys.exit())  # so that the C compiler ends too
        try:
            with suppress(OutOfTime), heuristic("the search for a counterexample"):
                limited(None, run)  # for the limit on memory
        except ReplayError as error:
            send(disagreement=str(error))
        else:
            send()
