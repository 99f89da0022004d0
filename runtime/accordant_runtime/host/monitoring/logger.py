"""Logs: JSON lines on standard error, one per event, each bound to its node.

A line that cannot be written is lost, and nothing else: the disk that has the log may be full, or
whoever reads it may have gone.
"""

import logging
import os
import sys
from contextlib import suppress
from typing import Any, Final, TextIO

import structlog

from accordant_runtime.threads import RLock

_writing: Final = RLock()
"""A fork waits for a line that is being written, or its child would inherit a locked stream."""
os.register_at_fork(
    before=_writing.acquire, after_in_parent=_writing.release, after_in_child=_writing.release
)


def node_logger(node: str, level: str = "info", stream: TextIO | None = None) -> Any:
    """Return a structlog logger for `node`, which writes what is of `level` or above.

    Nothing is configured globally, so that several nodes of one process, and the program around
    them, each log as they like.
    """
    return structlog.wrap_logger(
        _Lines(stream or sys.stderr),
        processors=[
            structlog.processors.add_log_level,
            structlog.processors.TimeStamper(fmt="iso", utc=True),
            structlog.processors.format_exc_info,
            structlog.processors.JSONRenderer(),
        ],
        wrapper_class=structlog.make_filtering_bound_logger(
            logging.getLevelNamesMapping()[level.upper()]
        ),
        cache_logger_on_first_use=False,
    ).bind(node=node)


class _Lines:
    """What structlog writes lines with, one method a level."""

    def __init__(self, stream: TextIO) -> None:
        self._stream = stream

    def msg(self, line: str) -> None:
        """Write a line, if that is possible."""
        with _writing, suppress(OSError):
            self._stream.write(f"{line}\n")
            self._stream.flush()

    debug = info = warning = error = critical = msg
