"""The result of `torture` as a document."""

from pathlib import Path
from typing import assert_never

from accordant_runtime.history.check import Illegal, Linearizable, Unknown, Verdict

from accordant.describe.common import header
from accordant.document.runs import Torture, TraceCheck
from accordant.report.text.plurals import plural
from accordant.testing.torture import Result

_STATUSES = {"right": "no violation", "wrong": "violation", "unknown": "unknown"}


def torture(
    result: Result, path: Path, protocol: str, seed: int, directory: Path, check: TraceCheck | None
) -> Torture:
    """Return the verdicts on the module at `path`. `check` is that on its traces."""
    trace = None if check is None else check.status
    if check is not None and check.status == "deviates":
        trace = f"deviates: {check.kind}: {check.name}"
    return Torture(
        **header(path, protocol, _STATUSES[result.outcome]),
        outcome=result.outcome,
        seconds=result.seconds,
        timed_out=result.timed_out,
        seed=seed,
        nodes=result.nodes,
        workload="random" if result.random else "kv",
        faults=dict(result.faults),
        errors=dict(result.errors),
        operations=result.operations,
        unanswered=result.unanswered,
        acknowledged=result.acknowledged,
        lost=dict(result.wrong),
        stuck=result.stuck,
        deaths=list(result.deaths),
        history=_history(result.history),
        linearizable={Linearizable: True, Illegal: False}.get(type(result.history)),
        picture=None if result.picture is None else str(result.picture),
        trace=trace,
        steps=None if check is None else check.steps,
        trace_check=check,
        directory=str(directory),
    )


def _history(verdict: Verdict | None) -> str:
    match verdict:
        case None:
            return "not decided"
        case Linearizable(orders=orders):
            return f"linearizable ({plural(len(orders), 'key')})"
        case Illegal(part=part, window=window):
            return f"not linearizable: {part}, {plural(len(window.operations), 'operation')}"
        case Unknown(parts=parts, reached=reached):
            return f"unknown: out of {reached}, {plural(len(parts), 'key')} undecided"
        case _:
            assert_never(verdict)
