"""The document of `check-adapter` as text, and as an outcome for CI."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from accordant_common.text_files import printable

from accordant.document.histories import AdapterCheck
from accordant.report.ci.outcome import Outcome, Result
from accordant.report.text.plurals import plural

_REASONS: Final = {
    "start": "a single caller already got a result that the declaration does not allow. If the "
    "service was empty, the adapter is wrong: it may have lost a write. Otherwise empty the "
    "service, and run this again",
    "silent": "no operation that the spec calls has a result, and no output was compared, so even "
    "an adapter that does nothing would pass; call an operation that reads the state in some role",
    "unanswered": "most calls had an unknown outcome, or all calls of one operation",
    "sequential": "no calls overlapped, or none with those of one operation; a method that blocks "
    "must be `def`, not `async def`, and each operation with an effect needs one of the --rounds",
    "assert": "no order was found, but in some a call fails an `assert`, an index or a `pick` of "
    "the declaration, which then does not say what the service does",
    "search": "the search reached its limit; raise --search, or lower --rounds or --callers",
    "time": "the time limit was reached; raise --timeout, or lower --rounds",
    "clock": "an operation divides a time, or uses one as a key, an index or an element of a set, "
    "which this check cannot follow",
}


def adapter_lines(run: AdapterCheck) -> Iterator[str]:
    """Yield the report."""
    calls, callers = plural(run.calls, "call"), plural(run.callers, "caller")
    yield f"{run.protocol}.{run.service}: {calls} by {callers}, {run.seconds:.1f} s"
    yield f"  overlapping  {run.overlapping:,}"
    yield f"  unknown      {sum(run.unknown.values()):,}"
    for reason, number in list(run.unknown.items())[:3]:
        yield printable(f"    {number:,} times: {reason}")
    outputs = "compared" if run.outputs_compared else "not compared: there is no record of them"
    yield f"  outputs      {outputs}"
    yield f"  start        {'read' if run.start_read else 'assumed to be the initial state'}"
    if run.unseen:
        yield f"  not checked  the effect of {', '.join(run.unseen)}: no result or output showed it"
    if run.clock:
        yield "  clock        any that never goes back, so durations are not checked"
    yield _verdict(run)
    yield from _history_lines(run)


def _verdict(run: AdapterCheck) -> str:
    if run.reason is not None:
        return f"unknown: {_REASONS[run.reason]}"
    if run.status != "violation":
        return "no violation in these calls; that is a test, not a proof"
    start = "" if run.start_read else " or began with data that they read"
    return f"violation: no order explains these calls, unless the service had other users{start}"


def _history_lines(run: AdapterCheck) -> Iterator[str]:
    for index, one in enumerate(run.history):
        if not index or one.unexplained != run.history[index - 1].unexplained:
            yield (
                "  the declaration allows none of these next:"
                if one.unexplained
                else "  related calls in a longest valid order, with their start and end:"
            )
        times = f"{one.invoked}-{one.responded or ''}"
        yield printable(f"    {times:6} {one.caller}  {one.text:.400}")


def adapter_outcome(run: AdapterCheck) -> Outcome:
    """Return the verdict."""
    result: Result = "unknown" if run.reason else "failed" if run.history else "passed"
    about = run.file, "linearizable", f"{run.service} is linearizable", result, _verdict(run)
    return Outcome(*about, details="\n".join(adapter_lines(run)), seconds=run.seconds)
