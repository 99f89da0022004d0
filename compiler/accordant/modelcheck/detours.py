"""Short random walks that leave known executions, such as those of a spec's scenarios.

A scenario leads to states that other searches hardly reach, such as that of a customer who has paid
enough to be renewed. A bug is often only a few steps away from one of them.

Needed by tests/coverage/test_broken_lemmas.py.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from itertools import islice
from random import Random
from typing import Final

from accordant.deadline import allowance
from accordant.model.system import Model
from accordant.modelcheck.confirm import confirmed
from accordant.modelcheck.random_walks import walker_of
from accordant.modelcheck.replay import replay, violations
from accordant.modelcheck.watch import Watch
from accordant.verdict import Reachable, Step, Trace

_STEPS: Final = (4, 12, 30)
"""The lengths of the walks."""


def violation_near(
    model: Model, executions: Sequence[Trace], names: Collection[str], work: float
) -> Reachable | None:
    """Return a confirmed execution that begins like one of some others, and violates a claim.

    Their steps are taken with the model's actions of the same names. The result is not shortened.
    """
    deadline = allowance(work)
    rng = Random(0)
    walker = walker_of(model, rng)
    watch = Watch(model, set(names))
    known = [*filter(None, (_in_model(model, trace) for trace in executions))]
    while known and deadline.remaining > 0:
        trace = rng.choice(known)
        steps = [*trace.steps[: rng.randrange(len(trace.states))]]
        state = trace.states[len(steps)]
        for before, step, after in islice(walker.swarm(state), rng.choice(_STEPS)):
            steps.append(step)
            if broken := watch.after(before, step, after):
                whole = replay(model, trace.states[0], steps)
                if whole is not None and broken in violations(model, whole):
                    return confirmed(model, Reachable(broken, whole))
                break
    return None


def _in_model(model: Model, trace: Trace) -> Trace | None:
    actions = {action.name: action for action in model.actions}
    steps = [Step(actions[step.action.name], step.arguments) for step in trace.steps]
    return replay(model, trace.states[0], steps)
