"""The report of `check-trace` on another program's log, as text."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

from accordant.conformance.logs.check import LogVerdict
from accordant.model.system import Model
from accordant.model.term import TRUE
from accordant.report.text.plurals import plural


def unchecked(model: Model) -> list[str]:
    """Return the parts of a spec that a log is not checked against."""
    assumes = any(action.assumption != TRUE for action in model.actions)
    return ["`assume` in handlers"] * assumes + ["clocks and delays"] * (model.clocks is not None)


def log_lines(model: Model, verdict: LogVerdict, seconds: float) -> Iterator[str]:
    """Yield the report."""
    line, count = verdict.line, plural(verdict.events, "logged event")
    if line is None:
        start = "unknown: not all of the log was read; " if verdict.bounds else ""
        yield f"{model.name}: {start}an execution of the spec explains {count} ({seconds:.1f} s)"
        yield from _rows("because", verdict.bounds)
        steps = ", ".join(f"{event} ({n:,})" for event, n in verdict.inferred.items())
        yield from _rows("inferred", [steps] if steps else [])
    else:
        why = line.explanation
        if verdict.status == "deviates":
            scope = "with the listed nodes"
            yield f"{model.name}: no execution of the spec explains {line.source} {scope}"
        else:
            yield f"{model.name}: unknown: found no execution that explains {line.source}"
        yield from _rows("line", [line.source.text.strip()])
        yield from _rows("event", [f"{line.node}: {line.event}"])
        yield from _rows("because", verdict.bounds or [why.reason])
        yield from _rows("allowed", why.allowed)
        yield from _rows("before", _assignments(why.before))
        yield from _rows("state", _assignments(why.variables))
        yield from _rows("handlers", [f"{name} at {span}" for name, span in why.handlers[:4]])
        gap = "" if line.first else "; the search could not decide all lines before this one"
        yield from _rows("explained", [f"{verdict.explained:,} of {count}{gap}"])
    yield from _rows("nodes", [f"{role}: {', '.join(ids)}" for role, ids in verdict.nodes.items()])
    hidden = [f"{role}: {', '.join(events)}" for role, events in verdict.hidden.items() if events]
    fields = [f"fields: {', '.join(verdict.absent)}"] if verdict.absent else []
    yield from _rows("hidden", hidden + fields)
    yield from _rows("unchecked", unchecked(model))
    yield from _rows("skipped", [plural(verdict.skipped, "other line")] if verdict.skipped else [])
    yield from _rows("files", verdict.files if len(verdict.files) > 1 else [])
    yield from left_out_rows(verdict.left_out)
    yield from _rows("warning", verdict.warnings)
    yield from _rows("advice", verdict.advice)


def left_out_rows(left_out: Mapping[str, str]) -> Iterator[str]:
    """Yield a line for each file that was not read."""
    return _rows("left out", [f"{file}: {why}" for file, why in left_out.items()])


def _assignments(variables: Iterable[tuple[str, str]]) -> list[str]:
    """Return the variables on one line if they fit, or else on one line each."""
    texts = [f"{name} = {value}" for name, value in variables]
    together = ", ".join(texts)
    return [together] if 0 < len(together) <= 100 else texts


def _rows(label: str, texts: Iterable[str]) -> Iterator[str]:
    for index, text in enumerate(texts):
        short = text if len(text) <= 400 else f"{text[:399]}…"
        printable = "".join(c if c.isprintable() else ascii(c)[1:-1] for c in short)
        yield f"  {'' if index else label:<10}{printable}"
