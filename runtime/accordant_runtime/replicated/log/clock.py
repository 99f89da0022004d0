"""The time of the log: what a majority of the current voters' clocks say.

Whether a key has expired is decided by the times that batches carry, so all replicas come to the
same, and what has expired is gone for good. One clock that is wrong must not get into that.

- **The leader gives the time**, when it submits a batch to the protocol (`batch.stamp`). What the
  clock says of the node that has gathered the batch counts for nothing. A batch that is submitted
  again has another time; it is known by its number, and is still executed once.
- **No leader trusts its own clock alone**, since the node whose clock is wrong may lead next. Nodes
  ask each other for their clocks, and the time is the latest that a majority of all clocks has
  reached. If fewer than half are ahead, that majority has one that is not, and nothing expires too
  early. If fewer than half are behind, the others are a majority.
- **A leader that knows no majority's clocks submits nothing.** It would not lead without
  connections to a majority, so that takes no longer than a question and its answer. If the clocks
  that it knows by then differ, it waits a moment for the others. What it has heard stays true of a
  node that is cut off, whose clock goes on as this one does.
- **The next leader** has asked the same clocks. If its time is a little less than that of the last
  one, the log's time stands still until then. If it is far less, most clocks were wrong and have
  been set right, and the log's time goes back (`Keyspace.advance`).

A node's clock is the time at its start, and counts from there, also while the machine is suspended:
a clock that is set while the node runs changes nothing.
"""

import asyncio
import time
from struct import Struct
from typing import Final

from accordant_runtime.host.application import Node
from accordant_runtime.host.timing.suspension import elapsed
from accordant_runtime.replicated.log.members import is_member, voters

ASK: Final = b"C"
"""A message: the time of who asks."""
TELL: Final = b"T"
"""Its answer: the same time, and that of who answers."""
TOLERANCE: Final = 1000
"""Milliseconds by which a node's clock may differ from the majority's before it is corrected.

An answer is as old as its way was long, and counts only if that was less.
"""
PATIENCE: Final = 3.0
"""Seconds after its start for which a node waits for all others, if clocks differ."""
_ONE: Final = Struct(">Q")
_TWO: Final = Struct(">QQ")
_OFTEN: Final = 0.02
_SELDOM: Final = 1.0


class Clock:
    """Milliseconds since 1970, as a majority of the nodes has them."""

    def __init__(self, node: Node, loop: asyncio.AbstractEventLoop) -> None:
        self._node = node
        self._loop = loop
        self._started = elapsed()
        self._wall = time.time()
        self._ahead = {node.id: 0}  # by how much each clock is ahead of this one
        self._correction = 0
        self.is_known = False
        """Whether it is the time of a majority."""
        self._alarm: asyncio.TimerHandle | None = None

    def now(self) -> int:
        """Return the time."""
        return self._own() + self._correction

    def uptime(self) -> float:
        """Return the seconds since it was made."""
        return elapsed() - self._started

    def _own(self) -> int:
        return int((self._wall + self.uptime()) * 1000)

    def ask(self) -> None:
        """Ask the other voters for their clocks, now and from now on."""
        question = ASK + _ONE.pack(self._own())
        node, counted = self._node, voters(self._node)
        for peer in node.peers:
            if peer in counted:
                node.send(peer, question)
        self._settle()  # the voters may have changed, or this node may be the only one
        urgent = not self.is_known and is_member(node, node.id)
        self._alarm = self._loop.call_later(_OFTEN if urgent else _SELDOM, self.ask)

    def tell(self, peer: str, question: bytes) -> None:
        """Answer another node; raises `struct.error` if it has asked nothing."""
        (asked,) = _ONE.unpack(question)
        self._node.send(peer, TELL + _TWO.pack(asked, self._own()))

    def hear(self, peer: str, answer: bytes) -> None:
        """Take another node's answer; raises `struct.error` if it is none."""
        asked, told = _TWO.unpack(answer)
        own = self._own()
        if own - asked > TOLERANCE:
            return
        self._ahead[peer] = told - own
        self._settle()

    def _settle(self) -> None:
        """Follow the voters' clocks, if a majority of them is known."""
        counted = voters(self._node)
        heard = sorted((self._ahead[id] for id in counted if id in self._ahead), reverse=True)
        if len(heard) <= len(counted) // 2:
            return
        ahead = heard[len(counted) // 2]
        if not self.is_known:
            differ = heard[0] - ahead > TOLERANCE
            if differ and len(heard) < len(counted) and self.uptime() < PATIENCE:
                return
            self.is_known = True
        # Once it is corrected, it stays so until it is clearly right: else it would go to and fro.
        tolerance = TOLERANCE // 2 if self._correction else TOLERANCE
        correction = ahead if abs(ahead) > tolerance else 0
        if correction and not self._correction:
            self._node.logger.warning(
                "this node's clock is not that of the others, whose time it takes; set it, and "
                "start the node again",
                seconds_ahead=-correction / 1000,
            )
        self._correction = correction

    def stop(self) -> None:
        """Ask no more."""
        if self._alarm is not None:
            self._alarm.cancel()
            self._alarm = None
