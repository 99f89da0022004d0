"""A candidate lemma: true in all samples, and not proved yet."""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property

from accordant.inference.atoms.atom import Atom, Kind, canonicalize
from accordant.inference.lemma import Lemma, Part
from accordant.model.term import Not, Term, Var, free_variables, subterms

PLAIN, GUARDED = range(2)
"""Levels of candidates. The second has further guards, and inequalities of three terms or sums."""


@dataclass(eq=False)
class Candidate:
    """For all values of the free variables, what is `given` implies the `conclusion`.

    It follows from its `reasons`, if it has any, and is needed only if one of them is dropped.
    """

    given: tuple[Term, ...]
    conclusion: Term
    level: int
    reasons: tuple[Candidate, ...] = ()

    @cached_property
    def lemma(self) -> Lemma:
        """The candidate in the form in which lemmas are printed."""
        terms = (*self.given, self.conclusion)
        variables = sorted({v for term in terms for v in free_variables(term)}, key=repr)

        def part(term: Term, kind: Kind, truth: bool) -> Part:
            if isinstance(term, Not):
                term, truth = term.operand, not truth
            row, said = canonicalize(variables, term)
            formals = tuple(Var(f"x{i}", v.sort) for i, v in enumerate(row))
            cost = sum(1 for _ in subterms(said))
            return Part(Atom(formals, said, cost, kind), tuple(map(variables.index, row)), truth)

        parts = [part(term, "atom", True) for term in self.given]
        parts.append(part(self.conclusion, "conclusion", False))
        return Lemma.numbered([v.sort for v in variables], parts)
