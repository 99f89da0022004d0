"""The state of one spec's proof: its claims and lemmas, as all engines read and change them."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec import structs

from accordant.deadline import Deadline, time_left
from accordant.finite.steps import initial_structure
from accordant.frontend import Compiled
from accordant.model.claims import selects_all
from accordant.model.system import Model
from accordant.modelcheck.bugs import claim_names
from accordant.modelcheck.executions import by_name, confirmed, taken_again
from accordant.pipeline.proof.lemmas import is_proved
from accordant.pipeline.proof.obligations import ProofState, name_of
from accordant.prove.lemmas import Declaration
from accordant.prove.obligations import Observer
from accordant.verdict import (
    EventualityResult,
    FactResult,
    Inferred,
    NotReached,
    PropertyResult,
    Reachable,
    Report,
    Result,
    Unknown,
)

if TYPE_CHECKING:
    from accordant.inference import Found
    from accordant.pipeline.proof.stages.last_run import LastRun
    from accordant.pipeline.proof.stages.selection import Selected


_RESERVE: Final = 0.1
"""The share of the time limit that is kept for checking what inference has found."""

_LIVENESS_SHARE, _LIVENESS_MOST = 0.4, 4.0
"""Liveness claims that wait keep this share of the time, but at most so many searches' work."""


class Verdicts:
    """Passes on the verdicts of one spec, of which several stages may each give their own.

    It holds them back from the first one that a later stage may change: an open claim's, or any
    property's if it `waits` for inference or the search. Until the end, the observer gets those
    only as early ones. `facts` are the results that it has passed on about quorums.
    """

    def __init__(self, observer: Observer, *, waits: bool) -> None:
        self._observer = observer
        self.waits = waits
        self._is_waiting = False
        self._reported: set[tuple[object, str]] = set()
        self.facts: list[FactResult] = []

    def __call__(self, result: Result) -> None:
        """Pass on a verdict, or hold it back."""
        # With inferred invariants more is said of a safety property that is proved already.
        if isinstance(result, PropertyResult):
            self._is_waiting |= self.waits or result.status == "unknown"
        if self._is_waiting:
            self._observer.early(result)
        else:
            self._pass_on(result)

    def finish(self, report: Report, is_new: bool = False) -> None:
        """Pass on the verdicts of the final report that were held back, or that no stage gave."""
        for result in report.results if self.waits or self._is_waiting or is_new else ():
            self._pass_on(result)

    def _pass_on(self, result: Result) -> None:
        """Skip what was passed on before: a fact, by a stage that was then abandoned."""
        key = result.kind if isinstance(result, FactResult) else type(result), name_of(result)
        if key not in self._reported:
            self._reported.add(key)
            self.facts += [result] if isinstance(result, FactResult) else []
            self._observer.verdict(result)


class Guess(NamedTuple):
    """A `report` in which all is proved with some `lemmas`, which are `inferred` or all derived."""

    report: Report
    lemmas: Sequence[Declaration]
    inferred: bool


@dataclass(kw_only=True)
class SpecState(ProofState):
    """The proof of `one` spec.

    `saved` is the record of the proof file, and `last` that of the run before, or else the same.
    `tried` has the sets of lemmas that were guessed in vain. `report` is the best one so far.
    """

    one: Compiled
    verdicts: Verdicts
    last: LastRun
    saved: LastRun | None = None
    tried: set[tuple[Declaration, ...]] = field(default_factory=lambda: {()})
    postponed: Guess | None = None
    """A proof with the last run's lemmas, which waits until the written one has been tried."""
    livelock: EventualityResult | None = None
    proved: set[str] = field(default_factory=set)
    """The claims that some engine has proved, for the search to leave out."""
    selected: Selected | None = None
    derived: Inferred = field(default_factory=Inferred)
    """What the stage of the verdicts has to say about derived lemmas."""
    unfinished: Found | None = None
    """What inference has found, if it does not suffice."""
    report: Report | None = None

    @property
    def is_full(self) -> bool:
        """Whether this is no quick run."""
        return not self.options.is_quick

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
                self.search.close()
        tell(result)

    @property
    def open_claims(self) -> tuple[str, ...]:
        """The names of the claims to search for."""
        model, options, report = self.one.model, self.options, self.report
        if not (options.search or options.searches_if_unproved):
            return ()
        names = claim_names(model)
        if report is not None:
            unknown = (one for one in report.properties if one.status == "unknown")
            asked = {r.property.name for r in unknown if r.execution or not options.search}
            return () if report.status == "vacuous" else tuple(n for n in names if n in asked)
        if not (self.needs_lemmas and options.stops_at_bugs):
            return ()
        chosen = names if selects_all(model, options.only) else options.only
        return tuple(name for name in names if name in chosen and name not in self.proved)

    @property
    def has_violation(self) -> bool:
        """See `ProofState`."""
        led_to = (isinstance(result.verdict, Reachable) for result in self.findings.scenarios)
        return super().has_violation or self.livelock is not None or any(led_to)

    @property
    def needs_lemmas(self) -> bool:
        """Whether there is no report yet, and no selection that suffices."""
        return self.report is None and not (self.selected is not None and self.selected.suffice)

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
