"""A service's generated code on variables that read only the rows that it touches.

The code changes these objects as it would a `dict`, `set` or `list`, and reports its writes itself.
They are no subclasses of those, whose C code would bypass them. They never leave an operation,
since the code copies a collection wherever it keeps one. It also makes no difference between an
entry that is missing and one with the initial value, so every key of a map can have a collection.

A list that is empty at first has rows at consecutive positions, so its ends give its length. It is
a `ListValue`, which the code may keep in other values until the transaction ends.

compiler/accordant/emit/indexing/scans.py predicts which operations call `scan`; change both
together.
"""

from collections.abc import (
    Hashable,
    Iterable,
    Iterator,
    Mapping,
    MutableMapping,
    MutableSet,
    Sequence,
    Set,
)
from functools import cache
from typing import Any, Final, Protocol, cast

from accordant_runtime.contract import Role
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.list_values import ListValue
from accordant_runtime.services.sql.tables import Keys, Table
from accordant_runtime.types import SetShape

ABSENT: Final[Any] = object()


class Rows(Protocol):
    """The rows as they were when a transaction began."""

    def entry(self, table: Table, keys: Keys) -> Any:
        """Return the value of a row, or `ABSENT`."""

    def fetch(self, table: Table, keys: Iterable[Keys]) -> None:
        """Read rows that are about to be needed."""

    def scan(self, table: Table, prefix: Keys) -> Mapping[Keys, Any]:
        """Return all rows whose keys begin so."""

    def span(self, table: Table, keys: Keys) -> range:
        """Return the positions of the list at some keys."""

    def elements(self, table: Table, keys: Keys, positions: range) -> list[Any]:
        """Return the value of the row at each of some positions in that span, or `ABSENT`."""


class _Variables:
    """Gives a variable its value when it is first read, which is when its slot is empty."""

    _loader: Loader

    def __getattr__(self, attribute: str) -> Any:
        value = self._loader.variable(attribute)
        setattr(self, attribute, value)
        return value


@cache
def _lazy(role: Any) -> type:
    return type(role.__name__, (_Variables, role), {})


class Loader:
    """Makes the variables of `code` from `rows`. `tables` has the table of each variable.

    With `whole_lists`, a list that the code could keep is read at once, and is a real tuple.
    """

    def __init__(
        self,
        declaration: Declaration,
        tables: Mapping[str, Table],
        rows: Rows,
        *,
        whole_lists: bool = False,
    ) -> None:
        code: Any = declaration.code()
        self._whole_lists = whole_lists
        self.rows, self._write, self._first = rows, declaration.module.Write, dict[str, Any]()
        self._sets: Any = getattr(code, "_sets", None)
        self._lists: Any = getattr(code, "_lists", None)
        for name, table in tables.items():
            attribute = code.VARIABLES[name]
            if isinstance(getattr(type(code), attribute), property):  # a list that is appended to
                setattr(code, f"_{attribute}_whole", None)
                attribute = f"_{attribute}_items"
            self._first[attribute] = name, table, getattr(code, attribute)
            delattr(code, attribute)
        code.__class__, code._loader = _lazy(cast(Hashable, type(code))), self
        self.code: Role = code

    def variable(self, attribute: str) -> Any:
        """Return the stored value of an attribute of the code."""
        if attribute not in self._first:
            raise AttributeError(attribute)
        name, table, initial = self._first[attribute]
        if name != table.variable:  # the keys of a bucket
            return _Set(self.rows, table, (), frozenset())
        if initial == []:
            return self._list(table, ())
        if (value := self.at(table, ())) is ABSENT:
            return initial
        return list(value) if isinstance(initial, list) else value

    def at(self, table: Table, keys: Keys) -> Any:
        """Return the stored part of a variable at some keys, or `ABSENT`."""
        if len(keys) < table.depth:
            return _Map(self, table, keys)
        if isinstance(table.leaf, SetShape):
            return _Set(self.rows, table, keys, self._sets.initial[table.variable])
        if table.is_list and not (self._whole_lists or self._lists.initial[table.variable]):
            return self._list(table, keys) or ABSENT
        if table.is_list:
            rows = self.rows.scan(table, keys).items()
            whole = self._lists.restore(self._write(table.variable, *row) for row in rows)
            return next((write.value for write in whole), ABSENT)
        return self.rows.entry(table, keys)

    def _list(self, table: Table, keys: Keys) -> ListValue:
        span = self.rows.span(table, keys)
        self._lists.first[table.variable, keys] = span.start
        return ListValue(_Elements(self.rows, table, keys, span), [])


