"""A node as its driver sees it: the running code, what it made durable, and its timers."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from accordant_runtime.contract import (
    Disarm,
    Effects,
    Message,
    Module,
    NodeId,
    Persist,
    Role,
    Write,
)
from accordant_runtime.step import steerable
from accordant_runtime.types import by_argument

type Store = dict[tuple[str, tuple[object, ...]], Write]
"""What a node has made durable: the last write to each place that is not as it was at first."""


def keep(store: Store, writes: Iterable[Write]) -> None:
    """Make writes durable, in their order."""
    for write in writes:
        place = write.variable, write.keys
        if write.initial:
            store.pop(place, None)
        else:
            store[place] = write


class Node:
    """One node.

    `up` is whether its code runs. `store` is all it has made durable, and `outbox` the outputs that
    are stored and that its application was not told. `timers` maps each armed
    timer to the number of its event; an event with another number is stale. Of the faults that
    await it: `doomed`, to crash on the next event instead of handling it; `torn`, to crash in the
    next step between its durable writes and its other effects. `healthy` is that it is up and not
    doomed. `rate` is how much longer its clock takes for a second; nodes whose `side` differs do
    not hear each other.
    """

    __slots__ = (
        "_class",
        "_cluster",
        "_constants",
        "code",
        "deliver",
        "doomed",
        "healthy",
        "id",
        "outbox",
        "rate",
        "request",
        "role",
        "side",
        "store",
        "timeout",
        "timers",
        "torn",
        "up",
    )

    code: Role
    deliver: Callable[[Any, NodeId], Effects | None]
    request: Callable[[Any], Effects | None]
    timeout: Callable[[Any], Effects | None]

    def __init__(
        self,
        module: Module,
        cluster: Any,
        id: NodeId,
        role: str,
        constants: Mapping[str, object],
    ) -> None:
        self.id = id
        self.role = role
        self._class = self.class_of(module, cluster, role)
        self._cluster = cluster
        self._constants = by_argument(self._class, constants)
        self.store: Store = {}
        self.outbox: list[Message] = []
        self.timers: dict[Message, int] = {}
        self.rate = 1.0
        self.side = 0
        self.boot()

    @staticmethod
    def class_of(module: Module, cluster: Any, role: str) -> Any:
        """Return the class of the node's code."""
        return steerable(module.ROLES[role])

    def boot(self) -> None:
        """Make the node's code from what is durable."""
        code: Role = self._class(self.id, self._cluster, self.store.values(), **self._constants)
        self.code = code
        self.deliver = code.deliver
        self.request = code.request
        self.timeout = code.timeout
        self.up = self.healthy = True
        self.doomed = self.torn = False

    def persist(self, effect: Persist) -> None:
        """Make the writes of a step durable."""
        store = self.store
        for write in effect.writes:
            if write.initial:
                store.pop((write.variable, write.keys), None)
            else:
                store[write.variable, write.keys] = write

    def disarm(self, effect: Disarm) -> None:
        """Stop a timer."""
        self.timers.pop(effect.timer, None)

    def claim(self, timer: Message, number: int) -> bool:
        """Say whether a timer may fire: it was armed with that number, and neither disarmed, nor
        armed anew, nor lost in a crash. It is not armed any more then.
        """
        if self.timers.get(timer) != number:
            return False
        del self.timers[timer]
        return True

    def crash(self) -> None:
        """Lose everything but what is durable."""
        self.up = self.healthy = False
        self.doomed = self.torn = False
        self.timers.clear()
