"""Schedules the tasks of a model: each is answered from the cache, in this process or by a worker.

What is tried for one task is in `attempts`. This module does not import Z3, so a run that is
answered from the cache never loads it.

Budgets count the solver's steps, and each attempt has a solver and a context of its own. So for one
seed the result does not depend on the load of the machine, and hardly on the number of jobs. Each
process translates a formula once, and the orientation of an equation may depend on what it has
translated before; a proof may then use other hypotheses.
"""

from __future__ import annotations

import math
import time
from collections import deque
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence, Set
from contextlib import closing
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, TypeAlias, Union

from accordant_common.workers.local import Processes
from accordant_common.workers.pool import Job, Lost, Piece, WorkerPool

from accordant.cache import Cache
from accordant.deadline import Deadline, meter
from accordant.prove.cache_keys import Seals
from accordant.prove.obligations import Obligations, Task, total_digest
from accordant.prove.theory import Theory
from accordant.verdict import Obligation, Proved, Unknown

if TYPE_CHECKING:
    from accordant.prove.prover import Effort, Finding
    from accordant.prove.worker import Setup

_FEW = 6  # tasks that are not worth starting processes for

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


Outcome: TypeAlias = Union[Proved, Failed, Unknown]

NOT_ASKED: Final = Unknown("skipped, because another obligation is not proved")
"""What is known of the other tasks after the first failure, where one is enough."""


@dataclass(frozen=True, slots=True)
class Answer:
    """The result of one task. `core`: the names of the axioms and properties it used.

    A `corollary` derives the property from these in one state.
    """

    task: Task
    outcome: Outcome
    core: tuple[str, ...]
    seconds: float
    corollary: bool = False

    @property
    def obligation(self) -> Obligation:
        """The obligation."""
        return self.task.obligation

    @property
    def depends_on(self) -> frozenset[str]:
        """The names of all that must be proved for the proof to count: assertions as well."""
        return frozenset((*self.core, *self.task.given))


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
    seed: int = 0,
    timeout: float = 300.0,
    jobs: int = 1,
    cache: Cache | None = None,
    on_result: Callable[[Answer], None] | None = None,
    effort: Effort = "short",
    first_failure: bool = False,
    fails_once: bool = False,
    pool: WorkerPool | None = None,
    most: float = math.inf,
    spare: float = 0.0,
) -> list[Answer]:
    """Prove the tasks of `work`; return an answer for each, in their order.

    `timeout` is in seconds, for all of them; what is not answered by then is `Unknown`. `jobs` is
    how many solvers run at once. `on_result` is called in this thread with each answer as it
    comes. `effort`: `short` gives up early, so that a false obligation is soon left to the
    search for a counterexample; for what that search leaves open, ask again with `long` and
    `dataclasses.replace(work, tasks=…)`. `quick` gives up sooner still, where nothing is lost by
    it. `first_failure`: once a task is not proved, and the failed attempts in this process have
    used the `spare` work, the others are `Unknown`, since they are not asked. `fails_once`: the
    others of the same property are not asked. `pool`: who solves, in place of `jobs` processes
    here. `most`: the work after which this process begins no further attempt. On an exception,
    `KeyboardInterrupt` among them, no process is left behind.
    """
    deadline = time.monotonic() + timeout
    answers: dict[int, Answer] = {}
    open_tasks: list[int] = []
    names = _names(work)
    axioms = frozenset(axiom.digest for axiom in work.axioms)
    properties = frozenset(property_.digest for property_ in work.properties)
    total = frozenset(total_digest(symbol) for symbol in work.total)
    initial = axioms | total
    inductive = initial | properties
    seal = Seals(Theory.of(work)).of

    def record(index: int, answer: Answer) -> None:
        answers[index] = answer
        if on_result is not None:
            on_result(answer)

    for index, task in enumerate(work.tasks):
        hypotheses = inductive if task.inductive else initial
        core = cache.find(task.digest, hypotheses, seal(task)) if cache is not None else None
        if core is None:
            open_tasks.append(index)
        else:
            assert cache is not None
            by = Proved("solver" if cache.is_new(task.digest) else "cache")
            record(index, Answer(task, by, _named(core, names), 0.0))

    def near(index: int) -> tuple[frozenset[str], ...]:
        return cache.near(work.tasks[index].digest) if cache is not None else ()

    failed: set[str] = set()
    begun = meter().done

    def wanted(index: int) -> bool:
        return work.tasks[index].obligation.name not in failed

    with closing(
        _findings(work, open_tasks, near, seed, deadline, jobs, effort, pool, wanted, most)
    ) as findings:
        for index, finding in findings:
            task = work.tasks[index]
            if fails_once and finding.status != "unsat":
                failed.add(task.obligation.name)
            if finding.status == "unsat" and cache is not None:
                cache.store(task.digest, finding.core, seal(task))
            record(index, _answer(task, finding, names))
            if first_failure and finding.status != "unsat":
                spare -= meter().done - begun
                if spare <= 0:
                    break
            begun = meter().done
    for index in range(len(work.tasks)):
        if index not in answers:
            answers[index] = Answer(work.tasks[index], NOT_ASKED, (), 0.0)
    return [answers[index] for index in range(len(work.tasks))]


