"""The search for counterexamples beside a proof, which gives it work as it sees fit.

Its first look is always taken in this process. After that it has a process of its own if there is
more than one job, and workers search with further seeds. Their executions are replayed here.
"""

import math
import pickle
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, suppress
from contextvars import copy_context
from dataclasses import dataclass, replace
from functools import cached_property, partial
from typing import Self

from accordant_common.processes import Aside, pipe_for_answers
lazy from accordant_common.workers.pool import WorkerPool

from accordant.deadline import METER, Deadline, budget, enter_phase, limited, meter, unless
from accordant.heuristics import adopt, failed_searches, heuristic
from accordant.model.system import Model
from accordant.modelcheck.confirm import confirmed
from accordant.modelcheck.instances.needs import Needs
from accordant.modelcheck.novelty.budgets import deep_work
from accordant.modelcheck.novelty.search import NoveltySearch
from accordant.modelcheck.portfolio import Search, SearchOptions
from accordant.modelcheck.shallow import SHORTER, first_look
from accordant.modelcheck.trace_transfer import Execution, by_name, taken_again
from accordant.native.build import using_cores
from accordant.turns import Turns, coroutine
from accordant.verdict import NotReached, Reachable
lazy from accordant.modelcheck.on_workers import searching

_AFTERWARDS = 1.5
"""The work for the other claims, once one is violated."""

_LEAST = 0.01
"""The least work of a turn."""

_OTHER_SEED = 50_000
"""The distance between the seeds of two processes, so that the second repeats no choices."""

_NAME = "the search for a counterexample"


@dataclass(frozen=True, slots=True)
class Question:
    """Which claims may be violated, and the most `work` for all of them, after the first `look`.

    `hints`: see `Search`. `jobs`: the cores of the search and the proof together. `begins_deep`:
    whether novelty search then has a head start. The others are those of `SearchOptions`.
    """

    model: Model
    names: tuple[str, ...]
    work: float
    hints: tuple[Needs, ...] = ()
    endless: bool = False
    seed: int = 0
    jobs: int = 1
    look: float = 0.0
    begins_deep: bool = False
    compiles: bool = True
    unsearched: str = ""

    @property
    def head_start(self) -> float:
        """The work of novelty search before the other searches begin."""
        return self.look + (min(deep_work(self.model), self.work) if self.begins_deep else 0.0)


