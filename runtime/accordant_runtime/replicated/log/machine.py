"""The interface between replication and a state machine, with its snapshot format."""

from collections.abc import Sequence
from typing import Any, Protocol

from accordant_runtime.replicated.log.batch import Applied, Arguments, Header
from accordant_runtime.replicated.log.snapshot_files import File, Files


class StateMachine(Protocol):
    """Deterministic state. `index` is that of the last entry, `applied` the batches it has seen."""

    index: int
    applied: Applied

    def apply(
        self, index: int, body: object, header: Header | None, commands: Sequence[Arguments] | None
    ) -> list[Any] | None:
        """Apply the next entry. Return one reply per command; None for a duplicate or a no-op.

        `header` and `commands` are given if they are already decoded.
        """

    def read(self, commands: Sequence[Arguments], now: int) -> list[Any]:
        """Answer commands that change nothing."""


class Capture(Protocol):
    """A machine's state at one index. The machine may change while it is written."""

    async def write(self, files: Files, previous: bytes | None, most: int) -> tuple[bytes, int]:
        """Return the snapshot and the state's size. What exceeds `most` bytes goes into files."""

    def close(self) -> None:
        """Release the state."""


class Snapshots[M: StateMachine](Protocol):
    """Creates, saves and restores machines. Reading raises `ImageError` for a bad snapshot."""

    def empty(self, index: int) -> M:
        """Return a machine in its initial state."""

    def capture(self, machine: M) -> Capture | None:
        """Begin a snapshot; None if none may be taken now."""

    def files_of(self, image: object) -> list[File]:
        """Return the files that a snapshot needs; none if it is invalid."""

    def read(self, image: object) -> M:
        """Restore a snapshot that has no files."""

    async def load(self, image: object, files: Files) -> M:
        """Restore a snapshot that has files."""
