"""Outcomes as the commands by which a job of GitHub's annotates the lines of a pull request."""

import os
from collections.abc import Iterable
from pathlib import Path

from accordant.report.ci.outcome import FAILING, Outcome, clean


def annotate(outcomes: Iterable[Outcome], root: Path | None = None) -> str:
    """Return a line for each outcome that is to be read; files are named as seen from `root`."""
    lines = []
    for outcome in outcomes:
        if outcome.result in ("passed", "skipped", "assumed"):
            continue
        level = "error" if outcome.result in FAILING else "warning"
        level = "notice" if outcome.result in ("note", "unchecked") else level
        properties = {"title": f"accordant: {outcome.name}"}
        if outcome.place is not None:
            place = outcome.place
            properties |= {
                "file": _seen(place.file, root),
                "line": str(place.line),
                "endLine": str(place.end_line),
            }
            if place.line == place.end_line:  # else columns are refused
                properties |= {"col": str(place.column), "endColumn": str(place.end_column)}
        steps = (f"{number}. {step.text}" for number, step in enumerate(outcome.steps, 1))
        text = "\n".join((outcome.message, *steps))
        listed = ",".join(f"{name}={_property(value)}" for name, value in properties.items())
        lines.append(f"::{level} {listed}::{_data(text)}\n")
    return "".join(lines)


def _seen(file: str, root: Path | None) -> str:
    """Return the path of a file below `root` from there; another as it was given."""
    path = Path(os.path.abspath(file))
    return path.relative_to(root).as_posix() if root and path.is_relative_to(root) else file


def _data(text: str) -> str:
    return clean(text).replace("%", "%25").replace("\r", "%0D").replace("\n", "%0A")


def _property(text: str) -> str:
    return _data(text).replace(":", "%3A").replace(",", "%2C")
