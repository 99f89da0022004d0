"""The one loop of a proof: the engines of a table run in its order, until one decides it.

Each builds on what the earlier ones have left in the state. A violation ends the proof, also if
another process finds it in the middle of an engine.

Leaving out an engine can only leave a claim undecided. Whatever one finds is a hint, and every
verdict comes from `decide_claims`, from `Houdini` on the whole model, or from a replayed execution.
"""

from collections.abc import Callable, Sequence
from contextlib import nullcontext
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Final

from accordant.deadline import budget, time_left
from accordant.heuristics import heuristic
from accordant.options.stages import Stage
from accordant.prove import VerifyOptions
from accordant.prove.obligations import Findings, Observer, Progress
from accordant.stopwatch import timed

if TYPE_CHECKING:
    from accordant.modelcheck.bugs import BugSearch

LEAST_SECONDS: Final = 1.0
"""Seconds without which inference does not begin."""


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
    search: BugSearch | None = None

    @property
    def progress(self) -> Progress:
        """Who is told what the engine does."""
        return self.observer.progress

    @property
    def uses_inferred(self) -> bool:
        """Whether inferred lemmas count. A quick run uses those of earlier runs."""
        return self.infer_seconds >= LEAST_SECONDS

    @property
    def has_violation(self) -> bool:
        """Whether an execution shows that a claim is false."""
        return self.search is not None and self.search.has_found


@dataclass(frozen=True, slots=True)
class Engine[State: ProofState]:
    """A row of a table: a function that changes the state, or does nothing if it does not apply.

    `time`: the share of the time that is left which it may take, so that it leaves some to the
    later ones.
    """

    stage: Stage
    run: Callable[[State], None]
    time: float | None = None


def run[State: ProofState](table: Sequence[Engine[State]], state: State) -> None:
    """Run the engines that are not skipped, until the proof is decided."""
    try:
        for engine in (one for one in table if one.stage not in state.options.skipped):
            if state.is_decided or state.has_violation:
                return
            is_optional = engine.stage not in (Stage.WRITTEN, Stage.VERDICTS)
            guard = heuristic(f"the stage {engine.stage}") if is_optional else nullcontext()
            left = min(state.options.timeout, time_left())
            with timed(engine.stage), guard, budget(engine.time and engine.time * left):
                if state.search is None:
                    engine.run(state)
                else:
                    state.search.unless_found(partial(engine.run, state))
    finally:
        if state.search is not None:
            state.search.close()
