"""What a monitor asks of the model's actions."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import assert_never

from accordant_runtime.contract import Module
from accordant_runtime.types import ClassShape, OptionShape, Shape, TupleShape, Types, UnionShape

from accordant.model import system
from accordant.model.layout import Flat, Leaf, Product, Variant
from accordant.model.system import Action
from accordant.model.term import Sort, Var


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
        case system.Started() | system.Recovered() | system.Crashed() | system.Ticked():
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


@dataclass(frozen=True, slots=True)
class EventShapes:
    """How the fields of an action's trigger, and the answers it asks for, lie in columns."""

    fields: tuple[Flat, ...]
    answers: Mapping[str, Flat]


def event_shapes(types: Types, module: Module, action: Action) -> EventShapes:
    """Return the shapes of what an action takes as input."""
    trigger, class_ = action.trigger, None
    match trigger:
        case system.Received(message=name) | system.Forged(message=name):
            class_ = module.MESSAGES[name]
        case system.Requested(request=name):
            class_ = module.REQUESTS[name]
        case system.TimedOut(timer=name):
            class_ = module.TIMERS[action.role, name]
        case system.Started() | system.Recovered() | system.Crashed() | system.Ticked():
            pass
        case _:
            assert_never(trigger)
    fields_: tuple[Flat, ...] = ()
    if isinstance(trigger, system.Received | system.Requested | system.TimedOut | system.Forged):
        parts = types.of_class(class_).parts
        fields_ = tuple(
            field_shape(part, parameter)
            for part, parameter in zip(parts, trigger.fields, strict=True)
        )
    answers = {
        choice.name: flat_shape(types.answers()[choice.name], (v.sort for v in choice.variables))
        for choice in action.choices
        if choice.kind == "ask"
    }
    return EventShapes(fields_, answers)
