"""What a few random executions suggest, such as simple numeric facts. These are only guesses."""

from contextlib import suppress
from functools import cached_property

from accordant.deadline import OutOfTime, allowance
from accordant.finite.domains import Structure, has_integers
from accordant.finite.steps import machine
from accordant.inference.numeric import PLAIN, Miner, Samples, Templates
from accordant.inference.sampling import Walks, sizes
from accordant.model.system import Action, Model
from accordant.model.term import Term, symbols_of

_WALKS = 20
"""The number of executions."""

_WORK = 1.0
"""The most work for all of it."""


class Sampled:
    """A few random executions of a model. There are none if they take too much work."""

    def __init__(self, model: Model, seed: int) -> None:
        self._model = model = model.without_instances
        self._seed = seed
        self._deadline = allowance(_WORK)
        self._states: list[Structure] = []
        if (scope := sizes.first(model)) is not None:
            with suppress(OutOfTime):
                walks = Walks(model, scope, self._templates.literals, seed)
                self._states = walks.states(_WALKS, self._deadline.after_work(_WORK / 2))

    @cached_property
    def _templates(self) -> Templates:
        return Templates(self._model)

    def holds(self, formula: Term) -> bool:
        """Whether there are states, and a closed formula is true in all of them."""
        if not self._states or not symbols_of(formula).issubset(self._model.symbols):
            return False
        return all(map(machine(self._model).compile(formula), self._states))

    def enables(self, action: Action) -> bool:
        """Whether an action can be taken in some state."""
        enabled = machine(self._model).enabled
        return any(True for state in self._states for _ in enabled(action, state, {}))

    @cached_property
    def facts(self) -> tuple[Term, ...]:
        """Bounds and equations of a model with integers, the simplest first; none if slow."""
        if self._states and has_integers(self._model):
            with suppress(OutOfTime):
                miner = Miner(Samples(self._templates, self._states, self._seed), self._deadline)
                miner.mine(PLAIN)
                lemmas = sorted((one.lemma for one in miner.candidates), key=lambda one: one.price)
                return tuple(lemma.formula for lemma in lemmas)
        return ()
