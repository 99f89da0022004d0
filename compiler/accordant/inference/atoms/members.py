"""Strengthening a lemma by replacing "all members of a quorum" with a single node.

Among three nodes a quorum may be a single node, so samples cannot tell the two forms apart. The
form with one node is stronger, and easier to read and to prove.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from accordant.inference.atoms.atom import Atom, canonicalize
from accordant.inference.lemma import Lemma, Part
from accordant.model.forms import instantiate
from accordant.model.system import Model
from accordant.model.term import (
    Implies,
    Not,
    Quantified,
    Sort,
    Term,
    Var,
    conjuncts,
    free_variables,
)


@dataclass(frozen=True, slots=True)
class _Literal:
    """A literal about one node. `row`: indexes of the quorum atom's formals, or new variables."""

    atom: Atom
    row: tuple[int | Var, ...]
    truth: bool


class Members:
    """Maps each atom about all members of a quorum to the literals about one node."""

    def __init__(self, model: Model, atoms: Sequence[Atom]) -> None:
        known = {atom.term: atom for atom in atoms}
        quorums = {quorum.sort for quorum in model.quorums}
        self._single: dict[Atom, tuple[_Literal, ...]] = {}
        for atom in atoms:
            body = _of_members(atom.term, quorums)
            if body is not None:
                literal = [_literal(part, atom, known) for part in conjuncts(body)]
                if None not in literal:
                    self._single[atom] = tuple(one for one in literal if one is not None)

    def of_one(self, lemma: Lemma) -> Iterator[Lemma]:
        """Yield the lemma with one node in place of a quorum."""
        for number, part in enumerate(lemma.parts):
            if part.truth and part.atom in self._single:
                sorts = [*lemma.sorts]
                new: dict[Var, int] = {}
                parts = []
                for literal in self._single[part.atom]:
                    row = []
                    for place in literal.row:
                        if isinstance(place, Var) and place not in new:
                            new[place] = len(sorts)
                            sorts.append(place.sort)
                        row.append(new[place] if isinstance(place, Var) else part.row[place])
                    parts.append(Part(literal.atom, tuple(row), literal.truth))
                every = (*lemma.parts[:number], *parts, *lemma.parts[number + 1 :])
                yield Lemma.numbered(sorts, every)


def _of_members(term: Term, quorums: set[Sort]) -> Term | None:
    """Return what a formula says of each member of some quorum; None if it is not of that form."""
    match term:
        case Quantified(
            kind="exists",
            variables=(several, *_),
            body=Quantified(kind="forall", variables=(_,), body=Implies(right=literal)),
        ) if several.sort in quorums:
            return literal
    return None


def _literal(part: Term, atom: Atom, known: dict[Term, Atom]) -> _Literal | None:
    """Return a conjunct of a quorum atom's body as a literal over the `known` atoms, if any."""
    plain = part.operand if isinstance(part, Not) else part
    free = {v: Var(f"free {v.name}", v.sort) for v in free_variables(plain)}
    order, term = canonicalize([*free.values()], instantiate(plain, free))
    if term not in known:
        return None
    places: dict[Var, int | Var] = {
        renamed: atom.formals.index(v) if v in atom.formals else v for v, renamed in free.items()
    }
    return _Literal(known[term], tuple(places[v] for v in order), not isinstance(part, Not))
