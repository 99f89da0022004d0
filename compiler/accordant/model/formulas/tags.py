"""Tagged values: a tag column, followed by payload columns.

Payload columns that the tag does not use hold their sort's *blank*, a fixed element. So each value
has exactly one row, states correspond one to one to those with a relation per combination of tags,
and naming a row takes no quantifier. No spec can mention a blank, and nothing is assumed of it.

That all rows have this form is an invariant, `padded R`. The prover shows it like any other, and
searches that start from an arbitrary state require it.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import islice
from typing import assert_never

from accordant.model.formulas.forms import Names
from accordant.model.formulas.operations import at, contains, empty, get, length
from accordant.model.layout import (
    Flat,
    Leaf,
    Product,
    Stored,
    StoredLeaf,
    StoredMap,
    StoredOption,
    StoredProduct,
    StoredSet,
    StoredVariant,
    leaves,
)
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
from accordant.model.system import Axiom, Model, Property
from accordant.model.term import (
    INT,
    TRUE,
    ZERO,
    Apply,
    Element,
    Sort,
    Symbol,
    Term,
    Var,
    at_most,
    conjunction,
    disjunction,
    equal,
    forall,
    implication,
    ite,
    negation,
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


def between(low: Term, index: Term, high: Term) -> Term:
    """Return `low <= index < high`."""
    return conjunction((at_most(low, index), negation(at_most(high, index))))


def in_range(whole: Term, index: Term) -> Term:
    """Return the formula that a list has an element at `index`."""
    return between(ZERO, index, length(whole))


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


def well_formed(
    sorts: Mapping[Sort, DeclaredSort],
    shape: Flat,
    columns: Sequence[Term],
    names: Names,
    minimal: bool = True,
) -> Term:
    """Return `padded` of the columns, and of everything in their lists and maps.

    `minimal`: also that no map has an entry for its default.
    """
    found = [padded(shape, columns)]
    for whole in columns:
        of = sorts.get(whole.sort)
        if isinstance(of, ListSort):
            index = names.fresh("i", INT)
            row = [at(whole, index, i, sort) for i, sort in enumerate(leaves(of.element))]
            holds = well_formed(sorts, of.element, row, names, minimal)
            found.append(forall((index,), implication(in_range(whole, index), holds)))
        elif isinstance(of, MapSort):
            key = names.for_shape(of.key)
            parts = [well_formed(sorts, of.key, key, names, minimal)]
            if of.value is not None:
                row = [get(whole, key, i, default) for i, default in enumerate(of.default)]
                parts.append(well_formed(sorts, of.value, row, names, minimal))
                if minimal:
                    parts.append(negation(conjunction(map(equal, row, of.default))))
            found.append(forall(key, implication(contains(whole, key), conjunction(parts))))
    return conjunction(found)


def paddings(model: Model) -> Iterator[tuple[Symbol, tuple[Var, ...], Term]]:
    """Yield each tagged relation, variables for its columns, and what holds of all its rows."""
    for symbol, row, holds in _rows(model, {}):
        if holds != TRUE:
            yield symbol, row, holds


def padding_invariants(model: Model) -> Iterator[Property]:
    """Yield the invariants that unused payload columns are blank, also inside lists and maps."""
    for symbol, formula in _formulas(model):
        if symbol.mutable:
            yield Property("invariant", f"padded {symbol.name}", formula)


def padding_axioms(model: Model) -> Iterator[Axiom]:
    """Yield the same of constants."""
    for symbol, formula in _formulas(model):
        if not symbol.mutable:
            yield Axiom(f"{symbol}: padded", formula, "option")


def _formulas(model: Model) -> Iterator[tuple[Symbol, Term]]:
    sorts = {declaration.sort: declaration for declaration in model.sorts}
    for symbol, row, holds in _rows(model, sorts):
        if holds != TRUE:
            yield symbol, forall(row, implication(Apply(symbol, row), holds))
    for stored in _stored(model):
        if isinstance(stored, StoredLeaf):
            symbols, shape = [stored.symbol], Product((Leaf(stored.symbol.result),))
        elif isinstance(stored, StoredVariant):
            symbols, shape = list(stored.symbols), Product((stored.shape,))
        else:
            continue
        row = _row(symbols[0])
        holds = well_formed(sorts, shape, [Apply(s, row) for s in symbols], Names(), False)
        if holds != TRUE:
            yield symbols[0], forall(row, holds)


def _rows(
    model: Model, sorts: Mapping[Sort, DeclaredSort]
) -> Iterator[tuple[Symbol, tuple[Var, ...], Term]]:
    """Yield what holds of the rows of relations, and inside their lists and maps of `sorts`."""
    for signature in (*model.messages, *model.requests, *model.outputs):
        for history in signature.histories:
            row, names, holds = _row(history.symbol), Names(), list[Term]()
            for field, tag, payload in signature.split(history, row):
                if isinstance(tag, Var):
                    holds.append(disjunction((tag, conjunction(map(equal, payload, field.blanks)))))
                if tag is not False:
                    holds.append(well_formed(sorts, field.shape, payload, names, False))
            yield history.symbol, row, conjunction(holds)
    for stored in _stored(model):
        if isinstance(stored, StoredOption | StoredSet):
            shape = stored.content if isinstance(stored, StoredOption) else stored.element
            row = _row(stored.symbol)
            own = row[len(row) - len(leaves(shape)) :]
            yield stored.symbol, row, well_formed(sorts, shape, own, Names(), False)


def _row(symbol: Symbol) -> tuple[Var, ...]:
    return tuple(Var(f"x{i}", sort) for i, sort in enumerate(symbol.arguments))


def _stored(model: Model) -> Iterator[Stored]:
    """Yield the layouts of all variables, and of their parts."""
    waiting = [v.stored for role in (*model.roles, model.ghosts) for v in role.variables]
    for stored in waiting:
        yield stored
        if isinstance(stored, StoredProduct):
            waiting += stored.parts
        elif isinstance(stored, StoredMap):
            waiting.append(stored.value)
