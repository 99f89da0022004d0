"""The results of the proof checker and of the interpreter as JSON."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from accordant.proofcheck.whole import Checked


def checker_data(checked: Checked) -> dict[str, Any]:
    """Return the counts, and the obligations that are not confirmed."""
    return {
        "status": checked.status,
        "solver": checked.solver,
        "solver_version": checked.release,
        "obligations": sum(map(len, checked.parts.values())),
        "confirmed": len(checked.having("confirmed")),
        **{
            status: [
                {"part": part, "name": verdict.name, "reason": verdict.reason}
                for part, verdict in checked.having(status)
            ]
            for status in ("undecided", "rejected")
        },
    }
