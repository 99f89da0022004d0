"""Lets a command finish its work when its output can no longer be written.

`accordant init | head -1` closes the pipe after the first line. If the next `print` raised, the
project would be left half written, and a second `init` would refuse to complete it.
"""

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, redirect_stderr, redirect_stdout, suppress
from typing import Any, TextIO, cast


@contextmanager
def errors_deferred() -> Iterator[None]:
    """Raise an error of standard output or standard error only when the body has ended."""
    out, err = _Deferring(sys.stdout, "standard output"), _Deferring(sys.stderr, "standard error")
    with redirect_stdout(cast(TextIO, out)), redirect_stderr(cast(TextIO, err)):
        yield
        error = deferred_error()
    if error:
        raise error


def deferred_error() -> OSError | None:
    """Flush both streams inside `errors_deferred`, and return the first error of either."""
    streams = [one for one in (sys.stdout, sys.stderr) if isinstance(one, _Deferring)]
    for stream in streams:
        stream.flush()
    return next((stream.error for stream in streams if stream.error), None)


def discard(stream: TextIO) -> None:
    """Let what is still to be written to a stream go nowhere."""
    with suppress(OSError), open(os.devnull, "wb") as nowhere:
        os.dup2(nowhere.fileno(), stream.fileno())


class _Deferring:
    """A stream that remembers its first `error`, and discards all text from then on."""

    def __init__(self, stream: TextIO, title: str) -> None:
        self._stream = stream
        self._title = title
        self.error: OSError | None = None

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)

    def write(self, text: str) -> int:
        """Write some text."""
        with self._remembering():
            self._stream.write(text)
        return len(text)

    def flush(self) -> None:
        """Write what is buffered."""
        with self._remembering():
            self._stream.flush()

    @contextmanager
    def _remembering(self) -> Iterator[None]:
        try:
            yield
        except OSError as error:
            error.filename = self._title
            self.error = self.error or error
            discard(self._stream)
