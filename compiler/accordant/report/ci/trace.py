"""The verdict on a recorded run, as outcomes for CI."""

from accordant.conformance.trace import Deviates, TraceVerdict, Unfinished
from accordant.frontend import Compiled
from accordant.report.ci.outcome import Outcome
from accordant.report.ci.runs import of_trace
from accordant.report.text.deviations import places_in_spec
from accordant.report.text.trace import HEADLINES, why_unfinished


def trace_outcomes(
    path: str,
    compiled: Compiled,
    verdict: TraceVerdict,
    *,
    properties: bool,
    invariants: bool = True,
) -> list[Outcome]:
    """Return what came of recorded steps for other tools; `path` is what was recorded.

    `properties`: whether any were evaluated.
    """
    why, places = "", []
    match verdict:
        case Deviates():
            why, places = HEADLINES[verdict.kind], places_in_spec(compiled, verdict)
        case Unfinished():
            why = why_unfinished(verdict)
    return of_trace(
        path,
        compiled.model,
        verdict,
        why,
        places,
        properties=properties,
        invariants=invariants,
    )
