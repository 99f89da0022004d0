"""What a fact of a state costs in an explanation: its word's cost, and how much it is to the point.

What is short is mostly true, and says most where it speaks of causes. What is long, and has little
to do with the step, is mostly an accident of the samples or a special case of something simpler. So
a state is looked at with one focus after the other, until there is an explanation.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import Final, NamedTuple

from accordant.inference.atoms.atom import SENDER, Word, asks_for
from accordant.inference.lemma import Lemma
from accordant.inference.sampling.table import ALIKE, HOLDS
from accordant.inference.search.explain import ANY_COST, NEVER
from accordant.model.layout import symbols_in
from accordant.model.sorts import OrderedSort
from accordant.model.system import Model
from accordant.model.term import Equal, symbols_of

FOLLOWS: Final = 4
TWICE: Final = 8
LOOKS: Final = 16
"""Beside `HOLDS` and `ALIKE`: a fact follows from the core and the claims, it has an element twice;
and in how many ways a fact may look."""


class Focus(NamedTuple):
    """What facts cost more, what an explanation may cost at `most`, and the `patience` for it.

    An `effect` is a row on which the broken claim depends. A `cause` follows from those. Others
    are `beside` the point, the more so if a lemma then says that a row `exists`. That a value is
    the least one, or the latest, is `special`.
    """

    most: int
    effect: int
    cause: int
    beside: int
    exists: int
    special: int
    patience: int


WIDER: Final = Focus(most=90, effect=2, cause=0, beside=12, exists=NEVER, special=8, patience=1)
"""An explanation that has nothing beside the point is made cheaper with this focus."""

ANNOTATION: Final = Focus(most=56, effect=0, cause=0, beside=2, exists=30, special=0, patience=1)
"""A spec with tasks is first explained with this focus, and rows of one kind."""

FOCUSES: Final = (
    Focus(most=38, effect=2, cause=0, beside=5, exists=6, special=0, patience=1),
    WIDER,
    Focus(most=ANY_COST, effect=0, cause=NEVER, beside=NEVER, exists=NEVER, special=8, patience=3),
    Focus(most=ANY_COST, effect=0, cause=3, beside=8, exists=6, special=8, patience=3),
)

_ASKING = 6
"""What a condition beside the point costs more if the lemma then says that something exists."""

_TWICE, _DEAR = 4, 3
"""What it costs more to name an element twice in a row, and to speak of what a lemma spoke of that
has led nowhere."""


class Prices:
    """The prices of the facts that are made of some words."""

    def __init__(self, model: Model, words: Sequence[Word]) -> None:
        self._words = words
        self._zeros = {declaration.zero for declaration in model.sorts_of(OrderedSort)}
        variables = (v for role in (*model.roles, model.ghosts) for v in role.variables)
        ghosts = {s for v in variables if v.kind == "ghost" for s in symbols_in(v.stored)}
        self._for_proofs = ghosts.difference(*(symbols_of(p.formula) for p in model.properties))
        self._dear: Counter[Word] = Counter()
        self._known: dict[Focus, list[int]] = {}

    def dislike(self, lemma: Lemma) -> None:
        """Prefer other words than those of a lemma."""
        self._dear.update(part.word for part in lemma.parts if not part.word.rigid)
        self._known.clear()

    def of(self, focus: Focus) -> list[int]:
        """Return the prices of each word, for each of the `LOOKS`."""
        if focus not in self._known:
            self._known[focus] = [price for w in self._words for price in self._of_word(w, focus)]
        return self._known[focus]

    def _of_word(self, word: Word, focus: Focus) -> list[int]:
        row = word.kind == "atom" and not isinstance(word.term, Equal)
        ghost = row and symbols_of(word.term) <= self._for_proofs
        ghost &= max(focus.beside, word.denied) < NEVER
        special = self._is_special(word, False), self._is_special(word, True)
        prices = []
        for look in range(LOOKS):
            holds = look & HOLDS
            price = word.cost + word.denied * (not holds) + _DEAR * self._dear[word]
            price += focus.special * special[holds] + _TWICE * bool(row and look & TWICE)
            barred = word.hides and not holds and focus.exists == NEVER
            if ghost and not barred:  # who has written it down has thought of the proof
                price += focus.beside // 3 * (not holds)
            elif look & ALIKE:
                price += focus.effect * (row and holds)
            elif look & FOLLOWS and (holds or not row):
                price += focus.cause + 2 * (not row)
            else:
                more = focus.exists if word.denied > SENDER or focus.exists == NEVER else 0
                price += focus.beside + more * (not holds and word.hides)
                price += _ASKING * (word.kind == "whole" and asks_for(word.term, bool(holds)))
            prices.append(price)
        return prices

    def _is_special(self, word: Word, holds: bool) -> bool:
        if len(word.formals) == 1 and word.kind == ("value" if holds else "above"):
            return True
        same = holds and isinstance(word.term, Equal)
        return same and (word.kind == "whole" or not self._zeros.isdisjoint(symbols_of(word.term)))
