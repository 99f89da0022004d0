"""The report on a verification that the time limit has interrupted."""

import dataclasses
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar

from msgspec.structs import replace

from accordant.deadline import reporting, time_left
from accordant.heuristics import has_lacked_memory
from accordant.model.claims import assertions_of
from accordant.model.system import Model
from accordant.prove.obligations import Observer, Progress
from accordant.verdict import (
    Cause,
    EventualityResult,
    FactResult,
    Finding,
    LinearizabilityResult,
    LivenessProof,
    PossibilityResult,
    Possible,
    PropertyResult,
    Report,
    Result,
    ScenarioResult,
    Unknown,
    report_so_far,
)

_LATE = Unknown("out of time", cause=Cause.TIME)

_whole: ContextVar[TimeLimit | None] = ContextVar("the limit of the whole proof", default=None)


class TimeLimit:
    """Follows a verification through its `observer`, in case the time limit interrupts it."""

    def __init__(self, outer: Observer) -> None:
        earlier = "before the proof began" if (whole := _whole.get()) is None else whole.phase
        self.phase: str = "preparing" if time_left() > 0 else earlier
        """The last one that began in time. Earlier specs may have used all of it."""
        self.observer = dataclasses.replace(outer, progress=self._advance, verdict=self._keep)
        self._outer = outer
        self._known: list[Result] = []
        self._start = time.monotonic()

    @contextmanager
    def enclosing(self) -> Iterator[Progress]:
        """Follow all phases of the body, for its parts that begin too late. Yield the callback."""
        token = _whole.set(self)
        try:
            with reporting(self._advance) as advance:
                yield advance
        finally:
            _whole.reset(token)

    def _advance(self, done: int, total: int, text: str) -> None:
        if time_left() > 0:
            self.phase = text
        self._outer.progress(done, total, text)

    def _keep(self, result: Result) -> None:
        self._known.append(result)
        self._outer.verdict(result)

    def interrupted(
        self, model: Model, only: tuple[str, ...], whole: Report | None = None
    ) -> Report:
        """Return a report that does not pass, with the verdicts so far. The others are `unknown`.

        If an earlier part of the work has made a `whole` report, that is used, with its failing
        steps and searches.
        """
        if whole is None:
            for result in list(undecided(model, self._known, only, _LATE)):
                self._keep(result)
            whole = report_so_far(model, self._known)
        report = out_of_time(whole, self.phase)
        return replace(report, selected=only, seconds=time.monotonic() - self._start)


class EarlyLiveness:
    """The failed proofs and model checks of liveness, for verdicts that the time limit replaces."""

    def __init__(self, outer: Observer) -> None:
        self.observer = dataclasses.replace(outer, early=self._note, verdict=self._tell)
        self._outer = outer
        self._proofs: dict[str, LivenessProof] = {}
        self._outlines: dict[str, EventualityResult] = {}
        self._checks: dict[str, Possible | Unknown] = {}

    def _tell(self, result: Result) -> None:
        if isinstance(result, EventualityResult):
            result = self.restored(result)
        self._outer.verdict(result)

    def _note(self, result: Result) -> None:
        """Keep the proof of an early verdict if it has failed, and the instances that have held."""
        self._outer.early(result)
        if not isinstance(result, EventualityResult):
            return
        if result.proof and result.proof.fails:
            self._proofs[name_of(result)] = result.proof
        if result.outline:
            self._outlines[name_of(result)] = result
        match result.verdict:
            case Unknown(held=held, out_of_time=is_late) as stopped if held or is_late:
                self._checks[name_of(result)] = stopped
            case Possible() as passed if not result.eventuality.proof:
                self._checks[name_of(result)] = passed

    def restored(self, result: EventualityResult) -> EventualityResult:
        """Return a verdict with its failed proof and its model check, if it has lost these."""
        if result.verdict is _LATE:
            result = replace(result, verdict=self._checks.get(name_of(result), _LATE))
            if (early := self._outlines.get(name_of(result))) is not None:
                result = replace(result, outline=early.outline, gap=early.gap)
        return replace(result, proof=result.proof or self._proofs.get(name_of(result)))


def out_of_time(report: Report, phase: str) -> Report:
    """Return the report with a finding that keeps it from passing, whatever else it says."""
    limit = "memory" if has_lacked_memory() and time_left() > 0 else "time"
    message = f"the {limit} limit was reached ({phase})"
    finding = Finding("note", "out_of_time", report.model.name, message, None)
    return replace(report, findings=(*report.findings, finding))


def undecided(
    model: Model, known: Sequence[Result], only: Sequence[str], why: Unknown
) -> Iterator[Result]:
    """Yield `unknown` for each claim that was asked for and has no verdict yet."""
    properties = (
        *sorted(model.properties, key=lambda p: p.kind != "safety"),
        *assertions_of(model),
    )
    results: list[Result] = [
        *(FactResult("fact", fact.name, why, fact.span) for fact in model.facts),
        *(PropertyResult(p, "unknown", None, fails=True) for p in properties),
        *(PossibilityResult(claim, why) for claim in model.possibilities),
        *(EventualityResult(claim, why) for claim in model.eventualities),
        *(ScenarioResult(scenario, why) for scenario in model.scenarios),
    ]
    decided = {(type(result), name_of(result)) for result in known}
    for result in results:
        if (type(result), name_of(result)) not in decided and (not only or name_of(result) in only):
            yield result


def name_of(result: Result) -> str:
    """Return the name of the claim that a verdict is about."""
    match result:
        case FactResult():
            return result.name
        case PropertyResult():
            return result.property.name
        case PossibilityResult():
            return result.possibility.name
        case EventualityResult():
            return result.eventuality.name
        case LinearizabilityResult():
            return result.claim.name
        case ScenarioResult():
            return result.scenario.name
