"""The values of a labelled model that an execution can use up, and how to rename them."""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from typing import Any

from accordant.finite import needed_sorts
from accordant.finite.domains import (
    OTHER,
    IntegerClasses,
    Place,
    Row,
    Slot,
    Value,
    column_sorts,
    constants,
    has_integers,
    leaves,
)
from accordant.finite.steps import event_inputs
from accordant.model import layout
from accordant.model.sorts import ListSort, MapSort, OpaqueSort, OrderedSort, SetSort
from accordant.model.system import Action, Forged, Model, Requested
from accordant.model.term import (
    INT,
    Arithmetic,
    AtMost,
    Equal,
    Number,
    Sort,
    Sum,
    Symbol,
    Term,
    Var,
    subterms,
)
from accordant.modelcheck.liveness.fairness import GROUPS, Labelled, call_step, is_late
from accordant.modelcheck.sizes import drawn_sorts


@dataclass(frozen=True, slots=True)
class Family:
    """The values of an opaque or ordered type, or the integers in some `slots`.

    `given`: whether they come from outside the protocol. New integers are ever greater, or ever
    smaller if the family is `falling`.
    """

    sort: Sort
    given: bool
    slots: frozenset[Slot] | None = None
    falling: bool = False

    def has(self, slot: Slot, sort: Sort) -> bool:
        """Whether the values in a slot of some sort belong to the family."""
        return sort == self.sort and (self.slots is None or slot in self.slots)


class _RelatedIntegers(IntegerClasses):
    """Classes that also join the integers which are compared, or computed from each other."""

    def __init__(self, model: Model) -> None:
        self.ordered = list[Slot]()
        super().__init__(model)

    def _flow(self, slot: Slot, place: Place, term: Term) -> None:
        super()._flow(slot, place, term)
        for leaf in leaves(term):
            if (other := self.of(place, leaf)) is not None:
                self.join(slot, other)

    def _compared(self, place: Place, atom: Equal | AtMost) -> None:
        super()._compared(place, atom)
        self._flow((place, atom), place, atom.left)
        self._flow((place, atom), place, atom.right)
        if isinstance(atom, AtMost):
            self.ordered.append((place, atom))


def families(model: Model, asked: Labelled, counted: Collection[str]) -> list[Family]:
    """Return the families of which steps in a cycle take new values, and which the state records.

    `asked` labels the `model`. The requests that are `counted` have a budget, and so are in no
    cycle.
    """
    given = list[tuple[Action, Var]]()
    raised = set[Sort]()
    for action, lasts in zip(asked.model.actions, asked.lasts, strict=False):
        if lasts:
            given += ((action, variable) for variable in _inputs(model, action, counted))
            raised.update(needed_sorts(asked.model, action))
    outside = {sort for _, variable in given for sort in sorts_in(model, variable.sort)}
    found = [
        Family(declaration.sort, given=declaration.sort in outside)
        for declaration in model.sorts
        if isinstance(declaration, OpaqueSort | OrderedSort)
        if declaration.sort in outside | raised
        if declaration.sort not in (model.positions, model.call_sort)
    ]
    if has_integers(model):
        has_requests = any(_is_endless_request(model, one, counted) for one in model.actions)
        found += _integer_families(asked, given, has_requests)
    return [family for family in found if _can_be_used_up(asked, family)]


def _inputs(model: Model, action: Action, counted: Collection[str]) -> Iterator[Var]:
    for choice in action.choices:
        if choice.kind == "ask":
            yield from choice.variables
    if isinstance(action.trigger, Forged) or _is_endless_request(model, action, counted):
        yield from event_inputs(action)


def _is_endless_request(model: Model, action: Action, counted: Collection[str]) -> bool:
    """Whether an action takes a request of a client, of which there can be any number."""
    if not isinstance(action.trigger, Requested) or action.trigger.request in counted:
        return False
    return call_step(model, action) is None and not is_late(model, action)


