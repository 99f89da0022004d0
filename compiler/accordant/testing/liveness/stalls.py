"""A stuck run: its shortest schedule, and one sentence on why nothing moves."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from typing import Final

from accordant_runtime.calls import Calls
from accordant_runtime.contract import Message, Module
from accordant_runtime.schedule import Schedule, Stabilization
from accordant_runtime.simulation.shrink import Shrunk, shrink
from accordant_runtime.step import Deliver, Entry, Request, Timeout

from accordant.conformance import Monitor, Violation
from accordant.testing.liveness.runs import StableRun, rivals

_HASTY: Final = (10, 50)
"""The rounds without news after which a candidate counts as stuck, in each try at shrinking."""

_EFFORT: Final = 60_000
"""The most steps for each try at shrinking."""


def shrunk_stall(
    module: Module, monitor: Monitor, schedule: Schedule, replays: int
) -> tuple[Shrunk, StableRun]:
    """Return a short schedule that is stuck on the full evidence, as `schedule` is, and its run."""
    for patience in _HASTY:
        left = _EFFORT

        def attempt(candidate: Schedule, patience: int = patience) -> tuple[Entry, ...] | None:
            nonlocal left
            if left <= 0:
                return None
            run = StableRun(module, monitor, candidate, patience).play()
            left -= len(run.result.records)
            return run.prefix.steps if run.stuck else None

        short = shrink(schedule, attempt, max_replays=replays)
        if (full := StableRun(module, monitor, short.schedule).play(probe=True)).stuck:
            return replace(short, minimal=short.minimal and left > 0), full
    full = StableRun(module, monitor, schedule).play(probe=True)
    return Shrunk(schedule, replays, minimal=False), full


def violation_of(run: StableRun) -> Violation:
    """Return the violation of a stuck run, with the evidence alone."""
    goal = "does not stay true" if run.claim.always else "is never reached"
    evidence = "nothing is left to happen"
    if run.ending == "cycling":
        evidence = f"nothing new happens in {run.idle} rounds"
    detail = f"the goal {goal}{run.example} on a stable network: {evidence}"
    return Violation("liveness", run.claim.name, len(run.prefix.steps), detail)


def explained(run: StableRun) -> Violation:
    """Return the violation of a stuck run that was probed, with its causes. It runs once more."""
    found = violation_of(run)
    causes = [*_timing(run)] or [*_delays(run)] or [*_losses(run), *_ignored(run)]
    causes += _absent(run)
    return replace(found, detail="; ".join((found.detail, *causes)))


def _timing(run: StableRun) -> Iterator[str]:
    """Name slow calls or drift, if the run recovers without them."""

    def recovers(stable: Stabilization) -> bool:
        schedule = replace(run.prefix, stable=stable)
        return StableRun(run.module, run.monitor, schedule, _HASTY[1]).play().ending == "met"

    if slow := _slow_calls(run.stable, recovers):
        times = _listed(f"`{name}` takes {run.stable.call_times[name]} ms" for name in slow)
        calls = "that call takes" if len(slow) == 1 else "these calls take"
        yield f"slow calls are the cause: {times}, and it recovers if {calls} no time"
    elif run.stable.drift and recovers(replace(run.stable, drift=False)):
        yield "clock drift may be the cause: it recovers if all clocks keep real time"


def _slow_calls(stable: Stabilization, recovers: Callable[[Stabilization], bool]) -> list[str]:
    """Return few operations, the slowest first, such that the run recovers if they take no time.

    At first none takes time. Then each gets its duration back, the fastest first, and keeps it if
    the run still recovers.
    """
    times = stable.call_times
    if not times or not recovers(replace(stable, call_times={})):
        return []
    harmless: dict[str, int] = {}
    for name in sorted(times, key=times.__getitem__):
        tried = harmless | {name: times[name]}
        if tried != times and recovers(replace(stable, call_times=tried)):
            harmless = tried
    return sorted(times.keys() - harmless.keys(), key=lambda name: (-times[name], name))


def _delays(run: StableRun) -> Iterator[str]:
    if (name := run.culprit) is None:
        return
    timers = run.monitor.model.timers
    fired = {_name(run, r.step.timer) for r in run.records if isinstance(r.step, Timeout)}
    own, others = next(t.delay for t in timers if t.name == name), rivals(timers, name)
    named = [(name, own), *([one for one in others.items() if one[0] in fired] or others.items())]
    first, *rest = (f"`{timer}` ({low} to {high} ms)" for timer, (low, high) in named)
    yield f"the delays may be the cause: it recovers if {first} is shorter than {_listed(rest)}"


def _losses(run: StableRun) -> Iterator[str]:
    """Name the lost messages that are not sent again, if the run recovers where none is lost."""
    steps = (record.step for record in run.records)
    again = {(step.node, type(step.message)) for step in steps if isinstance(step, Deliver)}
    lost = [one for one in run.phase.lost if (one.node, type(one.message)) not in again]
    lossless = replace(run.prefix, stable=replace(run.stable, loss=0))
    if lost and StableRun(run.module, run.monitor, lossless, _HASTY[0]).play().ending == "met":
        yield f"nothing resends {_listed(sorted({f'`{_name(run, o.message)}`' for o in lost}))}"


def _ignored(run: StableRun) -> Iterator[str]:
    """Name the events that a node ignores each time, in the part of the phase that repeats."""
    outcomes: dict[str, dict[str, bool]] = defaultdict(dict)
    calls = Calls(run.module).requests
    for record in run.records[run.quiet if run.ending == "cycling" else 0 :]:
        if isinstance(step := record.step, Deliver):
            event = f"`{_name(run, step.message)}`"
        elif isinstance(step, Timeout):
            event = f"timeout `{_name(run, step.timer)}`"
        elif isinstance(step, Request) and type(step.request) in calls:
            site, _ = calls[type(step.request)]
            event = f"the call `{site.service}.{site.operation}`"
        else:
            continue
        outcomes[step.node][event] = outcomes[step.node].get(event, True) and record.effects is None
    nodes = defaultdict[str, list[str]](list)
    for node, events in sorted(outcomes.items()):
        if ignored := _listed(sorted(event for event, always in events.items() if always)):
            nodes[ignored].append(node)
    for ignored, names in nodes.items():
        yield f"{_listed(names)} {'ignore' if names[1:] else 'ignores'} every {ignored}"
    if run.ending == "cycling" and not nodes:
        repeated = sorted({event for events in outcomes.values() for event in events})
        yield f"it only repeats {_listed(repeated) or 'requests'}"


def _absent(run: StableRun) -> Iterator[str]:
    if stopped := run.phase.stopped:
        yield f"{_listed(stopped)} {'have' if stopped[1:] else 'has'} stopped"
    if silent := [node for node in run.fairness.silent if node not in stopped]:
        yield f"{_listed(silent)} need not take a step"
    if run.fairness.muted:
        yield f"{_listed(f'`{name}`' for name in run.fairness.muted)} need not fire"
    public = Calls(run.module).public
    requests = (type(one.step.request) for one in run.records if isinstance(one.step, Request))
    if called := {f"`{public[r].service}.{public[r].operation}`" for r in requests if r in public}:
        yield f"other code keeps calling {_listed(sorted(called))}"
    if run.waiting:
        yield "an event waits for an `assume` that stays false"


def _name(run: StableRun, content: Message) -> str:
    module = run.module
    tables = (*module.MESSAGES.items(), *((n, c) for (_, n), c in module.TIMERS.items()))
    return next(name for name, class_ in tables if class_ is type(content))


def _listed(parts: Iterable[str]) -> str:
    *rest, last = [*parts] or [""]
    return f"{', '.join(rest)} and {last}" if rest else last
