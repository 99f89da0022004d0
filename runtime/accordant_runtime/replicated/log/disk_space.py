"""Whether the nodes' disks have room for more writes.

A node whose disk is full has to stop: it can't make durable what it promises. So there is a
reserve, and while a voter has less, no node takes commands that need more room. Reads go on, keys
can be deleted, which makes room when the state is handed over next, and then writes return by
themselves.

Each node looks at its own disk all the time, and tells the others while that is full. Who has said
so is believed for a while; a node that is gone fills no disk.
"""

import asyncio
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Final

from prometheus_client import Gauge

from accordant_runtime.host.application import Node
from accordant_runtime.replicated.log.members import voters
from accordant_runtime.replicated.log.snapshot_files import reserve

FULL: Final = b"F"
"""A message: this node's disk is full (1), or no longer (0)."""
_OFTEN: Final = 0.2
_BELIEVED: Final = 3.5
_SURE: Final = 5
"""So often in a row the room for the next state has to be missing: the last one may just have been
written, and the files before it not be gone yet."""
_AGAIN: Final = 1.25
"""So many times the reserve has to be there before writes go on."""


class Disk:
    """The disk of a node, and what the others say of theirs.

    `needed` says how many bytes the next state that is handed over may take, and whether it is
    being written; `relieve` is called while this disk is full, to make room. `metrics` is the
    prefix of the gauge's name.
    """

    def __init__(
        self,
        node: Node,
        loop: asyncio.AbstractEventLoop,
        needed: Callable[[], tuple[int, bool]],
        relieve: Callable[[], None],
        metrics: str = "accordant_kv",
    ) -> None:
        self._node = node
        self._loop = loop
        self._needed = needed
        self._relieve = relieve
        self._others: dict[str, float] = {}  # full until then, as far as is known
        self._alarm: asyncio.TimerHandle | None = None
        self._missing = 0  # how often in a row the room for the next state was
        self.is_full = False
        self.full: tuple[str, ...] = ()
        """The voters whose disks are full."""
        self._gauge = Gauge(
            f"{metrics}_disk_full",
            "Whether the disk is too full for writes.",
            registry=node.registry,
        )

    def look(self) -> None:
        """Look at the disk, now and from now on."""
        self._alarm = self._loop.call_later(_OFTEN, self.look)
        was, self.is_full = self.is_full, self._is_short()
        if self.is_full or was:
            for peer in self._node.peers:
                self._node.send(peer, FULL + bytes([self.is_full]))
        if self.is_full != was:
            self._gauge.set(self.is_full)
            if self.is_full:
                self._node.logger.error("disk is full: no writes but deletes until there is room")
            else:
                self._node.logger.info("disk has room again")
        if self.is_full:
            self._relieve()
        self._list()

    def _is_short(self) -> bool:
        place: Path = self._node.directory
        while not place.exists() and place != place.parent:
            place = place.parent
        try:
            usage = shutil.disk_usage(place)
        except OSError:
            return False
        least, (size, under_way) = reserve(usage.total), self._needed()
        if self.is_full:  # also while a state is written, which has taken some of the room
            return usage.free < (least + size) * _AGAIN
        self._missing = self._missing + 1 if usage.free < least + size and not under_way else 0
        return usage.free < least or self._missing >= _SURE

    def hear(self, peer: str, body: bytes) -> None:
        """Take what another node says of its disk."""
        if body == b"\1":
            self._others[peer] = self._loop.time() + _BELIEVED
        else:
            self._others.pop(peer, None)
        self._list()

    def _list(self) -> None:
        now = self._loop.time()
        others = (peer for peer, until in self._others.items() if now < until)
        full = [*others, *([self._node.id] if self.is_full else [])]
        self.full = tuple(sorted(id for id in full if id in voters(self._node)))

    def stop(self) -> None:
        """Look no more."""
        if self._alarm is not None:
            self._alarm.cancel()