def _integer_families(
    asked: Labelled, given: Iterable[tuple[Action, Var]], has_requests: bool
) -> Iterator[Family]:
    """Yield the integers from outside, and the keys that steps count up if requests never end."""
    classes = _RelatedIntegers(asked.model)
    for event in asked.events:
        for column in range(len(event.columns)):
            for group in GROUPS:
                classes.join((event.symbol(GROUPS[0]), column), (event.symbol(group), column))
    wholes = dict[Slot, None]()
    for action, variable in given:
        if variable.sort == INT:
            wholes[classes.find((action.name, variable))] = None
        for sort in sorts_in(asked.model, variable.sort):
            if INT in _parts(asked.model, sort):
                wholes[classes.find((sort, None))] = None
    ordered = set(map(classes.find, classes.ordered))
    for whole in wholes:
        slots = frozenset(classes.slots(whole))
        yield Family(INT, given=True, slots=slots)
        if whole in ordered:
            yield Family(INT, given=True, slots=slots, falling=True)
    sums = (slot for slot, _, term in classes.sources if isinstance(term, Arithmetic))
    for whole in dict.fromkeys(sums) if has_requests else ():
        family = Family(INT, given=True, slots=frozenset(classes.slots(whole)))
        is_key = any(is_keyed(symbol, family) for symbol in asked.kept.difference(asked.labels))
        if is_key and whole not in wholes:
            yield family


def _can_be_used_up(asked: Labelled, family: Family) -> bool:
    """Whether a value that was used can differ from a new one for good.

    An opaque value that is only ever the value of variables is like a new one once they change.
    But two variables can hold all the values that an instance has for inputs.
    """
    model = asked.model
    if family.given and holders(asked, family) > 1:
        return True
    finite = [event.symbol("took") for event in asked.events if event.finite]
    stored = asked.kept.difference(asked.labels)
    is_opaque = isinstance(model.sort(family.sort.name), OpaqueSort)
    for symbol in (*finite, *(symbol for symbol in stored if symbol.mutable)):
        keys = len(symbol.arguments) - symbol.unique
        for column, sort in enumerate((*symbol.arguments, symbol.result)):
            if family.has((symbol, column), sort) and (column < keys or not is_opaque):
                return True
            if is_inside(model, family, sort):
                return True
    return False


def holders(asked: Labelled, family: Family) -> int:
    """Return how many variables have a value of a family, and so keep it from being retired."""
    count = 0
    for symbol in asked.kept.difference(asked.labels):
        columns = list(enumerate((*symbol.arguments, symbol.result)))
        values = columns[len(symbol.arguments) - symbol.unique :]
        if symbol.mutable and any(family.has((symbol, n), sort) for n, sort in values):
            count += 1
    return count


def greatest_count(asked: Labelled, family: Family) -> int:
    """Return the greatest literal with which a count of a family's values is compared."""
    found = 0
    for action in asked.model.actions:
        terms = action.unfolded(action.guard, *(update.value for update in action.updates))
        for part in (part for term in terms for part in subterms(term)):
            if not isinstance(part, AtMost | Equal):
                continue
            for total, literal in ((part.left, part.right), (part.right, part.left)):
                is_count = isinstance(total, Sum) and any(
                    variable.sort == family.sort for variable in total.variables
                )
                if is_count and isinstance(literal, Number):
                    found = max(found, literal.value)
    return found


def is_keyed(symbol: Symbol, family: Family) -> bool:
    """Whether a symbol has an entry for each value of a family."""
    keys = symbol.arguments[: len(symbol.arguments) - symbol.unique]
    return any(family.has((symbol, column), sort) for column, sort in enumerate(keys))


def has_attributes(model: Model, family: Family) -> bool:
    """Whether constants or quorums depend on the values, so that a new one needs a meaning."""
    keyed = (
        family.has((symbol, column), sort) or is_inside(model, family, sort)
        for symbol in constants(model)
        for column, sort in enumerate(symbol.arguments)
    )
    return any(keyed) or any(quorum.of == family.sort for quorum in model.quorums)


