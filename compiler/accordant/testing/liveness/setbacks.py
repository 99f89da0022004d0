"""The prefix of a hasty run: short stable phases, with a request or a fault between them.

In the simulator's usual runs, most faults hit a poll that has nothing to do. Here the same calls
keep failing, which uses up attempts. They mostly do so just after a service has stored something,
which leaves work half done.
"""

from collections import Counter
from collections.abc import Iterator
from random import Random
from typing import Final, Literal, NamedTuple

from accordant_runtime.calls import fields
from accordant_runtime.contract import Message, NodeId
from accordant_runtime.simulation.open_calls import Awaited, Fresh
from accordant_runtime.simulation.workload import Workload
from accordant_runtime.step import Crash, Entry, Request

from accordant.testing.liveness.hasty import HastyRun

type Place = tuple[type[Message], bool]
"""A step of a call, and whether the caller's last operation has stored something."""

type _Fault = Literal["crash", "unknown", "delayed", "pause"]

_BEFORE_IT_RUNS: Final[tuple[_Fault, ...]] = ("crash", "unknown", "delayed", "delayed", "pause")
_AFTER_IT_HAS_RUN: Final[tuple[_Fault, ...]] = ("crash", "crash", "unknown", "pause")
_STEPS: Final = (60, 120, 200)
_REQUESTS: Final = (1, 2, 2, 3, 6, 12)
_FAILED_CALLS: Final = (1, 2, 3, 3, 5, 8)
_FAILING_PLACES: Final = (1, 1, 1, 2, 4)
_FAILURE_RATES: Final = (1.0, 1.0, 1.0, 0.5)
_LANDING_RATES: Final = (0.0, 0.03, 0.2)
_PAUSES: Final = (10, 20, 40, 80)
"""A run or a pause takes one of each. Rates are per step, and pauses are in steps."""

_DRAWS: Final = (1, 4, 4)
"""A request is the one with the most different fields among so many."""

_OMITTED: Final = 0.3
"""The probability that a run avoids a kind of request, as in swarm testing."""

_FAILING, _FAILING_IF_USUAL = 0.7, 0.2
"""The chance that calls keep failing at a place that runs rarely reach, and at one that all do.

Faults at the latter would keep most runs from getting further.
"""

_IF_NOTHING_STORED: Final = 0.2
"""The factor for a place at which the caller has stored nothing."""

_REPLACED: Final = 0.8
"""The probability that a request does not count if it has changed nothing."""


class _Habits(NamedTuple):
    """The probability that a run has a crash apart from calls, and its rates of requests.

    An eager run also makes a request whenever no goal is open.
    """

    crash: float
    request_rates: tuple[float, ...]
    is_eager: bool


_WITH_SERVICES: Final = _Habits(0.15, (0.0, 0.05, 0.2), is_eager=True)
_IN_A_CLUSTER: Final = _Habits(0.9, (0.05, 0.1, 0.2), is_eager=False)
"""There a livelock depends on when nodes join and stop, in relation to the timers that run."""


