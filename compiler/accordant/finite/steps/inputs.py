"""Inputs of which one event can have very many values: lists, maps, variants, many integers.

A compiled guard tries every combination of columns and returns all solutions at once. That is too
much for such inputs, so they are taken one value at a time, or drawn at random.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence, Set
from typing import Final, NamedTuple

from accordant.finite.domains import (
    ShapeRows,
    Structure,
    Value,
    collection_sorts,
    inputs,
    is_determined,
)
from accordant.finite.steps.determined_inputs import stored_inputs
from accordant.model.layout import Flat, Leaf, Product, Variant
from accordant.model.system import Action, Forged, Model, Requested
from accordant.model.term import BOOL, INT, Term, Var, free_variables

type Values = Sequence[tuple[tuple[Var, ...], ShapeRows]]
"""The parameters for the columns of some inputs, each with the values that they can have."""

_COMBINATIONS: Final = 5_000
"""The most combinations of tested integers that a guard tries at once."""


class _Input(NamedTuple):
    variables: tuple[Var, ...]
    shape: Flat


class StructuredInputs:
    """Those inputs of an action that its guard may test, but does not determine."""

    def __init__(self, model: Model, action: Action) -> None:
        collections = inputs(action, collection_sorts(model))
        stored = stored_inputs(action)
        determined = {v for option in stored.options for v in option.variables}
        determined.update(v for v in collections if is_determined(v, stored.guard))
        own = set(action.parameters) - determined
        self._fields = [f for f in variant_fields(model, action) if own.issuperset(f.variables)]
        self._collections = [_Input((v,), Leaf(v.sort)) for v in collections if v in own]
        tested = _tested_integers(action, stored.guard, own)
        self._integers = [_Input((v,), Leaf(INT)) for v in tested]
        self._carriers: object = None  # of `_rows`; the states of an instance share one object
        self._rows: dict[int, ShapeRows] = {}

    def values(self, structure: Structure, known: Collection[Var]) -> Values:
        """Return the values of the inputs of which no column is `known`."""
        if structure.carriers is not self._carriers:
            self._carriers, self._rows = structure.carriers, {}
        found, taken = [], set(known)
        integers = [one for one in self._integers if taken.isdisjoint(one.variables)]
        is_wide = bool(integers) and len(structure.carriers[INT]) ** len(integers) > _COMBINATIONS
        wide = self._integers if is_wide else ()
        for number, one in enumerate((*self._fields, *self._collections, *wide)):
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


def _tested_integers(action: Action, guard: Term, own: Set[Var]) -> list[Var]:
    """Return the integer inputs, among the `own`, that a guard tests but does not determine."""
    options = (content.formula for content in action.contents if content.value is None)
    tested = set[Var]().union(*map(free_variables, action.unfolded(guard, *options)))
    return [v for v in inputs(action) if v in own and v in tested and not is_determined(v, guard)]


def variant_fields(model: Model, action: Action) -> Iterator[_Input]:
    """Yield the fields of a request or a forged message that hold a variant.

    The events of a call have no such fields: their arguments and answers are in the state.
    """
    trigger = action.trigger
    if isinstance(trigger, Requested):
        for site in model.calls:
            if trigger.request in (
                site.runs,
                site.answered,
                site.unknown,
                site.delayed,
                site.lands,
            ):
                return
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
