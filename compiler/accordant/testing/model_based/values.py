"""Rejects values from a played node that have the right JSON type but cannot enter the model."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Final, assert_never

from accordant_runtime.integers import show
from accordant_runtime.types import (
    BoolShape,
    ClassShape,
    EnumShape,
    IntegerShape,
    IntShape,
    ListShape,
    MapShape,
    NodeShape,
    OpaqueShape,
    OptionShape,
    SetShape,
    Shape,
    TupleShape,
    UnionShape,
)

from accordant.conformance.abstraction import Foreign, field_values

_LEAP: Final = 1000
"""How many values a counter may skip: the model's state has a row for each."""


def check_value(shape: Shape, value: Any, counted: int) -> None:
    """Raise `Foreign` for such a value. The run's counters have gone up to `counted`."""
    parts: Iterable[tuple[Shape, Any]] = ()
    match shape:
        case IntShape():
            if value > counted + _LEAP:
                raise Foreign(f"the counter {show(value):.40} skips more than {_LEAP:,} values")
        case ClassShape(ordered=True):
            if len(shape.parts) > 1 and (value.number == 0) != (value.owner == ""):
                raise Foreign(f"{value!r}: zero has no owner, and every other value has one")
        case ClassShape():
            parts = zip(shape.parts, field_values(value), strict=True)
        case TupleShape():
            parts = zip(shape.parts, value, strict=True)
        case OptionShape():
            parts = () if value is None else ((shape.content, value),)
        case SetShape() | ListShape():
            parts = ((shape.element, element) for element in value)
        case MapShape():
            parts = ((TupleShape((shape.key, shape.value)), entry) for entry in value.items())
        case UnionShape():
            parts = ((shape.cases[shape.index(value)], value),)
        case BoolShape() | IntegerShape() | NodeShape() | OpaqueShape() | EnumShape():
            pass
        case _:
            assert_never(shape)
    for part, inner in parts:
        check_value(part, inner, counted)
