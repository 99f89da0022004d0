"""A word: a formula over a few elements, with what it costs to say it in a lemma."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import product
from typing import Final, Literal, TypeAlias

from msgspec import Struct

from accordant.model.forms import instantiate, numbered, rename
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

Kind: TypeAlias = Literal[
    "equal", "order", "tie", "member", "rigid", "atom", "value", "below", "above", "whole",
    "conclusion", "task",
]  # fmt: skip
"""`equal` and `order` compare elements with each other, or with the least one. A `tie` says one
is the next, or the owner; `member` what is in a set that messages carry. An `atom` says something
of a row. What a node has is a `value`, or `below` or `above` one. A `conclusion` is printed after
`implies`, and all other parts of its lemma before. What a `task` is at, or has, is never denied."""

NEVER: Final = 128
"""What a fact costs that is in no explanation; the same number as in explain.c."""

FORMALS = 8
"""Elements that a word speaks of at most; the same number as in table.c."""

SLOTS = 64
"""Variables of a word at most, free and bound; the same number as in table.c."""

PART = 7
"""What it costs to say something of a state; each element that it is said of costs one more."""

SENDER = 3
"""What it costs more if a lemma says that something was sent, but not by whom."""

EXISTS = 8
"""What it costs more if a lemma then says that something exists: that is hard for the prover, which
does not look for a further element by itself."""


class Word(Struct, frozen=True, cache_hash=True):
    """A formula over `formals`. `denied` is what it costs more to say the opposite."""

    formals: tuple[Var, ...]
    term: Term
    cost: int
    kind: Kind = "whole"
    denied: int = 1
    loose: frozenset[Sort] = frozenset()
    """Sorts of whose elements its opposite is true of nearly all, and so says nothing."""
    fading: bool = False
    """Whether it is meant to say that something can still come about."""

    @property
    def rigid(self) -> bool:
        """Whether it says nothing that a step can change."""
        return self.kind in ("equal", "order", "tie", "member", "rigid")

    @property
    def hides(self) -> bool:
        """Whether it says that there is some row, with any of endlessly many elements in it."""
        return self.kind == "atom" and self.denied >= SENDER

    def pins(self, truth: bool) -> Sequence[int]:
        """Return the places of which it says more than how they lie, if it holds or does not."""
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
        """The places of elements that follow from another one where it holds."""
        if self.kind != "tie":
            return ()
        return [place for place, v in enumerate(self.formals) if v.sort == self.formals[-1].sort]

    def at(self, elements: Sequence[Term]) -> Term:
        """Return what it says of these elements."""
        return instantiate(self.term, dict(zip(self.formals, elements, strict=True)))


def liars(model: Model, term: Term) -> frozenset[Term]:
    """Return the nodes that may be faulty and of whose own state a formula speaks.

    That means something only of a correct one, and the language wants it said that it is.
    """
    faulty = {byzantine.role for byzantine in model.byzantine}
    atoms = (atom for atom in subterms(term) if isinstance(atom, Apply))
    own = (a for a in atoms if a.symbol.holder or a.symbol.kind in ("output", "requested"))
    return frozenset(atom.arguments[0] for atom in own if atom.arguments[0].sort in faulty)


def in_turn(formals: Collection[Var], term: Term) -> tuple[tuple[Var, ...], Term]:
    """Return those of the `formals` that are in a formula, and it with names by their order."""
    apart = rename(term, numbered("b"), {})
    order = tuple(dict.fromkeys(v for v in occurrences(apart) if v in formals))
    return order, instantiate(apart, {v: Var(f"x{i}", v.sort) for i, v in enumerate(order)})


def occurrences(term: Term) -> Iterator[Var]:
    """Yield the variables of a term from left to right, each as often as it is there."""
    return (part for part in subterms(term) if isinstance(part, Var))


def rows(model: Model, sorts: Iterable[Sort]) -> Iterator[tuple[Term, ...]]:
    """Yield the rows of arguments: a variable, or where there are few elements, each of them.

    The node of a single role is called that.
    """
    enums, singles = model.enums, model.singles

    def options(number: int, sort: Sort) -> Sequence[Term]:
        if sort == BOOL:
            return (TRUE, FALSE)
        if sort in enums:
            return [Element(name, sort) for name in enums[sort]]
        single = singles.get(sort)
        if single is not None:
            return (Apply(single, ()),)
        return (Var(f"x{number}", sort),)

    return product(*(options(number, sort) for number, sort in enumerate(sorts)))


def variables(row: Iterable[Term]) -> tuple[Var, ...]:
    """Return the variables of a row."""
    return tuple(argument for argument in row if isinstance(argument, Var))


def asks_for(term: Term, holds: bool) -> bool:
    """Whether a lemma that excludes the term (or its opposite) says that something exists."""
    match term:
        case Quantified(kind=kind, body=body):
            return (kind == "forall") == holds or asks_for(body, holds)
        case Not(operand=operand):
            return asks_for(operand, not holds)
        case Implies(left=left, right=right):
            return asks_for(left, not holds) or asks_for(right, holds)
        case Iff() | Ite():
            return any(asks_for(part, way) for part in children(term) for way in (True, False))
    return any(asks_for(part, holds) for part in children(term))


def growing(model: Model) -> set[Symbol]:
    """Return the relations that no step takes a row from: what was sent, what was decided."""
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
