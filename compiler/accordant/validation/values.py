"""Symbolic Python values. The model's values are expressed in the same classes.

A collection is described by terms over `variables` of its own, which stand for an index, or for
the columns of an element or key. Nothing else has these variables free.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Any, Final

from accordant.validation import logic
from accordant.validation.logic import BOOL, FALSE, INT, TRUE, Row, Substitution, Term
from accordant.validation.python.source import Class
from accordant.validation.types import NO_TYPE, Type


@dataclass(frozen=True, eq=False, slots=True)
class Atom:
    """A value of the `AtomType` with the term's sort and this `name`."""

    term: Term
    name: str = ""


@dataclass(frozen=True, eq=False, slots=True)
class Constant:
    """`None`, a string, a class, a function, or anything else that does not depend on inputs."""

    value: object


@dataclass(frozen=True, eq=False, slots=True)
class Product:
    """A tuple of known length, or an instance of a class with fields."""

    parts: tuple[Value, ...]
    class_: Class | None = None

    @property
    def is_tuple(self) -> bool:
        """Whether it is a tuple, named or not."""
        return self.class_ is None or self.class_.kind == "tuple"


@dataclass(frozen=True, eq=False, slots=True)
class Object:
    """The slots of an instance of a plain class, or of a dataclass under construction."""

    class_: Class
    slots: Mapping[str, Value]


@dataclass(frozen=True, eq=False, slots=True)
class Choice:
    """One of several kinds of value; exactly one condition holds where the value is used."""

    cases: tuple[tuple[Term, Value], ...]


@dataclass(frozen=True, eq=False, slots=True)
class Sequence:
    """A `tuple`, or a `list` if it is mutable."""

    length: Term
    variables: tuple[Term]
    element: Value
    mutable: bool = False
    handle: Term | None = None


@dataclass(frozen=True, eq=False, slots=True)
class Set:
    """A `frozenset` or `set`: the elements of `type` whose columns satisfy the `condition`."""

    type: Type
    variables: Row
    condition: Term
    mutable: bool = False
    handle: Term | None = None


@dataclass(frozen=True, eq=False, slots=True)
class Map:
    """A frozen map or a `dict`, with keys like the elements of a `Set`."""

    type: Type
    variables: Row
    condition: Term
    value: Value
    mutable: bool = False
    handle: Term | None = None


@dataclass(frozen=True, eq=False, slots=True)
class Item:
    """An element of a `Stream`, which is there if the condition holds."""

    condition: Term
    value: Value


@dataclass(frozen=True, eq=False, slots=True)
class Loop:
    """The `items`, once for each value of the variables that satisfies the condition.

    If it is `ordered` there is one integer, which ascends. Otherwise the order is unknown, but
    loops with the same `sorting` take rows in the same order, unless that is `UNSORTED`.
    """

    variables: Row
    condition: Term
    items: Items
    ordered: bool = False
    sorting: str = ""


type Items = tuple[Item | Loop, ...]


@dataclass(frozen=True, eq=False, slots=True)
class Stream:
    """A `tuple` or `list` that was put together from parts, perhaps in an unknown order.

    `first` is known of a role's nodes. A `journal` is a `dict` of writes by their place, or its
    values: it lists the overwritten ones too, which means the same to a store and to nothing else.
    """

    items: Items
    mutable: bool = False
    first: Value | None = None
    journal: bool = False


@dataclass(frozen=True, eq=False, slots=True)
class Reference:
    """The mutable object at a path of slots and keys in a cell of the heap.

    `age` is the number of overwrites before it was read.
    """

    cell: int
    path: tuple[str | Value, ...] = ()
    age: int = 0


@dataclass(frozen=True, eq=False, slots=True)
class View:
    """A range, a view of a map, or a generator: it reads its `sources` during the iteration.

    `journal`: it is the values of a journal, which can only be unpacked into arguments.
    """

    sources: tuple[Value, ...]
    items: Callable[[], Items]
    journal: bool = False


type Value = (
    Atom | Constant | Product | Object | Choice | Sequence | Set | Map | Stream | Reference | View
)

UNSORTED: Final = "unsorted"
"""The order of a set or dict, which differs between processes."""
NOTHING: Final = Choice(())
"""The value at a place that is never read, such as the element of an empty list."""
NONE: Final = Constant(None)
UNBOUND: Final = Constant(["an", "unbound", "variable"])
EMPTY_SET: Final = Set(NO_TYPE, (), FALSE)
EMPTY_MAP: Final = Map(NO_TYPE, (), FALSE, NOTHING)


def number(value: int) -> Atom:
    """Return an `int`."""
    return Atom(logic.literal(value))


def truth_value(value: bool) -> Atom:
    """Return a `bool`."""
    return Atom(logic.literal(value, BOOL))


def cases(value: Value) -> tuple[tuple[Term, Value], ...]:
    """Return the alternatives of a value."""
    return value.cases if isinstance(value, Choice) else ((TRUE, value),)


def choice(alternatives: Iterable[tuple[Term, Value]]) -> Value:
    """Return a value with alternatives that are no choices and of different kinds."""
    kept = tuple(case for case in alternatives if case[0] is not FALSE)
    return kept[0][1] if len(kept) == 1 else Choice(kept)


def holds(value: Value, test: Callable[[Value], Term]) -> Term:
    """Return that the alternative which a value takes passes a test."""
    return logic.any_of(logic.both(condition, test(case)) for condition, case in cases(value))


