"""The search for counterexamples beside a search for lemmas. The first to succeed ends the other.

With one job the two take turns in this process. With more, the search has a process of its own,
whose executions are replayed here. Either way, nothing that inference does changes its course.
"""

from __future__ import annotations

import math
import pickle
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Self, TypeVar

from accordant_common.processes import Aside, pipe_for_answers

from accordant.deadline import Deadline, enter_phase, limited, unless
from accordant.heuristics import adopt, failed_searches, heuristic
from accordant.model.system import Model
from accordant.modelcheck.instances.needs import Needs
from accordant.modelcheck.trace_transfer import Execution, by_name, taken_again
from accordant.native.build import using_cores
from accordant.turns import Share, Turns, coroutine, interleave
from accordant.verdict import NotReached, Reachable

if TYPE_CHECKING:
    from accordant.modelcheck.novelty.search import NoveltySearch
    from accordant.modelcheck.portfolio import Engine, Search

_AFTERWARDS = 1.5
"""The work for a shorter execution, and for the other claims, once one is violated."""

_HEAD_START, _EQUAL, _LATER = 3.0, 40.0, 0.5
"""On one core, inference does so much work first. Then the search has an equal share for so much
work, which finds most bugs, and after that a smaller one."""

_OTHER_SEED = 50_000
"""The distance to a seed that no other search of the same run has."""

_NAME = "the search for a counterexample"

_Result = TypeVar("_Result")


@dataclass(frozen=True, slots=True)
class Question:
    """Which claims may be violated, and the `work` for all of them.

    `hints`: see `Search`. `endless`, `seed`: see `SearchOptions`. `jobs`: the cores
    of the search and inference together. `ahead`: the work that the search has had before, for
    which inference is compensated on one core. `first_pass`: engines with the work of their turns,
    which are taken in place of the long search.
    """

    model: Model
    names: tuple[str, ...]
    work: float
    hints: tuple[Needs, ...] = ()
    endless: bool = False
    seed: int = 0
    jobs: int = 1
    ahead: float = 0.0
    first_pass: tuple[tuple[Engine, float], ...] = ()


class Beside:
    """A search and its answers so far. Use it in a `with` statement, which ends it."""

    def __init__(self, question: Question, begun: NoveltySearch | Search | None = None) -> None:
        """`begun`: a search of the same model, which is continued if there is only one job."""
        self._begun = begun
        self._question, self._stack = question, ExitStack()
        self._found = threading.Event()
        self._answers: dict[str, Execution | Reachable | NotReached] = {}
        self._failures: dict[str, str] = {}
        self._turns = self._stack.enter_context(closing(coroutine(self._search)))
        self._process: Aside | None = None
        self._ended = not question.names
        self._work = 0.0
        self._start = time.monotonic()
        if question.jobs > 1:
            aside = Aside("accordant.modelcheck.background", question, self._keep)
            self._process = self._stack.enter_context(aside)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self._stack.close()
        adopt(self._failures)

    def _search(self) -> None:
        try:
            enter_phase(0, 1, "searching for a counterexample")
            with using_cores(1), heuristic(_NAME):
                for answer in answers(self._question, self._found.set, self._begun):
                    self._keep(answer)
        finally:
            self._ended = True

    def _keep(self, answer: tuple[str, Execution | Reachable | NotReached | str]) -> None:
        """Take an answer about a claim, or the note on a search that has failed."""
        name, found = answer
        if isinstance(found, str):
            self._failures[name] = found
            return
        self._answers[name] = found
        if not isinstance(found, NotReached):
            self._found.set()

    @property
    def has_found(self) -> bool:
        """Whether there is an execution that violates a claim."""
        return self._found.is_set()

    @property
    def has_ended(self) -> bool:
        """Whether the answers are final."""
        return self._ended if self._process is None else self._process.has_ended

    @property
    def answers(self) -> dict[str, Reachable | NotReached]:
        """What is known by now of the claims. Raises `ReplayError`."""
        model = self._question.model
        return {
            name: taken_again(model, answer) if isinstance(answer, Execution) else answer
            for name, answer in list(self._answers.items())
        }

    def unless_found(self, run: Callable[[], _Result]) -> _Result | None:
        """Return the result of `run`, which is not None, unless a violation interrupts it."""
        if self.has_found:
            return None
        if self._process is not None:
            return unless(self._found, run)
        turns: Turns[_Result] = (None for _ in self._turns)  # closing this leaves the search open
        own = Share[_Result](coroutine(run))
        search = Share[_Result](turns, start=max(_HEAD_START, self._question.ahead))
        with closing(interleave((own, search))) as results:
            earlier = self._work
            for result in results:
                self._work = earlier + search.work
                if result is not None:
                    return result
                if self.has_found:
                    break
                search.weight = 1.0 if search.work < _EQUAL else _LATER
        self.wait(math.inf)  # its last answers; it has its own limits
        return None

    @property
    def work(self) -> float:
        """The work that the search has done; that of another process can only be timed."""
        return self._work if self._process is None else time.monotonic() - self._start

    def wait(self, seconds: float, work: float = math.inf) -> None:
        """Let the search continue to its end, for at most so many seconds and so much more work."""
        if self._process is not None:
            self._process.wait(min(seconds, work))
            return
        deadline = Deadline(seconds).after_work(work)
        while deadline.remaining > 0 and not self._ended:
            next(self._turns, None)


def answers(
    question: Question,
    on_violation: Callable[[], object] = lambda: None,
    begun: NoveltySearch | Search | None = None,
) -> Iterator[tuple[str, Reachable | NotReached]]:
    """Search until a claim is violated, the work is done, or nothing is left to search.

    A later answer about a claim replaces an earlier one. `on_violation`, `begun`: see `Search`.
    """
    from accordant.modelcheck.portfolio import Search, SearchOptions

    if not (names := question.names):
        return
    if question.first_pass:
        yield from _first_pass(question)
        return
    # A search that begins anew would repeat the random choices of the one that was ahead.
    seed = question.seed + (_OTHER_SEED if question.ahead and question.jobs > 1 else 0)
    options = SearchOptions(shorter=_AFTERWARDS, seed=seed, endless=question.endless)
    search = Search(question.model, options, question.hints, begun)
    search.on_violation = on_violation
    for found in search.turns(names, question.work):
        if found is None:
            yield from ((name, search.not_reached(name)) for name in names)
            continue
        yield found.name, found
        for name, share in search.shares([name for name in names if name != found.name]):
            yield name, search.find_violation(name, max(0.1, share * _AFTERWARDS))


def _first_pass(question: Question) -> Iterator[tuple[str, Reachable | NotReached]]:
    """Take some turns until one finds violations. After each other, say how far it has looked."""
    from accordant.modelcheck.portfolio import Search, SearchOptions
    from accordant.modelcheck.shallow import SHORTER

    options = SearchOptions(shorter=SHORTER, seed=question.seed)
    search = Search(question.model, options, question.hints)
    for engine, work in question.first_pass:
        if found := [*search.violations(engine, question.names, work)]:
            yield from ((one.name, one) for one in found)
            return
        yield from ((name, search.not_reached(name)) for name in question.names)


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
