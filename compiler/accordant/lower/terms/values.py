"""Symbolic values: what an expression of the language is while a handler is lowered.

A scalar is a term. An option is the predicate that holds of its content, a set the predicate
that holds of its elements, a map a function from key columns to values: so every type of the
language is first order, and merging two branches is if-then-else pushed to the leaves. A list is a
scalar, and a union the `Parts` of its columns. Contents, elements and keys are given by their
columns: see `packing`.
"""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from functools import cache
from typing import Literal, assert_never

from accordant.model.formulas.forms import Names as Names
from accordant.model.formulas.substitute import substitute
from accordant.model.formulas.tags import padded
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
    Variant,
    leaves,
)
from accordant.model.term import (
    FALSE,
    TRUE,
    Apply,
    Operation,
    Symbol,
    Term,
    Var,
    conjunction,
    disjunction,
    equal,
    equivalence,
    exists,
    forall,
    free_among,
    implication,
    ite,
    negation,
)

type Columns = tuple[Term, ...]


@dataclass(frozen=True, slots=True)
class Scalar:
    """One term; a formula for `bool`."""

    term: Term


@dataclass(frozen=True, slots=True)
class Parts:
    """A tuple or record."""

    parts: tuple[SymbolicValue, ...]


@dataclass(frozen=True, slots=True)
class OptionValue:
    """`some(columns)` holds of the content and of nothing else.

    `content` is the content where it is known that there is one; `absent` says it is known
    that there is none. `padded`: where it is none, the columns of `content` are blank.
    `nested`: it was read from the columns of another value.
    """

    shape: Flat
    some: Callable[[Columns], Term]
    content: SymbolicValue | None = None
    present: Term | None = None
    padded: bool = False
    nested: bool = False


@dataclass(frozen=True, slots=True)
class SetValue:
    """`contains(columns)` holds of the elements.

    `term`: the element of a sort of sets that stands for it, if it is known to be one. `list`: the
    list whose elements it has, where a list is used as a source.
    """

    shape: Flat
    contains: Callable[[Columns], Term]
    term: Term | None = None
    list: Term | None = None


@dataclass(frozen=True, slots=True)
class MapValue:
    """`at(columns of the key)` is the value there."""

    key: Flat
    at: Callable[[Columns], SymbolicValue]


type SymbolicValue = Scalar | Parts | OptionValue | SetValue | MapValue


def flatten(value: SymbolicValue) -> Columns:
    """Return the columns of a flat value."""
    match value:
        case Scalar(term=term):
            return (term,)
        case Parts(parts=parts):
            return tuple(column for part in parts for column in flatten(part))
        case _:
            raise AssertionError("not a flat value")


def unflatten(shape: Flat, columns: Columns) -> SymbolicValue:
    """Return the flat value of `shape` with the given columns."""
    match shape:
        case Leaf():
            return Scalar(columns[0])
        case Product(parts=parts):
            values: list[SymbolicValue] = []
            start = 0
            for part in parts:
                width = len(leaves(part))
                values.append(unflatten(part, columns[start : start + width]))
                start += width
            return Parts(tuple(values))
        case Variant():
            return Parts(tuple(map(Scalar, columns)))


def all_equal(left: Columns, right: Columns) -> Term:
    """Return the formula that two rows are the same."""
    return conjunction(equal(a, b) for a, b in zip(left, right, strict=True))


def none_of(shape: Flat) -> OptionValue:
    """Return `none`."""
    return OptionValue(shape, lambda _: FALSE, present=FALSE)


def some_of(shape: Flat, content: SymbolicValue) -> OptionValue:
    """Return `some content`."""
    columns = flatten(content)
    return OptionValue(shape, lambda row: all_equal(row, columns), content, TRUE)


def option_of(shape: Flat, present: Term, content: SymbolicValue) -> OptionValue:
    """Return `some content` if `present` holds, else `none`."""
    columns = flatten(content)
    return OptionValue(
        shape, lambda row: conjunction((present, all_equal(row, columns))), content, present
    )


def is_present(option: OptionValue, names: Names) -> Term:
    """Return the formula that the option is some."""
    if option.present is not None:
        return option.present
    row = names.for_shape(option.shape)
    return exists(row, option.some(row))