class Beside:
    """A search and its answers so far, with the time limit of the code that makes it. Close it."""

    def __init__(
        self,
        question: Question,
        begun: NoveltySearch | None = None,
        pool: WorkerPool | None = None,
    ) -> None:
        """`begun`: a search of the same model, which it continues."""
        self.question = question
        self._begun: NoveltySearch | Search | None = begun
        self._context, self._running = copy_context(), ExitStack()
        self._found = threading.Event()
        self._violations: dict[str, Execution | Reachable] = {}
        self._bounds: dict[str, NotReached] = {}
        self._failures: dict[str, str] = {}
        self._turns: Turns[None] | None = None
        self._process: Aside | None = None
        self._processes = 0
        self._pool = pool
        self._from_workers: list[Execution] = []
        self._has_looked = self._ended = self._is_busy = False
        self._work = self._started = 0.0

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def close(self) -> None:
        """End it. Its answers remain."""
        self._work = self.work
        self._running.close()
        self._process, self._ended = None, True
        adopt(self._failures)

    def ask(self, question: Question) -> None:
        """Continue with other claims, hints or work, from the next turn on."""
        if question == self.question or self.has_found:
            return
        self.question = question
        if question.names and (self._process is not None or self._ended):
            self.close()  # a violation may still arrive, which another seed need not find
            self._turns, self._ended = None, self.has_found

    # --- what it knows ------------------------------------------------------------------------

    @cached_property
    def novelty(self) -> NoveltySearch:
        """The search on real values in this process."""
        question, begun = self.question, self._begun
        if isinstance(begun, NoveltySearch):
            return begun
        return NoveltySearch(question.model, question.hints, question.seed)

    @property
    def idle_search(self) -> NoveltySearch | Search | None:
        """The search in this process, for others to continue; None in the middle of a turn."""
        is_idle = self._turns is None or (self._ended and not self._from_workers)
        return (self._begun or self.novelty) if is_idle else None

    @property
    def has_found(self) -> bool:
        """Whether there is an execution that violates a claim."""
        return self._found.is_set()

    @property
    def has_ended(self) -> bool:
        """Whether the answers are final."""
        if self._process is not None:
            return self._process.has_ended
        has_work = self._look or self.question.work >= _LEAST / 2
        return self._ended or not self.question.names or not has_work

    @property
    def is_wanted(self) -> bool:
        """Whether it has open claims, and is not taking a turn."""
        return bool(self.question.names) and not self._is_busy

    @property
    def work(self) -> float:
        """The work that it has done; that of another process can only be timed."""
        return self._work + (0.0 if self._process is None else time.monotonic() - self._started)

    @property
    def executions(self) -> tuple[Reachable, ...]:
        """The confirmed violations. Raises `ReplayError`."""
        model = self.question.model
        return tuple(
            confirmed(model, taken_again(model, one) if isinstance(one, Execution) else one)
            for one in list(self._violations.values())
        )

    @property
    def answers(self) -> dict[str, Reachable | NotReached]:
        """The same, and how far it has looked for the other claims."""
        found: dict[str, Reachable | NotReached] = {one.name: one for one in self.executions}
        for name in self.question.names:
            if name not in found:
                found[name] = self._bounds.get(name) or self._only_novelty.not_reached(name)
        return found

    @cached_property
    def _only_novelty(self) -> Search:
        return _search_for(self.question, self.novelty)

    # --- its turns ----------------------------------------------------------------------------

    def catch_up(self, work: float) -> None:
        """Let it continue until it has had so much work in all, but wait for no other process."""
        self._continue(Deadline(None), work, waits=False)

    def wait(self, seconds: float, work: float = math.inf) -> None:
        """Let it continue to its end, for at most so many seconds and so much more work."""
        self._continue(Deadline(seconds), self.work + work, waits=True)

    def unless_found[Result](self, run: Callable[[], Result]) -> Result | None:
        """Return the result of `run`, unless the other process finds a violation meanwhile."""
        if self.has_found:
            return None
        return run() if self.question.jobs == 1 else unless(self._found, run)

    def _continue(self, deadline: Deadline, until: float, *, waits: bool) -> None:
        """After a violation it takes its last answers, whatever the work; it has its own limits."""
        self._is_busy = True
        try:
            while not self.has_ended and (
                self.has_found or (self.work < until and deadline.remaining > 0)
            ):
                if self._from_workers:
                    self.close()
                elif self._process is not None:
                    if not (waits or self.has_found):
                        return
                    self._process.wait(0.05)
                else:
                    before = meter().done
                    self._turn(deadline, until - self._work)
                    self._work += meter().done - before
        finally:
            self._is_busy = False

    @property
    def _look(self) -> float:
        """The work that is left of the first look."""
        left = self.question.look - self._work
        return 0.0 if self._has_looked or left < _LEAST / 2 else left

    def _turn(self, deadline: Deadline, work: float) -> None:
        if self._look:
            self._context.run(METER.set, meter())
            self._context.run(self._take_look, deadline, max(_LEAST, min(work, self._look)))
        elif self.question.jobs > 1:
            self._has_looked = True
            self._processes += 1
            question = self.question
            question = replace(question, seed=question.seed + _OTHER_SEED * self._processes)
            question = question if self._processes == 1 else replace(question, begins_deep=False)
            aside = Aside("accordant.modelcheck.background", question, self._keep)
            self._process, self._started = self._running.enter_context(aside), time.monotonic()
            self._ask_workers()
        else:
            if self._turns is None:
                self._has_looked = True
                turns = self._context.run(coroutine, self._search)
                self._turns = self._running.enter_context(closing(turns))
                self._ask_workers()
            next(self._turns, None)

    def _ask_workers(self) -> None:
        if self._pool is None:
            return

        def keep(found: Execution) -> None:
            self._from_workers.append(found)
            self._keep((found.claim, found))

        question = self.question
        task = question.model, question.names, question.hints
        self._running.enter_context(searching(self._pool, *task, question.seed, keep))

    def _take_look(self, deadline: Deadline, work: float) -> None:
        question, before = self.question, meter().done
        enter_phase(0, 1, "searching the smallest instances for a counterexample")
        with budget(deadline.remaining), heuristic(_NAME):
            model, names = question.model, question.names
            found = first_look(model, names, question.hints, work, question.seed, self.novelty)
            for answer in found.items():
                self._keep(answer)
        self._ended = self.has_found
        self._has_looked = meter().done - before < work / 2 and deadline.remaining > 0  # it is idle

    def _search(self) -> None:
        try:
            enter_phase(0, 1, "searching for a counterexample")
            with using_cores(1), heuristic(_NAME):
                while not self._answer(self.question):
                    pass
        finally:
            self._ended = True

    def _answer(self, question: Question) -> bool:
        """Search to the end, unless there is a new question. Return whether it has."""
        self._begun = search = _search_for(question, self._begun or self.novelty)
        search.on_violation = self._found.set
        for answer in answers(question, search):
            self._keep(answer)
            if question is not self.question and not self.has_found:
                return False
        return question is self.question or self.has_found

    def _keep(self, answer: tuple[str, Execution | Reachable | NotReached | str]) -> None:
        """Take an answer about a claim, or the note on a search that has failed."""
        name, found = answer
        if isinstance(found, str):
            self._failures[name] = found
        elif isinstance(found, NotReached):
            self._bounds[name] = found
        else:
            self._violations[name] = found
            self._found.set()


