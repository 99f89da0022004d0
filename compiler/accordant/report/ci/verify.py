"""Verdicts as outcomes, from which the reports for other tools are written.

What is not all well here is exactly what makes a command's exit code other than 0.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace

from accordant.diagnostics import Diagnostic, Severity, Span
from accordant.model.system import Eventuality, Model, Possibility
from accordant.report.ci.outcome import Moment, Outcome, Place
from accordant.report.ci.outcome import Result as Judged
from accordant.report.text.instances import (
    assumed,
    ending,
    gaps,
    loss_warning,
    next_command,
    seen,
    skipped,
)
from accordant.report.text.plurals import plural
from accordant.verdict import (
    FactProved,
    FactRefuted,
    FactResult,
    Impossible,
    LinearizabilityResult,
    NotReached,
    ObligationResult,
    Possible,
    PropertyResult,
    Proved,
    Reachable,
    Refuted,
    Report,
    ScenarioResult,
    Trace,
    Unknown,
)


def place_of(span: Span | None) -> Place | None:
    """Return a place of a spec."""
    if span is None:
        return None
    return Place(span.source.path, span.line, span.column, span.end_line, span.end_column)


def of_diagnostics(diagnostics: Iterable[Diagnostic]) -> Iterator[Outcome]:
    """Yield an outcome for each mistake in a spec."""
    for diagnostic in diagnostics:
        span = diagnostic.span
        yield Outcome(
            suite=span.source.path,
            rule=diagnostic.code.value,
            name=f"{diagnostic.code.value} at line {span.line}",
            result="mistake" if diagnostic.severity is Severity.ERROR else "warning",
            message=diagnostic.message,
            place=place_of(span),
            details="" if diagnostic.help is None else f"help: {diagnostic.help}",
            related=tuple(Moment(label.text, place_of(label.span)) for label in diagnostic.labels),
        )


def moments(model: Model, trace: Trace) -> tuple[Moment, ...]:
    """Return the steps of an execution, each with the place of its handler."""
    from accordant.report.text.executions import describe_steps

    return tuple(
        Moment(str(text), place_of(step.action.span))
        for text, step in zip(describe_steps(model, trace), trace.steps, strict=True)
    )


def told(model: Model, trace: Trace, again: bool = False) -> str:
    """Return an execution as text, with its diagram. `again`: see `trace_text`."""
    from accordant.report.text.executions import trace_diagram, trace_text

    return f"{trace_text(model, trace, again)}\n\n{trace_diagram(model, trace)}"


def _broken(model: Model, execution: Reachable) -> tuple[str, str, tuple[Moment, ...]]:
    """Return what is said of an execution that breaks something: message, details and steps."""
    from accordant.report.text.links import exclusion_lines

    steps = plural(len(execution.trace.steps), "step")
    message = f"{execution.name} is violated by an execution of {steps}"
    details = "\n".join((told(model, execution.trace), *exclusion_lines(model, execution)))
    return message, details, moments(model, execution.trace)


# --- verify and build ---------------------------------------------------------------------------


def of_report(report: Report, path: str) -> Iterator[Outcome]:
    """Yield an outcome for each verdict on the spec at `path`, and for what makes it hollow."""
    yield from (_fact(path, result) for result in report.facts)
    own = (r for r in report.properties if r.property.name not in report.inferred.names)
    yield from (_property(report, path, result) for result in own)
    yield from (_linearizable(report, path, result) for result in report.linearizabilities)
    yield from _others(report, path)
    for possible in report.possibilities:
        outcome = _in_instances(report, path, "possible", possible.possibility, possible.verdict)
        yield replace(
            outcome, details="\n".join((outcome.details, *assumed(report.model, possible)))
        )
        if isinstance(stuck := possible.with_loss, Reachable):
            yield replace(
                outcome,
                name=f"{outcome.name} with lost messages",
                result="warning",
                message=loss_warning(possible) or "",
                details=told(report.model, stuck.trace),
                steps=moments(report.model, stuck.trace),
            )
    for due in report.eventualities:
        yield _in_instances(report, path, "eventually", due.eventuality, due.verdict)
    yield from (_scenario(report, path, result) for result in report.scenarios)
    for finding in report.findings:
        mild: Judged = "unknown" if finding.undecided else "note"
        yield Outcome(
            path,
            finding.kind,
            finding.name,
            "failed" if finding.severity == "error" else mild,
            finding.message,
            place_of(finding.span),
        )


def _fact(path: str, result: FactResult) -> Outcome:
    verdicts: dict[type, Judged] = {FactProved: "passed", FactRefuted: "failed", Unknown: "unknown"}
    match result.verdict:
        case FactProved():
            message = "proved"
        case FactRefuted(explanation=explanation):
            message = f"{result.name} is refuted: {explanation}"
        case Unknown(reason=reason):
            message = f"{result.name} is not proved: {reason}"
    name = result.name if result.kind == "fact" else f"{result.name} is {result.kind}"
    judged, place = verdicts[type(result.verdict)], place_of(result.span)
    return Outcome(path, "fact", name, judged, message, place)


def _property(report: Report, path: str, result: PropertyResult) -> Outcome:
    property_, own = result.property, _obligations(report, result.property.name)
    steps: tuple[Moment, ...] = ()
    judged: Judged = "unknown"
    if isinstance(result.execution, Reachable) and result.status == "refuted":
        judged = "failed"
        message, details, steps = _broken(report.model, result.execution)
        for other in result.others:
            details += f"\n\nAnother counterexample:\n\n{told(report.model, other.trace)}"
    elif result.status == "proved" and report.vacuity is not None:
        judged, details = "failed", ""
        message = f"{property_.name} holds only vacuously: {report.vacuity.message}"
    elif result.status == "proved":
        judged, message, details = "passed", "proved", ""
        if result.rests_on:
            lines = ", ".join(str(line) for line in sorted({s.line for s in result.rests_on}))
            message += f", under the spec's assumptions (line {lines})"
    else:
        open_ = [r for r in own if not isinstance(r.verdict, Proved)]
        if any(isinstance(r.verdict, Refuted) for r in open_):
            judged = "failed"
        message, details = _unproved(report, property_.name, open_, result.execution)
    return Outcome(
        suite=path,
        rule=property_.kind,
        name=property_.name,
        result=judged,
        message=message,
        place=place_of(property_.span),
        details=details,
        steps=steps,
        seconds=sum(r.seconds for r in own),
    )


def _linearizable(report: Report, path: str, result: LinearizabilityResult) -> Outcome:
    from accordant.report.text.linearizability import remarks, verdict_text

    name, details, steps = result.claim.name, "\n".join(remarks(result)), tuple[Moment, ...]()
    judged: Judged = "unknown" if result.status == "unknown" else "passed"
    message = verdict_text(result)
    if isinstance(result.verdict, Reachable):
        judged = "failed"
        message, details, steps = _broken(report.model, result.verdict)
    elif result.marks is not None and result.misplaced is None:
        marks = _property(report, path, result.marks)
        if marks.result != "passed":
            judged, message = marks.result, f"{marks.message}; model checking: {message}"
            details = f"{marks.details}\n\n{details}"
    return Outcome(
        path, "linearizable", name, judged, message, place_of(result.claim.span), details, steps
    )


def _obligations(report: Report, name: str) -> list[ObligationResult]:
    return [result for result in report.obligations if result.obligation.name == name]


def _unproved(
    report: Report,
    name: str,
    results: list[ObligationResult],
    execution: Reachable | NotReached | None,
) -> tuple[str, str]:
    """Return a sentence and the details on what is neither proved nor broken by an execution."""
    from accordant.report.text.executions import counterexample_text

    message = f"{name} is not proved"
    if not results:
        message += ": its proof depends on an unproved claim"
    parts = []
    for result in results:
        action = result.obligation.action
        where = "the initial state" if action is None else action.name
        match result.verdict:
            case Refuted(counterexample=found):
                parts += [f"{where} violates it:", counterexample_text(report.model, found), ""]
            case Unknown(reason=reason):
                parts.append(f"{where}: unknown: {reason}")
            case Proved():
                pass
    if any(isinstance(result.verdict, Refuted) for result in results):
        message += ": not inductive"
    if isinstance(execution, NotReached):
        parts.append(f"No violating execution was found: {execution.bound}.")
    return message, "\n".join(parts).rstrip()


def _others(report: Report, path: str) -> Iterator[Outcome]:
    """Yield outcomes for obligations of which no property has the verdict.

    They are those of selected actions, and those that the encoding adds and that are not proved.
    """
    known = {result.property.name for result in report.properties}
    known |= {result.claim.name for result in report.linearizabilities}
    groups: dict[str, list[ObligationResult]] = {}
    for result in report.obligations:
        if result.obligation.name not in known:
            action = result.obligation.action
            chosen = action is not None and action.name in report.selected
            name = action.name if chosen and action is not None else result.obligation.name
            if chosen or not isinstance(result.verdict, Proved):
                groups.setdefault(name, []).append(result)
    for name, results in groups.items():
        open_ = [r for r in results if not isinstance(r.verdict, Proved)]
        message, details = "preserves every property, if all hold before the step", ""
        judged: Judged = "passed"
        if open_:
            refuted = any(isinstance(r.verdict, Refuted) for r in open_)
            judged = "failed" if refuted else "unknown"
            lost = ", ".join(dict.fromkeys(r.obligation.name for r in open_))
            message = f"{name} does not preserve {lost}"
            details = _unproved(report, lost, open_, None)[1]
        action = results[0].obligation.action
        place = place_of(None if action is None else action.span)
        seconds = sum(r.seconds for r in results)
        yield Outcome(path, "action", name, judged, message, place, details, seconds=seconds)


def _in_instances(
    report: Report,
    path: str,
    rule: str,
    claim: Possibility | Eventuality,
    verdict: Possible | Reachable | Unknown,
) -> Outcome:
    name, place = claim.name, place_of(claim.span)
    details, steps = "", tuple[Moment, ...]()
    match verdict:
        case Possible(instances=instances):
            judged: Judged = "passed"
            message = "holds in these instances; not a proof for every number of nodes"
            message += gaps([verdict])
            details = "\n".join((*map(seen, instances), *map(skipped, verdict.skipped)))
        case Reachable(trace=trace, endless=endless):
            judged = "failed"
            count = plural(len(trace.steps), "step")
            message = f"{name} becomes unreachable after an execution of {count}"
            details = told(report.model, trace, again=endless is not None)
            steps = moments(report.model, trace)
            if endless is not None:
                message = (
                    f"{name} is violated by a fair execution: {ending(endless, len(trace.steps))}"
                )
        case Unknown(reason=reason):
            judged, message = "unknown", f"{name} is not decided: {reason}"
            details = f"next: {command}" if (command := next_command(path, name, verdict)) else ""
    return Outcome(path, rule, name, judged, message, place, details, steps)


def _scenario(report: Report, path: str, result: ScenarioResult) -> Outcome:
    scenario, details, steps = result.scenario, "", tuple[Moment, ...]()
    place = place_of(scenario.span)
    match result.verdict:
        case Reachable(trace=trace):
            judged: Judged = "passed"
            message = f"happens ({plural(len(trace.steps), 'step')})"
            if isinstance(scenario.expectation, str):
                judged = "failed"
                message = f"{scenario.name} happens, and violates {scenario.expectation}"
                details, steps = told(report.model, trace), moments(report.model, trace)
        case Impossible(span=span, reason=reason, bound=bound):
            judged = "failed"
            message = f"{scenario.name} does not happen: {reason} ({bound})"
            place = place_of(span) or place
        case Unknown(reason=reason):
            judged, message = "unknown", f"{scenario.name} is not decided: {reason}"
    name = scenario.name
    return Outcome(path, "scenario", name, judged, message, place, details, steps)
