"""The documents of `explore`, `simulate` and `check-trace` as outcomes."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import replace
from typing import Final

from accordant.document.common import Claim, Located, Place
from accordant.document.runs import (
    Exploration,
    LogCheck,
    ModelBasedTest,
    Replay,
    Simulation,
    TraceCheck,
    Violation,
)
from accordant.report.ci.assumptions import of_assumptions
from accordant.report.ci.outcome import Outcome, Result
from accordant.report.ci.verify import of_diagnostics, of_findings, steps_of, violated
from accordant.report.text.explore import ENDINGS, VACUOUS, complete
from accordant.report.text.logs import log_lines
from accordant.report.text.plurals import plural
from accordant.report.text.simulate import outcomes
from accordant.report.text.trace import HEADLINES

_RESULTS: Final[Mapping[str, Result]] = {
    "conforms": "passed",
    "deviates": "failed",
    "unknown": "unknown",
}


def _undisturbed(
    suite: str, claims: Iterable[Claim], judge: Callable[[str], tuple[Result, str]]
) -> Iterator[Outcome]:
    """Yield an outcome for each claim of a run without a violation; `judge` takes its name."""
    return (Outcome(suite, c.kind, c.name, *judge(c.name), c.place) for c in claims)


def _stopped(claims: list[Claim], failure: Outcome) -> Iterator[Outcome]:
    """Yield the failure that has ended a run, as its claim's if it has one, and skip the others."""
    for claim in claims:
        if claim.name == failure.name:
            yield replace(failure, rule=claim.kind, place=failure.place or claim.place)
        else:
            message = f"not decided, because the run stopped at a violation of {failure.name}"
            yield Outcome(failure.suite, claim.kind, claim.name, "skipped", message, claim.place)
    if all(claim.name != failure.name for claim in claims):
        yield failure


def of_exploration(run: Exploration) -> Iterator[Outcome]:
    """Yield the outcomes of `explore`."""
    yield from of_diagnostics(run.diagnostics)
    if (found := run.execution) is not None and (name := run.violated) is not None:
        message, steps = violated(name, found), steps_of(run.actions, found)
        failure = Outcome(run.file, "exploration", name, "failed", message, None, found.text, steps)
        yield from _stopped(run.claims, failure)
        return
    ending = run.reason or ENDINGS[run.ending] or VACUOUS

    def judge(name: str) -> tuple[Result, str]:
        if name in run.unsure:
            return (
                "unknown",
                "violated only because a finite instance lacks further values, or at no real times",
            )
        if run.status != "holds":
            return "unknown", f"{name} is not decided: {ending}"
        whole = plural(complete(run), "fully explored instance")
        return "passed", f"not violated in {whole}; not a proof for all sizes"

    yield from _undisturbed(run.file, run.claims, judge)
    yield from of_assumptions(run.file, run.assumptions)
    if run.status != "holds":
        message = ending if run.ending == "done" else f"not every state was visited: {ending}"
        yield Outcome(run.file, "exploration", run.protocol, "unknown", message)


def of_simulation(run: Simulation | Replay | ModelBasedTest) -> Iterator[Outcome]:
    """Yield the outcomes of `simulate`."""
    claims = [c for c in run.claims if not run.safety_only or c.kind != "invariant"]
    yield from of_findings(run.file, run.on_demand)
    violation: Violation | None
    if isinstance(run, Replay):
        violation, seed = next(iter(run.violations), None), None
        unchecked = {c.name: "its stable phase is undecided" for c in run.liveness if c.undecided}
    else:
        violation, unchecked = run.violation, run.unchecked
        seed = None if run.violation is None else run.violation.seed
    if violation is not None and run.status == "violation":
        name, where = violation.name, "" if seed is None else f"seed {seed}, "
        lines = [] if run.listing is None else run.listing.transcript or run.listing.steps
        message = f"{violation.kind} `{name}` in {where}step {violation.step}"
        details, steps = (
            "\n".join((violation.detail, "", *lines)),
            (Located(x, None) for x in lines),
        )
        stuck = [claim.place for claim in run.liveness if claim.name == name]
        rule, place = ("eventually", stuck[0]) if stuck else ("conformance", None)
        failure = Outcome(run.file, rule, name, "failed", message, place, details, (*steps,))
        yield from _stopped(claims, failure)
        return
    checked, why = run.status == "no violation" or bool(unchecked), "no node took a step"
    if run.status == "unknown":
        why = "a step could not be decided" if violation else "a timeout was never observed"

    def judge(name: str) -> tuple[Result, str]:
        if not checked or name in unchecked:
            return "unknown", f"{name} was not checked: {unchecked.get(name, why)}"
        return "passed", "not violated in any step that was simulated"

    yield from _undisturbed(run.file, claims, judge)
    for one in run.liveness:
        verdict, text = judge(one.name)
        text = outcomes(one) if verdict == "passed" else text
        yield Outcome(run.file, "eventually", one.name, verdict, text, one.place)
    message = "no violation" if checked else f"nothing checked: {why}"
    if reasons := "; ".join(f"{name}: {reason}" for name, reason in unchecked.items()):
        message = f"not everything was checked: {reasons}"
    result: Result = "passed" if run.status == "no violation" else "unknown"
    yield Outcome(run.file, "conformance", run.protocol, result, message)


def of_trace(run: TraceCheck, suite: str) -> Iterator[Outcome]:
    """Yield the outcomes of `check-trace`, as part of a `suite`."""
    steps, result = plural(run.steps, "step"), _RESULTS[run.status]
    if run.kind is not None and run.name is not None:
        spec, at = run.spec or [], run.place
        related = [Located(one.remark, one.range) for one in spec]
        if at is not None:
            related.append(Located(f"recorded by {at.node}", Place(at.file, at.line, 1, at.line)))
        message, place = f"{HEADLINES[run.kind]}: {run.name}", spec[0].range if spec else None
        details = "\n".join((run.detail or "", *(f"{one.place}: {one.remark}" for one in spec)))
        failure = Outcome(suite, "conformance", run.name, result, message, place, details)
        yield from _stopped(run.claims, replace(failure, related=tuple(related)))
    else:
        why, text = run.explanation, f"{steps}, all conform to the model"
        judged = result, why or f"not violated in {steps}"
        yield from _undisturbed(suite, run.claims, lambda name: judged)
        text = text if why is None else f"unknown after {text}: {why}"
        yield Outcome(suite, "conformance", run.protocol, result, text)
    yield from _left_out(suite, run.left_out)


def of_log(run: LogCheck) -> Iterator[Outcome]:
    """Yield the verdict on a log, located at the line that is not explained, and the warnings."""
    (headline, *rest), at, result = log_lines(run), run.place, _RESULTS[run.status]
    place = None if at is None else Place(at.file, at.line, 1, at.line, len(at.text) + 1)
    details = "" if result == "passed" else "".join(f"{line}\n" for line in rest)
    yield Outcome(run.log, "conformance", run.protocol, result, headline, place, details)
    yield from _left_out(run.log, run.left_out)
    yield from (Outcome(run.log, "conformance", run.protocol, "warning", w) for w in run.warnings)


def _left_out(suite: str, left_out: Mapping[str, str]) -> Iterator[Outcome]:
    for file, why in left_out.items():
        message = f"{file} was left out: {why}"
        yield Outcome(suite, "conformance", file, "warning", message, Place(file))
