"""Atoms of the form "all members of some quorum satisfy P"."""

from collections.abc import Iterator, Sequence
from itertools import combinations, product

from accordant.inference.language import EXISTS, Atom, growing
from accordant.model.formulas.forms import instantiate
from accordant.model.formulas.membership import only_of_sets
from accordant.model.formulas.substitute import bound_variables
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

_MAX_VARIABLES = 3
"""The most variables of P, besides the member."""


def of_quorums(model: Model, atoms: Sequence[Atom]) -> Iterator[Atom]:
    """Yield the atoms about quorums of all nodes, with P built from the given atoms."""
    monotone = growing(model)
    for quorum in of_all_nodes(model):
        member = Var("m", quorum.of)
        about = about_members(model, atoms, member)
        for term, rest, atom in about:
            if len(rest) <= _MAX_VARIABLES:
                yield from _of_all_members(quorum, member, term, rest, atom)
        bounds = [(t, rest) for t, rest, a in about if a.kind == "above" and len(rest) == 1]
        applications = [
            one for one in about if one[2].kind == "atom" and len(one[1]) <= _MAX_VARIABLES
        ]
        for (bound, (least,)), (term, rest, atom) in product(bounds, applications):
            if not rest:  # all members are in some state, on one side of a bound
                for either in (bound, negation(bound)):
                    both = some_quorum(quorum, member, conjunction((term, either)))
                    yield Atom((least,), both, atom.cost + 8, neg_cost=EXISTS)
            for value in (v for v in rest if v.sort == least.sort):
                passed = instantiate(bound, {least: value})
                if symbols_of(term) <= monotone:  # each member has voted so, or still can
                    both = some_quorum(quorum, member, disjunction((negation(passed), term)))
                    yield Atom(rest, both, atom.cost + 4, neg_cost=2 * EXISTS, fading=True)
                elif len(rest) < _MAX_VARIABLES:  # each member has this, or a later value
                    both = some_quorum(quorum, member, disjunction((passed, term)))
                    yield Atom(rest, both, atom.cost + 8, neg_cost=EXISTS)


def of_all_nodes(model: Model) -> list[QuorumLayout]:
    """Return the quorums of all nodes of a role, without those that are only used with `of`."""
    unused = only_of_sets(model)
    plain = (quorum for quorum in model.quorums if quorum.met is None and quorum.base is None)
    return [quorum for quorum in plain if quorum.sort not in unused]


def about_members(
    model: Model, atoms: Sequence[Atom], member: Var
) -> list[tuple[Term, tuple[Var, ...], Atom]]:
    """Return atoms applied to a quorum's member, each with its other variables and itself."""
    atoms = [a for a in atoms if a.kind in ("atom", "above") and _hides_little(model, a)]
    return [(term, rest, atom) for atom in atoms for term, rest in _of_member(atom, member)]


def _hides_little(model: Model, atom: Atom) -> bool:
    """Whether an atom's only wildcards are an option's content or fields with few values."""
    if isinstance(atom.term, Quantified) and isinstance(applied := atom.term.body, Apply):
        content = applied.arguments[len(applied.arguments) - applied.symbol.unique :]
        if {*atom.term.variables} <= {*content}:
            return True
    return {v.sort for v in bound_variables(atom.term)} <= {BOOL, *model.enums, *model.singles}


def some_quorum(quorum: QuorumLayout, member: Var, body: Term, others: Sequence[Var] = ()) -> Term:
    """Return that there are a quorum and `others` such that a formula holds for each member."""
    variable = Var("q", quorum.sort)
    inside = Apply(quorum.member, (member, variable))
    every = Quantified("forall", (member,), Implies(inside, body))
    return exists((variable, *others), every)


def _of_all_members(
    quorum: QuorumLayout, member: Var, term: Term, rest: tuple[Var, ...], atom: Atom
) -> Iterator[Atom]:
    """Yield that a formula holds for all members of some quorum, and that it does for none."""
    cost = atom.cost + 5
    accidental = EXISTS * (not rest)  # a few nodes are often in one state
    yield Atom(rest, some_quorum(quorum, member, term), cost + accidental, neg_cost=2 - accidental)
    yield Atom(
        rest, some_quorum(quorum, member, negation(term)), cost + 4 + EXISTS, neg_cost=EXISTS
    )
    if atom.kind == "atom" and 0 < len(rest) <= 3:
        for count in sorted({0, len(rest) - 1}):
            for known in combinations(rest, count):
                others = [v for v in rest if v not in known]
                yield Atom(
                    known,
                    some_quorum(quorum, member, term, others),
                    cost + 1,
                    neg_cost=4 * len(others),
                )


def _of_member(atom: Atom, member: Var) -> Iterator[tuple[Term, tuple[Var, ...]]]:
    """Yield an atom applied to `member`, with its other variables.

    The member is the node that holds the state or has acted, or an element of a set of nodes. Atoms
    with the member as a receiver or a stored value are hardly ever needed.
    """
    place, last = 0, len(atom.formals) - 1
    if isinstance(atom.term, Apply) and _is_set(atom.term.symbol) and last >= 0:
        place = last if atom.formals[last].sort == member.sort else 0
    if last < 0 or atom.formals[place].sort != member.sort:
        return
    rest = tuple(
        Var(f"y{number}", other.sort)
        for number, other in enumerate(atom.formals)
        if number != place
    )
    yield atom.at([*rest[:place], member, *rest[place:]]), rest


def _is_set(symbol: Symbol) -> bool:
    """Whether a relation says what is in sets that nodes have."""
    return not symbol.unique and not symbol.is_history
