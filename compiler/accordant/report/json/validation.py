"""Translation validation as JSON; docs/validation.md lists the keys."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from accordant.report.text.validation import TRUSTED, verdict
from accordant.translation.result import Check, Difference


def validation_data(checks: Sequence[Check], late: bool) -> dict[str, Any]:
    """Return the verdicts on a module; `late` if the time limit was reached."""
    return {
        "status": verdict(checks),
        "out_of_time": late,
        "checks": [_check(check) for check in checks],
        "trusted": list(TRUSTED),
    }


def _check(check: Check) -> dict[str, Any]:
    return {
        "role": check.role,
        "name": check.name,
        "status": check.status,
        "reason": check.reason,
        "line": check.line,
        "difference": None if check.difference is None else _difference(check.difference),
    }


def _difference(difference: Difference) -> dict[str, Any]:
    return {
        "setting": dict(difference.setting),
        "state": dict(difference.state),
        "event": difference.event,
        "code": list(difference.code),
        "model": list(difference.model),
    }
