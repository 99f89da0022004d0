"""A service's variables as rows, and the rows in what an adapter's `read_state` returns.

A row is an entry of a map, an element of a set that is a whole variable, or any other variable.
It is named by its variable and its keys. All keys and values are packed and immutable.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Set
from typing import Any, Final, NamedTuple

from accordant_runtime.contract import Role
from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import stored_variables
from accordant_runtime.types import BoolShape, ListShape, MapShape, SetShape, Shape

READ: Final = "read_state"
"""The optional method of an adapter that returns the service's variables. It may be a `Tables`."""

type Row = tuple[Any, ...]
type Rows = dict[Row, Any]


class Layout(NamedTuple):
    """The shapes of a variable's `keys` and of a row's `value`. A set's rows are all true."""

    keys: tuple[Shape, ...]
    value: Shape
    is_set: bool = False


class Stored(NamedTuple):
    """The `rows` of some `variables` at one moment."""

    variables: tuple[str, ...]
    rows: Rows


def layout_of(shape: Shape) -> Layout:
    """Return how a variable of some shape is divided into rows."""
    if isinstance(shape, SetShape):
        return Layout((shape.element,), BoolShape(), is_set=True)
    keys: list[Shape] = []
    while isinstance(shape, MapShape) and not shape.frozen:
        keys.append(shape.key)
        shape = shape.value
    return Layout(tuple(keys), shape)


def rows_in(declaration: Declaration, code: Role, variables: Iterable[str]) -> Rows:
    """Return the rows of some variables of a service's code."""
    rows: Rows = {}
    for name in variables:
        value = getattr(code, code.VARIABLES[name])
        rows.update(_entries(layout_of(declaration.variables[name]), (name,), value))
    return rows


def fill(declaration: Declaration, code: Role, stored: Stored) -> Role:
    """Give the variables of some code the values that were read, and return that code."""
    layouts = {name: layout_of(declaration.variables[name]) for name in stored.variables}
    values: dict[str, Any] = {name: set() if one.is_set else {} for name, one in layouts.items()}
    for row, value in stored.rows.items():
        layout = layouts[row[0]]
        if layout.is_set:
            values[row[0]].add(row[1])
            continue
        entries = values
        for key in row[:-1]:
            entries = entries.setdefault(key, {})
        entries[row[-1]] = set(value) if isinstance(layout.value, SetShape) else value
    if declaration.is_bucket and "keys" in declaration.variables and "objects" in values:
        values["keys"] = {key for key, value in values["objects"].items() if value is not None}
    for name, value in values.items():
        setattr(code, code.VARIABLES[name], value)
    return code


class RowChecker:
    """Turns results of `read_state` into rows. `checked` packs a value, or raises if it is unfit.

    Most rows are the same in the next result, and are not checked again.
    """

    def __init__(self, declaration: Declaration, checked: Callable[[Shape, Any], Any]) -> None:
        self._declaration = declaration
        self._checked = checked
        self._known: dict[tuple[Row, Any], tuple[Row, Any]] = {}

    def stored(self, given: object) -> Stored:
        """Return the rows. Raises `ServiceError`, which quotes no value."""
        declared = self._declaration.variables
        if not isinstance(given, Mapping) or not given or not given.keys() <= declared.keys():
            names = ", ".join(declared)
            raise self._unfit(f"must return a dict whose keys are some of the variables: {names}")
        variables = tuple(name for name in stored_variables(self._declaration) if name in given)
        known: dict[tuple[Row, Any], tuple[Row, Any]] = {}
        rows: Rows = {}
        for name in variables:
            layout = layout_of(declared[name])
            try:
                rows.update(self._rows(layout, _entries(layout, (name,), given[name]), known))
            except Exception:  # a value's own methods may raise anything
                raise self._unfit(
                    f"returned a value for `{name}` that is not of the declared type; give a dict "
                    "for a map, a set for a set, and other values as an operation returns them"
                ) from None
        self._known = known
        return Stored(variables, rows)

    def _rows(
        self,
        layout: Layout,
        entries: Iterable[tuple[Row, Any]],
        known: dict[tuple[Row, Any], tuple[Row, Any]],
    ) -> Iterator[tuple[Row, Any]]:
        for entry in entries:
            try:
                found = self._known.get(entry)
            except TypeError:  # a payload that has no hash
                yield self._row(layout, *entry)
            else:
                known[entry] = found = found or self._row(layout, *entry)
                yield found

    def _row(self, layout: Layout, row: Row, value: Any) -> tuple[Row, Any]:
        keys = map(self._checked, layout.keys, row[1:])
        return (row[0], *keys), self._checked(layout.value, value)

    def _unfit(self, problem: str) -> ServiceError:
        return ServiceError(f"{self._declaration.name}: its adapter's `{READ}` {problem}")


def _entries(layout: Layout, row: Row, value: Any) -> list[tuple[Row, Any]]:
    """Return the rows within `value`, which is the part of a variable at `row`."""
    if layout.is_set:
        return [((*row, element), True) for element in _elements(value)]
    level = [(row, value)]
    for _ in layout.keys:
        level = [((*at, key), part) for at, entries in level for key, part in entries.items()]
    if isinstance(layout.value, SetShape):
        return [(at, frozenset(_elements(part))) for at, part in level]
    if isinstance(layout.value, ListShape):
        return [(at, tuple(_elements(part))) for at, part in level]
    return level


def _elements(value: object) -> Iterable[Any]:
    if not isinstance(value, Set | list | tuple):
        raise TypeError("not a collection")
    return value
