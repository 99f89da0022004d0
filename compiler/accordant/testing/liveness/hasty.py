"""Stable phases that skip idle time, and so only propose that a run is stuck.

A queue polls hundreds of times while a lease runs out. Here time jumps past all deadlines once the
timers have fired in vain. That makes timers late, and few rounds are little evidence. `verify`
therefore has the solver confirm each proposal, in the model.
"""

from collections.abc import Collection, Hashable, Iterator, Mapping
from dataclasses import replace
from random import Random
from typing import Final, NamedTuple

from accordant_runtime.contract import NANOSECONDS, Message, Module, NodeId
from accordant_runtime.schedule import Schedule
from accordant_runtime.simulation.stable import Fairness, StablePhase, TrackingPlayer
from accordant_runtime.step import Entry, Timeout

from accordant.conformance import Monitor
from accordant.model.system import Action
from accordant.model.term import Var
from accordant.testing.liveness.progress import magnitudes
from accordant.testing.liveness.runs import StableRun

_PATIENCE: Final = 3
"""The rounds without anything new after which a run counts as stuck."""

_PUNCTUAL: Final = 0.7
"""The share of the runs in which time does not jump while services store something.

Only there can a heartbeat keep a lease for ever.
"""


class ModelStep(NamedTuple):
    """A step of the model, at so many milliseconds since the start; always 0 without clocks."""

    action: Action
    arguments: Mapping[Var, Hashable]
    time: int


class HastyRun(StableRun):
    """A run whose `steps` are those of the model, up to the last stable phase."""

    def __init__(self, module: Module, monitor: Monitor, schedule: Schedule) -> None:
        super().__init__(module, monitor, schedule, _PATIENCE)
        self._random = Random(f"{self.stable.seed}:hasty")
        self._is_punctual = self._random.random() < _PUNCTUAL
        self._fired: set[tuple[NodeId, Message]] = set()
        self._longest, _ = magnitudes(monitor.machine, module, schedule)
        self._first_readings = dict(self._player.clocks)
        self._entries: list[Entry] = []
        self.steps: list[ModelStep] = []

    @property
    def player(self) -> TrackingPlayer:
        """The nodes, and what is still to happen."""
        return self._player

    @property
    def is_suspect(self) -> bool:
        """Whether the phase has ended with an open goal, for whatever reason."""
        return self.ending not in (None, "met") and bool(self.goals.open)

    @property
    def has_changed(self) -> bool:
        """Whether the last step has changed a variable of some node."""
        return any(symbol.holder for _, _, changes in self._moves for symbol in changes)

    @property
    def has_stored(self) -> bool:
        """Whether the last step has changed a variable of a service."""
        services = self.monitor.model.services
        return any(symbol.holder in services for _, _, changes in self._moves for symbol in changes)

    def interlude(self, paused: Collection[NodeId] = ()) -> StablePhase:
        """Return a phase that begins now, for a prefix to take some steps from."""
        stable = replace(self.stable, seed=self._random.getrandbits(32))
        schedule = replace(self.prefix, steps=tuple(self._entries), stable=stable)
        return StablePhase(self.module, schedule, self._player, Fairness(paused), self._permits)

    def next_in(self, phase: StablePhase) -> Entry | None:
        """Return the next step of a phase, or a jump."""
        if self._player.clocks and phase.is_idle and (wait := self._idle_time(phase)) > 0:
            return phase.wait(wait)
        step = phase.next()
        if isinstance(step, Timeout):
            self._fired.add((step.node, step.timer))
        return step

    def _idle_time(self, phase: StablePhase) -> int:
        """Return the time until a timer is due that has not yet fired in vain, if it is later.

        If there is none, that is the time after which all leases have run out.
        """
        player = self._player
        left = {
            key: player.deadlines[key] - player.clocks[key[0]] // NANOSECONDS
            for key in phase.timers()
        }
        if left and left.keys() <= self._fired:
            self._fired.clear()
            return 2 * self._longest + 1
        return min((left[key] for key in left.keys() - self._fired), default=0)

    def _fairness(self, schedule: Schedule) -> Fairness:
        """The solver confirms only tails without calls of public operations."""
        return replace(super()._fairness(schedule), is_called=False)

    def _next(self) -> Entry | None:
        self.goals.closed = not self.claim.always
        return self.next_in(self.phase)

    def _follow(self, step: Entry | None) -> None:
        super()._follow(step)
        if step is not None:
            self._entries.append(step)
        clocks = self._player.clocks
        passed = (clocks[node] - first for node, first in self._first_readings.items())
        time = min(passed, default=0) // NANOSECONDS
        if not self._steps:  # the last phase has not begun
            self.steps += (ModelStep(action, values, time) for action, values, _ in self._moves)
        if self._is_punctual and self.has_stored:
            self._fired.clear()

    def _probe(self, biased: bool) -> Iterator[Entry]:
        return iter(())
