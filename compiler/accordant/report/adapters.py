"""The document of `check-adapter` as text, and as an outcome for CI."""

from collections.abc import Iterator
from typing import Final

from accordant_common.text_files import printable

from accordant.document.histories import BY_CHANCE, AdapterCheck
from accordant.report.ci.outcome import Outcome, Result
from accordant.report.text.plurals import plural

_REASONS: Final = {
    "start": "a single caller already got a result that the declaration does not allow. If the "
    "service was empty, the adapter is wrong: it may have lost a write. Otherwise empty the "
    "service, and run this again",
    "leftovers": "no order was found, but the check had begun again after its first calls failed, "
    "and those may have left data. Empty the service, or avoid the failures with --relay or "
    "--processes 1",
    "silent": "no operation that the spec calls has a result, and no state or output was compared, "
    "so even an adapter that does nothing would pass",
    "unanswered": "most calls had an unknown outcome, or no call of some operation was answered",
    "unread": "the state or the outputs could not be read again, or not the same variables",
    "relay": "no call was seen to go to a system that --relay names; give the host and port to "
    "which the adapter connects, with Python's sockets or psycopg, after the check has begun",
    "schedule": "no call reached the point of this schedule; give the same --relay and --seed as "
    "in the run that has named it",
    "sequential": "no calls overlapped, or none with those of one operation; a method that blocks "
    "must be `def`, not `async def`, and each operation with an effect needs one of the --rounds",
    "assert": "no order was found, but in some a call fails an `assert`, an index or a `pick` of "
    "the declaration, which then does not say what the service does",
    "search": "the search reached its limit; raise --search, or lower --rounds or --callers",
    "time": "the time limit was reached; raise --timeout, or lower --rounds",
    "clock": "an operation divides a time, or uses one as a key, an index or an element of a set, "
    "which this check cannot follow",
}

_WITHOUT_STATE: Final = ("start", "leftovers", "silent", "search", "time")
"""The reasons that reading the state can remove. It also leaves the search fewer orders."""

_READ_STATE: Final = (
    ". Let the check read the whole state: give the adapter the method `read_state`, or for models "
    "of Django or SQLAlchemy set `read_state = Tables(...)`"
)


def adapter_lines(run: AdapterCheck) -> Iterator[str]:
    """Yield the report."""
    calls, callers = plural(run.calls, "call"), plural(run.callers, "caller")
    where = "one process" if run.processes == 1 else f"{run.processes} processes"
    yield f"{run.protocol}.{run.service}: {calls} by {callers} in {where}, {run.seconds:.1f} s"
    yield f"  schedules    {run.schedules:,}"
    if run.relayed:
        acts = f"{plural(run.held, 'call')} held, {run.cut:,} cut off"
        yield printable(f"  relay        before {', '.join(run.relayed)}: {acts}")
    yield f"  overlapping  {run.overlapping:,}"
    yield f"  unknown      {sum(run.unknown.values()):,}"
    for reason, number in list(run.unknown.items())[:3]:
        yield printable(f"    {number:,} times: {reason}")
    if run.outputs_compared:
        yield "  outputs      compared"
    elif "outputs" in run.untried:
        yield "  outputs      not compared: there is no record of them"
    state = f"compared: {', '.join(run.compared)}" if run.compared else "not compared"
    yield f"  state        {state}"
    yield f"  start        {'read' if run.start_read else 'assumed to be the initial state'}"
    if run.unseen:
        yield f"  not checked  the effect of {', '.join(run.unseen)}: nothing showed it"
    if run.clock:
        yield "  clock        any that never goes back, so durations are not checked"
    yield _verdict(run)
    yield from _schedule_lines(run)


def _verdict(run: AdapterCheck) -> str:
    if run.reason is not None:
        missed = f". Not tried: {run.untried['faults']}" if "faults" in run.untried else ""
        advice = _READ_STATE if run.reason in _WITHOUT_STATE and not run.start_read else ""
        return printable(f"unknown: {_REASONS[run.reason]}{advice}{missed}")
    if run.status != "violation":
        listed = "; ".join(run.untried.values())
        untried = f". Not tried, among other things: {listed}" if listed else ""
        return printable(f"no violation in these calls; that is a test, not a proof{untried}")
    start = "" if run.start_read else " or began with data that they read"
    return f"violation: no order explains these calls, unless the service had other users{start}"


def _schedule_lines(run: AdapterCheck) -> Iterator[str]:
    for step in run.steps:
        yield printable(f"  {step:.400}")
    if run.repeat is not None:
        if run.schedule is not None and run.schedule.startswith(BY_CHANCE):
            yield "this race depends on chance: the command may need several runs to show it again"
        yield printable(f"to repeat it: {run.repeat}")


def adapter_outcome(run: AdapterCheck) -> Outcome:
    """Return the verdict."""
    result: Result = (
        "unknown" if run.reason else "failed" if run.status == "violation" else "passed"
    )
    about = run.file, "linearizable", f"{run.service} is linearizable", result, _verdict(run)
    return Outcome(*about, details="\n".join(adapter_lines(run)), seconds=run.seconds)
