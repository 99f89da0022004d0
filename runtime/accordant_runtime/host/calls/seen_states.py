"""The latest state that a node has seen of each service, to notice one that has gone back.

The marks are in a file of their own and not in the node's store, so that they can still be written
after the node has failed. A mark that is old or lost only makes the node notice less.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

import msgspec
from accordant_common.files import write_atomically

from accordant_runtime.services.connection import Connection
from accordant_runtime.storage.memory import NO_DIRECTORY

SEEN: Final = "services-seen"
"""The file in a node's directory: JSON with the instance and the mark of each service."""


class SeenStates:
    """The marks in the directory `data`; without one they are not stored."""

    def __init__(self, data: Path, logger: Any) -> None:
        self._path = data / SEEN
        self._logger = logger
        self._marks: dict[str, tuple[str, str]] = {}
        try:
            content = self._path.read_bytes()
            self._marks = msgspec.json.decode(content, type=dict[str, tuple[str, str]])
        except FileNotFoundError, NotADirectoryError:
            pass
        except (OSError, msgspec.MsgspecError) as error:
            self._warn(error)

    def of(self, service: str, instance: str | None) -> str | None:
        """Return the mark of a service, if there is one for this instance."""
        known, mark = self._marks.get(service, (None, None))
        return mark if known == instance else None

    def save(self, connections: Mapping[str, Connection]) -> None:
        """Store the marks of these connections, if they have changed."""
        marks = dict(self._marks)
        for service, connection in connections.items():
            if connection.instance is not None and (mark := connection.seen) is not None:
                marks[service] = connection.instance, mark
        if marks != self._marks and self._path.parent != NO_DIRECTORY:
            try:
                write_atomically(self._path, msgspec.json.encode(marks), durable=True)
                self._marks = marks
            except OSError as error:
                self._warn(error)

    def _warn(self, error: Exception) -> None:
        self._logger.warning(
            "cannot use the marks of the services",
            file=str(self._path),
            reason=str(error),
            risk="after a restart, the node may not notice a service that has gone back",
        )
