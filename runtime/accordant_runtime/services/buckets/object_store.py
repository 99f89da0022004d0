"""What a `Bucket` needs of a directory or of S3."""

from collections.abc import Callable, Collection, Iterator, Mapping
from typing import Protocol


class Store(Protocol):
    """The objects of one service. Methods block, and are atomic and durable.

    They raise `Unknown` or `OSError` for a failure, and `ServiceError` if the store can no longer
    be trusted. `where` is the place, for messages.
    """

    where: str

    def check(self, operations: Collection[str]) -> None:
        """Prepare the place, and raise `ServiceError` unless these operations work there."""

    def read(self, name: str) -> bytes | None:
        """Return an object's content, if it exists."""

    def write(self, name: str, content: bytes | None) -> None:
        """Create or replace an object, or delete it for None."""

    def create(self, name: str, content: bytes) -> bool:
        """Create an object, unless it exists."""

    def replace(self, name: str, matches: Callable[[bytes], bool], content: bytes) -> bool:
        """Replace an object, if it exists and its content matches."""

    def names(self, folder: str, wanted: int) -> Iterator[str]:
        """Yield the names in a folder in any order, fetching `wanted` at a time."""

    def stamps(self, folder: str) -> Mapping[str, object]:
        """Return for each name in a folder what changes with every write. It changes nothing."""

    def least(self, folder: str, after: str) -> str | None:
        """Return the least name in a folder that is above `after`, if there is one."""

    def close(self) -> None:
        """Release the connections."""
