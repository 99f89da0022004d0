"""Which outline can exclude the state before a failing step of a task: a new one, or one there."""

from collections.abc import Iterable
from contextlib import suppress

from accordant.deadline import OutOfTime
from accordant.describe.counterexamples.calls import part_of
from accordant.describe.proofs.graph import without_prose
from accordant.describe.proofs.violated_outlines import false_afterwards, false_in_step
from accordant.diagnostics import Span
from accordant.model.calls import CallSite
from accordant.model.system import Action, Model
from accordant.verdict import Counterexample, Report

ADD = "add an invariant that excludes it"


def already_excluded(report: Report, claim: Span | None, found: Counterexample) -> str | None:
    """Return what to write if an outline excludes the state before a step, but is of no use yet."""
    model = report.model
    if found.step is None or not model.outlines:
        return None
    for span in false_in_step(model, found):
        if line_of(span) != line_of(claim):
            return (
                f"first prove the `invariant` in line {span.line}, which already excludes it: "
                "add a named invariant on the data that it reads"
            )
    action = found.step.action
    part = part_of(model, action)
    is_late = part is not None and part[1] == "lands"
    if is_late or any(symbol.kind == "output" for symbol in action.changed):
        with suppress(OutOfTime):
            for span in false_afterwards(report, found):
                return (
                    f"the `invariant` in line {span.line} already excludes it, but is not known to "
                    "stay true of late calls and outputs after its task has ended. Keep only what "
                    "stays true, or add a named invariant that says why no step falsifies it"
                )
    return None


def remedy(model: Model, claim: Span | None, action: Action | None) -> str:
    """Return what to write if the state before a step that breaks a claim is unreachable."""
    if action is None or action.span is None:
        return ADD
    if (part := part_of(model, action)) is None:
        return _before(model, action.span) if model.resumes(action) else ADD
    site, kind = part
    if kind == "lands":
        return _of_late_effect(model, site)
    if kind != "answered":
        return _before(model, site.span)
    # The outlines that follow an answer are what that step has to establish.
    outlines = {line_of(one.span) for one in model.outlines}
    reached = [a.span for a in action.assertions if a.span and line_of(a.span) in outlines]
    if line_of(claim) in map(line_of, reached):
        named = f"on the data that {site.service}.{site.operation} reads"
        if standing := _standing_before(model, site.span):
            return f"{_strengthen([standing])} knew by then, or add a named invariant {named}"
        earlier = f"an `invariant` before line {site.span.line} on what the task knew by then"
        return f"{ADD} (a named one {named}, or {earlier})"
    if reached:
        return f"{_strengthen(reached[:1])} knows (or add a named one on what earlier steps did)"
    return _new(f"after line {site.span.line}")


def of_other_task(model: Model, claim: Span | None, action: Action | None) -> str:
    """Return what to write if a claim is an outline, and a step is not one of the waiting task.

    Mostly that task knows something which rules the step out, and its outline does not say so.
    """
    outlines = [one for one in model.outlines if line_of(one.span) == line_of(claim)]
    if not outlines or action is None:
        return ""
    own = [action]
    if (part := part_of(model, action)) is not None and part[1] != "lands":
        site = part[0]
        tasks = (one for one in outlines if (one.role, one.task) == (site.role, site.task))
        if any(site.label in outline.awaits for outline in tasks):
            return ""
        own += (one for one in model.actions if part_of(model, one) == (site, "answered"))
    if any(line_of(one.span) == line_of(claim) for step in own for one in step.assertions):
        return ""
    line = outlines[0].span.line
    return f"strengthen the `invariant` in line {line} with what the waiting task knows there"


def line_of(span: Span | None) -> tuple[str, int] | None:
    """Return the file and line of a span. These stay the same when lemmas are appended."""
    return None if span is None else (span.source.path, span.line)


def _before(model: Model, place: Span) -> str:
    if standing := _standing_before(model, place):
        return f"{_strengthen([standing])} knows (or add a named one on the data)"
    return _new(f"before line {place.line}")


def _of_late_effect(model: Model, late: CallSite) -> str:
    """A late call may come from any `await` of its operation, so each needs an outline."""
    called = late.service, late.operation
    places = [site.span for site in model.calls if (site.service, site.operation) == called]
    outlines = {place.line: _standing_before(model, place) for place in places}
    standing = [outline for outline in outlines.values() if outline is not None]
    lasting = "must stay true after the task has ended"
    if not standing:
        return _new(f"before each `await {late.service}.{late.operation}(…)`, and {lasting}")
    advice = f"{_strengthen(standing)} knows"
    if bare := [str(line) for line, outline in outlines.items() if outline is None]:
        advice += f", and state that before line {' and '.join(bare)} too"
    return f"{advice} (it {lasting})"


def _new(where: str) -> str:
    return f"{ADD} (what this task knows goes into an `invariant` {where})"


def _strengthen(outlines: Iterable[Span]) -> str:
    lines = " and ".join(map(str, sorted({outline.line for outline in outlines})))
    return f"strengthen the `invariant` in line {lines} with what this task"


def _standing_before(model: Model, place: Span) -> Span | None:
    """Return the outline that stands directly before a statement, in the same block."""
    lines = place.source.lines
    margin = len(lines[place.line - 1]) - len(lines[place.line - 1].lstrip())
    for outline in model.outlines:
        span = outline.span
        is_earlier = span.source.path == place.source.path and span.end_line < place.line
        if is_earlier and span.column - 1 <= margin:
            between = "\n".join(lines[span.end_line : place.line - 1])
            if not without_prose(between).strip():
                return span
    return None
