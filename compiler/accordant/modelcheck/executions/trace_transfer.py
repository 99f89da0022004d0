"""Transfers counterexamples between processes.

Each process has its own copy of the model, so actions and parameters are sent by name. The receiver
accepts a counterexample only after replaying it.
"""

from collections.abc import Mapping
from dataclasses import dataclass

from msgspec.structs import replace

from accordant.finite.domains import Structure
from accordant.model.system import Model
from accordant.modelcheck.executions.replaying import ReplayError, replay, violations
from accordant.verdict import Reachable, Step


@dataclass(frozen=True, slots=True)
class Execution:
    """A counterexample, with its actions and parameters by name."""

    claim: str
    start: Structure
    steps: tuple[tuple[str, Mapping[str, object]], ...]
    parameters: tuple[tuple[str, int], ...]
    bound: str
    work: float | None = None


def by_name(found: Reachable) -> Execution:
    """Return a counterexample in the form that is sent to another process."""
    steps = tuple(
        (step.action.name, {variable.name: value for variable, value in step.arguments.items()})
        for step in found.trace.steps
    )
    trace = found.trace
    return Execution(found.name, trace.states[0], steps, trace.parameters, found.bound, found.work)


def taken_again(model: Model, received: Execution) -> Reachable:
    """Replay another process's counterexample. Raises `ReplayError` if it is not one here."""
    actions = {action.name: action for action in model.actions}
    steps = [
        Step(actions[action], {p: values[p.name] for p in actions[action].parameters})
        for action, values in received.steps
    ]
    trace = replay(model, received.start, steps)
    if trace is None or received.claim not in violations(model, trace):
        raise ReplayError("an execution of another process does not replay")
    return Reachable(
        received.claim,
        replace(trace, parameters=received.parameters),
        received.bound,
        work=received.work,
    )
