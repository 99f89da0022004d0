"""Random requests that clients of the spec could make, and messages that its nodes could send.

What is drawn of a field's type need not be a value of the spec: of an ordered type with owners, the
least value has none and all others have one.
"""

from random import Random
from typing import Any

from accordant_runtime.contract import Message, Module
from accordant_runtime.membership import nodes
from accordant_runtime.simulation.workload import Arrival, RandomWorkload
from accordant_runtime.types import Types

from accordant.conformance.abstraction import field_values
from accordant.model.layout import Flat, Product, Variant
from accordant.model.sorts import ListSort, MapSort, SetSort
from accordant.model.system import Model


class Possible:
    """Says of a message or request whether each node in it is of the role that it has to be of."""

    def __init__(self, module: Module, cluster: Any, model: Model) -> None:
        self._roles = nodes(module, cluster)
        self._fields = {module.REQUESTS[r.name]: r.fields for r in model.requests}
        self._fields |= {module.MESSAGES[m.name]: m.fields for m in model.messages}
        self._elements = {d.sort: d.element for d in model.sorts_of(SetSort)}
        self._elements |= {d.sort: d.element for d in model.sorts_of(ListSort)}
        for d in model.sorts_of(MapSort):
            self._elements[d.sort] = d.key if d.value is None else Product((d.key, d.value))
        self._unions = {case.make: u for u in Types(module).unions() for case in u.cases}
        self._owners = {sort: owner.result.name for sort, owner in model.owners.items()}

    def __call__(self, message: Message) -> bool:
        """Whether the model has the message."""
        fields = self._fields[type(message)]
        return all(
            value is None or self._fits(field.shape, value)
            for field, value in zip(fields, field_values(message), strict=True)
        )

    def _fits(self, shape: Flat, value: Any) -> bool:
        if isinstance(shape, Product):
            parts = value if isinstance(value, tuple) else field_values(value)
            return all(self._fits(s, part) for s, part in zip(shape.parts, parts, strict=True))
        if isinstance(shape, Variant):
            case = 0 if shape.name is None else self._unions[type(value)].index(value)
            return value is None or self._fits(shape.cases[case], value)
        element = self._elements.get(shape.sort)
        if element is not None:
            members = value.items() if isinstance(value, dict) else value
            return all(self._fits(element, member) for member in members)
        owner = self._owners.get(shape.sort)
        if owner is not None:  # the least value has none
            return (value.number == 0) == (value.owner == "") and (
                value.owner == "" or self._roles[value.owner] == owner
            )
        return shape.sort.name not in self._roles.values() or self._roles[value] == shape.sort.name


class PossibleRequests:
    """A `RandomWorkload` with these `options`, without the requests that are not possible."""

    def __init__(self, module: Module, cluster: Any, model: Model, **options: Any) -> None:
        self._requests = RandomWorkload(module, cluster, **options)
        self._possible = Possible(module, cluster, model)
        self.learn = self._requests.learn

    def next(self, random: Random) -> Arrival | None:
        """Return the next request."""
        while (arrival := self._requests.next(random)) and not self._possible(arrival.request):
            pass
        return arrival
