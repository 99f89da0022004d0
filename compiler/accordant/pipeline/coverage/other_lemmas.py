"""Proving the claims of a mutant again, after its edit has broken their proof.

A lemma is no requirement, whether it was derived, inferred or written as an `invariant`. So each
one that fails is dropped. If a claim then fails, lemmas are derived from the edited code.

Nothing here is trusted but the last check. That one proves every obligation of the claims and of
the remaining lemmas, and assumes no others.
"""

from collections.abc import Callable, Collection
from math import inf
from typing import Final

from accordant.cache import Cache
from accordant.deadline import allowance
from accordant.diagnostics import Source, Span
from accordant.model.claims import assertions_of
from accordant.model.system import Model
from accordant.mutation.edits import Edit
from accordant.pipeline.coverage.mutant_versions import Version
from accordant.pipeline.proof.stages import select
from accordant.prove import VerifyOptions
from accordant.verdict import EditResult

_WORK: Final = 30.0
"""After so much work, no further attempt begins."""


def proved_again(
    mutant: Version,
    first: EditResult,
    claims: Collection[str],
    failure_of: Callable[[Version], EditResult | None],
    cache: Cache,
) -> Version | None:
    """Return a mutant with lemmas for which no obligation fails, after its `first` failure."""
    deadline = allowance(_WORK)
    failure: EditResult | None = first
    is_derived = False
    while failure is not None:
        if deadline.remaining <= 0:
            return None
        outline = _outline_of(mutant.model, failure.by)
        if failure.by in _lemmas(mutant.model, claims):
            mutant = mutant.without({failure.by or ""})
        elif not is_derived:
            if (derived := _with_derived(mutant, claims, cache)) is None:
                return None
            mutant = derived
            is_derived = True
        elif outline is not None and outline.source.path == mutant.plain.source.path:
            mutant = mutant.rewritten(_without_outline(outline))
            is_derived = False
        else:
            return None
        failure = failure_of(mutant)
    return mutant


def _lemmas(model: Model, claims: Collection[str]) -> list[str]:
    """Return the names of the properties that can be dropped. An outline is a part of its steps."""
    outlines = {outline.span for outline in model.outlines}
    of_objects = [part for one in model.linearizabilities for part in (one.marks, one.lemma)]
    kept = {*claims, *(part.name for part in of_objects if part is not None)}
    own = (one for one in model.properties if one.span not in outlines)
    return [one.name for one in own if one.name not in kept]


def _with_derived(mutant: Version, claims: Collection[str], cache: Cache) -> Version | None:
    """Return the mutant with the lemmas that its claims need: new ones, or those that it had.

    Returns None if they do not suffice, unless that may be the fault of an outline.
    """
    spec = mutant.spec
    invariants = _lemmas(spec.model, claims)
    # A lemma about a history is of no use alone.
    earlier = () if any(lemma.is_auxiliary for lemma in mutant.lemmas) else mutant.lemmas
    options = VerifyOptions(timeout=inf, cache=cache, is_quick=True)
    chosen = select(spec, options, optional=invariants, earlier=earlier)
    if not chosen.suffice:
        return mutant if spec.model.outlines else None
    unused = {*invariants} - {claim.name for claim in chosen.spec.model.properties}
    return mutant.with_lemmas(chosen.lemmas).without(unused)


def _outline_of(model: Model, name: str | None) -> Span | None:
    """Return the place of the outline that a property or an assertion comes from, if one does."""
    outlines = {outline.span for outline in model.outlines}
    spans = (one.span for one in (*model.properties, *assertions_of(model)) if one.name == name)
    return next((span for span in spans if span in outlines), None)


def _without_outline(outline: Span) -> Source:
    """Return the spec in which an outline says nothing. An `end invariant` may need it there."""
    return Edit("assignment", outline, "invariant true", "").in_same_lines().applied()