def tagged_columns(option: OptionValue, blanks: Columns) -> Columns | None:
    """Return the tag and payload of an option, if they can be given without a conditional."""
    if option.present == FALSE:
        return (FALSE, *blanks)
    if option.present is None or option.content is None:
        return None
    exact = option.padded or option.present == TRUE
    return (option.present, *flatten(option.content)) if exact else None


def is_tagged(option: OptionValue, blanks: Columns, names: Names, row: Columns) -> Term:
    """Return the formula that a tag and its payload stand for the option.

    It has no equation for the one-point rule to solve: conditionals among the arguments of an atom
    would multiply when they are lifted.
    """
    tag, payload = row[0], row[1:]
    some = (
        option.some(payload)
        if option.content is None
        else all_equal(payload, flatten(option.content))
    )
    none = conjunction((negation(tag), all_equal(payload, blanks)))
    filled = disjunction((conjunction((tag, some)), none))
    return conjunction((equivalence(tag, is_present(option, names)), filled))


def filled_columns(option: OptionValue, blanks: Columns, names: Names) -> Columns | None:
    """Return the tag and payload of an option, if its content is known."""
    columns = tagged_columns(option, blanks)
    if columns is None and option.content is not None:
        tag, pairs = is_present(option, names), zip(flatten(option.content), blanks, strict=True)
        columns = (tag, *(ite(tag, column, blank) for column, blank in pairs))
    return columns


def as_tagged(option: OptionValue, blanks: Columns, names: Names, row: Columns) -> Term:
    """Return `is_tagged` for a row that is written, with an equation per column if possible."""
    columns = filled_columns(option, blanks, names)
    return is_tagged(option, blanks, names, row) if columns is None else all_equal(row, columns)


def packed_set(holds: Term, row: tuple[Var, ...]) -> Term | None:
    """Return the list or map of which a formula says just that it contains `row`."""
    if isinstance(holds, Operation) and holds.operator == "contains" and holds.arguments[1:] == row:
        return None if free_among(row, holds.arguments[0]) else holds.arguments[0]
    return None


def set_of(shape: Flat, elements: Iterable[SymbolicValue]) -> SetValue:
    """Return the set of some elements."""
    rows = [flatten(element) for element in elements]
    return SetValue(shape, lambda row: disjunction(all_equal(row, other) for other in rows))


def changed(
    present: SetValue,
    operator: Literal["add", "remove", "union", "difference"],
    change: SymbolicValue,
) -> SetValue:
    """Return a set with an element, or all of another set, added or removed."""

    def contains(row: Columns) -> Term:
        touched = (
            change.contains(row)
            if isinstance(change, SetValue)
            else all_equal(row, flatten(change))
        )
        if operator in ("add", "union"):
            return disjunction((present.contains(row), touched))
        return conjunction((present.contains(row), negation(touched)))

    return SetValue(present.shape, cache(contains))


def element_set(shape: Flat, member: Symbol, term: Term) -> SetValue:
    """Return the set that an element of a sort of sets stands for."""
    return SetValue(shape, lambda row: Apply(member, (*row, term)), term)


def is_set(member: Symbol, term: Term, value: SetValue, names: Names) -> Term:
    """Return the formula that an element of a sort of sets stands for the set `value`."""
    if value.term is not None:
        return equal(term, value.term)
    row = names.for_shape(value.shape)
    here = Apply(member, (*row, term))
    return conjunction(
        (
            forall(row, implication(here, value.contains(row))),
            forall(row, implication(value.contains(row), here)),
        )
    )


