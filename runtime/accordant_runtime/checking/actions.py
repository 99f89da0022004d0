"""What a monitor asks of the model's actions."""

from __future__ import annotations

from collections.abc import Iterator
from typing import assert_never

from accordant.model import system
from accordant.model.layout import Flat, Leaf, Product, Variant
from accordant.model.system import Action
from accordant.model.term import Sort, Var

from accordant_runtime.types import ClassShape, OptionShape, Shape, TupleShape, UnionShape


def picked(action: Action) -> tuple[Var, ...]:
    """Return the parameters that the node itself chooses."""
    return tuple(v for choice in action.choices if choice.kind == "pick" for v in choice.variables)


def trigger_name(action: Action) -> str:
    """Return the name of what brings an action about, empty if it has none."""
    match action.trigger:
        case system.Received(message=name) | system.Forged(message=name):
            return name
        case system.Requested(request=name):
            return name
        case system.TimedOut(timer=name):
            return name
        case system.Started() | system.Recovered() | system.Crashed():
            return ""
        case _:
            assert_never(action.trigger)


def field_shape(shape: Shape, field: system.FieldParameters) -> Flat:
    """Return the shape of an event's field; that of the content if it has a `present` parameter."""
    if isinstance(shape, OptionShape) and field.present is not None:
        shape = shape.content
    return flat_shape(shape, (variable.sort for variable in field.variables))


def flat_shape(shape: Shape, columns: Iterator[Sort]) -> Flat:
    """Return the shape of a module's value in the model, given the sorts of its columns.

    Its variants do not state their blanks.
    """
    match shape:
        case OptionShape(content=content):
            return Variant(next(columns), (flat_shape(content, columns),), ())
        case UnionShape(name=name, names=names, cases=cases):
            tag = next(columns)
            products = [
                Product(tuple(flat_shape(part, columns) for part in case.parts), label)
                for label, case in zip(names, cases, strict=True)
            ]
            return Variant(tag, tuple(products), (), name)
        case TupleShape(parts=parts):
            return Product(tuple(flat_shape(part, columns) for part in parts))
        case ClassShape(ordered=False, parts=parts):
            return Product(tuple(flat_shape(part, columns) for part in parts))
        case _:
            return Leaf(next(columns))
