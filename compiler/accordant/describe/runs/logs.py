"""The result of `check-trace` on another program's log as a document."""

from msgspec.structs import replace

from accordant.conformance.logs.check import LogVerdict
from accordant.describe.common import header
from accordant.document.runs import LogCheck, LogLine, Remark
from accordant.frontend import Compiled
from accordant.model.term import TRUE


def log_check(one: Compiled, log: str, verdict: LogVerdict, seconds: float) -> LogCheck:
    """Return the verdict on the log with a name."""
    model, bounds = one.model, list(verdict.bounds)
    assumes, timed = any(a.assumption != TRUE for a in model.actions), model.clocks is not None
    document = LogCheck(
        **header(one.source.path, model.name, verdict.status),
        log=log,
        steps=verdict.explained,
        total=verdict.events,
        seconds=round(seconds, 3),
        skipped=verdict.skipped,
        attempts=verdict.attempts,
        nodes={role: list(nodes) for role, nodes in verdict.nodes.items()},
        hidden={role: list(events) for role, events in verdict.hidden.items()},
        absent_fields=list(verdict.absent),
        inferred=dict(verdict.inferred),
        unchecked=["`assume` in handlers"] * assumes + ["clocks and delays"] * timed,
        warnings=list(verdict.warnings),
        files=list(verdict.files),
        left_out=dict(verdict.left_out),
        detail="; ".join(bounds) or None,
        bounds=bounds or None,
        advice=list(verdict.advice) or None,
        lost=list(verdict.lost) or None,
        mid_run=verdict.search.system.freedoms.mid_run or None,
        assumed=list(verdict.assumed) or None,
    )
    if (line := verdict.line) is None:
        return document
    source, why = line.line.source, line.explanation
    return replace(
        document,
        detail=document.detail or why.reason,
        bounds=bounds,
        place=LogLine(line.line.node, source.file, source.line, line.event, source.text),
        first=line.first,
        allowed=list(why.allowed),
        variables=dict(why.variables),
        before=dict(why.before),
        advice=list(verdict.advice),
        spec=[Remark(span, name) for name, span in why.handlers],
        guards=[Remark(guard.place, guard.remark) for guard in why.guards],
    )
