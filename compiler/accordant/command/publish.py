"""Reports for other tools: JUnit's XML, SARIF, and annotations in a job of GitHub's.

A command hands its outcomes to the `Publisher` among its options. What ends a command early, an
error in a spec for example, is added here, and the reports are written whatever happens. They
are begun before the command is: an unwritable file is reported at once, and a report of an
earlier run is not taken for that of one that was killed.
"""

import argparse
import os
import sys
from collections.abc import Callable, Iterable
from contextlib import ExitStack
from pathlib import Path

from accordant.deadline import OutOfTime
from accordant.diagnostics import SpecError
from accordant.errors import InternalError, UsageError
from accordant.interrupts import INTERRUPTED
lazy from accordant.describe.common import diagnostics
lazy from accordant.report.ci.annotations import annotate
lazy from accordant.report.ci.documents import document
lazy from accordant.report.ci.outcome import Outcome
lazy from accordant.report.ci.verify import of_diagnostics

FORMATS = ("junit", "sarif")


class Publisher:
    """Collects outcomes, and writes them in the formats that were asked for.

    `pending` has the work that is completed only after all reports have been written.
    """

    def __init__(self, options: argparse.Namespace) -> None:
        """Begin the reports. Raises `UsageError` if one can't be written."""
        chosen = {name: getattr(options, name, None) for name in FORMATS}
        self._files: dict[str, Path] = {name: path for name, path in chosen.items() if path}
        annotate = getattr(options, "annotations", False)
        if annotate is None:
            annotate = os.environ.get("GITHUB_ACTIONS") == "true"
        self._annotate = bool(annotate)
        self._inputs = [*getattr(options, "files", ()), *_paths(options, "file", "module", "spec")]
        self.outcomes: list[Outcome] = []
        self.pending = ExitStack()
        self._annotated = 0
        if self._files:
            self._begin(options)

    @property
    def wanted(self) -> bool:
        """Whether anything is written: else nobody need make outcomes."""
        return self._annotate or bool(self._files)

    def add(self, outcomes: Iterable[Outcome]) -> None:
        """Add what was found."""
        self.outcomes += outcomes

    def write(self, exit_code: int) -> None:
        """Write all reports. Raises `UsageError` if one can't be written."""
        if self._annotate:
            # Where results go to another program, it is not to read these.
            sys.stderr.write(annotate(self.outcomes[self._annotated :], _root()))
            self._annotated = len(self.outcomes)
        self._write(self.outcomes, exit_code)

    def _begin(self, options: argparse.Namespace) -> None:
        inputs = {path.resolve() for path in self._inputs}
        page = getattr(options, "report", None)
        seen: dict[Path, str] = {} if page is None else {page.resolve(): "report"}
        seen |= {path.resolve(): "certificate" for path in _paths(options, "certificate")}
        for name, path in self._files.items():
            place = path.resolve()
            if place in inputs or path.suffix == ".accord":
                raise UsageError(f"--{name}: refusing to overwrite {path}: it is an input")
            if place in seen and (place.is_file() or not place.exists()):
                raise UsageError(f"--{name}: {path} is also the output of --{seen[place]}")
            seen[place] = name
        message = "the command did not finish"
        unfinished = Outcome("accordant", "interrupted", "accordant", "input error", message)
        self._write([unfinished], INTERRUPTED, beginning=True)

    def _write(self, outcomes: list[Outcome], exit_code: int, *, beginning: bool = False) -> None:
        subject = str(self._inputs[0]) if self._inputs else None
        for name, path in [*self._files.items()]:
            try:
                path.parent.mkdir(parents=True, exist_ok=True)
                if beginning and _is_read_at_once(path):
                    continue
                text = document(name, outcomes, exit_code, subject, _root())
                path.write_text(text, encoding="utf-8", newline="\n")
            except OSError as error:
                del self._files[name]  # the others are written again, with this error
                reason = error.strerror or error
                raise UsageError(f"--{name}: cannot write {path}: {reason}") from None


def _is_read_at_once(path: Path) -> bool:
    """Whether a file is a pipe or the like, that can be written."""
    special = path.exists() and not path.is_file() and not path.is_dir()
    return special and os.access(path, os.W_OK)


def _paths(options: argparse.Namespace, *names: str) -> list[Path]:
    return [path for name in names if isinstance(path := getattr(options, name, None), Path)]


def _root() -> Path:
    """Return the folder that files are named relative to: the checkout in a job, or this one."""
    here = Path.cwd()
    workspace = os.environ.get("GITHUB_WORKSPACE")
    if workspace and here.is_relative_to(workspace):
        return Path(workspace)
    return here


def run_published(run: Callable[[argparse.Namespace], int], options: argparse.Namespace) -> int:
    """Run a command with a `Publisher` among its options, and write the reports at its end."""
    publisher = options.publisher = Publisher(options)
    if not publisher.wanted:
        with publisher.pending:
            return run(options)
    try:
        with publisher.pending:
            code = run(options)
            publisher.write(code)
    except BaseException as error:
        code, outcomes = _ending(error)
        publisher.add(outcomes)
        try:
            publisher.write(code)
        except UsageError as other:  # what has ended the command is still to be reported
            sys.stderr.write(f"accordant: {other}\n")
        raise
    return code


def _ending(error: BaseException) -> tuple[int, Iterable[Outcome]]:
    """Return the exit code and the outcomes of a command that has ended early."""
    match error:
        case SpecError():
            return 2, of_diagnostics(diagnostics(error.diagnostics))
        case KeyboardInterrupt():
            message = "interrupted: claims that are not listed are undecided"
            ended = Outcome("accordant", "interrupted", "accordant", "input error", message)
            return INTERRUPTED, [ended]
        case OutOfTime():
            return 3, [Outcome("accordant", "out_of_time", "accordant", "unknown", str(error))]
        case UsageError() | OSError():
            return 2, [Outcome("accordant", "usage", "accordant", "input error", str(error))]
        case _:
            message = f"internal error: {InternalError.of(error)}"
            return 70, [Outcome("accordant", "interrupted", "accordant", "input error", message)]
