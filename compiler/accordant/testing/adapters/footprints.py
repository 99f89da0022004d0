"""Which rows a run of an operation reads and writes.

The generated code runs on stand-ins for its maps and sets, like those of a database
(services/lazy_variables.py). A row with fewer keys than its variable has stands for a scan.
"""

from collections.abc import Hashable, Iterable, Iterator, MutableMapping, MutableSet, Set
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cache
from typing import Any, Final, cast

from accordant_runtime.calls import Values
from accordant_runtime.contract import Message, Role
from accordant_runtime.effects import ContractError
from accordant_runtime.services.declaration import Declaration, Ran
from accordant_runtime.services.state_rows import Row, layout_of
from accordant_runtime.step import ASSERTION_ERRORS

from accordant.conformance.sequential import cloned, hashable

FAILURES: Final = (*ASSERTION_ERRORS, ContractError)
"""What an operation raises for a call that its `assert`s, indexes or `pick`s exclude."""

ABSENT: Final[Any] = object()
"""The value of a row that is not stored."""


@dataclass(slots=True)
class Footprint:
    """The rows that were `read`, with their first values, the rows `written`, and the `outputs`.

    `initial` has, by variable, the value that the code has taken for a missing entry.
    """

    read: dict[Row, Any] = field(default_factory=dict)
    written: list[Row] = field(default_factory=list)
    outputs: tuple[Message, ...] = ()
    initial: dict[str, Any] = field(default_factory=dict)

    @property
    def rows(self) -> list[Row]:
        """All rows that were read or written."""
        return [*self.read, *self.written]

    @property
    def has_effect(self) -> bool:
        """Whether anything was written or output."""
        return bool(self.written or self.outputs)

    def affects(self, other: Footprint) -> list[Row]:
        """Return the rows that this run writes and the other reads or writes."""
        theirs = other.rows
        return [
            row
            for row in self.written
            if any(row[: len(their)] == their[: len(row)] for their in theirs)
        ]


def traced(
    declaration: Declaration, before: Role, operation: str, arguments: Values, **options: Any
) -> tuple[Role, Ran, Footprint]:
    """Run an operation on a copy of some code, and return that copy too. Raises `FAILURES`."""
    code = cloned(before)
    footprint = Footprint()
    watched: Any = object.__new__(_watched(cast(Hashable, type(code))))
    watched._watch = declaration, code, footprint
    ran = declaration.run(watched, operation, arguments, **options)
    for slot in code.__slots__:
        with suppress(AttributeError):  # the operation has not used it
            if not isinstance(value := object.__getattribute__(watched, slot), _Map | _Set):
                setattr(code, slot, value)
    for write in ran.writes:
        depth = len(layout_of(declaration.variables[write.variable]).keys)
        footprint.written.append((write.variable, *write.keys[:depth]))
    footprint.outputs = ran.outputs
    return code, ran, footprint


class _Watched:
    """Fills each slot from the real code when it is first read."""

    _watch: tuple[Declaration, Role, Footprint]

    def __getattr__(self, slot: str) -> Any:
        declaration, code, footprint = self._watch
        value = getattr(code, slot)
        if (name := _variables(cast(Hashable, type(code))).get(slot)) is not None:
            layout = layout_of(declaration.variables[name])
            if layout.is_set:
                value = _Set(value, (name,), footprint)
            elif layout.keys:
                value = _Map(value, (name,), len(layout.keys), footprint)
            else:
                footprint.read.setdefault((name,), hashable(value))
        setattr(self, slot, value)
        return value


@cache
def _watched(role: Any) -> type:
    return type(role.__name__, (_Watched, role), {})


@cache
def _variables(role: Any) -> dict[str, str]:
    """Return the variable of each slot. A list that is appended to has two."""
    return {
        slot: name
        for name, attribute in role.VARIABLES.items()
        for slot in (attribute, f"_{attribute}_items", f"_{attribute}_whole")
    }


class _Map(MutableMapping[Any, Any]):
    """The part of a map at `row`, below which there are `depth` keys."""

    def __init__(self, entries: dict[Any, Any], row: Row, depth: int, into: Footprint) -> None:
        self._entries = entries
        self._row = row
        self._depth = depth
        self._into = into

    def get(self, key: Any, default: Any = ABSENT) -> Any:
        row = (*self._row, key)
        value = self._entries.get(key, default)
        if self._depth == 1:
            self._into.read.setdefault(row, hashable(self._entries.get(key, ABSENT)))
            if default is not ABSENT:
                self._into.initial[row[0]] = hashable(default)
        elif value is not ABSENT:
            return _Map(value, row, self._depth - 1, self._into)
        return None if value is ABSENT else value

    def __getitem__(self, key: Any) -> Any:
        value = self.get(key)
        if key not in self._entries:
            raise KeyError(key)
        return value

    def __setitem__(self, key: Any, value: Any) -> None:
        self._entries[key] = value

    def __delitem__(self, key: Any) -> None:
        del self._entries[key]

    def setdefault(self, key: Any, default: Any = None) -> Any:
        self.get(key, default)
        self._entries.setdefault(key, default)
        return self[key]

    def __iter__(self) -> Iterator[Any]:
        self._into.read.setdefault(self._row, bool(self._entries))
        return iter(self._entries)

    def __len__(self) -> int:
        return sum(1 for _ in self)


class _Set(MutableSet[Any]):
    def __init__(self, elements: set[Any], row: Row, into: Footprint) -> None:
        self._elements = elements
        self._row = row
        self._into = into

    def __contains__(self, element: object) -> bool:
        is_in = element in self._elements
        self._into.read.setdefault((*self._row, element), is_in or ABSENT)
        return is_in

    def __iter__(self) -> Iterator[Any]:
        self._into.read.setdefault(self._row, bool(self._elements))
        return iter(self._elements)

    def __len__(self) -> int:
        return sum(1 for _ in self)

    def add(self, value: Any) -> None:
        self._elements.add(value)

    def discard(self, value: Any) -> None:
        self._elements.discard(value)

    def update(self, elements: Iterable[Any]) -> None:
        self._elements.update(list(elements))

    def difference_update(self, elements: Iterable[Any]) -> None:
        self._elements.difference_update(list(elements))

    def intersection(self, elements: Iterable[Any]) -> set[Any]:
        return {element for element in elements if element in self}

    def __rsub__(self, other: Set[Any]) -> set[Any]:
        return set(other) - self.intersection(other)

    @classmethod
    def _from_iterable(cls, it: Iterable[Any]) -> set[Any]:
        return set(it)
