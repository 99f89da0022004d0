"""Whether a check has earned its verdict."""

from itertools import pairwise

from accordant_runtime.history.operation import Operation
from accordant_runtime.services.identity import stored_variables

from accordant.testing.adapters.check import Check, Run


def calls_of(run: Run) -> list[Operation]:
    """Return all calls of a run, in the order of their starts."""
    calls = (call for trial in run.session.trials for call in trial.calls)
    return sorted(calls, key=lambda call: call.invoked)


def overlapping(run: Run) -> int:
    """Count the answered calls that have overlapped the one before."""
    answered = (call for call in calls_of(run) if not call.pending)
    return sum(later.invoked < (call.responded or 0) for call, later in pairwise(answered))


def is_start_read(run: Run) -> bool:
    """Whether all variables were read before the first call."""
    return run.session.variables == stored_variables(run.session.declaration)


def why_unknown(check: Check) -> str | None:
    """Return why a check that has ended is neither a violation nor a pass; None if it is one."""
    run = check.run
    assert run is not None
    if run.finding is not None:
        # The user's own values, and rows that all trials share, may be those of an earlier run.
        may_be_old = not is_start_read(run) and (check.makers or not run.session.is_separate)
        if may_be_old and check.has_leftovers:
            return run.finding.unexplained.reason or "leftovers"
        is_early = may_be_old and not run.has_opened
        return run.finding.unexplained.reason or ("start" if is_early else None)
    session = run.session
    operations = check.declaration.operations
    answered = [call for call in calls_of(run) if not call.pending]
    if session.failures.total() > len(answered):
        return "unanswered"
    if check.options.schedule is not None:
        return None
    is_relayed = run.relayed.issuperset(run.arrangement.systems) and run.schedules.done
    if check.options.relay and not is_relayed:
        return "relay"
    if operations.keys() - {call.name for call in answered}:
        return "unanswered"
    if check.declaration.is_silent and not session.variables and not session.outputs:
        return "silent"
    # Time counts events, so a call that lasts one tick has run without interruption.
    raced = {call.name for call in answered if call.responded != call.invoked + 1}
    changing = [name for name, one in operations.items() if one.changes]
    return None if overlapping(run) and raced.issuperset(changing) else "sequential"
