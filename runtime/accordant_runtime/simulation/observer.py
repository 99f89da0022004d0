"""What may watch a run: called at each step, in simulation and replay alike."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Protocol

from accordant_runtime.contract import Effects, Message, Module, NodeId, Role
from accordant_runtime.simulation.record import Record, Taken
from accordant_runtime.step import Step, Tick


class Observer(Protocol):
    """Watches the steps of one run. Whoever inherits from it writes the methods that it needs.

    For a crash, `code` is the node as it was before it; for a restart the new one. The
    messages of a step count as sent, and its outputs as told, by the step itself, whatever
    the network or a crash makes of them afterwards.

    In a module with clocks, an observer that has a method `clocks(readings)` is given those of all
    nodes in nanoseconds: once before `begin`, and then for each tick. It returns True to stop.
    """

    def begin(self, module: Module, cluster: Any, code: Mapping[NodeId, Role]) -> None:
        """Learn the nodes as they are before the first step."""
        return

    def before(self, step: Step, code: Role) -> None:
        """Learn which step comes next; its answers are not known yet."""
        return

    def permits(self, step: Step) -> bool:
        """Say whether the environment lets `step` happen now; if not, it is put off.

        It does not where the step would break an assumption that the spec makes of it.
        """
        return True

    def after(self, step: Step, code: Role, effects: Effects | None) -> bool:
        """Learn what the step did, None if its handler ignored it; return True to stop.

        `effects` of a crash or restart are empty.
        """
        return False

    def end(self) -> None:
        """Learn that no more steps come."""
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
