"""A candidate lemma: true in all samples, and not proved yet."""

from dataclasses import dataclass
from functools import cached_property

from accordant.inference.language import Kind, Lemma, Part, positive
from accordant.model.term import Term, free_variables, negation, subterms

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

        def part(literal: Term, kind: Kind) -> Part:
            return Part.of(variables, literal, len([*subterms(positive(literal))]), kind)

        parts = [part(term, "atom") for term in self.given]
        parts.append(part(negation(self.conclusion), "conclusion"))
        return Lemma.numbered([v.sort for v in variables], parts)
