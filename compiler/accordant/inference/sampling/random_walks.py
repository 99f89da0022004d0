"""Random walks on the evaluator, from which inference takes its sample states.

Walks vary as in swarm testing (Groce and others, 2012): each omits some actions and prefers some of
the others. Limits count work (see `deadline`), so no result depends on the machine's speed.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from random import Random

from accordant.deadline import spend
from accordant.finite.domains import Structure, Value, computed_sorts, is_huge, size_of
from accordant.finite.steps import machine
from accordant.model.system import Action, Model
from accordant.model.term import Var
from accordant.verdict import Step

type Solutions = Sequence[Mapping[Var, Value]]

STEPS = 150
"""The most steps of a walk."""

_OMITTED = (0.0, 0.2, 0.4)
"""The shares of the actions that a walk may omit."""

_NOISE = 0.3
"""The random part of an action's rank, which otherwise is how often it was taken, weighted."""

_REPEAT = 0.1
"""The probability of repeating a step if the action has no new one; mostly a duplicate message."""

_GUARD, _ROW, _STEP = 1e-5, 4e-6, 2e-5
"""The work of evaluating a guard, of each of its solutions, and a step."""


class Walker:
    """Takes random walks in a model, one at a time. Inference's samplers are subclasses.

    A step is found by rejection sampling: draw the inputs of an action that are too many to
    enumerate, solve its guard for the other parameters, and choose among the solutions.
    """

    def __init__(self, model: Model, rng: Random) -> None:
        self.model, self._machine, self._rng = model, machine(model), rng
        self._taken: set[tuple[Value, ...]] = set()

    def swarm(self, start: Structure) -> Iterator[tuple[Structure, Step, Structure]]:
        """Take a walk that omits some actions, and tries the least used of the others first."""
        rng, omitted = self._rng, self._rng.choice(_OMITTED)
        actions = [action for action in self.model.actions if rng.random() >= omitted]
        fair = rng.random() < 0.5
        weights = {action.name: 1.0 if fair else rng.random() ** 2 for action in actions}
        times = dict.fromkeys(weights, 0)

        def rank(action: Action) -> float:
            return times[action.name] * weights[action.name] + _NOISE * rng.random()

        spend(_STEP)
        schedule = (sorted(actions, key=rank) for _ in range(STEPS))
        for before, step, after in self.walk(start, schedule):
            spend(_STEP)
            times[step.action.name] += 1
            yield before, step, after

    def walk(
        self, state: Structure, schedule: Iterable[Iterable[Action]]
    ) -> Iterator[tuple[Structure, Step, Structure]]:
        """Take the first possible action of each group, or stop; yield each step and its states."""
        self._taken, computed = set(), computed_sorts(self.model)
        for actions in schedule:
            step = next(filter(None, (self._step(action, state) for action in actions)), None)
            if step is None:
                return
            before = self._before(step, state)
            state = self._machine.apply(step.action, before, step.arguments)
            tables = (state.functions[s] for s in step.action.changed if s.result in computed)
            if any(is_huge(value) for table in tables for value in table.values()):
                return
            yield before, step, state

    def _step(self, action: Action, state: Structure) -> Step | None:
        for known in self._inputs(action, state):
            for parameter, values in self._machine.choices(action, state, known).items():
                known[parameter] = values[self._rng.randrange(size_of(values))]
            rows = [*self._machine.enabled(action, state, known)]
            new = [row for row in rows if (action.name, *row.values()) not in self._taken]
            if candidates := self._candidates(rows, new):
                chosen = self._rng.choice(candidates)
                self._taken.add((action.name, *chosen.values()))
                return Step(action, chosen)
        return None

    def _inputs(self, action: Action, state: Structure) -> Iterator[dict[Var, Value]]:
        """Yield values of some parameters, once for each attempt at the guard."""
        known: dict[Var, Value] = {}
        for variables, rows in self._machine.large_inputs(action, state, ()):
            known.update(zip(variables, rows.row(self._rng.randrange(rows.size)), strict=True))
        yield known

    def _candidates(self, rows: Solutions, new: Solutions) -> Solutions:
        """Return the solutions to choose from; the `new` ones this walk has not taken yet."""
        spend(_GUARD + _ROW * len(rows))
        return new or (rows if self._rng.random() < _REPEAT else ())

    def _before(self, step: Step, state: Structure) -> Structure:
        """Return the state in which a step is taken; a subclass may extend its carriers."""
        return state
