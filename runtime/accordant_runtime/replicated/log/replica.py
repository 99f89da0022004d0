"""This node's copy of the state: applies what is in the log, and takes states in its place."""

import asyncio
from collections.abc import Callable, Sequence
from typing import Any

from accordant_runtime.host.application import Node
from accordant_runtime.replicated.log.batch import Arguments, Header
from accordant_runtime.replicated.log.compaction import Compactor
from accordant_runtime.replicated.log.loading import Loading
from accordant_runtime.replicated.log.machine import Snapshots, StateMachine
from accordant_runtime.replicated.log.snapshot_files import Files
from accordant_runtime.replicated.tuning import Tuning


class Replica[M: StateMachine]:
    """The machine, and what hands its state over.

    `send` sends bytes to the service on another node. `restored` is called when the node goes on
    from another state. `apply` is called with the index and the command of each entry that had to
    wait for one.
    """

    def __init__(
        self,
        node: Node,
        loop: asyncio.AbstractEventLoop,
        options: Tuning,
        send: Callable[[str, bytes], bool],
        restored: Callable[[], None],
        apply: Callable[[int, object], None],
        snapshots: Snapshots[M],
    ) -> None:
        self._snapshots = snapshots
        self.machine = snapshots.empty(0)
        self.files = Files(node.directory / "state", send)
        self.compactor = Compactor(node, loop, options, self.files, snapshots)
        self._loading: Loading[M] | None = None
        self._restored = restored
        self._apply = apply
        self._failed = node.fail

    @property
    def is_loading(self) -> bool:
        """Whether a state is being read; until it is there, nothing can be read."""
        return self._loading is not None

    def has_to_wait(self, output: Any) -> bool:
        """Note an entry for later, if a state is being read that comes before it."""
        if self._loading is None:
            return False
        self._loading.waiting.append(output)
        return True

    def apply(
        self,
        index: int,
        body: object,
        header: Header | None,
        commands: Sequence[Arguments] | None,
    ) -> list[Any] | None:
        """Apply an entry of the log; see `StateMachine.apply`."""
        self.compactor.grow(self.machine, len(body) if isinstance(body, bytes) else 0)
        return self.machine.apply(index, body, header, commands)

    def room_needed(self) -> tuple[int, bool]:
        """Return how many bytes the next state may take, and whether it is being written."""
        return self.compactor.room_needed()

    def relieve(self) -> None:
        """Take a snapshot soon, if there are entries since the last one."""
        if self._loading is None:
            self.compactor.relieve(self.machine)

    def prepare(self, peer: str, state: object) -> asyncio.Future[bool] | None:
        """Get the files that a state needs from another node; None if there are none to get."""
        return self.files.fetch(peer, self._snapshots.files_of(state))

    def restore(self, state: Any) -> None:
        """Go on from a state, in place of the entries that led to it; `ImageError` if it is none.

        If it is in files, that takes a while, and the entries after it wait.
        """
        if self._loading is not None:
            self._loading.stop()
            self._loading = None
        if self._snapshots.files_of(state):
            self.machine = self._snapshots.empty(-1)
            self._loading = Loading(
                state,
                self.files,
                self._go_on_from,
                self._later,
                self._loaded,
                self._failed,
                self._snapshots,
            )
        else:
            self._go_on_from(self._snapshots.read(state))
        self.compactor.restored(state)

    def _go_on_from(self, machine: M) -> None:
        self.machine = machine
        self._restored()

    def _later(self, output: Any) -> None:
        self._apply(output.index, output.command)

    def _loaded(self) -> None:
        self._loading = None

    def stop(self) -> None:
        """Give up what is under way."""
        self.compactor.stop()
        self.files.stop()
        if self._loading is not None:
            self._loading.stop()
