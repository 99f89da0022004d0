"""A claim with another member of an enum in the place of one.

If a settled payment is always covered, then one that is in flight, and may be settled next, often
is too. These are guesses.

Needed by tests/inference/derived/covered_in_flight.accord.
"""

from collections.abc import Iterator
from itertools import islice
from typing import Final

from accordant.inference.derived.analysis import Candidate, Flow, Kind, canonical
from accordant.model.formulas.forms import rebuild
from accordant.model.term import Apply, Element, Equal, Term, children, subterms

_MOST: Final = 24
"""The most variations of one claim."""


def lemmas(flow: Flow) -> Iterator[Candidate]:
    """Yield the variations of the claims that are no outlines, and are not about single steps."""
    model = flow.model
    outlines = {outline.span for outline in model.outlines}
    of_compiler = {task.awaits.result for task in flow.tasks}
    of_compiler.update(symbol.result for symbol in model.symbols if symbol.kind == "phase")
    enums = {sort: members for sort, members in model.enums.items() if sort not in of_compiler}

    def variations(formula: Term) -> Iterator[Term]:
        for atom in dict.fromkeys(
            one for one in subterms(formula) if isinstance(one, Equal | Apply)
        ):
            for old in (one for one in children(atom) if isinstance(one, Element)):
                for name in (name for name in enums.get(old.sort, ()) if name != old.name):
                    new = _replaced(atom, old, Element(name, old.sort))
                    yield canonical(_replaced(formula, atom, new))

    for claim in model.properties:
        if claim.span is not None and claim.span not in outlines and claim.of_steps is None:
            for formula in islice(variations(claim.formula), _MOST):
                yield Candidate(Kind.GUESS, f"like {claim.name}", formula)


def _replaced(term: Term, old: Term, new: Term) -> Term:
    """Return a term with `new` for `old`, also where a quantifier binds their variables."""
    return new if term == old else rebuild(term, lambda part: _replaced(part, old, new))
