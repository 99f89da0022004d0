"""Decides one run that ends in a stable phase: it recovers, it is stuck, or it is undecided.

docs/reference/tools/testing.md, "Liveness", defines the evidence for each.
"""

from collections.abc import Generator, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import product
from random import Random
from typing import Final, Literal

from accordant_runtime.contract import Module
from accordant_runtime.membership import nodes
from accordant_runtime.schedule import Schedule
from accordant_runtime.simulation.record import Taken, steps_of
from accordant_runtime.simulation.replay import replay
from accordant_runtime.simulation.stable import Delays, Fairness, StablePhase, TrackingPlayer
from accordant_runtime.step import Deliver, Entry, Forge, Handled, Request, Timeout

from accordant.conformance import CheckingError, Monitor
from accordant.conformance.requests import Possible
from accordant.finite.domains import Row
from accordant.model.system import Action, Eventuality, Requested, TimerLayout
from accordant.model.term import Var
from accordant.testing.liveness.goals import Goals, is_unnamed
from accordant.testing.liveness.progress import Progress, magnitudes

PATIENCE: Final = 300
"""A run is stuck after so many rounds with an open goal in which nothing new happens.

A third of them is enough once the phase has used half of its steps.

The number keeps false alarms rare. A protocol that escapes by luck in one round of 20 is called
stuck in fewer than one phase of a million, or in 0.6% of them after a third of the rounds.
"""

_SETTLED: Final = 20
"""An `always` goal is met after so many rounds in which it holds and nothing new happens."""

_CLOSING: Final = (3, 300)
"""Premises count until nothing is new for so many rounds, or the phase has so many steps."""

_CALLED: Final = 0.5
"""The share of the phases in which other code keeps calling public operations."""

type Ending = Literal["met", "halted", "cycling", "undecided"]
"""How a phase ends. A run is stuck if it has `halted` or is `cycling` with an open goal."""


@dataclass(frozen=True, slots=True)
class Recovery:
    """The simulated time and the deliveries from the start of a stable phase to its goals."""

    milliseconds: int
    messages: int


