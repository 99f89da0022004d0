"""Instances of a fact for the sets that a spec takes quorums of, if the fact speaks of their sizes.

The solver knows a size as a function of the terms in it. It can't see that the base of some quorum
has the size of `n.config` because both have the same members. So the fact is stated once more for
the quorums of `n.config`, with the size of that set. This replaces equals by equals, so it follows
from the fact in every state.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import islice, product

from accordant.model.forms import numbered, rebuild, rename, transform
from accordant.model.membership import BaseSet, base_sets, has_base
from accordant.model.system import Axiom, Model
from accordant.model.term import (
    Apply,
    Quantified,
    Sum,
    Term,
    Var,
    conjunction,
    forall,
    implication,
    subterms,
)

_INSTANCES = 16
"""Instances of one fact at most."""


def with_known_bases(model: Model, fact: Axiom) -> Iterator[Axiom]:
    """Yield an axiom, and if it is such a fact, its instances for the sets of `model`."""
    yield fact
    whole = fact.formula
    if fact.origin != "fact" or not isinstance(whole, Quantified) or whole.kind != "forall":
        return
    counted = {
        atom.arguments[1]
        for part in subterms(whole)
        if isinstance(part, Sum)
        for atom in subterms(part)
        if isinstance(atom, Apply) and atom.symbol.kind == "base"
    }
    layouts = {quorum.sort: quorum for quorum in model.quorums}
    quorums = [variable for variable in whole.variables if variable in counted]
    choices = product(*(base_sets(model, layouts[quorum.sort]) for quorum in quorums))
    for chosen in islice(choices, _INSTANCES if quorums else 0):
        sets, premises = dict[Term, BaseSet](), list[Term]()
        for number, (quorum, one) in enumerate(zip(quorums, chosen, strict=True)):
            base = layouts[quorum.sort].base
            assert base is not None
            own = one.renamed(f"key {number} ", Var(f"node {number}", one.node.sort))
            sets[quorum] = own
            premises.append(has_base(base, quorum, own.node, own.inside))
        keys = (key for own in sets.values() for key in own.keys)
        body = implication(conjunction(premises), _sizes_of(sets, whole.body))
        yield Axiom(fact.name, forall((*keys, *whole.variables), body), fact.origin, fact.span)


def _sizes_of(sets: Mapping[Term, BaseSet], term: Term) -> Term:
    """Return a term whose sums count these sets in place of the bases of their quorums."""

    def known(atom: Apply) -> Term:
        own = sets.get(atom.arguments[1]) if atom.symbol.kind == "base" else None
        if own is None:
            return atom
        return rename(own.inside, numbered("inner "), {own.node: atom.arguments[0]})

    if isinstance(term, Sum):
        return transform(term, known)
    return rebuild(term, lambda part: _sizes_of(sets, part))
