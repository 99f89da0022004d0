"""A check of an adapter as a document."""

from collections import Counter

from accordant_runtime.contract import clock_drift

from accordant.describe.adapters.schedule import shown_calls, steps_of
from accordant.describe.adapters.untried import untried
from accordant.document.histories import AdapterCheck
from accordant.testing.adapters.check import Check
from accordant.testing.adapters.relay import Action
from accordant.testing.adapters.verdicts import calls_of, is_start_read, overlapping


def adapter_check(check: Check, file: str, reason: str | None, seconds: float) -> AdapterCheck:
    """Return the document of a check, which may have been cut short for some `reason`."""
    declaration = check.declaration
    run = check.run
    finding = run.finding if run else None
    reads_clock = any(one.clock for one in declaration.operations.values())
    is_shown = finding is not None and bool(finding.unexplained.calls or finding.strays)
    done: Counter[Action] = run.schedules.done if run else Counter()
    return AdapterCheck(
        file=file,
        protocol=declaration.module.PROTOCOL,
        status="unknown" if reason else "no violation" if finding is None else "violation",
        diagnostics=[],
        service=declaration.name,
        callers=check.options.callers,
        calls=len(calls_of(run)) if run else 0,
        overlapping=overlapping(run) if run else 0,
        unknown=dict(run.session.failures.most_common()) if run else {},
        outputs_compared=run is not None and run.session.outputs is not None,
        start_read=run is not None and is_start_read(run),
        clock=reads_clock and clock_drift(declaration.module) is not None,
        seconds=seconds,
        reason=reason,
        history=shown_calls(check, finding) if finding else [],
        unseen=run.unseen if run else [],
        processes=len(set(run.session.callers.values())) if run else 1,
        schedules=len(run.session.trials) if run else 0,
        relayed=sorted(map(str, run.relayed)) if run else [],
        held=done[Action.HOLD],
        cut=done[Action.LOSE] + done[Action.DELAY],
        compared=list(run.session.variables) if run else [],
        schedule=finding.trial.name if finding and is_shown else None,
        steps=steps_of(check, finding) if finding and is_shown else [],
        untried=untried(check, run) if run and not finding and reason in (None, "relay") else {},
    )
