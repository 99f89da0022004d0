"""Looks at the state around calls: for values that cannot be saved, and keys that a read has added.

Python does not tell what a method has changed, so a survey visits the whole state. It does so level
by level and mostly in C, several times faster than the encoding. It affects only replies, never
what replicas agree on, so nodes need not survey the same calls.
"""

import datetime as dt
import gc
from collections import defaultdict, deque
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import cache
from itertools import compress
from operator import not_
from typing import Any, Final

import msgspec

from accordant_runtime.payloads import PayloadError
from accordant_runtime.replicated.classes import Class
from accordant_runtime.replicated.user_objects import encoding, shapes
from accordant_runtime.replicated.user_objects.shapes import ATOMS, STANDARD, shape_of

_PER_ENTRY: Final = 10_000
"""Values that surveys of a smaller state may visit for each entry: about the time of its sync."""
_PER_MILLISECOND: Final = 500
_MOST: Final = 500_000
_OVERHEAD: Final = 30
"""What a survey costs, in values, even if there are none."""


@dataclass
class Survey:
    """Of a state: how many values it has, how many of them cannot be saved, and their types.

    `is_tree` means that no built-in mutable container has two references.
    """

    size: int = 0
    refused: int = 0
    is_tree: bool = True
    kinds: set[type] = field(default_factory=set)
    defaultdicts: list[defaultdict[Any, Any]] = field(default_factory=list)
    depth: int = 0


@cache
def _is_transparent(kind: type) -> bool:
    """Whether the garbage collector sees exactly the parts of such a value, and its class."""
    try:
        shape = shape_of(kind)
    except PayloadError:
        return False
    if kind in STANDARD:
        return kind in (list, dict, set, tuple, frozenset, frozendict, deque)
    generic = hasattr(kind, "__class_getitem__")  # see `Shape.attributes`
    return shape.fill is not None and not (generic or issubclass(kind, msgspec.Struct))


def _parts(value: Any) -> Iterable[object]:
    if isinstance(value, type):
        if value not in ATOMS:
            shape_of(value)
        return ()
    if isinstance(value, dt.datetime | dt.time) and type(value) in STANDARD:
        return (value.tzinfo,)
    kind: Any = type(value)
    shape = shape_of(kind)
    return (*shape.parts(value), *shape.attributes(value).values())


def survey(values: Iterable[object], owner: object = None) -> Survey:
    """Visit all that the attributes of `owner` lead to."""
    found, level, seen = Survey(), list(values), {id(owner)}
    refused = [*shapes.sentinels(owner), id(getattr(owner, "__dict__", None))]
    visited = []  # so that no id is used twice
    while level:
        found.size += len(level)
        found.depth += 1
        level = list(compress(level, map(not_, map(ATOMS.__contains__, map(type, level)))))
        new = dict(zip(map(id, level), level, strict=True))
        if found.is_tree and (len(new) < len(level) or not seen.isdisjoint(new)):
            ids = [id(value) for value in level if type(value) in (list, dict, set, bytearray)]
            found.is_tree = len(set(ids) - seen) == len(ids)
        for known in seen.intersection(new):
            del new[known]
        seen.update(new)
        found.refused += sum(id in new for id in refused)
        level = list(new.values())
        visited.append(level)
        kinds = set(map(type, level))
        found.kinds |= kinds
        opaque = {kind for kind in kinds if not _is_transparent(kind)}
        others = [value for value in level if type(value) in opaque] if opaque else []
        level = gc.get_referents(*[v for v in level if type(v) not in opaque] if opaque else level)
        found.size += 4 * len(new) + 20 * len(others)
        for value in others:
            if type(value) is defaultdict:
                found.defaultdicts.append(value)
            try:
                level += _parts(value)
            except PayloadError:
                found.refused += 1
    return found


class Watch:
    """Watches one object. Surveys have a budget, so a large state under load gets only samples."""

    def __init__(self) -> None:
        self._last = Survey()
        self._current = False  # whether no call has run since the last survey
        self._nested = False  # whether it found a defaultdict that is not itself an attribute
        self._credit, self._time = _MOST, 0
        self._watched: set[str] = set()

    def earn(self, time: int) -> None:
        """Note an entry with that time."""
        earned = _PER_MILLISECOND * max(time - self._time, 0)
        earned += _PER_ENTRY if self._last.size <= _PER_ENTRY else 0
        self._credit, self._time = min(self._credit + earned, _MOST), time

    def _survey(self, class_: Class, instance: object) -> None:
        values = class_.attributes(instance).values()
        found = _EMPTY if ATOMS.issuperset(map(type, values)) else survey(values, instance)
        if found.depth > encoding.DEEPEST and not found.refused:  # only the encoding can tell
            found.refused = int(_problem(class_, instance) is not None)
            found.size *= 10
        self._last, self._current = found, True
        self._nested = bool(found.defaultdicts) and len(found.defaultdicts) > len(_direct(values))
        self._credit -= found.size + _OVERHEAD

    def before(self, class_: Class, instance: object, method: str) -> bool:
        """Prepare for a call; return whether it is watched. The first of each method is."""
        if self._credit <= 0 and method in self._watched:
            return False
        self._watched.add(method)
        if not self._current:
            self._survey(class_, instance)
        return True

    def after(self, class_: Class, instance: object, watched: bool) -> str | None:
        """Return why the state cannot be saved, if that is due to a watched call."""
        self._current = False
        if not watched:
            return None
        refused = self._last.refused
        self._survey(class_, instance)
        return _problem(class_, instance) if self._last.refused > refused else None

    @contextmanager
    def reading(self, class_: Class, instance: object) -> Iterator[None]:
        """Run a read, and then remove the keys that it has added to any `defaultdict`."""
        if not self._current and (self._nested or self._credit > 0):
            self._survey(class_, instance)
        found = self._last.defaultdicts
        if not self._current:
            found = _direct(class_.attributes(instance).values())
        sizes = list(map(len, found))
        try:
            yield
        finally:
            if sizes != list(map(len, found)):
                for mapping, size in zip(found, sizes, strict=True):
                    while len(mapping) > size:
                        mapping.popitem()


_EMPTY: Final = Survey()


def _direct(values: Iterable[Any]) -> list[defaultdict[Any, Any]]:
    return list({id(value): value for value in values if type(value) is defaultdict}.values())


def _problem(class_: Class, instance: object) -> str | None:
    try:
        class_.save(instance)
    except PayloadError as error:
        return str(error)
    return None
