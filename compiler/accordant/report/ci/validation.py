"""Translation validation as outcomes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Final

from accordant.report.ci.outcome import Outcome, Place, Result
from accordant.report.text.validation import difference_lines, headline
from accordant.translation.result import Check, Status

_RESULTS: Final[Mapping[Status, Result]] = {
    "validated": "passed",
    "differs": "failed",
    "undecided": "unknown",
    "unsupported": "unknown",
}


def of_checks(checks: Sequence[Check], path: str) -> list[Outcome]:
    """Return an outcome for each part of the module at `path`."""
    return [
        Outcome(
            path,
            "validation",
            check.title,
            _RESULTS[check.status],
            headline(check),
            None if check.line is None else Place(path, check.line, 1, check.line, 1),
            "\n".join(difference_lines(check.difference)),
        )
        for check in checks
    ]


def of_build(checks: Sequence[Check], path: str) -> list[Outcome]:
    """Return the outcomes for `build`, which does not fail for a part that is not validated."""
    outcomes = of_checks(checks, path)
    return [replace(one, result="warning") if one.result == "unknown" else one for one in outcomes]
