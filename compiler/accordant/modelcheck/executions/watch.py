"""Checks the claims after each step of a search that runs on the evaluator."""

from collections.abc import Collection

from accordant.deadline import spend
from accordant.finite.domains import Structure
from accordant.finite.steps import machine
from accordant.model.system import Model
from accordant.model.term import symbols_of
from accordant.modelcheck.executions.replaying import is_broken
from accordant.verdict import Step, Trace

_CLAIM = 7e-6
"""The work of evaluating a claim."""


class Watch:
    """Detects violations of the properties and assertions `names`, or of any if None.

    A violation does not count if it only occurs because the instance is finite.
    """

    def __init__(self, model: Model, names: Collection[str] | None) -> None:
        self._model = model
        self._names = names
        self._machine = machine(model)
        compiled = self._machine.properties
        self._properties = [
            (p.name, compiled[p.name], symbols_of(p.formula))
            for p in model.properties
            if names is None or p.name in names
        ]

    def at(self, state: Structure) -> str | None:
        """Return the name of a property that does not hold, if any."""
        spend(_CLAIM * len(self._properties))
        broken = (name for name, holds, _ in self._properties if not holds(state))
        trace = Trace((state,), ())
        return next((name for name in broken if is_broken(self._model, name, trace)), None)

    def after(self, before: Structure, step: Step, state: Structure) -> str | None:
        """Return the name of a claim that the step violates, if any."""
        changed = step.action.changed
        affected = [one for one in self._properties if not changed.isdisjoint(one[2])]
        spend(_CLAIM * (len(affected) + len(step.action.assertions)))
        broken = [name for name, holds, _ in affected if not holds(state)]
        for name, holds in self._machine.assertions(step.action).items():
            if (self._names is None or name in self._names) and not holds(
                before, *step.arguments.values()
            ):
                broken.append(name)
        trace = Trace((before, state), (step,))
        return next((name for name in broken if is_broken(self._model, name, trace)), None)
