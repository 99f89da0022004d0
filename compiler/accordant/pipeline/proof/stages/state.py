"""The state of one spec's proof: its claims and lemmas, as all engines read and change them."""

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec import structs

from accordant.deadline import Deadline, meter, time_left
from accordant.finite.domains.integers import has_computed_values
from accordant.finite.steps.successors import initial_structure
from accordant.frontend import Compiled
from accordant.model.claims import assertions_of, selects_all
from accordant.model.system import Model
from accordant.modelcheck.background import Beside, Question
from accordant.modelcheck.confirm import confirmed
from accordant.modelcheck.instances.needs import counterexample_sizes
from accordant.modelcheck.shallow import usual_work
from accordant.modelcheck.trace_transfer import by_name, taken_again
from accordant.options.stages import Stage
from accordant.pipeline.proof.extended_proof import is_proved
from accordant.pipeline.proof.stages.scheduler import ProofState
from accordant.pipeline.proof.time_limit import name_of
from accordant.prove.lemmas.declaration import Declaration
from accordant.prove.observer import Observer
from accordant.verdict import (
    FactResult,
    Inferred,
    NotReached,
    ObligationResult,
    PropertyResult,
    Reachable,
    Report,
    Result,
    Unknown,
)

if TYPE_CHECKING:
    from accordant.inference.find import Found
    from accordant.pipeline.proof.stages.last_run import LastRun
    from accordant.pipeline.proof.stages.selection import Selected


_HEAD_START: Final = 1.0
"""The work before a failing step counts as a sign of a bug. Most right specs have their derived
lemmas by then, sooner than the search is compiled."""

_PROMISING: Final = 50.0
"""The weight of any engine while nothing suggests a bug."""

LIVENESS_WEIGHT: Final = 4.0
"""That of a check of liveness, which has its own bugs to find."""

_FIRST_LOOK: Final = 0.4
"""The most work for the search before lemmas are derived. It is all that a small spec gets."""

_RESERVE: Final = 0.1
"""The share of the time limit that is kept for checking what inference has found."""

_LIVENESS_SHARE, _LIVENESS_MOST = 0.4, 4.0
"""Liveness claims that wait keep this share of the time, but at most so many searches' work."""


class Verdicts:
    """Passes on the verdicts of one spec, of which several stages may each give their own.

    It holds them back from the first one that a later stage may change: an open claim's, or with
    `waits` for inference any property's. Until the end, the observer gets those only as early ones.
    """

    def __init__(self, observer: Observer, *, waits: bool) -> None:
        self._observer = observer
        self._waits = waits
        self._is_waiting = False
        self._reported: set[tuple[object, str]] = set()
        self.are_final = False
        """Whether a verdict on a claim has been passed on, so that its stage cannot begin again."""

    def __call__(self, result: Result) -> None:
        """Pass on a verdict, or hold it back."""
        # With inferred invariants more is said of a safety property that is proved already.
        if isinstance(result, PropertyResult):
            self._is_waiting |= self._waits or result.status == "unknown"
        if self._is_waiting:
            self._observer.early(result)
        else:
            self._pass_on(result)

    @property
    def has_begun(self) -> bool:
        """Whether the properties have verdicts, so that only checks of instances remain."""
        return self._is_waiting

    def finish(self, report: Report) -> None:
        """Pass on the verdicts of the final report that were held back."""
        for result in report.results if self._waits or self._is_waiting else ():
            self._pass_on(result)

    def _pass_on(self, result: Result) -> None:
        """Skip what was passed on before: a fact, by a stage that was then abandoned."""
        key = result.kind if isinstance(result, FactResult) else type(result), name_of(result)
        if key not in self._reported:
            self._reported.add(key)
            self.are_final |= not isinstance(result, FactResult)
            self._observer.verdict(result)


class Guess(NamedTuple):
    """A `report` in which all is proved with some `lemmas`, which are `inferred` or all derived."""

    report: Report
    lemmas: Sequence[Declaration]
    inferred: bool


