"""Generalizing an explanation by weaker facts, even if they cost a little more.

"The log is too short" is cheaper than "it lacks the entry", but each other way to lack the entry
would then need its own lemma.
"""

from collections.abc import Sequence
from itertools import combinations, compress, product

from accordant.inference.atoms import entails
from accordant.inference.language import Atom, Fact, Facts, Lemma, needs_witness
from accordant.inference.sampling import Evidence
from accordant.inference.search.explain import Finder
from accordant.model.term import Term, Var

_MORE = 10
"""The most extra cost of a fact over the one that it replaces."""


def generalised(
    evidence: Evidence, finder: Finder, numbers: Sequence[int], truth: bytes
) -> list[int]:
    """Return a finder's last explanation, with weaker facts wherever the samples allow."""
    facts, found = finder.facts, [*numbers]

    def atom(fact: int) -> Atom:
        return facts.atoms[facts.facts[fact].atom]

    def has_exists(fact: int) -> bool:
        return needs_witness(atom(fact).term, bool(truth[fact]))

    def follows(then: int, given: int, rest: Sequence[int]) -> bool:
        """Whether one fact implies another in the samples, given all but one of the `rest`."""
        for some in combinations(rest, max(0, len(rest) - 1)):
            literals = {**{fact: truth[fact] for fact in (*some, given)}, then: not truth[then]}
            if evidence.allows(Lemma.of(facts, literals, literals)):
                return True
        return False

    for place, first in enumerate(numbers):
        for new in () if atom(first).rigid else finder.instead(evidence.tables, first, _MORE):
            old, rest = found[place], found[:place] + found[place + 1 :]
            no_harder = has_exists(new) <= has_exists(old)
            if no_harder and follows(new, old, rest) and not follows(old, new, rest):
                lemma = Lemma.of(facts, [*rest, new], truth)
                if evidence.allows(lemma) and not lemma.has_idle():
                    found[place] = new
    return _tied(facts, found, truth)


def _tied(facts: Facts, numbers: list[int], truth: bytes) -> list[int]:
    """Replace a row's wildcard by the value that a quorum can still choose, if the state allows.

    That no value at all can be chosen may be true, but is harder to prove than for one message's.
    """

    def term(fact: Fact) -> Term:
        return facts.atoms[fact.atom].at([Var(f"e{e}", facts.elements[e][0]) for e in fact.row])

    chosen = [facts.facts[number] for number in numbers]
    choosable = [e for fact in chosen if facts.atoms[fact.atom].fading for e in fact.row[-1:]]
    for element, (place, old) in product(choosable, enumerate(chosen)):
        if truth[numbers[place]] and facts.atoms[old.atom].hides and element not in old.row:
            row = sorted((*old.row, element))
            for number, new in compress(enumerate(facts.facts), truth):
                if sorted(new.row) == row and entails(term(new), term(old)):
                    return [*numbers[:place], number, *numbers[place + 1 :]]
    return numbers
