"""A cutoff argument: whether more ordered values would make anything new reachable in an instance.

An ordered type is unbounded, but an instance truncates it, so a goal may be unreachable only for
lack of values. An execution *uses* the values that its steps take as arguments or write. No step
distinguishes the others, so removing or inserting unused values gives an execution again. Suppose
that every execution of an instance leaves enough of these *spare* values for one more step. Then,
by induction on the steps, each execution of a larger instance has a counterpart in this one.

This requires that no formula depends on unused values. `exists b: Ballot: sent Prepare(b)` does
not. `forall b: Ballot: b <= highest` does, and then the argument does not apply.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import pairwise

from accordant.finite import ActiveDomain, empty_before_use
from accordant.finite.domains import Structure, Value, collection_sorts, constants, sorts_inside
from accordant.finite.steps import Change
from accordant.model.formulas.forms import lift_conditionals, negation_normal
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


class SpareValues:
    """Tracks the ordered values that executions of some actions use on the way to a formula."""

    def __init__(self, model: Model, actions: Iterable[Action], formula: Term) -> None:
        self._ordered = model.sorts_of(OrderedSort)
        self._orders, self._positions = frozenset(d.sort for d in self._ordered), model.positions
        domain = ActiveDomain(self._orders - {model.positions}, empty_before_use(model))
        normal = negation_normal(lift_conditionals(formula))
        self._witnesses = domain.witnesses(normal) if self._ordered else 0
        self._new = {d.sort: 1 for d in self._ordered}
        for action in actions if self._ordered else ():
            if any(domain.of_unused(term) for term in _formulas(action)):
                self._witnesses = None
            for sort in self._orders:
                new = sum(parameter.sort == sort for parameter in _introducing(action))
                self._new[sort] = max(self._new[sort], new)
        fixed = (sort for s in constants(model) for sort in (*s.arguments, s.result))
        listed = (sort for d in model.sorts_of(SetSort) for sort in leaves(d.element))
        held = sorts_inside(model, *collection_sorts(model))
        if not self._orders.isdisjoint((*fixed, *listed, *held)):
            self._witnesses = None  # values in constants, sets, lists and maps are not tracked

    @property
    def applies(self) -> bool:
        """Whether the cutoff argument applies."""
        return self._witnesses is not None

    @property
    def sorts(self) -> frozenset[Sort]:
        """The ordered sorts."""
        return self._orders

    def after(
        self, used: Used, arguments: Mapping[Var, Value], changes: Mapping[Symbol, Change]
    ) -> Used:
        """Return what an execution has used after one more step."""
        if not self.applies or not self._ordered:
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

    def suffice(
        self, used: Used, state: Structure, first: Mapping[Sort, int] | None = None
    ) -> bool:
        """Whether an execution that has used these values leaves enough for one more step.

        `first`: by sort, the index from which values could be added. By default that is above zero.
        """
        return self.applies and all(
            self._needed(d, used, state, (first or {}).get(d.sort, 1))
            <= len(state.carriers[d.sort])
            for d in self._ordered
        )

    def _needed(self, declaration: OrderedSort, used: Used, state: Structure, first: int) -> int:
        """Return how many values suffice for the execution and one more step."""
        assert self._witnesses is not None
        sort = declaration.sort
        indices = [
            i for i, v in enumerate(state.carriers[sort]) if i >= first and (sort, v) in used
        ]
        if sort == self._positions:  # a message takes the next one, so no link was ever full
            return max(indices, default=first - 1) + 1 + self._new[sort]
        new = max(self._new[sort], self._witnesses)
        if declaration.next is not None:
            # Values that are not next to each other have to stay apart.
            gaps = sum(index - 1 != before for before, index in pairwise([first - 1, *indices]))
            return first + len(indices) + gaps + 2 * new
        owners = 1
        if declaration.owner is not None:  # values of one owner are so far apart
            owners = len(state.carriers[declaration.owner.result])
        return first + owners * (len(indices) + new)


def _formulas(action: Action) -> Iterator[Term]:
    """Yield an action's guard, contents and updates."""
    yield action.guard
    yield from (content.formula for content in action.contents)
    yield from (update.value for update in action.updates)


def _introducing(action: Action) -> Iterator[Var]:
    """Yield the parameters that can take values which were unused before the step."""
    known = set(action.definitions)
    if isinstance(action.trigger, Received):
        known.update(v for field in action.trigger.fields for v in field.variables)
    yield from (v for v in action.parameters if v not in known)
