"""Inputs that hold lists, maps or variants, of which one event can have very many values.

A compiled guard tries every combination of columns and returns all solutions at once. That is too
much for such inputs, so they are taken one value at a time, or drawn at random.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import TypeAlias

from accordant.finite.bounds import is_determined
from accordant.finite.integers import inputs
from accordant.finite.ranges import ShapeRows, collection_sorts
from accordant.finite.structure import Structure, Value
from accordant.model.layout import Flat, Leaf, Product, Variant
from accordant.model.system import Action, Forged, Model, Requested
from accordant.model.term import BOOL, Var

Values: TypeAlias = Sequence[tuple[tuple[Var, ...], ShapeRows]]
"""The parameters for the columns of some inputs, each with the values that they can have."""


@dataclass(frozen=True, slots=True)
class _Input:
    variables: tuple[Var, ...]
    shape: Flat


class StructuredInputs:
    """Those inputs of an action that its guard may test, but does not determine."""

    def __init__(self, model: Model, action: Action) -> None:
        collections = inputs(action, collection_sorts(model))
        determined = {v for v in collections if is_determined(v, action.guard)}
        own = set(action.parameters) - determined
        self._fields = [f for f in _fields(model, action) if own.issuperset(f.variables)]
        self._collections = [_Input((v,), Leaf(v.sort)) for v in collections if v in own]
        self._carriers: object = None  # of `_rows`; the states of an instance share one object
        self._rows: dict[int, ShapeRows] = {}

    def values(self, structure: Structure, known: Collection[Var]) -> Values:
        """Return the values of the inputs of which no column is `known`."""
        if structure.carriers is not self._carriers:
            self._carriers, self._rows = structure.carriers, {}
        found, taken = [], set(known)
        for number, one in enumerate((*self._fields, *self._collections)):
            if taken.isdisjoint(one.variables):
                taken.update(one.variables)
                if number not in self._rows:
                    self._rows[number] = ShapeRows(one.shape, structure.carriers)
                found.append((one.variables, self._rows[number]))
        return found


def assignments(values: Values) -> Iterator[Mapping[Var, Value]]:
    """Yield every combination of values, one at a time."""
    if not values:
        yield {}
        return
    (variables, rows), *others = values
    for rest in assignments(others):
        for place in range(rows.size):
            yield {**rest, **dict(zip(variables, rows.row(place), strict=True))}


def _fields(model: Model, action: Action) -> Iterator[_Input]:
    """Yield the fields of a request or a forged message that hold a variant."""
    trigger = action.trigger
    if isinstance(trigger, Requested):
        layout = next((s for s in model.requests if s.name == trigger.request), None)
    elif isinstance(trigger, Forged):
        layout = next((s for s in model.messages if s.name == trigger.message), None)
    else:
        return
    for field, own in zip(layout.fields if layout else (), trigger.fields, strict=False):
        if _has_variant(field.shape) and own.present is None:
            yield _Input(own.variables, field.shape)
        elif _has_variant(field.shape) and own.present is not None:
            yield _Input((own.present, *own.variables), Variant(BOOL, (field.shape,), field.blanks))


def _has_variant(shape: Flat) -> bool:
    if isinstance(shape, Product):
        return any(map(_has_variant, shape.parts))
    return isinstance(shape, Variant)
