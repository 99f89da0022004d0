"""The report on a verification that the time limit has interrupted."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Sequence

from msgspec.structs import replace

from accordant.deadline import OutOfTime, limited, time_left
from accordant.model.system import Model, Property
from accordant.prove.options import Progress
from accordant.verdict import (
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

_LATE = Unknown("out of time")


def report_in_time(
    model: Model,
    seconds: float,
    only: tuple[str, ...],
    progress: Progress,
    tell: Callable[[Result], None],
    work: Callable[[Progress, Callable[[Result], None]], Report],
    so_far: Callable[[], Report | None] = lambda: None,
) -> Report:
    """Return the report of `work`; if that overruns `seconds`, the verdicts it gave until then.

    All other claims are `unknown` in that case, and the report does not pass. If an earlier part of
    the work has made a whole report, `so_far` returns it, with its failing steps and searches.
    """
    start, phase, known = time.monotonic(), first_phase(), list[Result]()

    def advance(done: int, total: int, text: str) -> None:
        nonlocal phase
        if time_left() > 0:
            phase = text
        progress(done, total, text)

    def keep(result: Result) -> None:
        known.append(result)
        tell(result)

    try:
        return limited(seconds, lambda: work(advance, keep))
    except OutOfTime:
        if (report := so_far()) is None:
            for result in list(_undecided(model, known, only)):
                keep(result)
            report = report_so_far(model, known)
        report = out_of_time(report, phase)
        return replace(report, selected=only, seconds=time.monotonic() - start)


class EarlyLiveness:
    """The failed proofs and model checks of liveness, for verdicts that the time limit replaces."""

    def __init__(self) -> None:
        self._proofs: dict[str, LivenessProof] = {}
        self._checks: dict[str, Possible | Unknown] = {}

    def note(self, result: Result) -> None:
        """Keep the proof of an early verdict if it has failed, and the instances that have held."""
        if not isinstance(result, EventualityResult):
            return
        if result.proof and result.proof.fails:
            self._proofs[name_of(result)] = result.proof
        match result.verdict:
            case Unknown(held=held, out_of_time=is_late) as stopped if held or is_late:
                self._checks[name_of(result)] = stopped
            case Possible() as passed if not result.eventuality.proof:
                self._checks[name_of(result)] = passed

    def restored(self, result: EventualityResult) -> EventualityResult:
        """Return a verdict with its failed proof and its model check, if it has lost these."""
        if result.verdict is _LATE:
            result = replace(result, verdict=self._checks.get(name_of(result), _LATE))
        return replace(result, proof=result.proof or self._proofs.get(name_of(result)))


def first_phase() -> str:
    """Return what to call the start of a proof. Earlier specs may have used all the time."""
    return "preparing" if time_left() > 0 else "before the proof began"


def out_of_time(report: Report, phase: str) -> Report:
    """Return the report with a finding that keeps it from passing, whatever else it says."""
    message = f"the time limit was reached ({phase})"
    finding = Finding("note", "out_of_time", report.model.name, message, None)
    return replace(report, findings=(*report.findings, finding))


def _undecided(model: Model, known: Sequence[Result], only: Sequence[str]) -> Iterator[Result]:
    """Yield `unknown` for each claim that was asked for and has no verdict yet."""
    properties = sorted(model.properties, key=lambda p: p.kind != "safety")
    for action in model.actions:
        properties += (Property("assertion", a.name, a.formula, a.span) for a in action.assertions)
    results: list[Result] = [
        *(FactResult("fact", fact.name, _LATE, fact.span) for fact in model.facts),
        *(PropertyResult(p, "unknown", None, fails=True) for p in properties),
        *(PossibilityResult(claim, _LATE) for claim in model.possibilities),
        *(EventualityResult(claim, _LATE) for claim in model.eventualities),
        *(ScenarioResult(scenario, _LATE) for scenario in model.scenarios),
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
