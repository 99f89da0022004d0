"""The verdicts on an upgrade as outcomes. Only the mode that decides the exit code can fail."""

from __future__ import annotations

from collections.abc import Iterator

from accordant.report.ci.outcome import Moment, Outcome, Place, Result
from accordant.report.text.upgrade import TITLES, Data, step_text, verdict_text


def of_upgrade(data: Data) -> Iterator[Outcome]:
    """Yield an outcome for each mode that was checked."""
    upgrade = data["upgrade"]
    for mode, title in TITLES.items():
        one = upgrade[mode]
        result: Result = "passed" if one["status"] == "proved" else "warning"
        if one["status"] == "not checked":
            continue
        if result != "passed" and mode == (upgrade["mode"] or "stop"):
            result = "failed" if one["status"] == "refuted" else "unknown"
        execution = one["execution"] or {
            "place": None,
            "text": "\n".join(one["details"]),
            "steps": (),
        }
        yield Outcome(
            suite=data["file"],
            rule="upgrade",
            name=f"{title} from {upgrade['versions'][-2]['file']}",
            result=result,
            message=f"{title}: {verdict_text(one)}",
            place=_place(execution["place"]),
            details=execution["text"],
            steps=tuple(Moment(step_text(s), _place(s["place"])) for s in execution["steps"]),
        )


def _place(place: Data | None) -> Place | None:
    if place is None:
        return None
    return Place(place["file"], place["line"], place["column"], place["line"], place["column"] + 1)
