"""`--report FILE`: the page of a run, there from the beginning of it.

The file is written before the work begins, and says that the run has not ended. So a place that
is not writable is reported at once, and whatever ends a run leaves a page that claims no more
than is known. What is found on the way is added now and then.
"""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from accordant_common.files import write_atomically

from accordant.diagnostics import SpecError
from accordant.errors import UsageError
from accordant.report.html.document import Document, Part
from accordant.version import VERSION
lazy from accordant.diagnostics.render import render
lazy from accordant.report.html.write import html

RUNNING: Final = "The run was still in progress when this page was written."
INTERRUPTED: Final = "The run was interrupted. These are its partial results."

BEGINNING: Final = b"<!doctype html>"

_OFTEN: Final = 1.0
"""Seconds that go by, at least, before what was found on the way is written again."""


class PageFile:
    """A page that grows while a command runs; without a path it is nothing.

    `unfinished` is what the page says at the end, if the run has ended early by itself.
    """

    unfinished = ""

    def __init__(self, path: Path | None, command: str) -> None:
        self._path = path
        self._command = command
        self._parts: list[Part] = []  # those that are complete
        self._next: Callable[[], Part] | None = None
        self._written = 0.0

    def show(self, part: Callable[[], Part]) -> None:
        """Take what is known by now of the next part; `part` is called when it is written."""
        self._next = part
        if self._path is not None and time.monotonic() - self._written > _OFTEN:
            self.write(RUNNING)

    def end(self, part: Callable[[], Part]) -> None:
        """Take the next part as it will stay."""
        self._next = None
        if self._path is not None:
            self._parts.append(part())

    def write(self, unfinished: str = "") -> None:
        """Write the page. Raises `UsageError` if that is not possible."""
        if self._path is None:
            return
        parts = (*self._parts, *(() if self._next is None else (self._next(),)))
        text = html(Document(self._command, _version(), parts, unfinished))
        try:
            _write(self._path, text)
        except (OSError, ValueError) as error:
            reason = getattr(error, "strerror", None) or error
            raise UsageError(f"--report: cannot write {self._path}: {reason}") from None
        self._written = time.monotonic()


@contextmanager
def page_file(path: Path | None, command: str) -> Iterator[PageFile]:
    """Write a page at the beginning and at the end of the body, however that ends."""
    if path is not None:
        _check(path)
    page = PageFile(path, command)
    page.write(RUNNING)
    try:
        yield page
    except KeyboardInterrupt:
        page.write(INTERRUPTED)
        raise
    except SpecError as error:
        if path is not None:
            page.write(f"The spec has errors.\n{render(error.diagnostics, color=False)}")
        raise
    except UsageError as error:
        page.write(f"The run ended with an error: {error}")
        raise
    page.write(page.unfinished)


def _check(path: Path) -> None:
    """See that no spec, module or other report is written over by a slip of the hand."""
    try:
        if path.is_file():
            with path.open("rb") as file:
                begins = file.read(len(BEGINNING)).lower()
            if begins and begins != BEGINNING:
                raise UsageError(f"--report: refusing to overwrite {path}: it is not an HTML page")
    except OSError:
        return  # it is reported when the page is written


def _write(path: Path, text: str) -> None:
    """Write a file, so that who reads it meanwhile sees the old one or the new one."""
    data = text.encode("utf-8")
    if path.exists() and not path.is_file():
        path.write_bytes(data)  # a pipe, or an error that is reported
        return
    path.parent.mkdir(parents=True, exist_ok=True)
    write_atomically(path, data)


def _version() -> str:

    return VERSION
