"""The result of `check-trace` on another program's log, as data for JSON."""

from __future__ import annotations

from typing import Any

from accordant.conformance.logs.check import LogVerdict
from accordant.model.system import Model
from accordant.report.text.logs import unchecked


def log_data(model: Model, verdict: LogVerdict) -> dict[str, Any]:
    """Return the verdict on a log."""
    data: dict[str, Any] = {
        "protocol": model.name,
        "verdict": verdict.status,
        "steps": verdict.explained,
        "total": verdict.events,
        "skipped": verdict.skipped,
        "attempts": verdict.attempts,
        "nodes": dict(verdict.nodes),
        "hidden": dict(verdict.hidden),
        "absent_fields": list(verdict.absent),
        "inferred": dict(verdict.inferred),
        "unchecked": unchecked(model),
        "warnings": list(verdict.warnings),
        "files": list(verdict.files),
        "left_out": dict(verdict.left_out),
    }
    if verdict.bounds:
        data |= {"detail": "; ".join(verdict.bounds), "bounds": list(verdict.bounds)}
    if (line := verdict.line) is None:
        return data
    source, why = line.source, line.explanation
    return data | {
        "detail": "; ".join(verdict.bounds) or why.reason,
        "bounds": list(verdict.bounds),
        "place": {"node": line.node, "file": source.file, "line": source.line, "event": line.event},
        "first": line.first,
        "allowed": list(why.allowed),
        "variables": dict(why.variables),
        "before": dict(why.before),
        "advice": list(verdict.advice),
        "spec": [{"place": span, "remark": name} for name, span in why.handlers],
    }
