"""Words for what all members of some quorum have in common."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import combinations, product

from accordant.inference.atoms.atom import EXISTS, Word, growing
from accordant.model.forms import instantiate
from accordant.model.membership import only_of_sets
from accordant.model.substitute import bound_variables
from accordant.model.system import Model, QuorumLayout
from accordant.model.term import (
    BOOL,
    Apply,
    Implies,
    Quantified,
    Symbol,
    Term,
    Var,
    conjunction,
    disjunction,
    exists,
    negation,
    symbols_of,
)

_OTHERS = 3
"""Elements at most of which that is said, besides the member."""


def of_quorums(model: Model, words: Sequence[Word]) -> Iterator[Word]:
    """Yield that there is a quorum of nodes whose members have something in common."""
    lasting = growing(model)
    for quorum in of_all_nodes(model):
        member = Var("m", quorum.of)
        about = about_members(model, words, member)
        for term, rest, word in about:
            if len(rest) <= _OTHERS:
                yield from _of_all_members(quorum, member, term, rest, word)
        bounds = [(t, rest) for t, rest, w in about if w.kind == "above" and len(rest) == 1]
        atoms = [one for one in about if one[2].kind == "atom" and len(one[1]) <= _OTHERS]
        for (bound, (least,)), (term, rest, word) in product(bounds, atoms):
            if not rest:  # who is closed has nothing above
                for either in (bound, negation(bound)):
                    both = some_quorum(quorum, member, conjunction((term, either)))
                    yield Word((least,), both, word.cost + 8, denied=EXISTS)
            for value in (v for v in rest if v.sort == least.sort):
                passed = instantiate(bound, {least: value})
                if symbols_of(term) <= lasting:  # each has voted so, or still can
                    both = some_quorum(quorum, member, disjunction((negation(passed), term)))
                    yield Word(rest, both, word.cost + 4, denied=2 * EXISTS, fading=True)
                elif len(rest) < _OTHERS:  # each has this, or something later
                    both = some_quorum(quorum, member, disjunction((passed, term)))
                    yield Word(rest, both, word.cost + 8, denied=EXISTS)


def of_all_nodes(model: Model) -> list[QuorumLayout]:
    """Return the quorums of all nodes of a role, without those that are only used with `of`."""
    unused = only_of_sets(model)
    plain = (quorum for quorum in model.quorums if quorum.met is None and quorum.base is None)
    return [quorum for quorum in plain if quorum.sort not in unused]


def about_members(
    model: Model, words: Sequence[Word], member: Var
) -> list[tuple[Term, tuple[Var, ...], Word]]:
    """Return what words say of a member of a quorum, with their other variables and the word."""
    words = [w for w in words if w.kind in ("atom", "above") and _hides_little(model, w)]
    return [(term, rest, word) for word in words for term, rest in _of_member(word, member)]


def _hides_little(model: Model, word: Word) -> bool:
    """Whether a word leaves open no more than what is in an option, or a field with few values."""
    if isinstance(word.term, Quantified) and isinstance(atom := word.term.body, Apply):
        content = atom.arguments[len(atom.arguments) - atom.symbol.unique :]
        if {*word.term.variables} <= {*content}:
            return True
    return {v.sort for v in bound_variables(word.term)} <= {BOOL, *model.enums, *model.singles}


def some_quorum(quorum: QuorumLayout, member: Var, body: Term, others: Sequence[Var] = ()) -> Term:
    """Return that there are a quorum and `others` such that a formula holds for each member."""
    several = Var("q", quorum.sort)
    inside = Apply(quorum.member, (member, several))
    every = Quantified("forall", (member,), Implies(inside, body))
    return exists((several, *others), every)


def _of_all_members(
    quorum: QuorumLayout, member: Var, term: Term, rest: tuple[Var, ...], word: Word
) -> Iterator[Word]:
    """Yield that a formula holds for all members of some quorum, and that it does for none."""
    cost = word.cost + 5
    chance = EXISTS * (not rest)  # a few nodes are often in one state
    yield Word(rest, some_quorum(quorum, member, term), cost + chance, denied=2 - chance)
    yield Word(rest, some_quorum(quorum, member, negation(term)), cost + 4 + EXISTS, denied=EXISTS)
    if word.kind == "atom" and 0 < len(rest) <= 3:
        for count in sorted({0, len(rest) - 1}):
            for known in combinations(rest, count):
                others = [v for v in rest if v not in known]
                yield Word(
                    known,
                    some_quorum(quorum, member, term, others),
                    cost + 1,
                    denied=4 * len(others),
                )


def _of_member(word: Word, member: Var) -> Iterator[tuple[Term, tuple[Var, ...]]]:
    """Yield what a word says of `member`, with the other elements that it speaks of.

    It is what a node has or did, or that it is in a set of nodes. That all members of a quorum were
    told something, or know of one node, is hardly ever what matters.
    """
    place, last = 0, len(word.formals) - 1
    if isinstance(word.term, Apply) and _is_set(word.term.symbol) and last >= 0:
        place = last if word.formals[last].sort == member.sort else 0
    if last < 0 or word.formals[place].sort != member.sort:
        return
    rest = tuple(
        Var(f"y{number}", other.sort)
        for number, other in enumerate(word.formals)
        if number != place
    )
    yield word.at([*rest[:place], member, *rest[place:]]), rest


def _is_set(symbol: Symbol) -> bool:
    """Whether a relation says what is in sets that nodes have."""
    return not symbol.unique and not symbol.is_history
