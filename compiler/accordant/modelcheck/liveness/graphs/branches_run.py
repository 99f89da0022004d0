"""Which branches have run in an instance.

The graph that decides a claim records only handlers. It is built once more with a sensor for each
branch, so that no sensor can change a verdict. That ends as soon as all branches have run.
"""

from collections.abc import Mapping
from dataclasses import replace as changed

from msgspec.structs import replace

from accordant.deadline import Deadline
from accordant.modelcheck.exercise import Branch, sensors
from accordant.modelcheck.liveness.fairness import Labelled, keeps_all_executions
from accordant.modelcheck.liveness.graphs.labelled import Instance


@keeps_all_executions("a sensor changes nothing")
def with_sensors(asked: Labelled, branches: Mapping[str, Branch]) -> Labelled:
    """Return a labelled model with a further step for each way to take one of the branches."""
    model = asked.model
    steps = model.actions[: asked.actions]
    kept = tuple(symbol for symbol in model.symbols if symbol in asked.kept or not symbol.mutable)
    added = tuple(sensors(replace(model, symbols=kept), steps, branches, branches))
    actions = (*steps, *added, *model.actions[asked.actions :])
    lasts = (*asked.lasts, *(False for _ in added))
    return changed(asked, model=replace(model, actions=actions), lasts=lasts)


def note_branches(
    instance: Instance, unseen: dict[str, Branch], states: int, deadline: Deadline
) -> None:
    """Remove from `unseen` those that run in the first `states`. Raises `OutOfTime`."""
    steps = instance.asked.model.actions[: instance.asked.actions]
    for _ in instance.stages(states, 1, deadline):
        for number, step in enumerate(steps):
            if instance.space.has_run(number):
                unseen.pop(step.handler, None)
        if not unseen:
            return
