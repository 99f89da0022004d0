"""The verdict on another program's log, as outcomes for CI."""

from accordant_runtime.checking.logs.check import LogVerdict

from accordant.report.ci.outcome import Outcome, Place


def log_outcomes(name: str, protocol: str, verdict: LogVerdict, report: str) -> list[Outcome]:
    """Return one outcome, located at the line that is not explained."""
    headline, _, details = report.partition("\n")
    if verdict.line is None:
        return [Outcome(name, "conformance", protocol, "passed", headline)]
    source = verdict.line.source
    place = Place(source.file, source.line, 1, source.line, len(source.text) + 1)
    if verdict.status == "unknown":
        return [Outcome(name, "conformance", protocol, "unknown", headline, place, details)]
    return [Outcome(name, "conformance", protocol, "failed", headline, place, details)]
