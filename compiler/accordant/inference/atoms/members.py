"""Strengthening a lemma by replacing "all members of a quorum" with a single node.

Among three nodes a quorum may be a single node, so samples cannot tell the two forms apart. The
form with one node is stronger, and easier to read and to prove.
"""

from collections.abc import Iterator, Sequence

from accordant.inference.language import Atom, Lemma, Part, formals_for
from accordant.model.formulas.forms import instantiate
from accordant.model.system import Model
from accordant.model.term import Implies, Quantified, Sort, Term, conjuncts, free_variables


class Members:
    """Replaces an atom about all members of a quorum with known atoms about one node."""

    def __init__(self, model: Model, atoms: Sequence[Atom]) -> None:
        self._known = {atom.term: atom for atom in atoms}
        self._quorums = {quorum.sort for quorum in model.quorums}

    def of_one(self, lemma: Lemma) -> Iterator[Lemma]:
        """Yield the lemma with one node in place of a quorum."""
        for number, part in enumerate(lemma.parts):
            body = _of_members(part.atom.term, self._quorums)
            if body is None or not part.truth:
                continue
            bound = sorted(free_variables(body).difference(part.atom.formals), key=repr)
            sorts = (*lemma.sorts, *(variable.sort for variable in bound))
            row = (*part.row, *range(len(lemma.sorts), len(sorts)))
            formals = formals_for(sorts[i] for i in row)
            body = instantiate(body, dict(zip((*part.atom.formals, *bound), formals, strict=True)))
            literals = [Part.of(formals, literal) for literal in conjuncts(body)]
            if all(one.atom.term in self._known for one in literals):
                parts = (
                    Part(self._known[one.atom.term], tuple(row[i] for i in one.row), one.truth)
                    for one in literals
                )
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
