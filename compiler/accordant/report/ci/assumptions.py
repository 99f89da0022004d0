"""What the verdicts on a file assume, as outcomes."""

from collections.abc import Iterable, Iterator

from accordant.report.ci.outcome import Outcome


def of_assumptions(path: str, lines: Iterable[str]) -> Iterator[Outcome]:
    """Yield an outcome for each assumption."""
    return (Outcome(path, "assumption", "assumption", "assumed", line) for line in lines)
