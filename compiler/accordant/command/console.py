"""What the commands print, and how: results to standard output, progress to a terminal."""

import os
import re
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from datetime import timedelta
from typing import Final, TextIO

from accordant_common.text_files import printable
lazy from rich.console import Console
lazy from rich.live import Live
lazy from rich.text import Text

from accordant.document.status import EXIT_CODES
from accordant.report.text.layout import cut, folded

_GREEN, _RED, _YELLOW = 32, 31, 33
_COLOURS: Final = {
    **{status: {0: _GREEN, 1: _RED}.get(code, _YELLOW) for status, code in EXIT_CODES.items()},
    "happens": _GREEN,
    "happen": _GREEN,
    "does not happen": _RED,
    **dict.fromkeys(("holds", "not proved", "not checked", "nothing violated"), _YELLOW),
}
_NAME: Final = r" {4}\S.{41} | {4}\S.{41,}? (?: |(?=(?:not )?proved$|refuted$))"
_VERDICT: Final = rf"(?m)^(|{_NAME})({'|'.join(_COLOURS)})(?=[:,; ]|$)"
"""A verdict begins a line, or is in the second column of a list of claims."""

_NARROWEST: Final = 40
"""Below this width, the labels of a report leave no room for their text."""


def color(stream: TextIO) -> bool:
    """Whether to colour what is written to `stream`: a terminal whose user has not said no."""
    return stream.isatty() and "NO_COLOR" not in os.environ and os.environ.get("TERM") != "dumb"


def columns() -> int | None:
    """Return the width of the screen on which the output is read, if there is one.

    What goes through a pipe, as to `less` or `tee`, is read on the terminal of standard error.
    """
    if (given := os.environ.get("COLUMNS", "")).isdecimal() and int(given) > 0:
        return max(_NARROWEST, int(given))
    for stream in (sys.stdout, sys.stderr):
        with suppress(OSError, ValueError):
            if width := os.get_terminal_size(stream.fileno()).columns:
                return max(_NARROWEST, width)
    return None


def with_colours(report: str) -> str:
    """Return lines of a report with their verdicts in colour."""
    return re.sub(_VERDICT, lambda m: f"{m[1]}\x1b[1;{_COLOURS[m[2]]}m{m[2]}\x1b[0m", report)


class Silent:
    """What shows nothing of how far a command is."""

    def __call__(self, done: int, total: int | None, text: str, title: str | None = None) -> None:
        """Do nothing."""

    def preview(self, text: Callable[[], str]) -> None:
        """Do nothing, not even make the text."""

    def write(self, text: str, stream: TextIO | None = None) -> None:
        """Write a part of the result, to standard output by default."""
        print(text, end="", file=stream or sys.stdout, flush=True)


class Bar(Silent):
    """A line of progress on standard error, below a preview of the result.

    Both make room for what is written meanwhile, and are erased at the end.
    """

    def __init__(self, title: str) -> None:
        self._title, self._start = title, time.monotonic()
        self._state: tuple[int, int | None, str] = 0, None, ""
        self._preview: list[Text] = []
        self._console = Console(stderr=True)
        self.live = self._new_live()

    def _new_live(self) -> Live:
        # The result goes to standard output all the same, which may be a file.
        return Live(
            console=self._console,
            get_renderable=self._screen,
            transient=True,
            redirect_stdout=False,
        )

    def __call__(self, done: int, total: int | None, text: str, title: str | None = None) -> None:
        """Show how much is done, of how much, and a word on what is being done."""
        self._title, self._state = title or self._title, (done, total, text)

    def preview(self, text: Callable[[], str]) -> None:
        """Show a text in place of the last one."""
        lines = folded(text(), self._console.width).splitlines()
        self._preview = [Text(printable(line)) for line in lines]

    def _screen(self) -> Text:
        lines = self._preview
        room = max(0, self._console.height - 2)  # what scrolls out of the window cannot be erased
        if len(lines) > room:
            lines = [*lines[: max(0, room - 1)], Text("… (Ctrl-C stops, and prints all of this)")]
        return Text("\n", no_wrap=True, overflow="ellipsis").join([*lines, self._line()])

    def _line(self) -> Text:
        (done, total, text), seconds = self._state, int(time.monotonic() - self._start)
        count = f"{done:,} " if done and total is None else ""
        if total is not None and total > 1:  # a phase with one part has nothing to count
            count = f"{'━' * (12 * min(done, total) // total):─<12} {done:,}/{total:,} "
        clock = f" {timedelta(seconds=seconds)} ", "yellow"
        room = self._console.width - len(self._title + clock[0] + count)
        text = printable(text)
        parts = self._title, clock, (count, "green"), text if len(text) <= room else cut(text, room)
        return Text.assemble(*parts, no_wrap=True, overflow="ellipsis")

    def write(self, text: str, stream: TextIO | None = None) -> None:
        """Write a part of the result, to standard output by default."""
        if text:
            self.live.stop()
            super().write(text, stream)
            self.live = self._new_live()  # the old one would erase as many lines as it had
            self.live.start()


@contextmanager
def progress(title: str, *, enabled: bool = True) -> Iterator[Silent]:
    """Show a progress bar on standard error while the body runs, if that is a terminal."""
    if not enabled or not sys.stderr.isatty():
        yield Silent()
        return
    bar = Bar(title)
    bar.live.start()
    try:
        yield bar
    finally:
        bar.live.stop()
