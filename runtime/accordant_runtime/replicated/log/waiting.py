"""What a node has sent to the leader, or has to send, and who waits for it."""

from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Final, Protocol

from accordant_runtime.replicated.log.batch import Arguments, Header


@dataclass(frozen=True, slots=True)
class Failure:
    """An error: its code in capitals, then what it says."""

    text: str


DOWN: Final = Failure("CLUSTERDOWN the cluster has no leader; nothing was executed")
NOT_MEMBER: Final = Failure(
    "CLUSTERDOWN this node is not a member of the cluster; nothing was executed"
)
UNCERTAIN: Final = Failure(
    "UNCERTAIN no majority has answered in time; it may or may not be executed"
)
LOST: Final = Failure(
    "UNCERTAIN it was executed, but this node was partitioned and missed the result"
)


class Turn(Protocol):
    """Commands of one client that are executed together.

    `size` is at least their size in bytes, and `deadline` is a time of the event loop.
    """

    commands: list[Arguments]
    writes: bool
    size: int
    deadline: float


class Client(Protocol):
    """Who waits for the results of a turn: a connection, or another node."""

    def finish(self, turn: Any, results: Sequence[Any]) -> None:
        """Take the results of a turn's commands."""

    def fail(self, turn: Any, error: Failure) -> None:
        """Learn that there are none."""


class Queue(deque[tuple[Client, Turn]]):
    """Turns that have not been sent yet, in the order in which they came."""

    def gather(self, most: int) -> list[tuple[Client, Turn]]:
        """Take the next turns, until they have `most` bytes."""
        turns: list[tuple[Client, Turn]] = []
        size = 0
        while self and size < most:
            turns.append(self.popleft())
            size += turns[-1][1].size
        return turns

    def give_up(self, now: float, error: Failure = DOWN) -> None:
        """Answer those by an error that have waited until their deadline."""
        while self and now >= self[0][1].deadline:
            client, turn = self.popleft()
            client.fail(turn, error)


@dataclass(slots=True)
class Waiting:
    """Turns that are executed together, and where they have been sent; times are the loop's."""

    turns: list[tuple[Client, Turn]]
    deadline: float
    sent_to: str | None = None  # None: has to be sent
    sent_at: float = 0.0
    sent: bool = False  # ever


@dataclass(slots=True, kw_only=True)
class Batch(Waiting):
    """Commands for the log, as one entry: `body`."""

    header: Header
    commands: list[Arguments]
    body: bytes


@dataclass(slots=True)
class Read(Waiting):
    """Commands that only read."""

    index: int | None = None  # answer from there