class StableRun:
    """One run of a schedule with a stable phase; `play` takes it.

    `ending` is None if the run has a safety violation. `recovery` is None unless a goal was open in
    the phase and was met. `prefix` is the schedule as it was taken, `records` are the steps of the
    phase, and from the index `quiet` on nothing in them is new, for `idle` rounds.
    """

    def __init__(
        self, module: Module, monitor: Monitor, schedule: Schedule, patience: int = PATIENCE
    ) -> None:
        assert schedule.stable is not None
        self.module, self.monitor, self.prefix = module, monitor, schedule
        self.stable, self._patience = schedule.stable, patience
        claims = {claim.name: claim for claim in monitor.model.eventualities}
        if self.stable.claim not in claims:
            raise CheckingError(f"the spec has no `eventually {self.stable.claim}`")
        self.claim: Eventuality = claims[self.stable.claim]
        self.goals = Goals(monitor.machine, self.claim)
        self.ending: Ending | None = None
        self.recovery: Recovery | None = None
        self.quiet = self.idle = 0
        self.example = ""
        self.culprit: str | None = None
        self._player = TrackingPlayer(module, schedule)
        self._possible = Possible(module, schedule.cluster, monitor.model)
        self._revisions = self._offered = self._steps = 0

    def play(
        self, prefix: Iterable[Entry] | None = None, *, strict: bool = False, probe: bool = False
    ) -> StableRun:
        """Take the schedule's steps or `prefix`, and then the stable phase.

        If `strict`, an impossible step raises `ReplayError`; else it is skipped or adapted. With
        `probe`, every cycling run goes on with other delays, to find a `culprit` among the timers.
        """
        steps = self._all(self.prefix.steps if prefix is None else prefix, probe)
        self.monitor.moves = []
        try:
            self.result = result = replay(
                self.module,
                self.prefix,
                self.monitor,
                skip_impossible=not strict,
                adapt=not strict,
                player=self._player,
                steps=steps,
            )
        finally:
            self.monitor.moves = None
        taken = [record for record in result.records if isinstance(record, Taken)]
        first, end = self._offered, self._offered + self._steps
        self.prefix = self.prefix.with_steps(tuple(r.step for r in taken if r.time < first))
        self.records = [record for record in taken if first <= record.time < end]
        if self.monitor.violations or result.failed is not None:
            self.ending = None
        elif (
            self.stuck and len(self.records) < self._steps
        ):  # skipped steps make it no stable phase
            self.ending = "undecided"
        return self

    @property
    def stuck(self) -> bool:
        """Whether the run violates the claim."""
        return self.ending in ("halted", "cycling")

    @property
    def schedule(self) -> Schedule:
        """What repeats the run: the prefix if it is stuck, else all its steps."""
        if self.stuck:
            return self.prefix
        return replace(self.prefix, steps=steps_of(self.result.records), stable=None)

    def _all(self, prefix: Iterable[Entry], probe: bool) -> Iterator[Entry]:
        self._revisions, self._unsure, taken = self.monitor.revisions, self.monitor.unsure, []
        self._follow(None)
        for step in prefix:
            self._offered += 1
            taken.append(step)
            yield step
            self._follow(step)
        schedule = self.prefix.with_steps(tuple(taken))
        self.fairness = self._fairness(schedule)
        self.phase = StablePhase(self.module, schedule, self._player, self.fairness, self._permits)
        self._fixed, self._largest = magnitudes(self.monitor.machine, self.module, schedule)
        machine, fresh = self.monitor.machine, self.phase.fresh.made
        self._progress = Progress(machine, self.monitor.state, self._largest, fresh)
        self.ending = yield from self._phase(self._patience, measured=True)
        if self.stuck and self.claim.stable and not self.phase.all_up:
            self.ending = "undecided"  # an `assume` keeps a node down, so the run is not stable
        if self.stuck:
            self.example, self.waiting = self.goals.example(), bool(self.phase.blocked)
        biased = self.phase.delays.biased
        if self.ending == "cycling" and (probe or biased):
            yield from self._probe(biased)

    def _probe(self, biased: bool) -> Iterator[Entry]:
        """Go on from a cycle with other delays.

        If it ends once a timer outruns those that it overlaps, that is the `culprit`. Else biased
        delays prove nothing, and the verdict is that of unbiased ones.
        """
        timers = self.monitor.model.timers
        for name in dict.fromkeys(timer.name for timer in timers):
            if rivals(timers, name):
                self.phase.delays = Delays(biased, faster=name)
                if (yield from self._phase(self._patience // 10, measured=False)) == "met":
                    self.culprit = name
                    return
        if biased:
            self.phase.delays = Delays(biased=False)
            self.ending = yield from self._phase(self._patience, measured=False)
            self.recovery = None

    def _fairness(self, schedule: Schedule) -> Fairness:
        """Draw which of the nodes and timers that the claim does not rely on stay idle."""
        without, seed = self.claim.without, self.stable.seed
        faulty = {step.node for step in schedule.steps if isinstance(step, Forge)}
        members = nodes(self.module, schedule.cluster).items()
        free = [node for node, role in members if role in without or node in faulty]

        def idle(names: Iterable[str]) -> list[str]:
            return [name for name in names if Random(f"{seed}:idle:{name}").random() < 0.7]

        timers = dict.fromkeys(name for _, name in self.module.TIMERS if name in without)
        model = self.monitor.model
        roles = model.recovering if model.lacks_recovery(self.claim) else ()
        down = [node for node, role in members if role in roles]
        is_called = Random(f"{seed}:public").random() < _CALLED
        return Fairness(idle(free), idle(timers), self.claim.fair, idle(down), is_called)

    def _permits(self, step: Handled) -> bool:
        possible = not isinstance(step, Request) or self._possible(step.request)
        return possible and self.monitor.permits(step)

    def _follow(self, step: Entry | None) -> None:
        """Update the goals after a step; all of them if it is no handler's."""
        monitor, changed = self.monitor, None
        assert monitor.moves is not None
        if self._revisions != monitor.revisions:
            self._revisions = monitor.revisions
            self.goals.forget()
            self.goals.closed = False
        elif isinstance(step, Deliver | Request | Timeout):
            changed = [symbol for _, _, change in monitor.moves for symbol in change]
        self.goals.update(monitor.state, changed)
        self._moves, monitor.moves = monitor.moves, []

    def _phase(self, patience: int, measured: bool) -> Generator[Entry, None, Ending]:
        """Take steps until the goals are decided. Only a `measured` phase leaves its figures."""
        phase, goals, always = self.phase, self.goals, self.claim.always
        model = self.monitor.model
        # With clocks, a node may be waiting for any duration that the run has mentioned.
        fixed, largest = (3 * self._fixed, 3 * self._largest) if model.clocks else (0, 0)
        largest = max(largest, self.monitor.hidden_delay)
        last_round, last_time, unmet_round = phase.rounds, phase.now, phase.rounds
        messages, requested = 0, set[Row]()
        self._follow(None)
        for count in range(1, self.stable.steps + 1):
            waited, rounds, before = phase.now - last_time, phase.rounds, goals.open
            if (step := self._next()) is None:
                if model.clocks is None or waited >= largest:
                    self._follow(None)
                    certain = self.monitor.unsure == self._unsure
                    return "met" if not goals.open else "halted" if certain else "undecided"
                step = phase.wait(max(1, waited))
            self._steps += measured
            yield step
            messages += isinstance(step, Deliver) or self._player.calls.kind(step) is not None
            self._follow(step if rounds == phase.rounds else None)
            news = [self._progress.is_new(change) for _, _, change in self._moves]
            if any(news) or (not always and not before <= goals.open):
                last_round, last_time = phase.rounds, phase.now
                self.quiet = count if measured else self.quiet
                requested.clear()
            requested.update(_request(action, arguments) for action, arguments, _ in self._moves)
            if before or goals.open:
                unmet_round = phase.rounds
            if measured and before and not goals.open and (always or self.recovery is None):
                self.recovery = Recovery(min(phase.now, 2**53), messages)
            idle, waited = phase.rounds - last_round, phase.now - last_time
            if idle >= _CLOSING[0] or count >= _CLOSING[1]:
                goals.closed = not always
            if not goals.open:
                calm = min(idle, phase.rounds - unmet_round) >= _SETTLED and waited >= fixed
                if goals.closed or calm:
                    return "met"
                continue
            enough = patience // 3 if 2 * count > self.stable.steps else patience
            if idle >= max(enough, 2 * _SETTLED * always) and waited >= largest:
                self.idle = idle if measured else self.idle
                certain = self.monitor.unsure == self._unsure
                certain &= self._enabled_requests() <= requested
                return "cycling" if certain else "undecided"
        return "met" if not goals.open and not always else "undecided"

    def _next(self) -> Entry | None:
        return self.phase.next()

    def _enabled_requests(self) -> set[Row]:
        """Return the fair requests that a running node would accept now."""
        monitor, absent = self.monitor, {*self.fairness.silent, *self.phase.stopped}
        found = {
            _request(action, arguments)
            for action in monitor.model.actions
            if isinstance(action.trigger, Requested) and action.trigger.request in self.claim.fair
            for arguments in monitor.machine.enabled(action, monitor.state, {})
            if arguments[action.node] not in absent and not action.raises
        }
        return {row for row in found if not is_unnamed(row)}


def _request(action: Action, arguments: Mapping[Var, Hashable]) -> Row:
    """Return the name, node and fields of the request in a step; nothing for another event."""
    if not isinstance(trigger := action.trigger, Requested):
        return ()
    fields = (v for field in trigger.fields for v in (*field.variables, field.present) if v)
    return trigger.request, arguments[action.node], *(arguments[v] for v in fields)


def rivals(timers: Sequence[TimerLayout], name: str) -> dict[str, tuple[int, int]]:
    """Return the other timers whose delays overlap those of a timer, with these delays."""
    return {
        other.name: other.delay
        for one, other in product(timers, timers)
        if one.name == name != other.name
        and max(one.delay[0], other.delay[0]) <= min(one.delay[1], other.delay[1])
    }
