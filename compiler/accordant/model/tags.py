"""Tagged values in histories: a tag column, followed by payload columns.

Payload columns that the tag does not use hold their sort's *blank*, a fixed element. So each value
has exactly one row, states correspond one to one to those with a relation per combination of tags,
and naming a row takes no quantifier. No spec can mention a blank, and nothing is assumed of it.

That all rows have this form is an invariant, `padded R`. The prover shows it like any other, and
searches that start from an arbitrary state require it.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import islice
from typing import assert_never

from accordant.model.layout import Flat, Leaf, Product, leaves
from accordant.model.operations import empty
from accordant.model.sorts import (
    DeclaredSort,
    EnumSort,
    IntegerSort,
    ListSort,
    MapSort,
    OpaqueSort,
    OrderedSort,
    QuorumSort,
    RoleSort,
    SetSort,
)
from accordant.model.system import Model, Property
from accordant.model.term import (
    TRUE,
    ZERO,
    Apply,
    Element,
    Symbol,
    Term,
    Var,
    conjunction,
    disjunction,
    equal,
    forall,
    implication,
    ite,
)


def blank_of(declaration: DeclaredSort) -> Term | None:
    """Return the blank of a sort, if it has one. In a finite instance it is the first, or 0."""
    match declaration:
        case EnumSort(elements=elements):
            return Element(elements[0], declaration.sort)
        case OrderedSort(zero=constant) | RoleSort(the=Symbol() as constant):
            return Apply(constant, ())
        case IntegerSort():
            return ZERO
        case ListSort() | MapSort():
            return empty(declaration.sort)
        case RoleSort() | OpaqueSort() | QuorumSort() | SetSort():
            return None if declaration.blank is None else Apply(declaration.blank, ())
    assert_never(declaration)


def has_label(tag: Term, label: str | bool) -> Term:
    """Return the formula that the tag of a `Variant` selects the case with that label."""
    return equal(tag, Element(label, tag.sort)) if isinstance(label, str) else tag


def padded(shape: Flat, columns: Sequence[Term]) -> Term:
    """Return the formula that columns are a value of a shape: the unused ones are blank."""
    if isinstance(shape, Leaf):
        return TRUE
    if isinstance(shape, Product):
        rest = iter(columns)
        return conjunction(padded(p, tuple(islice(rest, len(leaves(p))))) for p in shape.parts)
    cases = zip(shape.split(columns[1:]), shape.split(shape.blanks), strict=True)
    return conjunction(
        ite(has_label(columns[0], label), padded(case, own), conjunction(map(equal, own, blanks)))
        for (label, case, own), (_, _, blanks) in cases
    )


def paddings(model: Model) -> Iterator[tuple[Symbol, tuple[Var, ...], Term]]:
    """Yield each tagged relation, variables for its columns, and what holds of all its rows."""
    for signature in (*model.messages, *model.requests, *model.outputs):
        for history in signature.histories if signature.tagged else ():
            row = tuple(Var(f"x{i}", sort) for i, sort in enumerate(history.symbol.arguments))
            blank = (
                disjunction((tag, conjunction(map(equal, payload, field.blanks))))
                for field, tag, payload in signature.split(history, row)
                if isinstance(tag, Var)
            )
            yield history.symbol, row, conjunction(blank)


def padding_invariants(model: Model) -> Iterator[Property]:
    """Yield the invariants that unused payload columns are blank."""
    for symbol, row, holds in paddings(model):
        formula = forall(row, implication(Apply(symbol, row), holds))
        yield Property("invariant", f"padded {symbol.name}", formula)
