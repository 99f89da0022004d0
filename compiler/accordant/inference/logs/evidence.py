"""Samples for lemmas about histories that are equal to their formulas.

A formula that stays true once it holds is its own history. To record it would slow down each
sampled step, so it is evaluated when a lemma asks for it.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import cache, partial
from typing import Any

from msgspec.structs import replace

from accordant.inference.lemma import Lemma
from accordant.inference.logs.histories import Bodies, expanded
from accordant.inference.sampling.evidence import Evidence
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
        self._definitions, self._plain = definitions, cache(self._without_definitions)

    def allows(self, lemma: Lemma) -> bool:
        """See `Evidence`."""
        return super().allows(self._plain(lemma))

    def others_allow(self, lemma: Lemma) -> bool:
        """See `Evidence`."""
        return super().others_allow(self._plain(lemma))

    def refuted(self, lemmas: Sequence[Lemma]) -> list[Lemma]:
        """See `Evidence`."""
        found = {*super().refuted([*map(self._plain, lemmas)])}
        return [lemma for lemma in lemmas if self._plain(lemma) in found]

    def hunt(self, lemma: Lemma, effort: int = 1) -> bool:
        """See `Evidence`."""
        return super().hunt(self._plain(lemma), effort)

    def _without_definitions(self, lemma: Lemma) -> Lemma:
        plain = partial(expanded, self._definitions)
        atoms = (replace(part.atom, term=plain(part.atom.term)) for part in lemma.parts)
        parts = (replace(part, atom=atom) for part, atom in zip(lemma.parts, atoms, strict=True))
        return Lemma(lemma.sorts, tuple(parts))
