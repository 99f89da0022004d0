"""Samples for lemmas about histories that are equal to their formulas.

A formula that stays true once it holds is its own history. To record it would slow down each
sampled step, so it is evaluated when a lemma asks for it.
"""

from collections.abc import Sequence
from functools import cache, partial
from typing import Any

from msgspec.structs import replace

from accordant.inference.logs.histories import Bodies, expanded
from accordant.inference.sampling import Evidence
from accordant.model.system import Model


class DefiningEvidence(Evidence):
    """Samples a model without the relations that have `definitions`."""

    def __init__(self, definitions: Bodies, model: Model, *more: Any, **options: Any) -> None:
        def kept(updates: Sequence[Any]) -> tuple[Any, ...]:
            return tuple(update for update in updates if update.symbol not in definitions)

        smaller = replace(
            model,
            symbols=tuple(symbol for symbol in model.symbols if symbol not in definitions),
            initial=kept(model.initial),
            actions=tuple(replace(a, updates=kept(a.updates)) for a in model.actions),
        )
        super().__init__(smaller, *more, **options)
        self._defined = cache(lambda lemma: lemma.rewritten(partial(expanded, definitions)))
