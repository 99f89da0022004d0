"""Log compaction: periodically gives the protocol a snapshot, which replaces the log before it.

`Options` says how much the log must grow first. Each time the threshold is drawn a little above
that, so that the nodes do not all wait for their disks at once. A snapshot shows the state when it
began, between two entries. If the disk is full, the log stays until it has grown further.
"""

import asyncio
from math import inf
from random import uniform
from typing import Final

from accordant_runtime.host.application import HostError, Node, RequestError
from accordant_runtime.replicated.log.machine import Capture, Snapshots, StateMachine
from accordant_runtime.replicated.log.snapshot_files import Files
from accordant_runtime.replicated.tuning import Tuning

ENTRY_BYTES: Final = 400
"""What an entry of the log takes in memory and on the disk, beside its content."""
_SPREAD: Final = 1.5
_PATIENCE: Final = 5.0
_LENT: Final = 3
"""So many times its limit the log may have while another node gets this one's state."""


class Compactor[M: StateMachine]:
    """Counts how much log there is since the last image, and makes the next one."""

    def __init__(
        self,
        node: Node,
        loop: asyncio.AbstractEventLoop,
        options: Tuning,
        files: Files,
        snapshots: Snapshots[M],
    ) -> None:
        self._snapshots = snapshots
        self._node = node
        self._loop = loop
        self._options = options
        self._files = files
        self._log = 0  # bytes since the last image, or since the one that is being written
        self._entries = 0
        self._limit = 0.0
        self._again = inf  # when to try once more what has failed
        self._size = 0  # of the state that was handed over
        self._kept: bytes | None = None  # the last image that the protocol has
        self._damaged: bytes | None = None  # an image of which a file cannot be read
        self._renewing = False
        self._writing: asyncio.Task[None] | None = None
        self._has(0)

    def _has(self, size: int) -> None:
        """Note that there is an image of a state of so many bytes."""
        self._size = size
        least = max(self._options.log_bytes, self._options.log_factor * size)
        self._limit = least * uniform(1, _SPREAD)

    def grow(self, machine: M, size: int) -> None:
        """Note that an entry of so many bytes comes next; begin an image if it is time."""
        if self._writing is None and self._is_due():
            self._begin(machine)
        self._log += size + ENTRY_BYTES
        self._entries += 1

    def _begin(self, machine: M) -> None:
        self._log = self._entries = 0
        capture = self._snapshots.capture(machine)
        if capture is not None:
            self._writing = self._loop.create_task(self._hand_over(machine.index, capture))

    def relieve(self, machine: M) -> None:
        """Begin an image now, if anything has changed since the last one."""
        if self._writing is None and (self._entries or self._loop.time() > self._again):
            self._begin(machine)

    def needs(self, name: str) -> bool:
        """Whether a file belongs to the last image."""
        return any(file.sha256 == name for file in self._snapshots.files_of(self._kept))

    def renew(self) -> bool:
        """Replace the last image after the next entry. Return False if that has failed before."""
        failed = self._damaged is self._kept and not self._renewing and self._writing is None
        self._renewing |= failed or self._damaged is not self._kept
        self._damaged = self._kept
        return not failed

    def applied(self, machine: M) -> None:
        """Note that an entry was applied. The protocol takes only an image of a later index."""
        if self._renewing and self._writing is None:
            self._renewing = False
            self._begin(machine)

    def room_needed(self) -> tuple[int, bool]:
        """Return how many bytes the next image may take, and whether it is being written."""
        return self._size, self._writing is not None

    def _is_due(self) -> bool:
        if self._log < self._limit and self._entries < self._options.log_entries:
            return False
        # A node that gets this one's state needs the log after it as well.
        return self._log >= _LENT * self._limit or not self._files.are_lent

    async def _hand_over(self, index: int, capture: Capture) -> None:
        try:
            previous = None if self._kept is self._damaged else self._kept
            state, size = await capture.write(self._files, previous, self._options.part_bytes)
            # It is ignored if the node was sent a later image meanwhile.
            keep = self._node.module.REQUESTS["Keep"]
            if await self._node.request(keep(index, state)):
                self._kept, self._again = state, inf
                self._damaged = state if self._renewing else None
                self._has(size)
                self._sweep()
        except HostError:
            pass  # the node has failed, and has logged why
        except (OSError, RequestError) as error:
            self._node.logger.error("log not shortened", reason=str(error))
            self._again = self._loop.time() + _PATIENCE
            self._sweep()
        finally:
            capture.close()
            if self._writing is asyncio.current_task():
                self._writing = None

    def restored(self, state: bytes) -> None:
        """Note that the node has restored a snapshot, which makes its earlier one obsolete."""
        self.stop()
        self._log = self._entries = 0
        self._kept = state
        self._has(sum(file.size for file in self._snapshots.files_of(state)) or len(state))
        self._sweep()

    def _sweep(self) -> None:
        """Remove the files that the last image does not need."""
        self._files.sweep(self._snapshots.files_of(self._kept))

    def stop(self) -> None:
        """Let go of an image that is being written."""
        if self._writing is not None:
            self._writing.cancel()
            self._writing = None
