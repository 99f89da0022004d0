"""Carries `msg_id` and `in_reply_to` from one played node to another.

They are no fields of the spec's messages, so schedules do not hold them. A delivery gets those of
one of the sends of its message, chosen by the earlier steps alone, so that it replays.
"""

from collections import defaultdict
from collections.abc import Iterable
from typing import Final

from accordant_runtime.contract import Module, NodeId, links
from accordant_runtime.step import Deliver, Handled

KEYS: Final = ("msg_id", "in_reply_to")

type Header = str
"""A JSON object with those of the `KEYS` that a body has."""

NO_HEADER: Final = "{}"


class Headers:
    """The headers of the messages that played nodes have sent in one run."""

    def __init__(self, module: Module) -> None:
        self._fifo = {class_ for class_, link in links(module).items() if link.order == "fifo"}
        self._undelivered: dict[object, list[Header]] = defaultdict(list)
        self._latest: dict[object, Header] = {}

    def record(self, sender: NodeId, sent: Iterable[tuple[NodeId, object, Header]]) -> None:
        """Note the receiver, message and header of each send of a step."""
        for receiver, message, header in sent:
            self._undelivered[sender, receiver, message].append(header)
            self._latest[sender, receiver, message] = header

    def take(self, step: Handled) -> Header:
        """Return the header for a step: that of the newest undelivered copy, unless on a fifo link.

        Older copies may have been lost. With theirs, every retry would be answered under an id that
        the sender has given up.
        """
        if not isinstance(step, Deliver):
            return NO_HEADER
        key = step.sender, step.node, step.message
        if copies := self._undelivered.get(key):
            return copies.pop(0 if type(step.message) in self._fifo else -1)
        return self._latest.get(key, NO_HEADER)
