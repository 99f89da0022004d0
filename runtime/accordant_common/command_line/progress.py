"""Progress of long work, on standard error.

A terminal gets one line that is redrawn, and a log gets a new line now and then. Work that ends
quickly prints nothing. A thread does the printing, so work that is stuck shows as such.
"""

import shutil
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Final, TextIO

TERMINAL_INTERVAL: Final = 0.5
LOG_INTERVAL: Final = 5.0


class Progress:
    """Call it with the amount that is done, and the total if known. `title` may be changed."""

    def __init__(self, title: str) -> None:
        self.title = title
        self._amount = ""
        self._start = time.monotonic()

    def __call__(self, done: int, total: int | None = None) -> None:
        """Note how far the work has come."""
        self._amount = f": {done:,}" if total is None else f": {done:,} of {total:,}"

    def __str__(self) -> str:
        return f"{self.title}{self._amount} ({time.monotonic() - self._start:.0f} s)"


@contextmanager
def progress(title: str) -> Iterator[Progress]:
    """Show the progress of the body, under a title such as `moving slots`."""
    state = Progress(title)
    ended = threading.Event()
    show = _redraw if sys.stderr.isatty() else _log

    def run(stream: TextIO) -> None:
        with suppress(OSError, ValueError):  # the work goes on without a reader
            show(state, stream, ended)

    thread = threading.Thread(target=run, args=[sys.stderr], name="progress", daemon=True)
    thread.start()
    try:
        yield state
    finally:
        ended.set()
        thread.join()


def _log(state: Progress, stream: TextIO, ended: threading.Event) -> None:
    while not ended.wait(LOG_INTERVAL):
        stream.write(f"{state}\n")
        stream.flush()


def _redraw(state: Progress, stream: TextIO, ended: threading.Event) -> None:
    width = 0
    while not ended.wait(TERMINAL_INTERVAL):
        # A line that wraps could not be redrawn. The space sets it off from any other message.
        line = f"{state} "[: shutil.get_terminal_size().columns - 1]
        width = max(width, len(line))
        stream.write(f"\r{line:<{width}}")
        stream.flush()
    if width:
        stream.write(f"\r{'':<{width}}\r")
        stream.flush()
