"""The one loop of a proof, which shares the work between its engines and the search for a bug.

The engines of a table run in its order, since each builds on what the earlier ones have left in the
state. The search runs beside them all: whenever an engine has counted some work, the search gets
what the table owes it. Work steers, and time only ends, so the turns are the same on any machine.

Leaving out an engine can only leave a claim undecided. Whatever one finds is a hint, and every
verdict comes from `decide_claims`, from `Houdini` on the whole model, or from a replayed execution.
"""

import math
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from accordant.deadline import Deadline, budget, meter, time_left, uncounted
from accordant.heuristics import heuristic
from accordant.options.stages import Stage
from accordant.prove.findings import Findings
from accordant.prove.observer import Observer, Progress
from accordant.prove.options import VerifyOptions
from accordant.stopwatch import timed

if TYPE_CHECKING:
    from accordant.modelcheck.background import Beside

_SLICE: Final = 0.25
"""The work of an engine between two chances of the search."""

_LEAST_TURN: Final = 0.1
"""The least work of a turn of the search. It gets that much at its first chance."""

LEAST_SECONDS: Final = 1.0
"""Seconds without which inference does not begin."""

_SPARED: Final = 0.3
"""In the last such share of the time limit, the search waits for the first report on the claims."""

_WAITING: Final = 1 / 3
"""The share of the time that is left for which an engine waits for its start."""


@dataclass(kw_only=True)
class ProofState:
    """What all proofs have. No engine changes the `options` or the `observer`.

    `infer_seconds`: how long inference may take.
    """

    options: VerifyOptions
    observer: Observer
    infer_seconds: float = 0.0
    findings: Findings = field(default_factory=Findings)
    is_decided: bool = False
    search: Beside | None = None

    @property
    def progress(self) -> Progress:
        """Who is told what the engine does."""
        return self.observer.progress

    @property
    def uses_inferred(self) -> bool:
        """Whether inferred lemmas count. A quick run uses those of earlier runs."""
        return self.infer_seconds >= LEAST_SECONDS

    def weight(self, usual: float) -> float:
        """Return the present weight of an engine, given that of its row."""
        return usual

    @property
    def shares_work(self) -> bool:
        """Whether the search runs beside the present engine, and not only before its start."""
        return True

    @property
    def has_report(self) -> bool:
        """Whether there is a report with failing steps, should the time limit end the proof."""
        return True

    def exchange(self) -> None:
        """Take what the search has found, and tell it which claims are open."""


@dataclass(frozen=True, slots=True)
class Engine[State: ProofState]:
    """A row of a table: a function that changes the state, or does nothing if it does not apply.

    `start`: the work that the search must have had before it begins. `weight`: its work for each
    unit of the search's. `time`: the share of the time that is left which it may take, so that it
    leaves some to the later ones. A violation ends it; one that `reports` then begins again.
    """

    stage: Stage
    run: Callable[[State], None]
    weight: float = 1.0
    start: Callable[[State], float] = lambda state: 0.0
    time: float | None = None
    reports: bool = False


class _Refuted(BaseException):
    """Unwinds an engine, since the search of a proof has found a violation."""


def run[State: ProofState](table: Sequence[Engine[State]], state: State) -> None:
    """Run the engines that are not skipped, until the proof is decided."""
    share = _Share(state)
    try:
        for engine in table:
            if engine.stage not in state.options.skipped and not state.is_decided:
                share.wait_for(engine.start(state))
                is_optional = engine.stage not in (Stage.WRITTEN, Stage.VERDICTS)
                guard = heuristic(f"the stage {engine.stage}") if is_optional else nullcontext()
                left = min(state.options.timeout, time_left())
                with timed(engine.stage), guard, budget(engine.time and engine.time * left):
                    _run(engine, state, share)
    finally:
        if state.search is not None:
            state.search.close()


def _run[State: ProofState](engine: Engine[State], state: State, share: _Share) -> None:
    if not state.findings.has_violation:
        try:
            with share.beside(engine.weight):
                engine.run(state)
        except _Refuted as refuted:
            if refuted.args[0] is not share:  # this proof is a part of another's engine
                raise
            state.exchange()
        else:
            return
    if engine.reports:
        engine.run(state)


class _Share:
    """The work that is due to the search of one proof."""

    def __init__(self, state: ProofState) -> None:
        self._state = state
        self._due = _LEAST_TURN
        self._spared = Deadline((1 - _SPARED) * min(state.options.timeout, time_left()))

    def wait_for(self, work: float) -> None:
        """Let the search continue until it has had so much work in all."""
        state = self._state
        state.exchange()
        if (search := state.search) is not None and search.is_wanted and search.work < work:
            with timed(Stage.SEARCH):
                search.wait(_WAITING * min(state.options.timeout, time_left()), work - search.work)
            self._due = max(self._due, work)
            state.exchange()

    @contextmanager
    def beside(self, weight: float) -> Iterator[None]:
        """Give the search its turns wherever the body counts work. A violation ends the body."""
        own, state = meter(), self._state
        if own.due < math.inf:  # it is itself a search that takes turns
            yield
            return
        earlier, counted = own.pause, own.done

        def pause() -> None:
            nonlocal counted
            work, counted, own.due = own.done - counted, own.done, own.done + _SLICE
            search = state.search
            if search is None or not search.is_wanted or not state.shares_work:
                return
            self._due += work / state.weight(weight)
            may_wait = self._spared.remaining <= 0 and not state.has_report
            if search.has_found or (self._due - search.work >= _LEAST_TURN and not may_wait):
                with uncounted(), timed(Stage.SEARCH):
                    search.catch_up(self._due)
            if search.has_found:
                raise _Refuted(self)

        own.due, own.pause = own.done + _SLICE, pause
        try:
            yield
        finally:
            own.due, own.pause = math.inf, earlier
