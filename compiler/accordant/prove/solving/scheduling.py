"""Schedules the goals of a model, breadth first.

A few hard obligations must not starve the easy ones, so the work goes in passes:

1. Each goal is looked up in the cache.
2. Each other one gets the attempt of its hint, and a few milliseconds in the `light` encoding.
3. Each one that is left gets the first rows of `attempts`, for a moment.
4. Only then does any get the remaining rows.

The last two passes run in this process or in workers. This module does not import Z3, so a run that
is answered from the cache never loads it.

Budgets count the solver's steps. So for one seed the result does not depend on the load of the
machine, and hardly on the number of jobs. Each process translates a formula once, and the
orientation of an equation may depend on what it has translated before; a proof may then use other
hypotheses.
"""

import math
import time
from collections import deque
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence, Set
from contextlib import closing
from dataclasses import dataclass
from functools import cached_property, partial
from typing import ClassVar, Final, NamedTuple

from accordant_common.workers.local import Processes
from accordant_common.workers.pool import Job, Lost, Piece

from accordant.cache import RunCache
from accordant.deadline import Deadline
from accordant.prove.goals import Goal
from accordant.prove.obligations import (
    Failures,
    Finding,
    Obligations,
    Resources,
    Seals,
    Stopping,
    Strategy,
    Theory,
    total_digest,
)
from accordant.prove.solving.recording import record
from accordant.prove.solving.replay import Replays
from accordant.stopwatch import note_proof
from accordant.verdict import Cause, Obligation, Proved, Unknown
lazy from accordant.prove.solvers import Prover, Question, Setup, begin

_FEW = 6  # goals that are not worth starting processes for

_ALONE = 0.4
"""Seconds of work in this process before others are started, which takes about as long: many
models are done by then."""


@dataclass(frozen=True, slots=True)
class Failed:
    """Not proved, and the solver has found a state in which the obligation fails.

    Only a hint, since the state may give a function no value: the refutation is for the
    grounded search to find.
    """

    reason: str
    cause: ClassVar[Cause] = Cause.MAY_FAIL


type Outcome = Proved | Failed | Unknown

NOT_ASKED: Final = Unknown(
    "skipped, because another obligation is not proved", cause=Cause.NOT_TRIED
)
"""What is known of the other goals after the first failure, where one is enough."""

POSTPONED: Final = Unknown("the solver's first attempts did not decide it", cause=Cause.POSTPONED)
"""What is known of a goal that has got only those."""

_BRIEF_WORK: Final = 0.15
"""The work after which no further attempt at a goal begins in the third pass."""

_MOMENT: Final = "the third pass"
"""Stands among the failed attempts at a task that this pass has not decided."""

_CONTINUED: Final = ("high only", "highest only")
"""The efforts that follow a failed one. The light encoding has been tried by then."""

_LATE: Final = Finding("late", frozenset(), "out of time", 0.0)

_BROKEN: Final = Failed("a step of a small instance breaks it")


@dataclass(frozen=True, slots=True)
class Answer:
    """The result of one goal. `core`: the names of the axioms and properties it used.

    A `corollary` derives the property from these in one state.
    """

    goal: Goal
    outcome: Outcome
    core: tuple[str, ...]
    seconds: float
    corollary: bool = False

    @property
    def obligation(self) -> Obligation:
        """The obligation."""
        return self.goal.obligation

    @property
    def depends_on(self) -> frozenset[str]:
        """The names of all that must be proved for the proof to count: assertions as well."""
        return frozenset((*self.core, *self.goal.given))


def dependencies(answers: Sequence[Answer]) -> dict[str, set[str]]:
    """Return by name what the proofs of a property or assertion depend on."""
    found: dict[str, set[str]] = {}
    for answer in answers:
        found.setdefault(answer.obligation.name, set()).update(answer.depends_on)
    return found


def closure(names: Set[str], depends: Mapping[str, Set[str]]) -> set[str]:
    """Return `names` and all that these depend on, directly or not."""
    reached, waiting = set[str](), list(names)
    while waiting:
        name = waiting.pop()
        if name not in reached:
            reached.add(name)
            waiting += depends.get(name, ())
    return reached


def solve(
    work: Obligations,
    *,
    resources: Resources | None = None,
    strategy: Strategy | None = None,
    stopping: Stopping | None = None,
    on_result: Callable[[Answer], None] | None = None,
) -> list[Answer]:
    """Prove the goals of `work`; return an answer for each, in their order.

    `on_result` is called in this thread with each answer as it comes. On an exception,
    `KeyboardInterrupt` among them, no process is left behind.
    """
    resources = resources or Resources()
    strategy = strategy or Strategy()
    stopping = stopping or Stopping()
    run = _Run(work, resources, strategy, stopping)
    goals = sorted(work.goals, key=lambda goal: goal.obligation.key not in strategy.first)
    answers: dict[Goal, Answer] = {}
    with closing(run.answers(goals, strategy.light)) as found:
        for answer in found:
            answers[answer.goal] = answer
            if on_result is not None:
                on_result(answer)
            if isinstance(answer.outcome, Proved):
                note_proof(answer.obligation.key, answer.seconds)
                recorder = partial(record, run.replays, answer.goal, frozenset(answer.core))
                resources.hints.defer(answer.obligation.key, recorder)
            else:
                if stopping.fails_once:
                    run.given_up.add(answer.obligation.name)
                if stopping.first_failure or stopping.is_ended():
                    break
    return [answers.get(goal) or Answer(goal, NOT_ASKED, (), 0.0) for goal in work.goals]


