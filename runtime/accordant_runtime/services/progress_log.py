"""Lines in a node's log that show how far some long work on a service has come."""

import time
from typing import Any

EVERY = 2.0
"""Seconds between two lines. Work that takes less is not logged."""


class ProgressLog:
    """The progress of one piece of work, which is logged as `event`."""

    def __init__(self, logger: Any, service: str, event: str) -> None:
        self._logger = logger
        self._service = service
        self._event = event
        self._began = time.monotonic()
        self._logged: float | None = None

    def note(self, **details: object) -> None:
        """Log how far the work is, if that is due."""
        now = time.monotonic()
        if now >= (self._logged or self._began) + EVERY:
            self._logged = now
            self._write(self._event, details)

    def end(self, event: str) -> None:
        """Log the end, if there has been any other line."""
        if self._logged is not None:
            self._write(event, {})

    def _write(self, event: str, details: dict[str, object]) -> None:
        seconds = round(time.monotonic() - self._began, 1)
        self._logger.info(event, service=self._service, seconds=seconds, **details)