class Setbacks:
    """The faults and requests of one run. `met` counts the runs that have come to each place."""

    def __init__(
        self, run: HastyRun, workload: Workload, random: Random, met: Counter[Place]
    ) -> None:
        self._run = run
        self._workload = workload
        self._random = random
        self._met = met
        self._habits = _WITH_SERVICES if run.monitor.model.calls else _IN_A_CLUSTER
        self._requests_left = random.choice(_REQUESTS) + (0 if self._habits.is_eager else 2)
        self._request_rate = random.choice(self._habits.request_rates)
        self._draws = random.choice(_DRAWS)
        self._omitted = {one for one in run.module.REQUESTS.values() if random.random() < _OMITTED}
        self._failures_left = random.choice(_FAILED_CALLS)
        self._places_left = random.choice(_FAILING_PLACES)
        self._failure_rate = random.choice(_FAILURE_RATES)
        self._landing_rate = random.choice(_LANDING_RATES)
        self._failing: dict[Place, _Fault | None] = {}
        self._writers: set[NodeId] = set()
        self._identities = Fresh()

    def steps(self) -> Iterator[Entry]:
        """Yield the run's own steps, and then those of the phases."""
        run = self._run
        random = self._random
        yield from run.prefix.steps
        count = random.choice(_STEPS)
        crash_at = random.randrange(count // 2) if random.random() < self._habits.crash else -1
        resume_at = -1
        phase = run.interlude()
        for number in range(count):
            is_done = phase.is_idle and not run.goals.open
            is_over = not self._failures_left or (is_done and not self._requests_left)
            if is_over and number > max(crash_at, resume_at) and not run.player.calls.late:
                return
            if is_done and number < resume_at:  # a stale step does most harm when all seems done
                resume_at = number
            if number == crash_at and (mortal := self._mortal()):
                yield Crash(random.choice(mortal))
            if number in (crash_at, resume_at):
                phase = run.interlude()
            event = self._late_call(is_done) or self._request(is_done)
            step = (event and phase.allowed(event)) or run.next_in(phase)
            if step is None:
                continue
            if not isinstance(step, Request) or (call := run.player.calls.about(step)) is None:
                yield step
                if event is not None and not run.has_changed and random.random() < _REPLACED:
                    self._requests_left += 1
                continue
            caller = call.call.caller
            fault = self._fault(step, caller)
            if fault == "crash" and caller in self._mortal():
                yield Crash(caller)
                self._writers.discard(caller)
                phase = run.interlude()
            elif fault == "pause":
                resume_at = number + random.choice(_PAUSES)
                phase = run.interlude(paused=[caller])
            else:
                failed = self._outcome(call, fault)
                yield (failed and phase.allowed(failed)) or step
                if run.has_stored:
                    self._writers.add(caller)
                elif step.node != caller:
                    self._writers.discard(caller)

    def _late_call(self, is_done: bool) -> Request | None:
        late = [*self._run.player.calls.late]
        if late and (is_done or self._random.random() < self._landing_rate):
            return self._random.choice(late)
        return None

    def _request(self, is_done: bool) -> Request | None:
        random = self._random
        is_due = (is_done and self._habits.is_eager) or random.random() < self._request_rate
        if not (is_due and self._requests_left):
            return None
        self._requests_left -= 1
        drawn = filter(None, (self._workload.next(random) for _ in range(self._draws)))
        return max(
            (Request(one.node, one.request) for one in drawn),
            key=lambda one: (type(one.request) not in self._omitted, len({*fields(one.request)})),
            default=None,
        )

    def _fault(self, step: Request, caller: NodeId) -> _Fault | None:
        """Return what happens in place of the next step of a call."""
        random = self._random
        has_stored = caller in self._writers
        is_open = self._run.player.calls.kind(step) == "runs"
        place = type(step.request), has_stored
        if place not in self._failing:
            self._met[place] += 1
            usual = self._met[place] / max(self._met.values())
            chance = _FAILING + usual * (_FAILING_IF_USUAL - _FAILING)
            chance *= 1 if has_stored else _IF_NOTHING_STORED
            faults = _BEFORE_IT_RUNS if is_open else _AFTER_IT_HAS_RUN
            is_chosen = self._places_left > 0 and random.random() < chance
            self._places_left -= is_chosen
            self._failing[place] = random.choice(faults) if is_chosen else None
        fault = self._failing[place]
        if fault is None or not self._failures_left or random.random() >= self._failure_rate:
            return None
        self._failures_left -= 1
        if fault in ("unknown", "delayed"):  # an outage also hits the retries, which store nothing
            self._failing[type(step.request), False] = fault
        return fault

    def _outcome(self, call: Awaited, fault: _Fault | None) -> Request | None:
        if fault is None:
            return None
        calls = self._run.player.calls
        possible = calls.steps(call, self._identities("Delayed"))
        return next((one for one in possible if calls.kind(one) == fault), None)

    def _mortal(self) -> list[NodeId]:
        never = self._run.module.NEVER_CRASHES
        return [n.id for n in self._run.player.nodes.values() if n.up and n.role not in never]