type _Answers = Generator[Answer]


class _Run:
    """One call of `solve`. The goals of the properties that are `given_up` get no answer."""

    def __init__(
        self, work: Obligations, resources: Resources, strategy: Strategy, stopping: Stopping
    ) -> None:
        self._end = Deadline(stopping.timeout).after_work(stopping.most)
        self.given_up: set[str] = set()
        self._work = work
        self._seed = resources.seed
        self._jobs = resources.jobs
        self._pool = resources.pool
        self._cache = resources.cache or RunCache(None)
        self.replays = Replays(work, resources.hints, self._cache)
        self._effort = strategy.effort
        self._failing = strategy.failing
        self._usable = work.names
        self._initial = frozenset(axiom.digest for axiom in work.axioms).union(
            map(total_digest, work.total)
        )

    @cached_property
    def _inductive(self) -> frozenset[str]:
        return self._initial.union(one.digest for one in self._work.properties)

    @cached_property
    def _names(self) -> dict[str, str]:
        return {one.digest: one.name for one in (*self._work.properties, *self._work.axioms)}

    def answers(self, goals: Sequence[Goal], light: bool) -> _Answers:
        """Make all passes."""
        unknown: list[Goal] = []
        for goal in goals:
            if answer := light and self._from_cache(goal):
                yield answer
            else:
                unknown.append(goal)
        if self._effort == "none":  # a goal that is new is the likeliest to end the attempt
            unknown.sort(key=lambda goal: self.replays.hint(goal) is not None)
        hard: list[Goal] = []
        for goal in filter(self._is_wanted, unknown):
            is_first = light and self._effort not in _CONTINUED
            answer = self._from_hint(goal) or self._lightly(goal) if is_first else None
            if answer := answer or self._without_solver(goal):
                yield answer
            elif self._effort == "none":
                yield Answer(goal, POSTPONED, (), 0.0)
            else:
                hard.append(goal)
        open_ = {goal.obligation.key: goal for goal in hard}
        for obligation in self._failing(goal.obligation for goal in filter(self._is_wanted, hard)):
            yield Answer(open_.pop(obligation.key), _BROKEN, (), 0.0)
        if open_:
            yield from self._by_prover([*open_.values()])

    def _is_wanted(self, goal: Goal) -> bool:
        return goal.obligation.name not in self.given_up

    # --- the first two passes -----------------------------------------------------------------

    def _from_cache(self, goal: Goal) -> Answer | None:
        light, cache = self._work.light, self._cache
        if (core := light.cached(goal, self._usable, cache)) is not None:
            by = Proved("solver" if light.is_new(goal, cache) else "cache")
            return Answer(goal, by, tuple(sorted(core)), 0.0)
        return self._without_solver(goal) if light.was_hard(goal, cache) else None

    def _from_hint(self, goal: Goal) -> Answer | None:
        begun, hint = time.process_time(), self.replays.hint(goal)
        if hint is None or (found := self.replays.once(goal, hint, self._end)) is None:
            return None
        if found.digests is None:
            self._work.light.store(goal, found.core, self._cache)
        else:
            self._store(goal, found.digests)
        return Answer(
            goal, Proved("solver"), tuple(sorted(found.core)), time.process_time() - begun
        )

    def _store(self, goal: Goal, core: Set[str]) -> None:
        """Store a proof by the prover."""
        self._cache.store(goal.task.digest, core, self._seals.of(goal.task))
        self._work.light.note_hard(goal, self._cache)

    def _lightly(self, goal: Goal) -> Answer | None:
        begun = time.process_time()
        if (core := self._work.light.prove(goal, self._usable, self._end)) is None:
            return None
        self._work.light.store(goal, core, self._cache)
        return Answer(goal, Proved("solver"), tuple(sorted(core)), time.process_time() - begun)

    def _without_solver(self, goal: Goal) -> Answer | None:
        """Return the answer if the task is trivial, or the prover's proof of it is stored."""
        if self._end.seconds_left <= 0:  # encoding all goals would overrun the limit
            return Answer(goal, Unknown(_LATE.reason, cause=Cause.TIME), (), 0.0)
        task = goal.task
        if task.is_unchanged:
            return Answer(goal, Proved("untouched"), (), 0.0)
        hypotheses = self._inductive if task.inductive else self._initial
        if (core := self._cache.find(task.digest, hypotheses, self._seals.of(task))) is None:
            return None
        by = Proved("solver" if self._cache.is_new(task.digest) else "cache")
        return Answer(goal, by, self._named(core), 0.0)

    @cached_property
    def _seals(self) -> Seals:
        return Seals(Theory.of(self._work))

    def _named(self, core: Set[str]) -> tuple[str, ...]:
        return tuple(sorted(self._names[digest] for digest in core if digest in self._names))

    # --- the prover's passes ------------------------------------------------------------------

    def _by_prover(self, goals: Sequence[Goal]) -> _Answers:
        brief = math.inf if len(goals) == 1 else _BRIEF_WORK
        failed = {goal: self._cache.failures(goal.task.digest) for goal in goals}
        # One that has had its moment in an earlier stage waits for the last pass.
        postponed = {goal: 0.0 for goal in goals if _MOMENT in failed[goal]}
        waiting = deque(_Turn(goal, brief, failed[goal]) for goal in goals if goal not in postponed)
        waiting += (_Turn(goal, math.inf, failed[goal]) for goal in postponed)
        while waiting:
            with closing(self._findings(waiting)) as findings:
                for turn, finding in findings:
                    turn.failed.update(finding.failed)
                    is_brief = turn.work < math.inf
                    if finding.status == "late" and is_brief and self._end.remaining > 0:
                        postponed[turn.goal] = finding.seconds
                        turn.failed[_MOMENT] = "unknown", POSTPONED.reason
                        waiting.append(_Turn(turn.goal, math.inf, turn.failed))
                    else:
                        seconds = finding.seconds + postponed.pop(turn.goal, 0.0)
                        yield self._answer(turn.goal, finding, seconds)

    def _answer(self, goal: Goal, finding: Finding, seconds: float) -> Answer:
        outcome: Outcome = Unknown(finding.reason, cause=finding.cause)
        if finding.status == "unsat":
            outcome = Proved("solver")
            self._store(goal, finding.core)
        elif finding.status == "sat":
            outcome = Failed(finding.reason)
        return Answer(goal, outcome, self._named(finding.core), seconds)

    def _taken(self, waiting: deque[_Turn]) -> Iterator[_Turn]:
        """Take the turns that are still wanted when they are due. Others may be added meanwhile."""
        while waiting:
            if self._is_wanted((turn := waiting.popleft()).goal):
                yield turn

    def _question(self, number: int, turn: _Turn) -> Question:
        task, left = turn.goal.task, self._end.seconds_left
        near = self._cache.near(task.digest)
        if (hint := self.replays.hint(turn.goal)) is not None:
            names = {*hint.uses, *hint.also, *(axiom.name for axiom in self._work.axioms)}
            near += (frozenset(digest for digest, name in self._names.items() if name in names),)
        return Question(number, task, self._effort, near, left, turn.work, turn.failed)

    @cached_property
    def _prover(self) -> Prover:
        return Prover(Theory.of(self._work), self._seed)

    def _findings(self, waiting: deque[_Turn]) -> Generator[tuple[_Turn, Finding]]:
        """Yield the findings of some turns, in any order."""
        alone = (self._pool is None and self._jobs <= 1) or len(waiting) <= _FEW
        if alone or (self._pool is None and self._effort == "normal"):
            until = time.process_time() + _ALONE
            for turn in self._taken(waiting):
                yield turn, self._question(0, turn).answered_by(self._prover, self._end)
                if not alone and time.process_time() >= until:
                    break
        if waiting:
            yield from self._shared(waiting)

    def _shared(self, waiting: deque[_Turn]) -> Iterator[tuple[_Turn, Finding]]:
        """Yield what the processes of a pool find out."""
        pool = self._pool or Processes(min(self._jobs, len(waiting)))
        asked: dict[int, _Turn] = {}

        def questions() -> Iterator[Piece[Question]]:
            for number, turn in enumerate(self._taken(waiting)):
                asked[number] = turn
                if self._end.seconds_left <= 0:
                    return
                yield Piece(self._question(number, turn))

        job = Job(begin, Setup(Theory.of(self._work), self._seed))
        deadline = time.monotonic() + self._end.seconds_left
        with closing(pool.share(job, questions(), deadline=deadline)) as answers:
            for piece, found in answers:
                if isinstance(found, Lost):
                    reason = found.reason or "the solver's process ended"
                    broken = Finding("unknown", frozenset(), reason, 0.0)
                    found = _LATE if self._end.seconds_left <= 0 else broken
                yield asked.pop(piece.content.number), found
        yield from ((turn, _LATE) for turn in asked.values())
        if self._end.seconds_left <= 0:
            yield from ((turn, _LATE) for turn in self._taken(waiting))


class _Turn(NamedTuple):
    """So much `work` for a goal, at which some attempts have `failed` before."""

    goal: Goal
    work: float
    failed: Failures