def _parts(model: Model, sort: Sort) -> Sequence[Sort]:
    """Return the sorts of the columns in a list, map or set; none for another sort."""
    for declaration in model.sorts:
        if declaration.sort == sort and isinstance(declaration, ListSort | MapSort):
            return column_sorts(declaration)
        if declaration.sort == sort and isinstance(declaration, SetSort):
            return layout.leaves(declaration.element)
    return ()


def sorts_in(model: Model, sort: Sort) -> list[Sort]:
    """Return a sort, and those that its lists, maps and sets hold at any depth."""
    found = [sort]
    for whole in found:
        found += _parts(model, whole)
    return found


def unbounded_sorts(model: Model) -> set[Sort]:
    """Return the sorts that have values which no instance has."""
    endless = {INT, *model.orders, *drawn_sorts(model)}
    endless.update(one.sort for one in model.sorts_of(ListSort))
    every = (declaration.sort for declaration in model.sorts)
    return {sort for sort in every if not endless.isdisjoint(sorts_in(model, sort))}


def is_inside(model: Model, family: Family, sort: Sort) -> bool:
    """Whether the lists, maps or sets of a sort can hold values of a family."""
    wholes = sorts_in(model, sort)
    return any(family.has((whole, None), part) for whole in wholes for part in _parts(model, whole))


class Renaming:
    """Applies `changes` to the values of some families. A value that becomes None is retired."""

    def __init__(
        self, model: Model, changes: Mapping[Family, Callable[[Value], Value | None]]
    ) -> None:
        self._declarations = {declaration.sort: declaration for declaration in model.sorts}
        self._changes = changes
        self.value = cache(self._value)

    def _value(self, slot: Slot, sort: Sort, value: Value, prune: bool = False) -> Value | None:
        """Return a renamed value; None if it is or holds a retired one.

        With `prune`, a list, set or map only loses the elements or keys that are retired.
        """
        if value == OTHER:
            return value
        for family, change in self._changes.items():
            if family.has(slot, sort):
                return change(value)
        whole: Any = value
        match self._declarations.get(sort):
            case ListSort(element=element) | SetSort(element=element):
                rows = [self._inner(sort, layout.leaves(element), row) for row in whole]
                kept = [row for row in rows if row is not None]
                return type(whole)(kept) if prune or len(kept) == len(rows) else None
            case MapSort() as declaration:
                entries = set()
                for old_key, old_value in whole:
                    key = self._inner(sort, layout.leaves(declaration.key), old_key)
                    if key is None and prune:
                        continue
                    new_value = self._inner(sort, declaration.value_sorts, old_value)
                    if key is None or new_value is None:
                        return None
                    entries.add((key, new_value))
                return frozenset(entries)
            case _:
                return value

    def _inner(self, whole: Sort, sorts: Sequence[Sort], row: Row) -> Row | None:
        pairs = zip(sorts, row, strict=True)
        found = tuple(self.value((whole, None), sort, value) for sort, value in pairs)
        return None if None in found else found

    def row(self, symbol: Symbol, row: Row) -> Row | None:
        """Return a renamed row of a symbol, or the beginning of one; None if it is retired."""
        columns = enumerate(zip(symbol.arguments, row, strict=False))
        found = tuple(self.value((symbol, n), sort, value) for n, (sort, value) in columns)
        return None if None in found else found

    def result(self, symbol: Symbol, value: Value, prune: bool = False) -> Value | None:
        """Return a renamed value of a function."""
        return self.value((symbol, len(symbol.arguments)), symbol.result, value, prune)

    def arguments(self, action: Action, arguments: Mapping[Var, Value]) -> dict[Var, Value]:
        """Return the renamed arguments of a step, without those that are retired."""
        renamed = {v: self.value((action.name, v), v.sort, x) for v, x in arguments.items()}
        return {variable: value for variable, value in renamed.items() if value is not None}
