"""The verdicts on an upgrade as outcomes. Only the mode that decides the exit code can fail."""

from collections.abc import Iterator

from accordant.document.common import Located, Place
from accordant.document.proofs import Upgrade
from accordant.report.ci.outcome import Outcome, Result
from accordant.report.text.upgrade import TITLES, step_text, verdict_text


def of_upgrade(path: str, upgrade: Upgrade) -> Iterator[Outcome]:
    """Yield an outcome for each mode that was checked."""
    for mode, one in upgrade.modes.items():
        result: Result = "passed" if one.status == "proved" else "warning"
        if one.status == "not checked":
            continue
        if result != "passed" and mode == (upgrade.mode or "stop"):
            result = "failed" if one.status == "refuted" else "unknown"
        found = one.execution
        yield Outcome(
            suite=path,
            rule="upgrade",
            name=f"{TITLES[mode]} from {upgrade.versions[-2].file}",
            result=result,
            message=f"{TITLES[mode]}: {verdict_text(one)}",
            place=_start(found.place) if found else None,
            details=found.text if found else "\n".join(one.details),
            steps=tuple(Located(step_text(s), _start(s.place)) for s in found.steps)
            if found
            else (),
        )


def _start(place: Place | None) -> Place | None:
    return place and Place(place.file, place.line, place.column, place.line, place.column + 1)
