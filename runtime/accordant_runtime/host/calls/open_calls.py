"""The calls that a node's tasks wait for, and what becomes of them when its process ends.

A crash ends the tasks. But a node that has only paused (restarts.py) still has them when its
process starts again, and nobody will answer their calls. So those are stored with the rest of its
state, and are unknown afterwards: with each step for a role that may always pause, and otherwise at
a planned stop.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

from accordant_runtime.calls import Call, Calls
from accordant_runtime.contract import Message, NodeId

OPEN_CALL: Final = "call "
"""With a number, the note of a call that has no outcome yet: the output that has made it."""


class OpenCalls:
    """Numbers a node's calls. `note` stores or removes a note with the next commit.

    `notes` are those of its store, and `always` is whether each call is stored when it is made.
    """

    def __init__(
        self,
        calls: Calls,
        node: NodeId,
        notes: Mapping[Any, Any],
        note: Callable[[object, object], None],
        always: bool,
    ) -> None:
        self._calls, self._node, self._note, self._always = calls, node, note, always
        self._open: dict[int, Message] = {
            int(key.removeprefix(OPEN_CALL)): output
            for key, output in notes.items()
            if isinstance(key, str) and key.startswith(OPEN_CALL)
        }
        self._stored = set(self._open)
        self._last = max(self._open, default=0)

    def add(self, output: Message) -> tuple[int, Call]:
        """Return the call that an output makes, with its number."""
        self._last += 1
        self._open[self._last] = output
        if self._always:
            self.store()
        return self._last, self._call(output)

    def end(self, number: int) -> None:
        """Forget a call, in the step that takes its outcome."""
        del self._open[number]
        if number in self._stored:
            self._stored.remove(number)
            self._note(f"{OPEN_CALL}{number}", None)

    def store(self) -> None:
        """Store the calls that are not stored yet; they are the latest."""
        for number in reversed(self._open):
            if number in self._stored:
                break
            self._stored.add(number)
            self._note(f"{OPEN_CALL}{number}", self._open[number])

    def left(self) -> Iterator[tuple[int, Call]]:
        """Yield the calls that an earlier process has left open."""
        return ((number, self._call(output)) for number, output in list(self._open.items()))

    def _call(self, output: Message) -> Call:
        call = self._calls.made(self._node, output)
        assert call is not None
        return call
