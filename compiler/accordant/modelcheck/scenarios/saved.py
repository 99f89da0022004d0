"""A scenario's execution as a hint, which is quicker to follow than to find.

The hint only chooses among the steps that the evaluator finds enabled in the scenario's derived
model, and among the values of its instance. So whatever it says, the result matches the scenario.
"""

from collections.abc import Mapping, Sequence
from math import prod
from typing import Any, Final

import msgspec

from accordant.deadline import Deadline
from accordant.finite.domains import Structure, Value, computed_sorts
from accordant.finite.reference import carrier
from accordant.finite.steps import machine
from accordant.model.system import Action
from accordant.model.term import INT, Var
from accordant.modelcheck.executions import chosen
from accordant.modelcheck.scenarios.model import ScenarioModel
from accordant.verdict import Step, Trace

_INPUTS: Final = 50_000
"""The most lists and maps among which the inputs of one step are looked for."""

type SavedStep = tuple[str, dict[str, Any]]
"""The name of an action of the derived model, and its arguments by their names."""


class SavedRun(msgspec.Struct, frozen=True, omit_defaults=True):
    """The `steps` of an execution, in the instance with so many `further` ordered values."""

    steps: tuple[SavedStep, ...]
    further: tuple[int, int] = (0, 0)
    all_kinds: bool = False


def steps_of(trace: Trace) -> tuple[SavedStep, ...]:
    """Return the steps of an execution of the derived model."""
    return tuple(
        (one.action.name, {p.name: _plain(v) for p, v in chosen(one.action, one.arguments).items()})
        for one in trace.steps
    )


def followed(
    derived: ScenarioModel, start: Structure, steps: Sequence[SavedStep], deadline: Deadline
) -> Trace | None:
    """Return the execution with some steps, if it matches. Raises `OutOfTime`."""
    actions = {action.name: action for action in derived.model.actions}
    states, taken = [derived.start(start)], list[Step]()
    for name, given in steps:
        step = name in actions and _step(derived, actions[name], states[-1], given, deadline)
        if not step:
            return None
        taken.append(step)
        states.append(machine(derived.model).apply(step.action, states[-1], step.arguments))
    return Trace(tuple(states), tuple(taken)) if derived.matches(states[-1]) else None


def _step(
    derived: ScenarioModel,
    action: Action,
    state: Structure,
    given: Mapping[str, Any],
    deadline: Deadline,
) -> Step | None:
    named = {p: given[p.name] for p in action.parameters if p.name in given}
    wanted = chosen(action, named)
    known: dict[Var, Value] = {}
    for parameter, plain in wanted.items():
        if parameter.sort == INT and type(plain) is int:
            known[parameter] = plain
        elif parameter.sort not in computed_sorts(derived.model):  # these may be too many to list
            values = carrier(state, parameter.sort)
            known.update((parameter, value) for value in values if _plain(value) == plain)
    for copy in (one for line in derived.given.values() for one in line if one.action is action):
        known |= copy.known(state)
    steps = machine(derived.model)
    if prod(rows.size for _, rows in steps.large_inputs(action, state, known.keys())) > _INPUTS:
        return None
    for arguments in steps.enabled(action, state, known):
        deadline.check(1e-4)
        is_wanted = all(_plain(arguments[p]) == plain for p, plain in wanted.items())
        if is_wanted and not derived.priority.take(state, action, arguments):
            return Step(action, dict(arguments))
    return None


def _plain(value: Value) -> Any:
    """Return a value as the file has it."""
    return msgspec.json.decode(msgspec.json.encode(value, enc_hook=repr, order="deterministic"))
