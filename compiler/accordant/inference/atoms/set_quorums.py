"""Atoms for protocols with changing membership: quorums of a set, and equal sets.

The sets are those that the spec takes quorums of, such as a node's configuration, a field of a
message or a shared constant.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import combinations_with_replacement

from accordant.inference.atoms.atom import EXISTS, PART, Word, in_turn
from accordant.inference.atoms.quorums import about_members
from accordant.model.forms import instantiate
from accordant.model.membership import base_given, has_base, mentioned
from accordant.model.system import Model, QuorumLayout
from accordant.model.term import (
    Apply,
    Iff,
    Implies,
    Quantified,
    Term,
    Var,
    conjunction,
    free_variables,
    is_larger,
    negation,
    subterms,
    symbols_of,
)

_KEYS, _OTHERS = 2, 3
"""Variables at most that select a set, and that a formula about each member has besides."""

_SIZE, _DEPTH = 12, 5
"""How large the formula of a set may be."""


@dataclass(frozen=True, slots=True)
class _Set:
    """The `node`s of which `inside` holds, for some values of `keys`."""

    node: Var
    keys: tuple[Var, ...]
    inside: Term

    def renamed(self, prefix: str, node: Var) -> _Set:
        keys = tuple(Var(f"{prefix}{i}", key.sort) for i, key in enumerate(self.keys))
        names = {self.node: node, **dict(zip(self.keys, keys, strict=True))}
        return _Set(node, keys, instantiate(self.inside, names))


def of_set_quorums(model: Model, words: Sequence[Word]) -> Iterator[Word]:
    """Yield that all members of a quorum of a set have something in common; and equal sets."""
    for quorum in model.quorums:
        if quorum.base is None:
            continue
        member, node = Var("m", quorum.of), Var("k", quorum.of)
        sets = [one.renamed("key", node) for one in dict.fromkeys(_sets(model, quorum))]
        for term, rest, word in about_members(model, words, member):
            for one in sets if len(rest) <= _OTHERS else ():
                cost, formals = word.cost + 5 + len(one.keys), (*one.keys, *rest)
                yield Word(formals, _some(quorum, one, member, term), cost, denied=2)
                none = _some(quorum, one, member, negation(term))
                yield Word(formals, none, cost + 4 + EXISTS, denied=EXISTS)
        for first, second in combinations_with_replacement(sets, 2):
            other = second.renamed("other", node)
            if formals := (*first.keys, *other.keys):
                same = Quantified("forall", (node,), Iff(first.inside, other.inside))
                if any(symbol.mutable for symbol in symbols_of(same)):
                    yield Word(formals, same, PART + len(formals) + 6, denied=2)


def _some(quorum: QuorumLayout, of: _Set, member: Var, body: Term) -> Term:
    assert quorum.base is not None
    chosen = Var("q", quorum.sort)
    every = Quantified("forall", (member,), Implies(Apply(quorum.member, (member, chosen)), body))
    both = conjunction((has_base(quorum.base, chosen, of.node, of.inside), every))
    return Quantified("exists", (chosen,), both)


def _sets(model: Model, quorum: QuorumLayout) -> Iterator[_Set]:
    """Yield the sets of which the spec takes quorums of one kind, and the sets inside these."""
    for formula in mentioned(model):
        variables = [v for v in free_variables(formula) if v.sort == quorum.sort]
        for part in subterms(formula):
            if not isinstance(part, Quantified):
                continue
            variables += (v for v in part.variables if v.sort == quorum.sort)
            for node, whole in filter(None, (base_given(part, chosen) for chosen in variables)):
                atoms = (t for t in subterms(whole) if isinstance(t, Apply) and node in t.arguments)
                for inside in (whole, *(a for a in atoms if a.sort == whole.sort)):
                    keys = free_variables(inside) - {node}
                    small = len(keys) <= _KEYS and not is_larger(inside, _SIZE, _DEPTH)
                    known = free_variables(inside) <= free_variables(whole)
                    if small and known and all(key.sort != quorum.sort for key in keys):
                        yield _canonical(node, inside)


def _canonical(node: Var, inside: Term) -> _Set:
    """Return a set with standard names for its variables, so that equal sets are equal."""
    own = Var("any node", node.sort)
    order, term = in_turn(free_variables(inside) - {node}, instantiate(inside, {node: own}))
    return _Set(own, tuple(Var(f"x{i}", key.sort) for i, key in enumerate(order)), term)
