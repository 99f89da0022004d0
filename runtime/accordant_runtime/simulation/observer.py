"""What may watch a run: called at each step, in simulation and replay alike."""

from collections.abc import Mapping
from typing import Any, Protocol

from accordant_runtime.contract import Effects, Message, Module, NodeId, Role
from accordant_runtime.simulation.record import Record, Taken
from accordant_runtime.step import Step, Tick


class Observer(Protocol):
    """Watches the steps of one run. A subclass defines only the methods that it needs.

    For a crash, `code` is the node as it was before. For a restart, it is the new node. The
    messages and outputs of a step count from that step on, even if the network or a crash loses
    them later.

    If the spec has clocks, an observer may also define `clocks(readings)`. That gets the readings
    of all nodes in nanoseconds, once before `begin` and then whenever time passes. It returns True
    to stop the run.
    """

    def begin(self, module: Module, cluster: Any, code: Mapping[NodeId, Role]) -> None:
        """Called with the nodes as they are before the first step."""
        return

    def before(self, step: Step, code: Role) -> None:
        """Called before each step. Its answers are not known yet."""
        return

    def permits(self, step: Step) -> bool:
        """Return whether `step` may happen now. If not, it is postponed.

        Return False for a step that would break one of the spec's assumptions.
        """
        return True

    def after(self, step: Step, code: Role, effects: Effects | None) -> bool:
        """Called after each step. Return True to stop the run.

        `effects` is None if the event was ignored, and is empty for a crash or a restart.
        """
        return False

    def end(self) -> None:
        """Called after the last step."""
        return


class _Permissive(Observer):
    """An observer of programs that know no `permits`: everything may happen at any time."""

    def __init__(self, observer: Any) -> None:
        self.begin, self.before = observer.begin, observer.before  # type: ignore[method-assign]
        self.after, self.end = observer.after, observer.end  # type: ignore[method-assign]


def complete(observer: Observer | None) -> Observer | None:
    """Return the observer with all the methods that a simulation calls."""
    return observer if observer is None or hasattr(observer, "permits") else _Permissive(observer)


class Witness:
    """Whoever sees a run: an observer, if there is one, and the records, if it is recorded.

    `watching` is whether any of them is there. `stopped`: the observer has seen enough.
    """

    __slots__ = ("observer", "recording", "records", "stopped", "watching")

    def __init__(self, observer: Observer | None, recording: bool) -> None:
        self.observer = complete(observer)
        self.recording = recording
        self.watching = recording or observer is not None
        self.records: list[Record] = []
        self.stopped = False

    def before(self, step: Step, code: Role) -> None:
        """Show which step comes next."""
        if self.observer is not None:
            self.observer.before(step, code)

    def missed(self, node: NodeId, output: Message) -> None:
        """Show that nobody will be told an output, to an observer that wants to know."""
        missed = getattr(self.observer, "missed", None)
        if missed is not None and missed(node, output):
            self.stopped = True

    def clocks(self, readings: Mapping[NodeId, int]) -> None:
        """Show the clocks, to an observer that wants to know."""
        clocks = getattr(self.observer, "clocks", None)
        if clocks is not None and clocks(readings):
            self.stopped = True

    def tick(self, time: int, tick: Tick) -> None:
        """Show that time has passed."""
        if self.recording:
            self.records.append(Taken(time, tick, ()))
        self.clocks(dict(tick.clocks))

    def record(self, time: int, step: Step, effects: Effects | None) -> None:
        """Write a step down, if the run is recorded."""
        if self.recording:
            self.records.append(Taken(time, step, None if effects is None else tuple(effects)))

    def after(self, time: int, step: Step, code: Role, effects: Effects | None) -> None:
        """Show what a step did."""
        self.record(time, step, effects)
        if self.observer is not None and self.observer.after(step, code, effects):
            self.stopped = True
