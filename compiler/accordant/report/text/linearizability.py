"""Linearizability in words: the verdict and its kind, and the history of an execution."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from accordant.finite.histories import History, Signal, signal_text
from accordant.finite.naming import Naming
from accordant.finite.successors import machine
from accordant.model.system import Linearizability, Model
from accordant.model.term import Sort
from accordant.report.text.instances import seen
from accordant.report.text.plurals import plural
from accordant.verdict import (
    LinearizabilityResult,
    Possible,
    Reachable,
    Report,
    Skipped,
    Trace,
    Unknown,
)


def verdict_text(result: LinearizabilityResult) -> str:
    """Return the verdict, and how it was reached."""
    match result.verdict:
        case None:
            assert result.marks is not None
            found = result.marks.found
            inferred = f", with {plural(found, 'inferred invariant')}" if found else ""
            return f"proved by its linearization points{inferred}"
        case Possible():
            return "holds in these instances; not a proof for every size"
        case Reachable():
            return "refuted"
        case Unknown(reason=reason):
            return f"unknown: {reason}"


def remarks(result: LinearizabilityResult) -> Iterator[str]:
    """Yield the instances of a pass, and why the marks do not prove it."""
    if isinstance(result.verdict, Possible):
        yield from map(seen, result.verdict.instances)
        yield from map(_in_part, result.verdict.skipped)
    if result.status in ("holds", "unknown") and result.marks is not None:
        why = "their obligation is not proved"
        if result.misplaced is not None:
            why = "a mark is misplaced or missing"
        yield f"model checked, because the linearization points do not prove it: {why}"


def _in_part(instance: Skipped) -> str:
    if not instance.states:
        return f"skipped {instance.sizes}: {instance.reason}"
    return f"searched in part ({plural(instance.states, 'state')}): {instance.sizes}"


def scope(report: Report) -> str:
    """Return what the last line of a report adds about claims that were only model checked."""
    checked = [r.verdict for r in report.linearizabilities if isinstance(r.verdict, Possible)]
    if not checked or report.status not in ("proved", "as expected", "kept"):
        return ""
    partial = sum(len(verdict.skipped) for verdict in checked)
    gaps = f" ({plural(partial, 'larger one')} searched only in part)" if partial else ""
    return f"; linearizability holds in the checked instances{gaps}"


def history_data(model: Model, claim: Linearizability, trace: Trace) -> list[dict[str, Any]]:
    """Return the operations of an execution, then the outputs that answer none of them."""
    naming, history = Naming.of(model, trace.states[0], trace.named), History(machine(model), claim)
    for number, (state, step) in enumerate(zip(trace.states, trace.steps, strict=False), 1):
        history.record(step.action, step.arguments, state, number)

    def output(signal: Signal | None) -> str | None:
        return None if signal is None else signal_text(model, signal, False, naming.flat)

    calls = [
        {
            "node": naming(Sort(call.role), call.node),
            "request": signal_text(model, call.request, True, naming.flat),
            "invoked": call.invoked,
            "output": output(call.answer),
            "answered": call.answered,
        }
        for call in history.calls
    ]
    strays = [
        {
            "node": naming(Sort(stray.role), stray.node),
            "request": None,
            "invoked": None if stray.call is None else stray.call.invoked,
            "output": output(stray.output),
            "answered": stray.time,
        }
        for stray in history.strays
    ]
    return [*calls, *strays]


def operation_text(one: dict[str, Any]) -> str:
    """Return an entry of `history_data` in words."""
    if one["request"] is None:
        wrong = "answers no operation"
        if one["invoked"] is not None:
            wrong = f"is a second, different answer to the request of step {one['invoked']}"
        return f"{one['node']}: {one['output']} in step {one['answered']} {wrong}"
    if one["output"] is None:
        return f"{one['node']}: {one['request']} from step {one['invoked']} on, without an answer"
    steps = f"steps {one['invoked']} to {one['answered']}"
    if one["invoked"] == one["answered"]:
        steps = f"step {one['invoked']}"
    return f"{one['node']}: {one['request']} -> {one['output']} in {steps}"


def history_lines(model: Model, trace: Trace) -> Iterator[str]:
    """Yield the operations of an execution on each object."""
    for claim in model.linearizabilities:
        if history := history_data(model, claim, trace):
            yield f"operations on {claim.object}"
            yield from (f"  {operation_text(one)}" for one in history)
