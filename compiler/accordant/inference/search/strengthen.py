"""Strengthening a lemma greedily, as far as the samples allow.

An explanation inherits accidents of its state: two fields name the same node, or a ballot equals
the promised one where "no greater" would do.
"""

from collections.abc import Callable, Iterator, Sequence

from accordant.inference.atoms import Members
from accordant.inference.language import NEVER, Atom, Lemma, Part, canonicalize, keys
from accordant.model.system import Model
from accordant.model.term import Apply, Element, Equal, Term

_VARIABLES = 7
"""A lemma with this many variables gets no further one, which would be slow to test."""


class Strengthener:
    """Strengthens lemmas over some atoms."""

    def __init__(self, model: Model, atoms: Sequence[Atom]) -> None:
        self._model = model
        self._members = Members(model, atoms)
        # A Byzantine role keeps its variable too, which the premise that it is correct shares.
        self._alone = keys(model) | {byzantine.role for byzantine in model.byzantine}
        self._orders = model.orders
        self._atoms = {atom.term: atom for atom in atoms if atom.neg_cost < NEVER}

    def strengthened(self, lemma: Lemma, holds: Callable[[Lemma], bool]) -> Lemma:
        """Return a lemma that is strengthened step by step, as long as it `holds`."""
        others = [*self._bounds(lemma)]
        if len(lemma.sorts) < _VARIABLES and not any(part.atom.fading for part in lemma.parts):
            others += (*self._members.of_one(lemma), *lemma.looser(self._alone))
        for other in others:
            if not other.has_idle() and holds(other):
                return self.strengthened(other, holds)
        return lemma

    def _bounds(self, lemma: Lemma) -> Iterator[Lemma]:
        """Yield the lemma with `<=` in place of `=` or `<`, and "not this" in place of "that"."""
        for number, (part, literal) in enumerate(zip(lemma.parts, lemma.literals, strict=True)):
            for excluded in self._excluded(literal) if part.truth else ():
                row, term = canonicalize(lemma.variables, excluded)
                if term in self._atoms:
                    weaker = Part(self._atoms[term], tuple(map(lemma.variables.index, row)), False)
                    parts = (*lemma.parts[:number], weaker, *lemma.parts[number + 1 :])
                    yield Lemma.numbered(lemma.sorts, parts)

    def _excluded(self, term: Term) -> Iterator[Term]:
        """Yield comparisons that are false where one is true."""
        match term:
            case Equal(left=left, right=right) if left.sort in self._orders:
                yield Apply(self._orders[left.sort], (left, right))
                yield Apply(self._orders[left.sort], (right, left))
            case Equal(left=left, right=Element(name=name, sort=sort)):
                others = [other for other in self._model.enums[sort] if other != name]
                if len(others) > 1:
                    yield from (Equal(left, Element(other, sort)) for other in others)
            case Apply(symbol=less, arguments=(left, right)) if less in self._orders.values():
                yield Apply(less, (right, left))
            case _:
                pass
