"""The verdicts of translation validation as a part of a document."""

from collections.abc import Sequence

from accordant.document import modules as doc
from accordant.report.text.validation import trusted
from accordant.validation.result import Check, Difference, Validation


def validation(checks: Sequence[Check], out_of_time: bool = False) -> doc.Validated:
    """Return the verdicts on a module."""
    worst = Validation(tuple(checks)).status
    parts = [
        doc.Part(c.role, c.name, c.status, c.reason, c.line, _shown(c.difference)) for c in checks
    ]
    return doc.Validated(
        "validated" if worst == "validated" else "differs" if worst == "differs" else "unknown",
        out_of_time,
        parts,
        trusted(parts),
    )


def _shown(one: Difference | None) -> doc.Difference | None:
    if one is None:
        return None
    return doc.Difference(dict(one.setting), dict(one.state), one.event, [*one.code], [*one.model])
