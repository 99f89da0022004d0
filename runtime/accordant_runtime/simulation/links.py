"""The messages in flight on `at most once` and `fifo` links, for drivers that choose each step."""

from collections import defaultdict, deque
from collections.abc import Iterable
from dataclasses import replace

from accordant_runtime.contract import Link, Message, Module, NodeId, links
from accordant_runtime.integers import show
from accordant_runtime.step import Deliver

_DEFAULT = Link()


class InFlight:
    """The copies that were sent and not yet delivered. Messages on other links are not tracked."""

    def __init__(self, module: Module) -> None:
        self._links = links(module)
        self._copies = defaultdict[tuple[NodeId, NodeId, str], deque[Message]](deque)

    def link(self, message: Message) -> Link:
        """Return the guarantees for a message."""
        return self._links.get(type(message), _DEFAULT)

    def add(self, sender: NodeId, receiver: NodeId, message: Message) -> None:
        """Record a send."""
        if (link := self.link(message)).once:
            self._copies[sender, receiver, link.order].append(message)

    def remove(self, step: Deliver) -> None:
        """Record a delivery, which must be possible."""
        if self.link(step.message).once:
            self._queue(step).remove(step.message)

    def obstacle(self, step: Deliver) -> str | None:
        """Return why the link forbids delivering a message that was sent; None if it does not."""
        link = self.link(step.message)
        if not link.once:
            return None
        queue, message = self._queue(step), show(step.message)
        where = f"from {step.sender} to {step.node}"
        if step.message not in queue:
            return f"{message} {where} was already delivered, and its link is `{link.order}`"
        if link.order == "fifo" and queue[0] != step.message:
            return f"{show(queue[0])} is ahead of {message} on the fifo link {where}"
        return None

    def alike(self, step: Deliver) -> Deliver | None:
        """Return `step` with the head of its fifo link, or else the latest copy of its class."""
        queue = self._queue(step)
        if self.link(step.message).order == "fifo":
            return replace(step, message=queue[0]) if queue else None
        same = (message for message in reversed(queue) if type(message) is type(step.message))
        return next((replace(step, message=message) for message in same), None)

    def copies(self, step: Deliver) -> Iterable[Message]:
        """Return the messages on the link of a delivery, oldest first."""
        return self._queue(step)

    def _queue(self, step: Deliver) -> deque[Message]:
        return self._copies[step.sender, step.node, self.link(step.message).order]
