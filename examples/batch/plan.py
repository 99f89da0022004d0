"""The files in the run's directory through which the command and its workers communicate."""

from __future__ import annotations

import pickle
from pathlib import Path
from typing import Any, Final, NamedTuple

PLAN: Final = "plan"
WARNINGS: Final = "warnings"
"""In an attempt's directory, the lines to show if its result is the one that counts."""
FAILURE: Final = "failure"
"""In an attempt's directory, the exception that ends the job if its result counts."""


class Plan(NamedTuple):
    """What all tasks have in common."""

    job: Path
    partitions: int
    encoding: str | None


def split_file(directory: Path, split: int) -> Path:
    """Return the file with the inputs of a map task. A worker reads only that of its task."""
    return directory / f"split-{split}"


def activity_file(directory: Path, node: str) -> Path:
    """Return the file whose first line says what a worker is doing, in case it dies."""
    return directory / f"{node}.does"


def save(path: Path, value: object) -> None:
    """Write a file. It is not synced, since no run continues after a loss of power."""
    path.write_bytes(pickle.dumps(value))


def restore(path: Path) -> Any:
    """Read what `save` has written."""
    return pickle.loads(path.read_bytes())
