"""A service's indexes as its class declares them, in the table `_INDEXES`.

An index ranges over the *rows* of its source. A row is the keys of one durable write, such as
`(job,)` for `open: set Job`, or `(group, job)` for `members: map Group to set Job`. The method
`entry` returns the group and key of a row, or None if the index omits the row.
"""

import ast
from collections.abc import Sequence
from typing import Final, Literal

import msgspec

from accordant.validation import algebra
from accordant.validation.logic import Row, Term, both
from accordant.validation.python.source import Class, Unsupported, plain
from accordant.validation.types import MapType, ProductType, SetType, Type
from accordant.validation.values import Atom, Map, Product, Set, Value
from accordant.validation.world import depth_of

TABLE: Final = "_INDEXES"
ATTRIBUTE: Final = "_index"
"""The attribute of a node that the runtime sets if it keeps the indexes."""


class Parts(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A tuple that is put together from the keys of a write."""

    parts: list[list[int] | Parts]


type Path = list[int] | Parts
"""A value among the keys of a write: `[0, 1]` is the second part of the first key."""


class Dependency(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Which entries the runtime computes again after a write to a variable.

    It is that of the `row` at these paths. Otherwise it is those of the rows that another `index`
    has in the group of the write's first `keys`. With neither, any row may have changed, which only
    an index that nobody keeps can say.
    """

    variable: str
    row: list[Path] | None = None
    index: int | None = None
    keys: int = 0


class Index(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """An entry of the table. `ties` and `picks` only select among results that are all allowed."""

    entry: str
    source: str
    reads: list[Dependency]
    order: Literal["ascending", "descending", "equality"]
    ties: Literal["repr", "_order", "none"]
    picks: bool
    counts: Literal["nothing", "groups", "ranges"]


class _Table(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    digest: str
    indexes: list[Index]
    sums: list[Index] = []


def declared(class_: Class) -> list[Index]:
    """Return the indexes of a role's class; those that nobody keeps count from -1.

    Raises `Unsupported`.
    """
    table: ast.expr | None = class_.attributes.get(TABLE)
    if table is None:
        return []
    try:
        found = msgspec.convert(plain(table), _Table)
    except msgspec.ValidationError as error:
        raise Unsupported(f"`{class_.name}.{TABLE}` is malformed: {error}", table) from None
    kept = (read for one in found.indexes for read in one.reads)
    if any(read.row is None and read.index is None for read in kept):
        raise Unsupported(f"`{class_.name}.{TABLE}` does not say which rows a write affects", table)
    return [*found.indexes, *reversed(found.sums)]


def numbered(indexes: list[Index], number: object) -> Index:
    """Return the index that a query or a dependency names. Raises `Unsupported`."""
    if not isinstance(number, int) or not -len(indexes) <= number < len(indexes):
        raise Unsupported(f"`{TABLE}` has no index {number}")
    return indexes[number]


def row_types(variable: Type) -> list[Type]:
    """Return the types of the keys under which a variable is written; a list counts as a whole."""
    if isinstance(variable, MapType) and depth_of(variable):
        return [variable.key, *row_types(variable.value)]
    return [variable.element] if isinstance(variable, SetType) else []


def any_row(types: Sequence[Type]) -> tuple[Row, Product, Term]:
    """Return new variables, the keys with these columns, and that they have their types."""
    type_ = ProductType(tuple(types))
    variables, row, padded = algebra.generic(type_)
    assert isinstance(row, Product)
    return variables, row, both(padded, algebra.within(row, type_))


def at(value: Value, keys: Sequence[Value]) -> Value:
    """Return the entry of an abstract variable; for the element of a set, whether it is there."""
    for key in keys:
        if isinstance(value, Set):
            value = Atom(algebra.contains(value, key))
        elif isinstance(value, Map):
            value = algebra.entry(value, key)
        else:
            raise Unsupported("a variable that an index reads does not have its type")
    return value
