"""Atoms for protocols with changing membership: quorums of a set, and equal sets.

The sets are those that the spec takes quorums of, such as a node's configuration, a field of a
message or a shared constant.
"""

from collections.abc import Iterator, Sequence
from itertools import combinations_with_replacement

from accordant.inference.atoms.quorums import about_members
from accordant.inference.language import EXISTS, PART, Atom
from accordant.model.formulas.membership import BaseSet, base_sets, has_base
from accordant.model.system import Model, QuorumLayout
from accordant.model.term import (
    Apply,
    Iff,
    Implies,
    Quantified,
    Term,
    Var,
    conjunction,
    negation,
    symbols_of,
)

_MAX_VARIABLES = 3
"""The most variables of a formula about each member, besides the member."""


def of_set_quorums(model: Model, atoms: Sequence[Atom]) -> Iterator[Atom]:
    """Yield that all members of a quorum of a set have something in common; and equal sets."""
    for quorum in model.quorums:
        if quorum.base is None:
            continue
        member, node = Var("m", quorum.of), Var("k", quorum.of)
        sets = [one.renamed("key", node) for one in base_sets(model, quorum)]
        for term, rest, atom in about_members(model, atoms, member):
            for one in sets if len(rest) <= _MAX_VARIABLES else ():
                cost, formals = atom.cost + 5 + len(one.keys), (*one.keys, *rest)
                yield Atom(formals, _some(quorum, one, member, term), cost, neg_cost=2)
                none = _some(quorum, one, member, negation(term))
                yield Atom(formals, none, cost + 4 + EXISTS, neg_cost=EXISTS)
        for first, second in combinations_with_replacement(sets, 2):
            other = second.renamed("other", node)
            if formals := (*first.keys, *other.keys):
                same = Quantified("forall", (node,), Iff(first.inside, other.inside))
                if any(symbol.mutable for symbol in symbols_of(same)):
                    yield Atom(formals, same, PART + len(formals) + 6, neg_cost=2)


def _some(quorum: QuorumLayout, of: BaseSet, member: Var, body: Term) -> Term:
    assert quorum.base is not None
    chosen = Var("q", quorum.sort)
    every = Quantified("forall", (member,), Implies(Apply(quorum.member, (member, chosen)), body))
    both = conjunction((has_base(quorum.base, chosen, of.node, of.inside), every))
    return Quantified("exists", (chosen,), both)
