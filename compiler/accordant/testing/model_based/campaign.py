"""Runs schedules and seeds with played nodes, and shrinks the first failure."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from random import Random
from typing import Final

from accordant_runtime.membership import nodes
from accordant_runtime.schedule import Schedule
from accordant_runtime.simulation.record import steps_of
from accordant_runtime.simulation.replay import replay
from accordant_runtime.simulation.shrink import shrink
from accordant_runtime.step import (
    Crash,
    Entry,
    FailedAssertion,
    Forge,
    Recover,
    Restart,
    Start,
    Tick,
)

from accordant.conformance import Violation
from accordant.testing.campaign import Plan, asserted, simulate_seed, stable_violation
from accordant.testing.liveness.runs import StableRun
from accordant.testing.liveness.seeds import stabilized
from accordant.testing.liveness.stalls import explained, shrunk_stall
from accordant.testing.model_based.monitor import SEARCH, PlayedMonitor

_REPLAYS: Final = 2000
"""The most replays for shrinking."""

_STALLS: Final = 200
"""The same for a stuck run, each of whose replays ends in a stable phase."""

_SEARCH_WHILE_SHRINKING: Final = 500


@dataclass(frozen=True, slots=True)
class Played:
    """One run: the steps that were taken, with their answers, and its first violation.

    If `undecided`, the search for an explanation of the last step hit its limit. `timeouts` is as
    in a `Run`, and empty for a schedule. `stable` is the run, if it ended in a stable phase,
    and `following` are the steps of that phase, with the answers that played nodes asked for.
    """

    schedule: Schedule
    violation: Violation | None
    undecided: bool = False
    skipped: int = 0
    timeouts: Mapping[str, int] = field(default_factory=dict)
    stable: StableRun | None = None
    following: tuple[Entry, ...] = ()


def play_seed(monitor: PlayedMonitor, plan: Plan, seed: int) -> Played:
    """Simulate one seed."""
    monitor.random = Random(f"{seed}:played answers")
    run = simulate_seed(plan, monitor.cast.module, seed, monitor, record=True)
    return replace(_played(monitor, run.schedule, run.failed), timeouts=run.timeouts)


def play_stable(
    monitor: PlayedMonitor, plan: Plan, seed: int, faulty: Schedule, claim: str
) -> Played:
    """Continue a part of a seed's run with a stable phase."""
    monitor.random, module = Random(0), monitor.cast.module
    return _stable(
        monitor,
        stabilized(module, monitor, faulty, claim, seed, plan.steps, plan.faults, plan.call_times),
    )


def _stable(monitor: PlayedMonitor, run: StableRun) -> Played:
    violation = stable_violation(run)
    if violation is None or run.stuck:
        skipped = len(run.result.skipped)
        whole = run.prefix.with_steps((*run.prefix.steps, *steps_of(run.records)))
        following = _played(monitor, whole, None).schedule.steps[len(run.prefix.steps) :]
        return Played(run.prefix, violation, skipped=skipped, stable=run, following=following)
    return _played(monitor, run.schedule, run.result.failed)


def play_schedule(monitor: PlayedMonitor, schedule: Schedule) -> Played:
    """Replay a schedule as far as the played nodes make its steps possible."""
    monitor.random = Random(0)
    if schedule.stable is not None:
        run = StableRun(monitor.cast.module, monitor, schedule).play(probe=True)
        played = _stable(monitor, run)
        return replace(played, violation=explained(run)) if run.stuck else played
    result = replay(monitor.cast.module, schedule, monitor, skip_impossible=True, adapt=True)
    taken = schedule.with_steps(steps_of(result.records))
    return replace(_played(monitor, taken, result.failed), skipped=len(result.skipped))


def _played(monitor: PlayedMonitor, schedule: Schedule, failed: FailedAssertion | None) -> Played:
    played, answers = monitor.cast.played(schedule.cluster), iter(monitor.answers)
    steps = tuple(
        step
        if isinstance(step, Tick | Crash | Restart | Forge) or step.node not in played
        else replace(step, answers=tuple(next(answers).items()))
        for step in schedule.steps
    )
    violation = next(
        iter(monitor.violations), None if failed is None else asserted(failed, len(steps))
    )
    return Played(schedule.with_steps(steps), violation, monitor.undecided)


def completed(monitor: PlayedMonitor, schedule: Schedule) -> Schedule:
    """Add the starts and recoveries of played nodes that a schedule leaves out.

    The model has no such step where the role has no handler for it, but a program needs `init`.
    """
    played = monitor.cast.played(schedule.cluster)
    awaited: dict[str, Start | Recover] = {node: Start(node) for node in played}

    def steps() -> Iterator[Entry]:
        for step in schedule.steps:
            if not isinstance(step, Tick | Forge) and step.node in played:
                first = awaited.pop(step.node, None)
                if first is not None and type(first) is not type(step):
                    yield first
                if isinstance(step, Restart):
                    awaited[step.node] = Recover(step.node)
            yield step

    return schedule.with_steps(tuple(steps()))


def shrunk(monitor: PlayedMonitor, failure: Played, advance: Callable[[], None]) -> Played | None:
    """Return a short run with the same kind of violation; None if the failure does not recur.

    The result has no violation if that was undecided and now has an explanation, or was flaky.
    A run that hangs gets few attempts, since each may wait for the time limit.
    """
    wanted = failure.violation
    assert wanted is not None
    attempts: dict[tuple[Entry, ...], tuple[Entry, ...] | None] = {}

    def attempt(schedule: Schedule) -> tuple[Entry, ...] | None:
        if schedule.steps not in attempts:
            advance()
            run = play_schedule(monitor, schedule)
            found = run.violation
            same = found is not None and (found.kind, found.name) == (wanted.kind, wanted.name)
            attempts[schedule.steps] = run.schedule.steps if same else None
        return attempts[schedule.steps]

    schedule = failure.schedule
    monitor.search = _SEARCH_WHILE_SHRINKING if failure.undecided else SEARCH
    monitor.cast.memos = {}
    try:
        if schedule.stable is not None:
            schedule = shrunk_stall(monitor.cast.module, monitor, schedule, _STALLS)[0].schedule
        elif attempt(schedule) is None:
            return None
        else:
            last = schedule.steps[-1] if schedule.steps else None
            for node in nodes(monitor.cast.module, schedule.cluster):  # a process less to start
                if node != getattr(last, "node", None):
                    rest = tuple(s for s in schedule.steps if getattr(s, "node", None) != node)
                    if (steps := attempt(schedule.with_steps(rest))) is not None:
                        schedule = schedule.with_steps(steps)
            replays = _REPLAYS if not wanted.name.endswith(".hangs") else 12
            schedule = shrink(schedule, attempt, max_replays=replays).schedule
    finally:
        monitor.search, monitor.cast.memos = SEARCH, None
    return play_schedule(monitor, schedule)
