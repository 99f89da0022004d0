"""A lemma as a readable implication, from an effect to its cause.

A variable that only names a stored value is replaced by that value.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from accordant.inference.language import NEVER, Atom, Lemma, Part, needs_witness, occurrences
from accordant.model.formulas.forms import instantiate
from accordant.model.term import (
    Apply,
    AtMost,
    Element,
    Equal,
    Not,
    Or,
    Quantified,
    Term,
    Var,
    children,
    conjunction,
    conjuncts,
    disjunction,
    forall,
    free_variables,
    implication,
    negation,
)


@dataclass(frozen=True, slots=True)
class Implication:
    """`forall variables: (all of given) implies (any of then)`."""

    variables: tuple[Var, ...]
    given: tuple[Term, ...]
    then: tuple[Term, ...]

    @property
    def formula(self) -> Term:
        """The closed formula."""
        return forall(self.variables, implication(conjunction(self.given), disjunction(self.then)))


def as_implication(lemma: Lemma) -> Implication:
    """Return an implication that is equivalent to a lemma."""
    said = dict(_in_pieces(lemma))
    for part in [*said]:
        match said[part]:
            case Equal(left=value, right=Var() as name) if part.atom.kind == "value":
                rest = {other: term for other, term in said.items() if other != part}
                if rest and name not in free_variables(value):
                    said = {other: instantiate(term, {name: value}) for other, term in rest.items()}
            case Equal(left=Var() as name, right=Apply(arguments=()) as zero) if part.atom.rigid:
                rest = {other: term for other, term in said.items() if other != part}
                if rest and all(_only_in_rows(name, term) for term in rest.values()):
                    said = {other: instantiate(term, {name: zero}) for other, term in rest.items()}
            case _:
                pass
    best = max(said, key=_as_conclusion)
    then = [part for part in said if part == best or _as_conclusion(part)[0] == _CAUSE]
    then = [part for part in said if part.atom.kind == "conclusion"] or then
    given = sorted((part for part in said if part not in then), key=_as_premise)
    variables = [*lemma.variables]
    terms = {
        part: said[part] if part.atom.neg_cost >= NEVER else _opened(said[part], variables)
        for part in (*given, *then)
    }
    order = dict.fromkeys(v for term in terms.values() for v in occurrences(term) if v in variables)
    return Implication(
        tuple(order), tuple(terms[part] for part in given), tuple(negation(terms[p]) for p in then)
    )


def _in_pieces(lemma: Lemma) -> Iterator[tuple[Part, Term]]:
    """Yield the parts with their formulas; of tasks each conjunct that no other one implies."""
    said = dict(zip(lemma.parts, lemma.literals, strict=True))
    tasks = (term for part, term in said.items() if part.atom.kind == "task")
    pieces = [*dict.fromkeys(piece for term in tasks for piece in conjuncts(term))]
    for piece in pieces:
        if not any(other != piece and _is_narrower(other, piece) for other in pieces):
            named = isinstance(piece, Equal) and isinstance(piece.right, Var)
            yield Part(Atom((), piece, 0, "value" if named else "task"), (), True), piece
    yield from ((part, term) for part, term in said.items() if part.atom.kind != "task")


def _is_narrower(one: Term, other: Term) -> bool:
    """Whether one test of an enum implies another."""
    cases = {*one.operands} if isinstance(one, Or) else {one}
    if isinstance(other, Not) and isinstance(test := other.operand, Equal):
        members = (isinstance(c, Equal) and isinstance(c.right, Element) for c in (test, *cases))
        same = all(members) and {children(case)[0] for case in cases} == {test.left}
        return same and test not in cases
    return isinstance(other, Or) and cases < {*other.operands}


def _only_in_rows(variable: Var, term: Term) -> bool:
    """Whether a variable is a key or a field wherever it is, so that its type is plain."""
    row = isinstance(term, Apply) and term.symbol.mutable
    return all(row if x == variable else _only_in_rows(variable, x) for x in children(term))


_CAUSE = 6


def _as_conclusion(part: Part) -> tuple[int, int]:
    """Rank the negation of a literal as a conclusion: a cause is better than an absence."""
    atom = part.atom
    if atom.kind == "task":
        rank = -1 if _is_site(atom.term) else int(isinstance(atom.term, Not))
    elif isinstance(atom.term, Equal) and atom.kind in ("atom", "whole", "order"):
        rank = 1 if part.truth else 2  # a state, or zero: mostly a condition
    elif atom.kind in ("atom", "member", "rigid", "whole") and not _is_order(atom.term):
        rank = 5 * needs_witness(atom.term, True) if part.truth else _CAUSE
    else:
        rank = 3 if part.truth or _is_order(atom.term) else 4
    return rank, atom.cost


def _is_site(piece: Term) -> bool:
    """Whether a piece of an atom about a task says where that waits."""
    return isinstance(piece.operand if isinstance(piece, Not) else piece, Equal | Or)


def _is_order(term: Term) -> bool:
    if isinstance(term, Not):
        return isinstance(term.operand, AtMost)
    return isinstance(term, Apply) and term.symbol.kind == "less"


def _as_premise(part: Part) -> int:
    """Order premises: rigid conditions, then events, then state, then comparisons."""
    if part.atom.rigid:
        return 0 if part.atom.kind == "rigid" else 3
    if part.atom.kind == "task":
        return -_is_site(part.atom.term)
    return 1 if part.atom.kind == "atom" and part.truth else 2


def _opened(term: Term, variables: list[Var]) -> Term:
    """Make the existential variables of a premise universal, unless `_` can stand for them."""
    match term:
        case Quantified(kind="exists", variables=bound, body=Apply(symbol=symbol) as atom):
            content = atom.arguments[len(atom.arguments) - symbol.unique :]
            if not symbol.is_history and {*bound} != {*content}:
                names = {v: Var(f"v{i}", v.sort) for i, v in enumerate(bound, len(variables))}
                variables += names.values()
                return instantiate(atom, names)
        case _:
            pass
    return term
