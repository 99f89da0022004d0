"""The report of `check-trace`, as text."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import assert_never

from accordant_runtime.codec import Codec
from accordant_runtime.contract import Module
from accordant_runtime.schedule import encode_step

from accordant.conformance.trace import Conforms, Deviates, Place, TraceVerdict, Unfinished
from accordant.diagnostics import Span
from accordant.frontend import Compiled
from accordant.report.text.deviations import places_in_spec
from accordant.report.text.plurals import plural
from accordant.report.text.verify import assumptions

HEADLINES = {
    "mismatch": "a step does not conform to the model",
    "property": "a property does not hold",
    "assertion": "an assertion does not hold",
    "nondeterminism": "not deterministic",
    "causality": "a message was received but never sent",
    "durability": "durable state is lost",
    "faults": "a fault that the spec rules out",
}


def why_unfinished(verdict: Unfinished) -> str:
    """Say why the rest of a run was not held to the model."""
    match verdict:
        case Unfinished(reason="time"):
            return "out of time"
        case Unfinished(reason="empty"):
            return "the traces have no step; send the nodes some requests before checking"
        case Unfinished(reason="history"):
            return "too many operations overlap to decide whether they are linearizable"
        case Unfinished(reason="gap", place=Place(node=node, path=path, line=line)):
            return f"an incarnation of {node} was not recorded, before the one at {path}:{line}"
        case _:
            return "no ordering of the next steps was found that satisfies the spec's assumptions"


def verdict_lines(
    compiled: Compiled, module: Module, verdict: TraceVerdict, seconds: float
) -> Iterator[str]:
    """Yield the report; a deviation comes with its location in the spec."""
    name = module.PROTOCOL
    match verdict:
        case Conforms(steps=steps, undone=undone, lives=lives):
            yield (f"{name}: {plural(steps, 'step')}, all conform to the model ({seconds:.1f} s)")
            yield (f"  {plural(lives, 'node incarnation')}")
            if verdict.upgrades or verdict.rollbacks:
                upgrades, back = plural(verdict.upgrades, "upgrade"), verdict.rollbacks
                yield f"  {upgrades} and {plural(back, 'rollback')}, whose migrations conform too"
            for claim, count in verdict.operations:
                yield (f"  {claim}: its history of {plural(count, 'operation')} is linearizable")
            if undone:
                yield (f"  {plural(undone, 'step')} omitted: not yet durable when the node crashed")
        case Unfinished(steps=steps, total=total, reason="time"):
            yield (f"{name}: unknown: out of time after {steps:,} of {plural(total, 'step')}")
        case Unfinished(steps=steps, total=total, reason=reason, place=place, assumed=lines):
            yield (f"{name}: unknown: stopped after {steps:,} of {plural(total, 'step')}")
            yield (f"  because   {why_unfinished(verdict)}")
            if reason == "order" and place is not None:
                for line in assumptions(compiled.model, lines):
                    yield (f"  violated  {line}")
                yield (f"  example   {place.path}:{place.line}")
        case Deviates():
            yield from _deviation(compiled, module, verdict)
        case _:
            assert_never(verdict)


def _deviation(compiled: Compiled, module: Module, verdict: Deviates) -> Iterator[str]:
    yield (f"{module.PROTOCOL}: {HEADLINES[verdict.kind]}: {verdict.name}")
    if verdict.place is not None:
        place = verdict.place
        yield (f"  node      {place.node}, {_which(place)}")
        yield (f"  recorded  {place.path}:{place.line}")
        if place.step is not None:
            yield (f"  step      {_shorter(json.dumps(encode_step(Codec(module), place.step)))}")
    yield (f"  because   {_shorter(verdict.detail)}")
    yield (f"  before    {plural(verdict.steps, 'step')} of all nodes, all conforming")
    if verdict.nearest is not None:
        yield (f"  nearest   {verdict.nearest.action.name}")
    for place_in_spec, remark in places_in_spec(compiled, verdict):
        yield from _excerpt(place_in_spec, remark)


def _which(place: Place) -> str:
    return (
        f"its step {place.number}" if place.step is not None else ("at the start of an incarnation")
    )


def _excerpt(span: Span, remark: str) -> Iterator[str]:
    line = span.source.line(span.line).expandtabs(4)
    margin = " " * len(str(span.line))
    end = span.end_column if span.end_line == span.line else len(line) + 1
    start = min(span.column, len(line) + 1)
    yield (f"{margin} --> {span}")
    yield (f"{margin} |")
    yield (f"{span.line} | {line}")
    yield (f"{margin} | {' ' * (start - 1)}{'^' * max(1, end - start)}")
    yield (f"{margin} = {_shorter(remark)}")


def _shorter(text: str, limit: int = 400) -> str:
    return text if len(text) <= limit else f"{text[: limit - 1]}…"
