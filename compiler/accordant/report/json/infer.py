"""The result of `infer`, as data for JSON."""

from __future__ import annotations

from accordant.frontend import Compiled
from accordant.inference.declaration import claims
from accordant.inference.find import Found
from accordant.report.json.proof import failure_data
from accordant.report.text.infer import question
from accordant.verdict import Report


def inference_data(one: Compiled, found: Found, failed: Report | None = None) -> dict[str, object]:
    """Return the inferred invariants, and why they do not suffice if so."""
    return {
        "file": one.source.path,
        "protocol": one.model.name,
        "complete": found.complete,
        "invariants": [{"name": d.name, "text": d.text} for d in claims(found.invariants)],
        "definitions": [
            {"name": d.name, "text": d.text} for d in found.invariants if d.is_auxiliary
        ],
        "reason": found.reason or None,
        "state": (
            None if found.open is None else "\n".join(question(one, found.broken, found.open))
        ),
        "failure": None if failed is None else failure_data(failed, one.source.path),
    }
