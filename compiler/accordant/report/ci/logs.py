"""The verdict on another program's log, as outcomes for CI."""

from collections.abc import Mapping

from accordant.conformance.logs.check import LogVerdict
from accordant.report.ci.outcome import Outcome, Place, Result

_RESULTS: Mapping[str, Result] = {"conforms": "passed", "deviates": "failed", "unknown": "unknown"}


def log_outcomes(name: str, protocol: str, verdict: LogVerdict, report: str) -> list[Outcome]:
    """Return the verdict, located at the line that is not explained, and the warnings."""
    headline, _, details = report.partition("\n")
    place, result = None, _RESULTS[verdict.status]
    if verdict.line is not None:
        source = verdict.line.source
        place = Place(source.file, source.line, 1, source.line, len(source.text) + 1)
    details = "" if result == "passed" else details
    return [
        Outcome(name, "conformance", protocol, result, headline, place, details),
        *left_out_outcomes(name, verdict.left_out),
        *(Outcome(name, "conformance", protocol, "warning", text) for text in verdict.warnings),
    ]


def left_out_outcomes(name: str, left_out: Mapping[str, str]) -> list[Outcome]:
    """Return a warning for each file that was not read."""
    return [
        Outcome(name, "conformance", file, "warning", f"{file} was left out: {why}", Place(file))
        for file, why in left_out.items()
    ]
