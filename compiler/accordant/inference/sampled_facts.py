"""Simple numeric facts that a few random executions suggest. They are only guesses."""

from __future__ import annotations

from contextlib import suppress

from accordant.deadline import OutOfTime, allowance
from accordant.inference.numeric.candidate import PLAIN
from accordant.inference.numeric.frames import Samples
from accordant.inference.numeric.mining import Miner
from accordant.inference.numeric.templates import Templates
from accordant.inference.sampling import sizes
from accordant.inference.sampling.walks import Walks
from accordant.model.system import Model
from accordant.model.term import Term

_WALKS = 20
"""The number of executions."""

_WORK = 1.0
"""The most work for all of it."""


def sampled_facts(model: Model, seed: int) -> tuple[Term, ...]:
    """Return bounds and equations of a model with integers, the simplest first; none if slow."""
    model = model.without_instances
    if (scope := sizes.first(model)) is None:
        return ()
    deadline = allowance(_WORK)
    with suppress(OutOfTime):
        templates = Templates(model)
        states = Walks(model, scope, templates.literals, seed).states(_WALKS, deadline)
        miner = Miner(Samples(templates, states, seed), deadline)
        miner.mine(PLAIN)
        lemmas = sorted((one.lemma for one in miner.candidates), key=lambda lemma: lemma.price)
        return tuple(lemma.formula for lemma in lemmas)
    return ()
