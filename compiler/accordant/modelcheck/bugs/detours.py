"""A novelty search that begins with the states of known executions, such as a spec's scenarios.

A scenario leads to states that other searches hardly reach, such as that of a customer who has paid
enough to be renewed. A bug is often only a few steps away from one of them.

Needed by tests/coverage/test_broken_lemmas.py.
"""

from collections.abc import Collection, Sequence

from accordant.model.system import Model
from accordant.modelcheck.bugs.instances import Instance
from accordant.modelcheck.bugs.search import NoveltySearch
from accordant.modelcheck.executions import confirmed
from accordant.modelcheck.sizes import scope_of
from accordant.verdict import Reachable, Trace


def violation_near(
    model: Model, executions: Sequence[Trace], names: Collection[str], work: float
) -> Reachable | None:
    """Return a confirmed execution that begins like one of some others, and violates a claim.

    Their steps are taken with the model's actions of the same names.
    """
    instances = [
        Instance(
            scope_of(model, one.states[0], one.parameters), starts=one.states[:1], path=one.steps
        )
        for one in executions
    ]
    found = NoveltySearch(model, instances=instances).execution(names, work)
    return found and confirmed(model, found[1])