@dataclass(kw_only=True)
class SpecState(ProofState):
    """The proof of `one` spec.

    `last` is the record of the run before. `tried` has the sets of lemmas that were guessed in
    vain. `failure` is the first counterexample to induction of the written proof. `report` is the
    best one so far.
    """

    one: Compiled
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
    unfinished: Found | None = None
    """What inference has found, if it does not suffice."""
    report: Report | None = None
    began: float = field(default_factory=lambda: meter().done)
    """The work that was done before this proof."""

    @property
    def is_full(self) -> bool:
        """Whether this is no quick run, so that the search runs beside the engines."""
        return self.options.policy.has_slow_stages

    @property
    def looks(self) -> tuple[float, float]:
        """The work of the search's first look before lemmas are derived, and after that."""
        most = self.options.search_seconds
        both = min(usual_work(self.one.model), most)
        before, after = self.options.policy.first_searches(min(both, _FIRST_LOOK), both)
        return before, min(after, most - before)

    @property
    def long_search(self) -> float:
        """The most work for the search after that; infinite if only time ends it.

        Once something is refuted there is a bug to fix, so the other claims get only the look.
        """
        options, report = self.options, self.report
        is_refuted = report is not None and report.status == "refuted"
        if is_refuted or (report is None and not self.is_full):
            return 0.0
        work = max(options.search_seconds, self.infer_seconds if options.endless else 0)
        work = math.inf if work >= options.timeout else work
        return options.policy.long_search(work, usual_work(self.one.model))

    @cached_property
    def end(self) -> Deadline:
        """When inference and the search end, so that there is time for the engines after them."""
        options = self.options
        left = min(options.timeout, time_left())
        kept = min(_RESERVE * options.timeout, left / 2) if self.uses_inferred else 0.0
        verdicts = (one.verdict for one in (self.report.in_instances if self.report else ()))
        if any(isinstance(one, Unknown) and one.out_of_time for one in verdicts):
            kept = max(kept, min(_LIVENESS_SHARE * left, _LIVENESS_MOST * options.search_seconds))
        return Deadline(left - kept)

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
        """The names of the claims to search for. None is once the search has found a bug."""
        model, options, report = self.one.model, self.options, self.report
        if report is not None:
            if report.status == "vacuous" or self.findings.executions:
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

    def weight(self, usual: float) -> float:
        """The search gets its whole share only once a failing step suggests a bug."""
        is_late = meter().done - self.began >= _HEAD_START
        if not (self.is_full and (self.report is not None or (self.has_failed and is_late))):
            return _PROMISING
        return LIVENESS_WEIGHT if self.report is None and self.verdicts.has_begun else usual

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
            self.long_search,
            counterexample_sizes(model, steps) if names else (),
            options.endless,
            options.seed,
            options.jobs if self.is_full else 1,
            look=sum(self.looks),
            begins_deep=self.is_full,
            # With integers or lists, one instance can take longer to compile than a quick run.
            compiles=self.is_full or not has_computed_values(model),
            unsearched=options.policy.unsearched,
        )

    def exchange(self) -> None:
        """See `ProofState`. A search that has nothing more to do is lent to the other engines."""
        options = self.options
        is_wanted = options.search or options.searches_before_lemmas
        if not is_wanted or Stage.SEARCH in options.skipped:
            return
        pool = options.pool if self.is_full else None
        self.search = search = self.search or Beside(self.question, pool=pool)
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
            execution=confirmed(report.model, _in_model(report.model, answer)),
        )
        if result.status == "unknown" and answer is not None
        else result
        for result in report.properties
        for answer in (answers.get(result.property.name),)
    )
    return structs.replace(report, properties=properties)


def _in_model(model: Model, answer: Reachable | NotReached) -> Reachable | NotReached:
    """Return an answer about a model to which lemmas may have added histories."""
    if isinstance(answer, NotReached):
        return answer
    start = answer.trace.states[0]
    if all(one in start.relations or one in start.functions for one in model.symbols):
        return answer
    return taken_again(model, replace(by_name(answer), start=initial_structure(model, start)))
