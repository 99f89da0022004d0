"""What the delays of a spec say against what it assumes, as part of the report on it."""

import time

from msgspec.structs import replace

from accordant.cache import Cache
from accordant.deadline import OutOfTime, enter_phase, limited
from accordant.frontend import Compiled
from accordant.model.system import TimedOut
from accordant.pipeline.proof.obligations import out_of_time
from accordant.verdict import Report
lazy from accordant.pipeline.proof.liveness.delay_conflicts import contradictions


def with_delays(report: Report, one: Compiled, cache: Cache | None) -> Report:
    """Return the report with what the delays of the spec contradict, if it rests on assumptions."""
    if not any(isinstance(a.trigger, TimedOut) and a.assumed for a in one.model.actions):
        return report
    enter_phase(1, 1, "checking the delays against the assumptions")
    start = time.monotonic()
    try:
        found = limited(None, lambda: contradictions(one, cache))
    except OutOfTime:
        found, report = (), out_of_time(report, "comparing the delays with the assumptions")
    seconds = report.seconds + time.monotonic() - start
    return replace(report, findings=(*found, *report.findings), seconds=seconds)
