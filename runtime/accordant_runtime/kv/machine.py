"""The replicated state machine: batches in the order of the log, in; replies, out.

Each replica has one and gives it the same batches. It knows no clocks, sockets or clients.
"""

from collections.abc import Sequence

from accordant_runtime.kv.keyspace import MOST_EFFORT, Keyspace
from accordant_runtime.kv.replies import LARGEST_REPLY, LARGEST_RESULTS, TOO_LARGE, Room
from accordant_runtime.kv.resp import OK, Arguments, Reply
from accordant_runtime.kv.transactions import execute
from accordant_runtime.replicated.log.batch import (
    Applied,
    BatchError,
    Header,
    read_commands,
    read_header,
)


class Machine:
    """The keyspace, and what has been applied to it; `index` is that of the last entry."""

    def __init__(
        self, keys: Keyspace | None = None, applied: Applied | None = None, index: int = 0
    ) -> None:
        self.keys = Keyspace() if keys is None else keys
        self.applied = applied or Applied()
        self.index = index

    def apply(
        self,
        index: int,
        body: object,
        header: Header | None = None,
        commands: Sequence[Arguments] | None = None,
    ) -> list[Reply] | None:
        """Apply the entry at `index`, the next one; None is a no-op.

        Returns the replies; None if it was applied before. What is no batch changes nothing.
        `header` and `commands` may be given by whoever has made the batch and still has them.
        """
        self.index = index
        if not isinstance(body, bytes):
            return None
        try:
            header = header or read_header(body)
            commands = read_commands(body) if commands is None else commands
        except BatchError:
            return None
        self.keys.advance(header.time)
        if not self.applied.add(header):
            return None
        keys, room = self.keys, Room(LARGEST_RESULTS)
        keys.effort = MOST_EFFORT
        return [
            OK if (reply := execute(keys, words)) is OK else room.fit(reply) for words in commands
        ]

    def read(self, commands: Sequence[Arguments], now: int) -> list[Reply]:
        """Answer commands that only read; `now` is for the time that keys have left.

        Returns the replies to the first of them only, if all together are too large.
        """
        keys, room = self.keys, Room(LARGEST_REPLY)
        keys.shown = max(now, keys.now)
        replies: list[Reply] = []
        for words in commands:
            keys.effort = MOST_EFFORT
            reply = room.fit(execute(keys, words))
            if reply is TOO_LARGE:
                break
            replies.append(reply)
        return replies
