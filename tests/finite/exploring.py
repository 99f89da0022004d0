"""Naive enumeration of the reachable states: the oracle for the other searches."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass

from accordant.finite.domains.structure import Structure, Value
from accordant.finite.steps.successors import machine
from accordant.model.system import Action, Model
from accordant.model.term import Var


@dataclass(frozen=True, slots=True)
class Exploration:
    """The states that a search reached, in the order in which it reached them.

    `parents[i]` is the step that first led to `states[i]`: the number of the state before, the
    action and its arguments; None for the start. `complete`: no state was left out.
    """

    states: tuple[Structure, ...]
    parents: tuple[tuple[int, Action, Mapping[Var, Value]] | None, ...]
    complete: bool

    def path(self, number: int) -> list[tuple[int, Action, Mapping[Var, Value]]]:
        """Return the steps from the start to a state, each with the state it starts from."""
        steps = []
        while (parent := self.parents[number]) is not None:
            steps.append(parent)
            number = parent[0]
        return steps[::-1]


def explore(
    model: Model,
    start: Structure,
    *,
    depth: int | None = None,
    limit: int = 10_000,
    until: Callable[[Structure], bool] | None = None,
) -> Exploration:
    """Search breadth first for the states that can be reached from `start`.

    It stops after `depth` steps, at `limit` states, or at the first state of which `until`
    holds, which is then the last of the states.
    """
    states = [start]
    parents: list[tuple[int, Action, Mapping[Var, Value]] | None] = [None]
    depths = [0]
    seen = {start.fingerprint()}
    complete = True

    def result() -> Exploration:
        return Exploration(tuple(states), tuple(parents), complete)

    if until is not None and until(start):
        complete = False
        return result()
    current = 0
    while current < len(states):
        for action, arguments, after in machine(model).successors(states[current]):
            fingerprint = after.fingerprint()
            if fingerprint in seen:
                continue
            if depths[current] == depth or len(states) >= limit:
                complete = False
                break
            seen.add(fingerprint)
            states.append(after)
            parents.append((current, action, arguments))
            depths.append(depths[current] + 1)
            if until is not None and until(after):
                complete = False
                return result()
        current += 1
    return result()