def _names(work: Obligations) -> dict[str, str]:
    """Return the name of each hypothesis by its digest."""
    hypotheses = (*work.properties, *work.axioms)
    return {hypothesis.digest: hypothesis.name for hypothesis in hypotheses}


def _named(core: frozenset[str], names: dict[str, str]) -> tuple[str, ...]:
    return tuple(sorted(names[digest] for digest in core if digest in names))


def _answer(task: Task, finding: Finding, names: dict[str, str]) -> Answer:
    outcome: Outcome
    if finding.status == "unsat":
        outcome = Proved("solver")
    elif finding.status == "sat":
        outcome = Failed(finding.reason)
    else:
        outcome = Unknown(finding.reason)
    return Answer(task, outcome, _named(finding.core, names), finding.seconds)


def _findings(
    work: Obligations,
    indices: Sequence[int],
    near: Callable[[int], tuple[frozenset[str], ...]],
    seed: int,
    deadline: float,
    jobs: int,
    effort: Effort,
    pool: WorkerPool | None,
    wanted: Callable[[int], bool],
    most: float,
) -> Generator[tuple[int, Finding], None, None]:
    """Yield the finding for each index that is still `wanted` when it is due, in any order."""
    if not indices:
        return
    from accordant.prove.prover import Prover
    from accordant.prove.worker import Setup

    theory = Theory.of(work)
    alone = (pool is None and jobs <= 1) or len(indices) <= _FEW
    waiting = deque(indices)
    if alone or (pool is None and effort == "quick"):
        prover, until = Prover(theory, seed), time.process_time() + _ALONE
        end = Deadline(deadline - time.monotonic()).after_work(most)
        if not alone:
            waiting = deque(sorted(indices, key=lambda index: len(work.tasks[index].symbols)))
        while waiting and (alone or time.process_time() < until):
            index = waiting.popleft()
            if wanted(index):
                yield index, prover.prove(work.tasks[index], effort, near(index), end)
    if not waiting:
        return
    yield from _shared(
        work,
        Setup(theory, seed),
        # The largest come first, so that no worker is left alone with one at the end.
        sorted(waiting, key=lambda index: -len(work.tasks[index].symbols)),
        near,
        deadline,
        pool or Processes(min(jobs, len(waiting))),
        effort,
        wanted,
    )


def _shared(
    work: Obligations,
    setup: Setup,
    indices: Sequence[int],
    near: Callable[[int], tuple[frozenset[str], ...]],
    deadline: float,
    pool: WorkerPool,
    effort: Effort,
    wanted: Callable[[int], bool],
) -> Iterator[tuple[int, Finding]]:
    """Yield what the processes of a pool find out."""
    from accordant.prove.prover import Finding
    from accordant.prove.worker import Question, begin

    def questions() -> Iterator[Piece[Question]]:
        for index in filter(wanted, indices):
            left = deadline - time.monotonic()
            if left <= 0:
                return
            yield Piece(Question(index, work.tasks[index], effort, near(index), left))

    late = Finding("late", frozenset(), "out of time", 0.0)
    waiting = dict.fromkeys(indices)
    with closing(pool.share(Job(begin, setup), questions(), deadline=deadline)) as answers:
        for piece, found in answers:
            index = piece.content.number
            del waiting[index]
            if isinstance(found, Lost):
                reason = found.reason or "the solver's process ended"
                broken = Finding("unknown", frozenset(), reason, 0.0)
                found = late if time.monotonic() >= deadline else broken
            yield index, found
    yield from ((index, late) for index in filter(wanted, waiting))
