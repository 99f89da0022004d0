"""A derived lemma, before it is proved."""

from collections.abc import Iterable
from dataclasses import dataclass
from enum import Enum, auto

from accordant.inference.derived.analysis.literals import canonical
from accordant.model.term import Term, conjunction, forall, free_variables, implication


class Kind(Enum):
    """Where a candidate comes from, which says how likely it is to be inductive."""

    FACT = auto()
    """It follows from the form of the code, unless the analysis has been too optimistic."""
    CASES = auto()
    """As a fact, but it lists the ways in which something can have come about, so it is large."""
    CARRIED = auto()
    """An outline's formula, for a late call or an output, or a guess. It may well be false."""
    GUESS = auto()
    """It may well be false, and may need its own preconditions."""
    PRECONDITION = auto()
    """What must hold before a task continues, if that step is to keep a claim."""


@dataclass(frozen=True, slots=True)
class Candidate:
    """A closed formula, and the `subject` after which it is named.

    A precondition is of the claim `goal`, which is a name or a candidate, at the `action`.
    """

    kind: Kind
    subject: str
    formula: Term
    goal: str | Candidate = ""
    action: str = ""


def rule(premises: Iterable[Term], conclusion: Term) -> Term:
    """Return that some premises imply a conclusion, for all values of their free variables."""
    body = implication(conjunction(premises), conclusion)
    return canonical(forall(sorted(free_variables(body), key=repr), body))
