"""An index for confirming differences: it keeps the contract in searches.py by trying every row."""

import operator
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from accordant.validation.differences.concrete import shown
from accordant.validation.indexing.indexes import Index

type Keys = tuple[Any, ...]

_COMPARISONS: Final[Mapping[str, Callable[[Any, Any], bool]]] = {
    "<": operator.lt,
    "<=": operator.le,
    ">": operator.gt,
    ">=": operator.ge,
    "!=": operator.ne,
}


@dataclass(slots=True)
class ConcreteIndex:
    """The `_index` of a `node`. `rows` returns those that a variable has at present.

    Where the contract allows several elements, `choose` takes one from a sorted list.
    """

    node: Any
    indexes: Sequence[Index]
    rows: Callable[[str], Iterable[Keys]]
    choose: Callable[[list[Any]], Any]
    found: object = None

    def tracked(self, writes: object) -> object:
        """Return the writes themselves, since no entry is stored."""
        return writes

    def find(self, kind: str, queries: Callable[[], list[Any]], summand: Any = None) -> bool:
        """Return False if the code must scan. Otherwise `found` has the answer."""
        try:
            asked = [query for query in queries() if query is not None]
            matches = [self._matches(kind, *query) for query in asked]
            if kind == "sum":
                self.found = sum(summand(element) for own in matches for element in own)
                return True
        except Exception:  # whatever it is, the runtime lets the code scan
            return False
        if kind == "size":
            self.found = sum(map(len, matches))
        elif kind == "rows":
            self.found = {element for own in matches for element in own}
        else:
            self.found = {self.choose(sorted(own, key=shown)) for own in matches if own}
        return True

    def _matches(
        self, kind: str, number: int, group: list[Any], skipped: int, bounds: list[tuple[str, Any]]
    ) -> list[Any]:
        """Return the last key of each matching row; for `first`, of those that come first."""
        index = self.indexes[number]
        found: list[tuple[Any, list[Any]]] = []
        for row in self.rows(index.source):
            entry = getattr(self.node, index.entry)(*row)
            if entry is None or list(entry[0]) != group:
                continue
            key = list(entry[1])
            if all(_is_within(index, key[skipped:], *bound) for bound in bounds):
                found.append((row[-1], _flat(key)))
        if kind == "first" and found:
            best = (min if index.order == "ascending" else max)(key for _, key in found)
            return [element for element, key in found if key == best]
        return [element for element, _ in found]


def _is_within(index: Index, key: list[Any], sign: str, bound: Any) -> bool:
    if index.order == "equality":
        return key != [bound]
    limit = _flat(bound)
    return _COMPARISONS[sign](_flat(key)[: len(limit)], limit)


def _flat(value: Any) -> list[Any]:
    if isinstance(value, tuple | list):
        return [atom for part in value for atom in _flat(part)]
    return [value]