def _search_for(question: Question, begun: NoveltySearch | Search | None = None) -> Search:
    options = SearchOptions(
        shorter=SHORTER,
        seed=question.seed,
        compiles=question.compiles,
        endless=question.endless,
        unsearched=question.unsearched,
    )
    return Search(question.model, options, question.hints, begun)


def answers(
    question: Question, search: Search | None = None
) -> Iterator[tuple[str, Reachable | NotReached]]:
    """Search until a claim is violated, the work is done, or nothing is left to search.

    A later answer about a claim replaces an earlier one.
    """
    if not (names := question.names):
        return
    search = search or _search_for(question)
    deep = question.head_start - search.novelty.work if question.begins_deep else 0.0
    with heuristic("novelty search"):
        if deep > 0 and (met := [*search.deep_violations(names, deep)]):
            yield from ((one.name, one) for one in met)
            return
    for found in search.turns(names, question.work):
        if found is None:
            yield from ((name, search.not_reached(name)) for name in names)
            continue
        yield found.name, found
        for name, share in search.shares([name for name in names if name != found.name]):
            yield name, search.find_violation(name, max(0.1, share * _AFTERWARDS))


def main() -> None:
    """Answer one question."""
    target = pipe_for_answers()

    def send(*answers: tuple[str, Execution | NotReached | str]) -> None:
        for answer in answers:
            pickle.dump(answer, target)
        target.flush()

    def search(question: Question, notes: dict[str, str]) -> None:
        for name, found in answers(question):
            send(*notes.items(), (name, found if isinstance(found, NotReached) else by_name(found)))

    with suppress(EOFError, BrokenPipeError):
        question: Question = pickle.load(sys.stdin.buffer)
        with using_cores(question.jobs - 1), failed_searches() as notes:
            with heuristic(_NAME):
                limited(None, partial(search, question, notes))  # for the limit on memory
            send(*notes.items())
