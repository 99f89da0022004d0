"""Options and unions inside values, which the model stores as a tag and padded columns.

The language cannot mention a tag or a blank, so lemmas state one case at a time.
"""

from collections.abc import Collection, Iterator, Sequence
from itertools import chain, islice, product
from typing import assert_never

from accordant.inference.language.value_text import parts_of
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
)
from accordant.model.sorts import ListSort, MapSort, SetSort
from accordant.model.system import Model
from accordant.model.term import FALSE, TRUE, Element, Sort, Symbol, Term, Truth

_CASES = 32
"""The most combinations of cases of one value."""


def cases_of(shape: Flat, columns: Sequence[Term]) -> list[tuple[Term, ...]]:
    """Return the columns of a value with each combination of tags, and blanks where unused."""
    match shape:
        case Leaf():
            return [tuple(columns)]
        case Product():
            parts = product(*(cases_of(part, own) for part, own in parts_of(shape, columns)))
            return [tuple(chain(*one)) for one in islice(parts, _CASES)]
        case Variant():
            found = [] if shape.name else [(FALSE, *shape.blanks)]
            start = 0
            for label, case, own in shape.split(columns[1:]):
                tag = Element(label, shape.tag) if isinstance(label, str) else TRUE
                before, after = shape.blanks[:start], shape.blanks[start + len(own) :]
                found += ((tag, *before, *one, *after) for one in cases_of(case, own))
                start += len(own)
            return found[:_CASES]
    assert_never(shape)


def unused(shape: Flat, columns: Sequence[Term], start: int = 0) -> Iterator[tuple[int, Term]]:
    """Yield the positions that constant tags among some columns leave unused, with their blanks."""
    if isinstance(shape, Product):
        for part, own in parts_of(shape, columns):
            yield from unused(part, own, start)
            start += len(own)
    elif isinstance(shape, Variant) and isinstance(tag := columns[0], Element | Truth):
        present, offset = tag.name if isinstance(tag, Element) else tag.value, 0
        for label, case, payload in shape.split(columns[1:]):
            if label == present:
                yield from unused(case, payload, start + 1 + offset)
            else:
                yield from enumerate(
                    shape.blanks[offset : offset + len(payload)], start + 1 + offset
                )
            offset += len(payload)


def with_blanks(shape: Flat, columns: Sequence[Term], loose: Collection[Term]) -> tuple[Term, ...]:
    """Return columns with blanks for the `loose` variables that their tags leave unused."""
    blanks = dict(unused(shape, columns))
    return tuple(blanks.get(i, c) if c in loose else c for i, c in enumerate(columns))


def variants_in(shape: Flat) -> Iterator[Variant]:
    """Yield the options and unions in a shape, but not those inside its lists and maps."""
    if isinstance(shape, Variant):
        yield shape
        yield from (inner for case in shape.cases for inner in variants_in(case))
    elif isinstance(shape, Product):
        yield from (inner for part in shape.parts for inner in variants_in(part))


def has_variant(shape: Flat) -> bool:
    """Whether some column of a shape is a tag."""
    return any(variants_in(shape))


def stored_parts(model: Model) -> Iterator[tuple[Product, Stored]]:
    """Yield the innermost parts of all variables, each after the shape of its node and keys."""

    def parts(keys: tuple[Flat, ...], stored: Stored) -> Iterator[tuple[Product, Stored]]:
        match stored:
            case StoredMap(key=key, value=value):
                yield from parts((*keys, key), value)
            case StoredProduct():
                yield from (found for part in stored.parts for found in parts(keys, part))
            case StoredLeaf() | StoredOption() | StoredSet() | StoredVariant():
                yield Product(keys), stored
            case _:
                assert_never(stored)

    for role in (*model.roles, model.ghosts):
        for variable in role.variables:
            yield from parts(() if role.sort is None else (Leaf(role.sort),), variable.stored)


def argument_shapes(model: Model) -> dict[Symbol, Flat]:
    """Return the shape of the arguments of variables, and of membership in sets of messages."""
    found: dict[Symbol, Flat] = {
        d.member: Product((d.element, Leaf(d.sort))) for d in model.sorts_of(SetSort)
    }
    for keys, stored in stored_parts(model):
        match stored:
            case StoredOption(content=own) | StoredSet(element=own):
                found[stored.symbol] = Product((keys, own))
            case StoredLeaf(symbol=symbol):
                found[symbol] = keys
            case _:
                pass
    return found


def tag_sorts(model: Model) -> frozenset[Sort]:
    """Return the enums that are the tags of unions."""
    signatures = (*model.messages, *model.requests, *model.outputs)
    shapes = [field.shape for signature in signatures for field in signature.fields]
    shapes += argument_shapes(model).values()
    for keys, stored in stored_parts(model):
        shapes += (keys, stored.shape) if isinstance(stored, StoredVariant) else ()
    shapes += (d.element for d in model.sorts_of(ListSort))
    shapes += (part for d in model.sorts_of(MapSort) for part in (d.key, d.value) if part)
    return frozenset(v.tag for shape in shapes for v in variants_in(shape) if v.name is not None)
