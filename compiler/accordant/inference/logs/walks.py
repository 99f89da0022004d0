"""Random walks in which leaders have time to replicate, and logs to diverge.

Elections and crashes are rare, and one node at a time may be partitioned away. `explore` restarts
walks from an archive of states, as Go-Explore does (Ecoffet and others, 2021).
"""

from collections.abc import Callable, Collection, Hashable, Iterator
from itertools import islice

from accordant.deadline import Deadline
from accordant.finite.domains import Structure, Value
from accordant.inference.sampling import Walks, sizes
from accordant.model.sorts import OpaqueSort, OrderedSort
from accordant.model.system import Action, Crashed, Model, Received
from accordant.model.term import Symbol
from accordant.modelcheck.sizes import Scope
from accordant.verdict import Step

_STEPS = (40, 80, 120)
"""The lengths of executions."""

_BURSTS, _BURST = 700, 20
"""The number of short executions from earlier states, and their steps."""

_EPOCHS = 7
"""The values of each ordered sort."""

_CALM = 12
"""The mean number of steps for which the same node, or none, is partitioned away."""


class Executions(Walks):
    """Executions in which steps that change `epochs` without a message are rare."""

    def __init__(self, model: Model, scope: Scope, epochs: Collection[Symbol], seed: int) -> None:
        super().__init__(model, scope, (0, 1), seed)
        scopes = sizes.samples(model, scope)[:2]  # with three nodes, any two are a quorum
        for declaration in model.sorts:
            if isinstance(declaration, OrderedSort | OpaqueSort):
                size = _EPOCHS if isinstance(declaration, OrderedSort) else 3
                scopes = [one.resized(declaration.sort.name, size) for one in scopes]
        self._starts = [some for one in scopes if (some := self._initial(one))]
        self._epochs = epochs
        self._away: Value | None = None

    def execution(self) -> list[Structure]:
        """Return the states of one execution; none if the instance has no initial state."""
        if not self._starts:
            return []
        start = self._rng.choice(self._rng.choice(self._starts))
        return [start, *self._steps(start)]

    def explore(self, cell: Callable[[Structure], Hashable], deadline: Deadline) -> list[Structure]:
        """Return one state for each `cell` that is reached; None is no cell. Raises `OutOfTime`.

        Short executions start from the states found so far, so rare situations are combined.
        """
        rng, seen = self._rng, set[Hashable]()
        found = [some[:_BURST] for some in self._starts]
        for number in range(_BURSTS if found else 0):
            deadline.check()
            own = found[number % len(found)]
            start = own[max(rng.randrange(len(own)) for _ in range(rng.choice((1, 2))))]
            for state in islice(self._steps(start), _BURST):
                if (key := cell(state)) is None:
                    break
                if key not in seen:
                    seen.add(key)
                    own.append(state)
        return [state for own in found for state in own]

    def _weight(self, action: Action) -> float:
        rng = self._rng
        if isinstance(action.trigger, Crashed):
            return rng.choice((0.0, 0.02, 0.1))
        if isinstance(action.trigger, Received):
            return rng.choice((1.0, 2.0, 3.0))
        if not action.changed.isdisjoint(self._epochs):
            return rng.choice((0.1, 0.2, 0.4))
        return rng.choice((0.3, 0.6, 1.2))

    def _steps(self, start: Structure) -> Iterator[Structure]:
        rng, actions = self._rng, self.model.actions
        length, self._away = rng.choice(_STEPS), None
        attempts = rng.choices(actions, [*map(self._weight, actions)], k=8 * length)
        for step, state in islice(self._changes(start, attempts), length):
            yield state
            if not rng.randrange(_CALM):
                self._away = rng.choice((None, step.arguments[step.action.node]))

    def _step(self, action: Action, state: Structure) -> Step | None:
        step = super()._step(action, state)
        if step is None or not isinstance(action.trigger, Received):
            return step
        ends = {step.arguments[action.node], step.arguments[action.trigger.sender]}
        return None if self._away in ends and len(ends) > 1 else step
