"""The counterexamples to induction of a quick round, and of earlier ones.

An author who repairs one claim sees the same failing steps for the others, without another search
or minimization. A stored step is only a guess. It is replayed on the present model, and counts if
the evaluators confirm it with the present hypotheses, just as one from the solver does.
"""

import pickle

from msgspec import structs

from accordant.cache import Cache, RunCache
from accordant.cache.keys import Keys
from accordant.deadline import time_left
from accordant.prove.counterexample import (
    Context,
    CounterexampleFinder,
    confirmed_counterexample,
    goal_of,
    refutes,
    replayed,
)
from accordant.verdict import Counterexample, Obligation, Step


class KnownSteps:
    """The steps in a cache, and the searches that have found none."""

    def __init__(self, cache: Cache | None) -> None:
        self._cache = cache or RunCache(None)
        self._found: dict[str, bytes] = {}
        self._keys = Keys()

    def find(
        self, finder: CounterexampleFinder, obligation: Obligation, work: float
    ) -> Counterexample | None:
        """Do what the finder does, unless an earlier round has. That needs no `work`."""
        context = finder.context
        key = self._key(context, obligation)
        if (known := self._recalled(key, context, obligation)) is not None:
            return known
        formulas = [one.formula for one in context.hypotheses]
        missed = self._keys.of("no step", key, formulas, finder.is_shallow)
        if work <= (self._cache.get(missed, float) or 0.0):
            return None
        found = finder.find(obligation, work)
        if found is not None:
            # States hold arbitrary values. The cache is the user's own, and has compiled code too.
            arguments = {} if found.step is None else dict(found.step.arguments)
            self._found[key] = pickle.dumps((found.before, arguments, found.real))
            self._cache.put(key, self._found[key])
        elif time_left() > 0:
            self._cache.put(missed, work)
        return found

    def _key(self, context: Context, obligation: Obligation) -> str:
        """Return a digest of all that gives a state its meaning, and of the step and its claim."""
        model = context.model
        rest = structs.replace(model.without_instances, actions=(), properties=(), outlines=())
        goal = goal_of(model, obligation)
        return self._keys.of("step", rest, obligation.kind, obligation.action, goal)

    def _recalled(
        self, key: str, context: Context, obligation: Obligation
    ) -> Counterexample | None:
        if (stored := self._found.get(key) or self._cache.get(key, bytes)) is None:
            return None
        before, arguments, real = pickle.loads(stored)
        step = None if obligation.action is None else Step(obligation.action, arguments)
        found = replayed(context.model, obligation, before, step)
        if found is None or not refutes(context, obligation, found):
            return None
        return confirmed_counterexample(context, obligation, structs.replace(found, real=real))
