"""The state of a proof, and the one loop that takes it through the stages.

A stage is a function that changes the state. It does nothing if it does not apply, and only
searches run out of turn. So each one can be timed, tested and skipped alone. Skipping one
can only leave a claim undecided: whatever a stage finds is a hint, and every verdict comes from
`decide_claims` or from `Houdini` on the whole model.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import nullcontext
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, NamedTuple, TypeVar

from accordant.deadline import meter
from accordant.frontend import Compiled
from accordant.heuristics import heuristic
from accordant.options.stages import Stage
from accordant.pipeline.proof.extended_proof import is_proved
from accordant.pipeline.proof.stages.budget import Budget
from accordant.prove.findings import Findings
from accordant.prove.lemmas.declaration import Declaration
from accordant.prove.observer import Observer, Progress
from accordant.prove.options import VerifyOptions
from accordant.stopwatch import timed
from accordant.verdict import (
    FactResult,
    Inferred,
    NotReached,
    ObligationResult,
    PropertyResult,
    Report,
    Result,
)

if TYPE_CHECKING:
    from accordant.pipeline.proof.stages.last_run import LastRun
    from accordant.pipeline.proof.stages.selection import Selected


@dataclass(kw_only=True)
class ProofState:
    """What all proofs have. No stage changes the `options` or the `observer`."""

    options: VerifyOptions
    observer: Observer
    budget: Budget
    findings: Findings = field(default_factory=Findings)
    is_decided: bool = False

    @property
    def progress(self) -> Progress:
        """Who is told what the stage does."""
        return self.observer.progress


_State = TypeVar("_State", bound=ProofState)


def run(stages: Mapping[Stage, Callable[[_State], None]], state: _State) -> None:
    """Run the stages that are not skipped in their order, until the proof is decided."""
    for stage in Stage:
        if stage in stages and stage not in state.options.skipped and not state.is_decided:
            is_optional = stage not in (Stage.WRITTEN, Stage.VERDICTS)
            with timed(stage), heuristic(f"the stage {stage}") if is_optional else nullcontext():
                stages[stage](state)


class Verdicts:
    """Passes on the verdicts of one spec, of which several stages may each give their own.

    With `waits`, it holds them back from the first one that inferred invariants may still change.
    Until the end, the observer gets those only as early ones.
    """

    def __init__(self, observer: Observer, *, waits: bool) -> None:
        self._observer = observer
        self._waits = waits
        self._is_waiting = False
        self._reported: dict[object, Result] = {}

    def __call__(self, result: Result) -> None:
        """Pass on a verdict, or hold it back."""
        # With inferred invariants more is said of a safety property that is proved already.
        self._is_waiting |= self._waits and isinstance(result, PropertyResult)
        if self._is_waiting:
            self._observer.early(result)
        else:
            self._pass_on(result)

    def finish(self, report: Report) -> None:
        """Pass on the verdicts of the final report that were held back."""
        for result in report.results if self._waits else ():
            self._pass_on(result)

    def _pass_on(self, result: Result) -> None:
        """Skip what was passed on before: a fact, by a stage that was then abandoned."""
        key = (result.kind, result.name) if isinstance(result, FactResult) else id(result)
        if key not in self._reported:
            self._reported[key] = result  # it is kept, so that no other object gets its id
            self._observer.verdict(result)


class Guess(NamedTuple):
    """A `report` in which all is proved with some `lemmas`, which are `inferred` or all derived."""

    report: Report
    lemmas: Sequence[Declaration]
    inferred: bool


@dataclass(kw_only=True)
class SpecState(ProofState):
    """The proof of `one` spec.

    `uses_inferred`: whether inferred lemmas count. `last` is the record of the run before. `tried`
    has the sets of lemmas that were guessed in vain. `failure` is the first counterexample to
    induction of the written proof. `report` is the best one so far.
    """

    one: Compiled
    uses_inferred: bool
    verdicts: Verdicts
    last: LastRun
    tried: set[tuple[Declaration, ...]] = field(default_factory=lambda: {()})
    postponed: Guess | None = None
    """A proof with the last run's lemmas, which waits until the written one has been tried."""
    failure: ObligationResult | None = None
    searched: set[Stage] = field(default_factory=set)
    """The stages of the search that the first pass has taken ahead of their place."""
    not_reached: Mapping[str, NotReached] = field(default_factory=dict)
    """How far the first pass has looked for each claim, if it had a process of its own."""
    selected: Selected | None = None
    derived: Inferred = field(default_factory=Inferred)
    """What the stage of the verdicts has to say about derived lemmas."""
    report: Report | None = None
    began: float = field(default_factory=lambda: meter().done)
    """The work that was done before this proof."""

    @property
    def first_options(self) -> VerifyOptions:
        """The options for the stages before inference, whose searches are short if it follows."""
        if not self.uses_inferred:
            return self.options
        return replace(self.options, claim_search_seconds=self.budget.claim_search(self.one.model))

    @property
    def reporting(self) -> Observer:
        """The observer for a verification whose report is the spec's."""
        return replace(self.observer, verdict=self.verdicts)

    @property
    def guessing(self) -> Observer:
        """The observer for one whose report counts only if it proves everything."""
        return replace(self.observer, verdict=self.observer.early)

    @property
    def needs_lemmas(self) -> bool:
        """Whether there is no report yet, no known bug, and no selection that suffices."""
        suffices = self.selected is not None and self.selected.suffice
        return self.report is None and not self.findings.has_violation and not suffices

    def conclude(self, report: Report) -> None:
        """Take a report on the whole spec. If it proves every property, no stage follows."""
        self.report = report
        self.is_decided = is_proved(report)
