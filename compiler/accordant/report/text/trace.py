"""The report of `check-trace`, as text."""

import json
from collections.abc import Iterator

from accordant.document.runs import Mismatch, TraceCheck
from accordant.report.text.logs import left_out_rows
from accordant.report.text.plurals import plural

HEADLINES = {
    "mismatch": "a step does not conform to the model",
    "property": "a property does not hold",
    "assertion": "an assertion does not hold",
    "nondeterminism": "not deterministic",
    "causality": "a message was received but never sent",
    "durability": "durable state is lost",
    "faults": "a fault that the spec rules out",
    "service": "a service has lost a call, or does not behave as declared",
}


def trace_lines(run: TraceCheck) -> Iterator[str]:
    """Yield the report; a deviation comes with its location in the spec."""
    name, steps = run.protocol, plural(run.steps, "step")
    progress = f"{run.steps:,} of {plural(run.total or 0, 'step')}"
    if run.kind is not None:
        yield f"{name}: {HEADLINES[run.kind]}: {run.name}"
        yield from _deviation(run)
    elif run.reason == "time":
        yield f"{name}: unknown: out of time after {progress}"
    elif run.reason is not None:
        yield from (f"{name}: unknown: stopped after {progress}", f"  because   {run.explanation}")
        if run.example is not None:
            yield from (f"  violated  {line}" for line in run.assumptions or ())
            yield f"  example   {run.example}"
    else:
        yield f"{name}: {steps}, all conform to the model ({run.seconds:.1f} s)"
        yield f"  {plural(run.incarnations or 0, 'node incarnation')}"
        if run.upgrades is not None and run.rollbacks is not None:
            upgrades, rollbacks = plural(run.upgrades, "upgrade"), plural(run.rollbacks, "rollback")
            yield f"  {upgrades} and {rollbacks}, whose migrations conform too"
        for claim, count in (run.operations or {}).items():
            yield f"  {claim}: its history of {plural(count, 'operation')} is linearizable"
        if run.undone:
            yield f"  {plural(run.undone, 'step')} omitted: not yet durable when the node crashed"
        yield from (
            f"  not checked: {what}; the nodes monitor them" for what in run.unchecked or ()
        )
    yield from (f"  {line}" for line in call_lines(run))
    yield from left_out_rows(run.left_out)


def call_lines(run: TraceCheck) -> Iterator[str]:
    """Yield what became of the calls to each service."""
    for name, calls in (run.calls or {}).items():
        effect = f" ({calls.applied:,} took effect, {calls.late:,} late)" if calls.applied else ""
        lost = f", at least {calls.lost:,} lost" if calls.lost else ", 0 lost" * (not run.reason)
        acknowledged = plural(calls.acknowledged, "call")
        yield f"{name}: {acknowledged} acknowledged, {calls.unknown:,} unknown{effect}{lost}"
    for name in run.unread or ():
        yield f"not checked: the final state of {name}, which its adapter cannot read"


def _deviation(run: TraceCheck) -> Iterator[str]:
    if (at := run.place) is not None:
        which = "at the start of an incarnation" if at.event is None else f"its step {at.step}"
        yield from (f"  node      {at.node}, {which}", f"  recorded  {at.file}:{at.line}")
        if at.event is not None:
            yield f"  step      {_shorter(json.dumps(at.event))}"
    yield f"  because   {_shorter(run.detail or '')}"
    if run.kind != "service":
        yield f"  before    {plural(run.steps, 'step')} of all nodes, all conforming"
    if run.nearest is not None:
        yield f"  nearest   {run.nearest}"
    for one in run.spec or ():
        yield from _excerpt(one)


def _excerpt(one: Mismatch) -> Iterator[str]:
    place, line = one.range, one.source_line.expandtabs(4)
    margin = " " * len(str(place.line))
    end = place.end_column if place.end_line == place.line else len(line) + 1
    start = min(place.column, len(line) + 1)
    yield from (f"{margin} --> {place}", f"{margin} |", f"{place.line} | {line}")
    yield f"{margin} | {' ' * (start - 1)}{'^' * max(1, end - start)}"
    yield f"{margin} = {_shorter(one.remark)}"


def _shorter(text: str, limit: int = 400) -> str:
    return text if len(text) <= limit else f"{text[: limit - 1]}…"