def is_none(value: Value) -> Term:
    """Return that a value is `None`."""
    return logic.any_of(condition for condition, case in cases(value) if case is NONE)


def without_none(value: Value) -> Value:
    """Return what a value is where it is not `None`."""
    return choice(case for case in cases(value) if case[1] is not NONE)


def kind_of(value: Value) -> object:
    """Return what two alternatives of a `Choice` never share."""
    match value:
        case Atom():
            return value.term.sort, value.name
        case Constant(value=str(text)):
            return text
        case Product(class_=None):
            return Sequence, False, False
        case Product() | Object():
            return type(value), value.class_
        case Sequence():
            return Sequence, value.mutable, False
        case Stream():
            return Sequence, value.mutable, value.journal
        case Set() | Map():
            return type(value), value.mutable
        case Reference(path=()):
            return value.cell
    return value


def substituted(value: Value, values: Substitution) -> Value:
    """Replace free variables in a value."""
    return _Substitution(values).value(value) if values else value


def substituted_items(items: Items, values: Substitution) -> Items:
    """Replace free variables in items."""
    return _Substitution(values).items(items)


def opened[Binder: Sequence | Set | Map | Loop](binder: Binder, row: Row | None = None) -> Binder:
    """Return a collection or loop with new variables, or with `row` in their place."""
    row = tuple(logic.fresh_like(binder.variables).values()) if row is None else row
    return _Substitution(dict(zip(binder.variables, row, strict=True))).inside(binder, row)


class _Substitution:
    def __init__(self, values: Substitution) -> None:
        self._values = values
        self._term = logic.substituting(values)

    def value(self, value: Value) -> Value:
        match value:
            case Atom():
                return Atom(self._term(value.term), value.name)
            case Product():
                return Product(tuple(map(self.value, value.parts)), value.class_)
            case Choice():
                return choice((self._term(c), self.value(case)) for c, case in value.cases)
            case Sequence() | Set() | Map():
                return self._binder(value)
            case Stream():
                return replace(value, items=self.items(value.items))
            case Reference():
                path = (s if isinstance(s, str) else self.value(s) for s in value.path)
                return replace(value, path=tuple(path))
            case Object():
                return Object(value.class_, {n: self.value(v) for n, v in value.slots.items()})
        return value

    def items(self, items: Items) -> Items:
        return tuple(
            self._binder(item)
            if isinstance(item, Loop)
            else Item(self._term(item.condition), self.value(item.value))
            for item in items
        )

    def _binder[Binder: Sequence | Set | Map | Loop](self, binder: Binder) -> Binder:
        names = logic.fresh_like(binder.variables)
        return _Substitution({**self._values, **names}).inside(binder, tuple(names.values()))

    def inside[Binder: Sequence | Set | Map | Loop](self, binder: Binder, row: Row) -> Binder:
        new: dict[str, Any] = {"variables": row}
        for name in ("condition", "length", "handle"):
            if (term := getattr(binder, name, None)) is not None:
                new[name] = self._term(term)
        if isinstance(binder, Loop):
            new["items"] = self.items(binder.items)
        elif isinstance(binder, Sequence):
            new["element"] = self.value(binder.element)
        elif isinstance(binder, Map):
            new["value"] = self.value(binder.value)
        return replace(binder, **new)


def element_at(items: Sequence, index: Term) -> Value:
    """Return an element; out of range, some value."""
    return substituted(items.element, {items.variables[0]: index})


def sequence(length: Term, element: Callable[[Term], Value]) -> Sequence:
    """Return the tuple with the given elements."""
    index = logic.fresh(INT)
    return Sequence(length, (index,), element(index))


def guarded(condition: Term, items: Items) -> Items:
    """Return items that are there only if a condition holds."""
    found = (replace(item, condition=logic.both(condition, item.condition)) for item in items)
    return tuple(item for item in found if item.condition is not FALSE)


def flattened(items: Items) -> Iterator[tuple[Row, Term, Value]]:
    """Yield each value among items, with new variables for its loops and its whole condition."""
    for item in items:
        if isinstance(item, Item):
            yield (), item.condition, item.value
            continue
        loop = opened(item)
        for variables, condition, value in flattened(loop.items):
            yield (*loop.variables, *variables), logic.both(loop.condition, condition), value


def any_item(items: Items, test: Callable[[Value], Term] = lambda _: TRUE) -> Term:
    """Return that there is an item which passes a test."""
    return logic.any_of(
        logic.exists(variables, logic.both(condition, test(value)))
        for variables, condition, value in flattened(items)
    )


def mutable_part(value: Value) -> Term:
    """Return that a value is or holds a mutable object."""
    match value:
        case Choice():
            return holds(value, mutable_part)
        case Product():
            return logic.any_of(map(mutable_part, value.parts))
        case Sequence(mutable=False):
            return logic.exists(value.variables, mutable_part(value.element))
        case Sequence() | Set() | Map() | Stream():
            return TRUE if value.mutable else FALSE
    return TRUE if isinstance(value, Reference | View | Object) else FALSE


def frozen(value: Value) -> Value:
    """Return an immutable copy of a set, or of a map and the sets and maps in it."""
    if isinstance(value, Map) and value.mutable:
        return replace(value, value=frozen(value.value), mutable=False)
    return replace(value, mutable=False) if isinstance(value, Set) and value.mutable else value
