"""An atom: a formula over a few variables, with the cost of using it in a lemma."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import product
from typing import Final, Literal

from msgspec import Struct

from accordant.model.formulas.forms import instantiate, numbered, rename
from accordant.model.system import Model
from accordant.model.term import (
    BOOL,
    FALSE,
    TRUE,
    Apply,
    Element,
    Iff,
    Implies,
    Ite,
    Not,
    Or,
    Quantified,
    Sort,
    Symbol,
    Term,
    Var,
    children,
    subterms,
)

type Kind = Literal[
    "equal", "order", "tie", "member", "rigid", "atom", "value", "below", "above", "whole",
    "conclusion", "task",
]  # fmt: skip
"""`equal` and `order` compare elements with each other or with zero. A `tie` relates one to its
successor or owner; `member` tests a set in a message. The kind `atom` tests a row of a relation. A
node's variable equals a `value`, or is `below` or `above` one. A `conclusion` is printed after
`implies`. A `task` atom is never negated. `rigid` reads no state; `whole` is any other formula."""

NEVER: Final = 128
"""The cost that excludes a fact from all explanations; as in explain.c."""

FORMALS = 8
"""The most free variables of an atom; as in table.c."""

SLOTS = 64
"""The most variables of an atom, free and bound; as in table.c."""

PART = 7
"""The base cost of an atom that reads the state. Each argument adds one."""

SENDER = 3
"""The extra cost of saying that a message was sent, but not by whom."""

EXISTS = 8
"""The extra cost of an existential quantifier in a lemma, which is hard for the prover."""


class Atom(Struct, frozen=True, cache_hash=True):
    """A formula over `formals`. `neg_cost` is the extra cost of its negation."""

    formals: tuple[Var, ...]
    term: Term
    cost: int
    kind: Kind = "whole"
    neg_cost: int = 1
    loose: frozenset[Sort] = frozenset()
    """Sorts for which its negation holds of nearly all elements, and so is uninformative."""
    fading: bool = False
    """Whether it says that something is still possible, so that it should never become true
    again."""

    @property
    def rigid(self) -> bool:
        """Whether no step can change its value."""
        return self.kind in ("equal", "order", "tie", "member", "rigid")

    @property
    def hides(self) -> bool:
        """Whether it says that a row exists, with a column of an unbounded sort quantified."""
        return self.kind == "atom" and self.neg_cost >= SENDER

    def pins(self, truth: bool) -> Sequence[int]:
        """Return the arguments that this truth value constrains by more than a comparison."""
        every = range(len(self.formals))
        if self.loose and not truth:
            return [place for place in every if self.formals[place].sort not in self.loose]
        if self.kind in ("equal", "order", "tie"):
            return every if truth and len(every) == 1 else range(0)
        if self.kind in ("member", "below") or (self.kind == "value" and not truth):
            return every[:-1]
        return every[self.kind == "above" :]

    @property
    def ties(self) -> Sequence[int]:
        """The arguments that are related by successor or owner where it holds."""
        if self.kind != "tie":
            return ()
        return [place for place, v in enumerate(self.formals) if v.sort == self.formals[-1].sort]

    def at(self, elements: Sequence[Term]) -> Term:
        """Return the formula for these arguments."""
        return instantiate(self.term, dict(zip(self.formals, elements, strict=True)))


def byzantine_nodes(model: Model, term: Term) -> frozenset[Term]:
    """Return the possibly Byzantine nodes whose own state a formula reads.

    That state is meaningful only at a correct node, so a lemma must say that the node is correct.
    """
    faulty = {byzantine.role for byzantine in model.byzantine}
    atoms = (atom for atom in subterms(term) if isinstance(atom, Apply))
    own = (a for a in atoms if a.symbol.holder or a.symbol.kind in ("output", "requested"))
    return frozenset(atom.arguments[0] for atom in own if atom.arguments[0].sort in faulty)


def canonicalize(formals: Collection[Var], term: Term) -> tuple[tuple[Var, ...], Term]:
    """Return the `formals` in order of occurrence, and the formula with them renamed x0, x1, …"""
    apart = rename(term, numbered("b"), {})
    order = tuple(dict.fromkeys(v for v in occurrences(apart) if v in formals))
    return order, instantiate(apart, {v: Var(f"x{i}", v.sort) for i, v in enumerate(order)})


def formals_for(sorts: Iterable[Sort], prefix: str = "x") -> tuple[Var, ...]:
    """Return a numbered variable for each of some sorts; by default as `canonicalize` has them."""
    return tuple(Var(f"{prefix}{i}", sort) for i, sort in enumerate(sorts))


def positive(literal: Term) -> Term:
    """Return a literal without its negation."""
    return literal.operand if isinstance(literal, Not) else literal


def witnessed(formula: Term) -> tuple[tuple[Var, ...], Term]:
    """Return the variables of a formula's leading `exists`, if it has one, and the rest."""
    if isinstance(formula, Quantified) and formula.kind == "exists":
        return formula.variables, formula.body
    return (), formula


def occurrences(term: Term) -> Iterator[Var]:
    """Yield the variables of a term from left to right, each as often as it is there."""
    return (part for part in subterms(term) if isinstance(part, Var))


def constants(model: Model, sort: Sort) -> list[Term]:
    """Return the elements of a sort that has a fixed list of them."""
    if sort == BOOL:
        return [FALSE, TRUE]
    return [Element(name, sort) for name in model.enums.get(sort, ())]


def rows(model: Model, sorts: Iterable[Sort]) -> Iterator[tuple[Term, ...]]:
    """Yield argument tuples: each value of a Boolean or enum, the only node, or else a variable."""
    singles = model.singles

    def options(variable: Var) -> Sequence[Term]:
        if variable.sort == BOOL:
            return (TRUE, FALSE)
        if variable.sort in singles:
            return (Apply(singles[variable.sort], ()),)
        return constants(model, variable.sort) or (variable,)

    return product(*map(options, formals_for(sorts)))


def variables(row: Iterable[Term]) -> tuple[Var, ...]:
    """Return the variables of a row."""
    return tuple(argument for argument in row if isinstance(argument, Var))


def needs_witness(term: Term, holds: bool) -> bool:
    """Whether a lemma that excludes this truth value of the term is existential."""
    match term:
        case Quantified(kind=kind, body=body):
            return (kind == "forall") == holds or needs_witness(body, holds)
        case Not(operand=operand):
            return needs_witness(operand, not holds)
        case Implies(left=left, right=right):
            return needs_witness(left, not holds) or needs_witness(right, holds)
        case Iff() | Ite():
            return any(needs_witness(part, way) for part in children(term) for way in (True, False))
    return any(needs_witness(part, holds) for part in children(term))


def growing(model: Model) -> set[Symbol]:
    """Return the monotone relations, from which no step removes a row."""
    shrinking = {
        update.symbol
        for action in model.actions
        for update in action.updates
        if not (
            isinstance(update.value, Or)
            and Apply(update.symbol, update.formals) in update.value.operands
        )
    }
    return {update.symbol for update in model.initial} - shrinking
