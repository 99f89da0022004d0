"""Executions in which timers fire only while they are armed.

Without clocks, the model lets any timer fire. Generated code does not, so a counterexample that
needs no such step is the better one.
"""

from collections.abc import Callable

from msgspec.structs import replace

from accordant.model.system import Crashed, Model, TimedOut, Update
from accordant.model.term import FALSE
from accordant.modelcheck.executions.replaying import ReplayError
from accordant.modelcheck.executions.without_time import Retiming, formals, with_arming
from accordant.verdict import Reachable, Step, Trace


def with_armed_timers(model: Model) -> Model:
    """Return the model with only those executions."""
    armed = [timer.armed for timer in model.timers]
    return replace(
        model,
        symbols=(*model.symbols, *armed),
        initial=(*model.initial, *(Update(s, formals(s.arguments), FALSE) for s in armed)),
        actions=tuple(with_arming(model, action) for action in model.actions),
    )


def unarmed_step(model: Model, trace: Trace) -> int | None:
    """Return the first step, from 1, that fires a timer which is not armed."""
    fires = any(isinstance(step.action.trigger, TimedOut) for step in trace.steps)
    if not fires or model.clocks is not None or any(t.armed in model.symbols for t in model.timers):
        return None
    run = Retiming(with_armed_timers(model), trace.states[0])
    return next((n for n, step in enumerate(trace.steps, 1) if not run.take(run.own(step))), None)


def disarmed_by_crashes(model: Model, trace: Trace) -> dict[int, list[str]]:
    """Return the timers that each crash disarms, by its index. Clocks show them as deadlines."""
    found = dict[int, list[str]]()
    crashes = any(isinstance(step.action.trigger, Crashed) for step in trace.steps)
    if (
        not crashes
        or model.clocks is not None
        or any(t.armed in model.symbols for t in model.timers)
    ):
        return found
    run = Retiming(with_armed_timers(model), trace.states[0])
    for index, step in enumerate(trace.steps):
        before = run.states[-1].relations
        # The model has no action for a crash that loses only timers.
        if not run.take(Step(with_arming(model, step.action), step.arguments)):
            break
        if isinstance(step.action.trigger, Crashed):
            after = run.states[-1].relations
            found[index] = [t.name for t in model.timers if before[t.armed] != after[t.armed]]
    return found


def preferring_armed(model: Model, found: Reachable, search: Callable[[], object]) -> Reachable:
    """Return a violation, or if it fires an unarmed timer, one from a `search` that does not.

    That search is in the model `with_armed_timers`. Raises `ReplayError`.
    """
    if unarmed_step(model, found.trace) is None:
        return found
    if not isinstance(other := search(), Reachable):
        return replace(found, bound=f"{found.bound}; none was found with only armed timers")
    run = Retiming(model, other.trace.states[0])
    if not all(run.take(run.own(step)) for step in other.trace.steps):
        raise ReplayError("an execution with armed timers does not replay")
    return run.finished(replace(other, bound=f"{other.bound}, if only armed timers fire"))