def values_equal(left: SymbolicValue, right: SymbolicValue, names: Names) -> Term:
    """Return the formula that two values of one type are equal."""
    match left, right:
        case Scalar(term=a), Scalar(term=b):
            return equal(a, b)
        case Parts(parts=xs), Parts(parts=ys):
            return conjunction(values_equal(x, y, names) for x, y in zip(xs, ys, strict=True))
        case OptionValue() as a, OptionValue() as b:
            for one, other in ((a, b), (b, a)):
                if one.content is not None and one.present == TRUE:
                    return other.some(flatten(one.content))
                if one.present == FALSE:
                    return negation(is_present(other, names))
            for one, other in ((a, b), (b, a)):
                if one.nested and one.content is not None and one.present is not None:
                    content, there = flatten(one.content), is_present(other, names)
                    if other.nested and other.content is not None:
                        return all_equal((one.present, *content), (there, *flatten(other.content)))
                    return ite(one.present, other.some(content), negation(there))
            row = names.for_shape(a.shape)
            return forall(row, equivalence(a.some(row), b.some(row)))
        case SetValue() as a, SetValue() as b:
            if a.term is not None and a.term == b.term:
                return TRUE
            row = names.for_shape(a.shape)
            return forall(row, equivalence(a.contains(row), b.contains(row)))
        case MapValue() as a, MapValue() as b:
            row = names.for_shape(a.key)
            same = values_equal(a.at(row), b.at(row), names)
            return forall(row, implication(padded(a.key, row), same))
    raise AssertionError("values of different types")


def choose(condition: Term, then: SymbolicValue, otherwise: SymbolicValue) -> SymbolicValue:
    """Return `then` if `condition` holds, else `otherwise`.

    Both may ask for the same earlier value. It is computed once, or a row of `if`s would take
    twice the time with each.
    """
    if then is otherwise or condition == TRUE:
        return then
    if condition == FALSE:
        return otherwise
    match then, otherwise:
        case Scalar(term=a), Scalar(term=b):
            return Scalar(ite(condition, a, b))
        case Parts(parts=xs), Parts(parts=ys):
            return Parts(tuple(choose(condition, x, y) for x, y in zip(xs, ys, strict=True)))
        case OptionValue() as o, OptionValue() as p:
            present = (
                ite(condition, o.present, p.present)
                if o.present is not None and p.present is not None
                else None
            )
            content = (
                choose(condition, o.content, p.content)
                if o.content is not None and p.content is not None
                else None
            )
            some = cache(lambda row: ite(condition, o.some(row), p.some(row)))
            nested = o.nested and p.nested
            return OptionValue(o.shape, some, content, present, nested, nested)
        case SetValue() as s, SetValue() as t:
            contains = cache(lambda row: ite(condition, s.contains(row), t.contains(row)))
            return SetValue(s.shape, contains)
        case MapValue() as m, MapValue() as w:
            return MapValue(m.key, cache(lambda row: choose(condition, m.at(row), w.at(row))))
    raise AssertionError("values of different types")


def substitute_in(value: SymbolicValue, mapping: Mapping[Var, Term]) -> SymbolicValue:
    """Replace variables in a value; see `substitute`."""
    match value:
        case Scalar(term=term):
            return Scalar(substitute(term, mapping))
        case Parts(parts=parts):
            return Parts(tuple(substitute_in(part, mapping) for part in parts))
        case OptionValue() as o:
            return OptionValue(
                o.shape,
                lambda row: substitute(o.some(row), mapping),
                None if o.content is None else substitute_in(o.content, mapping),
                None if o.present is None else substitute(o.present, mapping),
                o.nested,
                o.nested,
            )
        case SetValue() as s:
            return SetValue(
                s.shape,
                lambda row: substitute(s.contains(row), mapping),
                None if s.term is None else substitute(s.term, mapping),
            )
        case MapValue() as m:
            return MapValue(m.key, lambda row: substitute_in(m.at(row), mapping))
    assert_never(value)


def read(stored: Stored, prefix: Columns) -> SymbolicValue:
    """Return the value of a stored variable in the present state; `prefix` is its node."""
    match stored:
        case StoredLeaf(symbol=symbol):
            return Scalar(Apply(symbol, prefix))
        case StoredProduct(parts=parts):
            return Parts(tuple(read(part, prefix) for part in parts))
        case StoredOption(symbol=symbol, content=content):
            return OptionValue(content, lambda row: Apply(symbol, prefix + row))
        case StoredSet(symbol=symbol, element=element):
            return SetValue(element, lambda row: Apply(symbol, prefix + row))
        case StoredMap(key=key, value=value):
            return MapValue(key, lambda row: read(value, prefix + row))
        case StoredVariant(symbols=symbols):
            return Parts(tuple(Scalar(Apply(symbol, prefix)) for symbol in symbols))
    assert_never(stored)