class _Map(MutableMapping[Any, Any]):
    def __init__(self, loader: Loader, table: Table, keys: Keys) -> None:
        self._loader, self._table, self._keys = loader, table, keys
        self._known: dict[Any, Any] = {}

    def get(self, key: Any, default: Any = None) -> Any:
        if key not in self._known:
            self._known[key] = self._loader.at(self._table, (*self._keys, key))
        return default if (value := self._known[key]) is ABSENT else value

    def __getitem__(self, key: Any) -> Any:
        if (value := self.get(key, ABSENT)) is ABSENT:
            raise KeyError(key)
        return value

    def __setitem__(self, key: Any, value: Any) -> None:
        self._known[key] = value

    def __delitem__(self, key: Any) -> None:
        self._known[key] = ABSENT

    def __iter__(self) -> Iterator[Any]:
        for keys in self._loader.rows.scan(self._table, self._keys):
            self.get(keys[len(self._keys)])
        return iter([key for key, value in self._known.items() if value is not ABSENT])

    def __len__(self) -> int:
        return sum(1 for _ in self)


class _Set(MutableSet[Any]):
    def __init__(self, rows: Rows, table: Table, keys: Keys, initial: frozenset[Any]) -> None:
        self._rows, self._table, self._keys, self._initial = rows, table, keys, initial
        self._changed: dict[Any, bool] = {}
        self._whole: set[Any] | None = None

    def _all(self) -> set[Any]:
        if self._whole is None:
            rows = self._rows.scan(self._table, self._keys).items()
            stored = {keys[-1]: self._means_present(value) for keys, value in rows}
            latest = dict.fromkeys(self._initial, True) | stored | self._changed
            self._whole = {element for element, present in latest.items() if present}
        return self._whole

    def _means_present(self, value: object) -> bool:
        return bool(value) if isinstance(self._table.leaf, SetShape) else value is not None

    def __contains__(self, element: object) -> bool:
        if self._whole is not None:
            return element in self._whole
        if element in self._changed:
            return self._changed[element]
        value = self._rows.entry(self._table, (*self._keys, element))
        return element in self._initial if value is ABSENT else self._means_present(value)

    def __iter__(self) -> Iterator[Any]:
        return iter(self._all())

    def __len__(self) -> int:
        return len(self._all())

    def add(self, value: Any) -> None:
        self._changed[value] = True
        if self._whole is not None:
            self._whole.add(value)

    def discard(self, value: Any) -> None:
        self._changed[value] = False
        if self._whole is not None:
            self._whole.discard(value)

    def update(self, elements: Iterable[Any]) -> None:
        for element in list(elements):
            self.add(element)

    def difference_update(self, elements: Iterable[Any]) -> None:
        for element in list(elements):
            self.discard(element)

    def intersection(self, elements: Iterable[Any]) -> set[Any]:
        if len(given := set(elements)) > 1:
            self._rows.fetch(self._table, ((*self._keys, element) for element in given))
        return {element for element in given if element in self}

    def __rsub__(self, other: Set[Any]) -> set[Any]:
        return set(other) - self.intersection(other)

    def __sub__(self, other: Set[Any]) -> set[Any]:
        return self._all() - other

    @classmethod
    def _from_iterable(cls, it: Iterable[Any]) -> set[Any]:
        return set(it)


class _Elements(Sequence[Any]):
    """The stored elements of a list, which are at the positions `span`."""

    def __init__(self, rows: Rows, table: Table, keys: Keys, span: range) -> None:
        self._rows = rows
        self._table = table
        self._keys = keys
        self._span = span
        self._whole: tuple[Any, ...] | None = None

    def __len__(self) -> int:
        return len(self._span)

    def __getitem__(self, index: Any) -> Any:
        if self._whole is not None:
            return self._whole[index]
        at = self._span[index]
        if isinstance(at, range):
            return tuple(map(self._element, self._rows.elements(self._table, self._keys, at)))
        return self._element(self._rows.entry(self._table, (*self._keys, at)))

    def __iter__(self) -> Iterator[Any]:
        if self._whole is None:
            rows = self._rows.scan(self._table, self._keys)
            found = (rows.get((*self._keys, at), ABSENT) for at in self._span)
            self._whole = tuple(map(self._element, found))
        return iter(self._whole)

    def _element(self, row: Any) -> Any:
        # In PostgreSQL, a later commit may have removed the row. Then the transaction is repeated.
        if row is ABSENT or not row:
            raise ValueError(f"a list in {self._table.name} lacks a position")
        return row[0]
