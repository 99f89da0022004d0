"""The state of one spec's proof: its claims and lemmas, as all engines read and change them."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec import structs

from accordant.deadline import meter, time_left
from accordant.frontend import Compiled
from accordant.model.claims import assertions_of, selects_all
from accordant.modelcheck.background import Beside, Question
from accordant.modelcheck.confirm import confirmed
from accordant.modelcheck.instances.needs import counterexample_sizes
from accordant.options.stages import Stage
from accordant.pipeline.proof.extended_proof import is_proved
from accordant.pipeline.proof.stages.scheduler import ProofState
from accordant.prove.lemmas.declaration import Declaration
from accordant.prove.observer import Observer
from accordant.prove.options import VerifyOptions
from accordant.verdict import (
    FactResult,
    Inferred,
    NotReached,
    ObligationResult,
    PropertyResult,
    Reachable,
    Report,
    Result,
)

if TYPE_CHECKING:
    from accordant.pipeline.proof.stages.last_run import LastRun
    from accordant.pipeline.proof.stages.selection import Selected


_HEAD_START: Final = 1.0
"""The work before a failing step counts as a sign of a bug. Most right specs have their derived
lemmas by then, sooner than the search is compiled."""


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

    @property
    def are_final(self) -> bool:
        """Whether a verdict on a claim has been passed on, so that its stage cannot begin again."""
        return any(not isinstance(one, FactResult) for one in self._reported.values())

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
    has_failed: bool = False
    """Whether a claim has a failing step that no candidate is known to exclude."""
    proved: set[str] = field(default_factory=set)
    """The claims that some engine has proved. Only the search relies on it, to stop."""
    selected: Selected | None = None
    derived: Inferred = field(default_factory=Inferred)
    """What the stage of the verdicts has to say about derived lemmas."""
    report: Report | None = None
    began: float = field(default_factory=lambda: meter().done)
    """The work that was done before this proof."""

    @property
    def searches_long(self) -> bool:
        """Whether the search continues after its first look: if inference may follow."""
        return self.uses_inferred and self.options.policy.has_slow_stages

    @property
    def first_options(self) -> VerifyOptions:
        """The options for the engines before inference, which leave searching to the search."""
        if not self.uses_inferred:
            return self.options
        is_beside = self.searches_long and self.search is not None and self.options.stops_at_bugs
        is_cut_off = self.findings.has_violation and not self.findings.executions  # by a scenario
        work = 0.0 if is_beside and not is_cut_off else self.budget.claim_search(self.one.model)
        return replace(self.options, claim_search_seconds=work)

    @property
    def reporting(self) -> Observer:
        """The observer for a verification whose report is the spec's."""
        return replace(self.observer, verdict=partial(self._note, self.verdicts))

    @property
    def guessing(self) -> Observer:
        """The observer for one whose report counts only if it proves everything."""
        return replace(self.observer, verdict=partial(self._note, self.observer.early))

    def _note(self, tell: Callable[[Result], None], result: Result) -> None:
        if isinstance(result, PropertyResult) and result.status == "proved":
            self.proved.add(result.property.name)
            if self.search is not None and self.proved.issuperset(self.search.question.names):
                self.exchange()
        tell(result)

    @property
    def open_claims(self) -> tuple[str, ...]:
        """The names of the claims to search for. None is once a bug or a whole proof is known."""
        model, options, report = self.one.model, self.options, self.report
        if report is not None:
            if report.status in ("refuted", "vacuous") or not self.searches_long:
                return ()
            unknown = (one for one in report.properties if one.status == "unknown")
            asked = (one for one in unknown if one.execution is not None or not options.search)
            own = {claim.name for claim in (*model.properties, *assertions_of(model))}
            return tuple(one.property.name for one in asked if one.property.name in own)
        if not (self.needs_lemmas and options.stops_at_bugs):
            return ()
        names = dict.fromkeys(claim.name for claim in (*model.properties, *assertions_of(model)))
        chosen = [*names] if selects_all(model, options.only) else options.only
        return tuple(name for name in names if name in chosen and name not in self.proved)

    @property
    def looks_wrong(self) -> bool:
        """See `ProofState`."""
        is_late = meter().done - self.began >= _HEAD_START
        return self.searches_long and (self.report is not None or (self.has_failed and is_late))

    @property
    def shares_work(self) -> bool:
        """Not at first with `build`, as most specs that are built are right; nor amid verdicts."""
        return self.report is not None or (self.options.search and not self.verdicts.are_final)

    @property
    def has_report(self) -> bool:
        """See `ProofState`."""
        return self.report is not None

    @property
    def question(self) -> Question:
        """What the search is asked now. The sizes of failing steps are its hints."""
        model, options, report = self.one.model, self.options, self.report
        steps = [*filter(None, [self.failure])] if report is None else report.obligations
        names = self.open_claims
        return Question(
            model,
            names,
            self.budget.long_search if self.searches_long else 0.0,
            counterexample_sizes(model, steps) if names else (),
            options.endless,
            options.seed,
            options.jobs,
            look=sum(self.budget.looks(model)),
            begins_deep=self.searches_long,
        )

    def exchange(self) -> None:
        """See `ProofState`. A search that has nothing more to do is lent to the other engines."""
        options = self.options
        is_wanted = options.search or options.searches_before_lemmas
        if not is_wanted or Stage.SEARCH in options.skipped:
            return
        self.search = search = self.search or Beside(self.question)
        if search.has_found and not self.findings.executions:
            search.wait(time_left())
            self.findings.executions = search.executions
            if self.report is None:
                self.selected = None  # the report is the same, whichever process was faster
            else:
                self.report = with_answers(self.report, search.answers)
        search.ask(self.question)
        self.findings.search = search.idle_search if search.has_ended else None

    @property
    def needs_lemmas(self) -> bool:
        """Whether there is no report yet, no known bug, and no selection that suffices."""
        suffices = self.selected is not None and self.selected.suffice
        return self.report is None and not self.findings.has_violation and not suffices

    def conclude(self, report: Report) -> None:
        """Take a report on the whole spec. If it proves every property, no stage follows."""
        self.report = report
        self.is_decided = is_proved(report)


def with_answers(report: Report, answers: Mapping[str, Reachable | NotReached]) -> Report:
    """Return a report with what a search for executions has found of what is not proved."""
    properties = tuple(
        structs.replace(
            result,
            status="refuted" if isinstance(answer, Reachable) else result.status,
            execution=confirmed(report.model, answer),
        )
        if result.status == "unknown" and answer is not None
        else result
        for result in report.properties
        for answer in (answers.get(result.property.name),)
    )
    return structs.replace(report, properties=properties)
