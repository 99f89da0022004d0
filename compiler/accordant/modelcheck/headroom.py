"""Whether an instance has so many ordered values that more of them would make nothing possible.

An ordered type has no greatest value, an instance has one. What can't be reached there may only
lack values. An execution *uses* those that its steps speak of or write; no step tells the others
apart. So the others can be left out of an execution, or further ones put anywhere between, and it
is still one. Take an instance in which every execution leaves room for one more step. Then, step by
step, each execution of a greater instance has its like in this one.

That is so if no formula can tell whether a value is there that is not used. `exists b: Ballot:
sent Prepare(b)` can't; `forall b: Ballot: b <= highest` can, and then nothing is known here.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import pairwise

from accordant.finite.active_domain import ActiveDomain, empty_before_use
from accordant.finite.ranges import collection_sorts, sorts_inside
from accordant.finite.rigid import constants
from accordant.finite.stepping import Change
from accordant.finite.structure import Structure, Value
from accordant.model.forms import lift_conditionals, negation_normal
from accordant.model.layout import leaves
from accordant.model.sorts import OrderedSort, SetSort
from accordant.model.system import Action, Model, Received
from accordant.model.term import (
    BOOL,
    Sort,
    Symbol,
    Term,
    Var,
)

Used = frozenset[tuple[Sort, Value]]
"""The ordered values that an execution uses, each with its sort."""

NOTHING: Used = frozenset()


class Room:
    """What the executions by some actions use of the ordered values, on the way to a formula."""

    def __init__(self, model: Model, actions: Iterable[Action], formula: Term) -> None:
        self._ordered = model.sorts_of(OrderedSort)
        self._orders, self._positions = frozenset(d.sort for d in self._ordered), model.positions
        speech = ActiveDomain(self._orders - {model.positions}, empty_before_use(model))
        normal = negation_normal(lift_conditionals(formula))
        self._witnesses = speech.witnesses(normal) if self._ordered else 0
        self._new = {d.sort: 1 for d in self._ordered}
        for action in actions if self._ordered else ():
            if any(speech.of_unused(term) for term in _formulas(action)):
                self._witnesses = None
            for sort in self._orders:
                new = sum(parameter.sort == sort for parameter in _brought(action))
                self._new[sort] = max(self._new[sort], new)
        fixed = (sort for s in constants(model) for sort in (*s.arguments, s.result))
        listed = (sort for d in model.sorts_of(SetSort) for sort in leaves(d.element))
        held = sorts_inside(model, *collection_sorts(model))
        if not self._orders.isdisjoint((*fixed, *listed, *held)):
            self._witnesses = None  # what a constant, set, list or map speaks of is not followed

    @property
    def known(self) -> bool:
        """Whether anything can be said of larger instances."""
        return self._witnesses is not None

    @property
    def sorts(self) -> frozenset[Sort]:
        """The ordered sorts."""
        return self._orders

    def after(
        self, used: Used, arguments: Mapping[Var, Value], changes: Mapping[Symbol, Change]
    ) -> Used:
        """Return what an execution has used after one more step."""
        if not self.known or not self._ordered:
            return used
        found = {(v.sort, value) for v, value in arguments.items() if v.sort in self._orders}
        for symbol, change in changes.items():
            for row in (*change.gained, *change.lost, *change.put):
                found |= self._among(symbol.arguments, row)
            if symbol.result != BOOL:
                found |= self._among((symbol.result,) * len(change.put), change.put.values())
        return used if found <= used else used | found

    def _among(self, sorts: Sequence[Sort], values: Iterable[Value]) -> set[tuple[Sort, Value]]:
        return {pair for pair in zip(sorts, values, strict=True) if pair[0] in self._orders}

    def left(self, used: Used, state: Structure, first: Mapping[Sort, int] | None = None) -> bool:
        """Whether an execution that has used these values leaves room for one more step.

        The values of a sort from the place `first` on are those there could be more of; without
        it, all but zero.
        """
        return self.known and all(
            self._needed(d, used, state, (first or {}).get(d.sort, 1))
            <= len(state.carriers[d.sort])
            for d in self._ordered
        )

    def _needed(self, declaration: OrderedSort, used: Used, state: Structure, first: int) -> int:
        """Return how many values the execution could make do with, and one more step."""
        assert self._witnesses is not None
        sort = declaration.sort
        places = [i for i, v in enumerate(state.carriers[sort]) if i >= first and (sort, v) in used]
        if sort == self._positions:  # a message takes the next one, so no link was ever full
            return max(places, default=first - 1) + 1 + self._new[sort]
        new = max(self._new[sort], self._witnesses)
        if declaration.next is not None:
            # Values that are not next to each other have to stay apart.
            gaps = sum(place - 1 != before for before, place in pairwise([first - 1, *places]))
            return first + len(places) + gaps + 2 * new
        owners = 1
        if declaration.owner is not None:  # values of one owner are so far apart
            owners = len(state.carriers[declaration.owner.result])
        return first + owners * (len(places) + new)


def _formulas(action: Action) -> Iterator[Term]:
    """Yield what an action asks and writes."""
    yield action.guard
    yield from (content.formula for content in action.contents)
    yield from (update.value for update in action.updates)


def _brought(action: Action) -> Iterator[Var]:
    """Yield the parameters that can stand for values that were not used before the step."""
    known = set(action.definitions)
    if isinstance(action.trigger, Received):
        known.update(v for field in action.trigger.fields for v in field.variables)
    yield from (v for v in action.parameters if v not in known)
