"""The cost of a fact in an explanation: its atom's cost, plus a penalty for irrelevance.

Short lemmas about causes are usually true. Long ones that are unrelated to the step are usually
accidents of the samples. Each `Focus` is a set of penalties; they are tried in order.
"""

from collections import Counter
from collections.abc import Sequence
from typing import Final, NamedTuple

from accordant.inference.language import SENDER, Atom, Lemma, needs_witness
from accordant.inference.sampling import ALIKE, HOLDS
from accordant.inference.search.explain import ANY_COST, NEVER
from accordant.model.slicing import ghosts
from accordant.model.sorts import OrderedSort
from accordant.model.system import Model
from accordant.model.term import Equal, symbols_of

FOLLOWS: Final = 4
TWICE: Final = 8
LOOKS: Final = 16
"""Flags beside `HOLDS` and `ALIKE`: the core and the claims imply the fact; it has an element
twice. `LOOKS` is the number of combinations."""


class Focus(NamedTuple):
    """Penalties for facts, the `most` that an explanation may cost, and a factor for the effort.

    An `effect` is a row on which the violation depends, and a `cause` is implied by those. Other
    facts are `beside` the point, more so if the lemma then says that a row `exists`. That a value
    is the least or the latest is `special`.
    """

    most: int
    effect: int
    cause: int
    beside: int
    exists: int
    special: int
    patience: int


WIDER: Final = Focus(most=90, effect=2, cause=0, beside=12, exists=NEVER, special=8, patience=1)
"""The focus with which an explanation of only relevant facts is made cheaper."""

ANNOTATION: Final = Focus(most=56, effect=0, cause=0, beside=2, exists=30, special=0, patience=1)
"""A spec with tasks is first explained with this focus, and rows of one kind."""

FOCUSES: Final = (
    Focus(most=38, effect=2, cause=0, beside=5, exists=6, special=0, patience=1),
    WIDER,
    Focus(most=ANY_COST, effect=0, cause=NEVER, beside=NEVER, exists=NEVER, special=8, patience=3),
    Focus(most=ANY_COST, effect=0, cause=3, beside=8, exists=6, special=8, patience=3),
)

_EXISTS = 6
"""The extra cost of an irrelevant condition that makes the lemma existential."""

_TWICE, _PENALTY = 4, 3
"""The extra cost of a repeated element in a row, and of an atom of an abandoned lemma."""


class Prices:
    """The prices of the facts that are made of some atoms."""

    def __init__(self, model: Model, atoms: Sequence[Atom]) -> None:
        self._atoms = atoms
        self._zeros = {declaration.zero for declaration in model.sorts_of(OrderedSort)}
        self._for_proofs = ghosts(model).difference(
            *(symbols_of(p.formula) for p in model.properties)
        )
        self._penalties: Counter[Atom] = Counter()
        self._known: dict[Focus, list[int]] = {}

    def penalize(self, lemma: Lemma) -> None:
        """Penalize the atoms of a lemma."""
        self._penalties.update(part.atom for part in lemma.parts if not part.atom.rigid)
        self._known.clear()

    def of(self, focus: Focus) -> list[int]:
        """Return the prices of each atom, for each combination of flags."""
        if focus not in self._known:
            self._known[focus] = [price for a in self._atoms for price in self._of_atom(a, focus)]
        return self._known[focus]

    def _of_atom(self, atom: Atom, focus: Focus) -> list[int]:
        row = atom.kind == "atom" and not isinstance(atom.term, Equal)
        ghost = row and symbols_of(atom.term) <= self._for_proofs
        ghost &= max(focus.beside, atom.neg_cost) < NEVER
        special = self._is_special(atom, False), self._is_special(atom, True)
        prices = []
        for flags in range(LOOKS):
            holds = flags & HOLDS
            price = atom.cost + atom.neg_cost * (not holds) + _PENALTY * self._penalties[atom]
            price += focus.special * special[holds] + _TWICE * bool(row and flags & TWICE)
            barred = atom.hides and not holds and focus.exists == NEVER
            if ghost and not barred:  # a ghost was written for the proof
                price += focus.beside // 3 * (not holds)
            elif flags & ALIKE:
                price += focus.effect * (row and holds)
            elif flags & FOLLOWS and (holds or not row):
                price += focus.cause + 2 * (not row)
            else:
                more = focus.exists if atom.neg_cost > SENDER or focus.exists == NEVER else 0
                price += focus.beside + more * (not holds and atom.hides)
                price += _EXISTS * (atom.kind == "whole" and needs_witness(atom.term, bool(holds)))
            prices.append(price)
        return prices

    def _is_special(self, atom: Atom, holds: bool) -> bool:
        if len(atom.formals) == 1 and atom.kind == ("value" if holds else "above"):
            return True
        same = holds and isinstance(atom.term, Equal)
        return same and (atom.kind == "whole" or not self._zeros.isdisjoint(symbols_of(atom.term)))
