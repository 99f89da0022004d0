"""Durable lists and whole durable maps, of which a step writes only what it changes."""

from typing import Final

from accordant.emit.data import types
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import ListType

HELPERS: Final = {
    "_DurableLists": '''\
class _DurableLists:
    """Turns changes of lists into one write per position, and such writes back into lists.

    A position holds `(element,)`, or `()` if it is vacant, and overrides that position of the
    initial value. Dropping elements from the front leaves the others at their positions; `first`
    has the position at which such a list begins.
    """

    __slots__ = ("first", "initial")

    def __init__(self, initial: Mapping[str, tuple[object, ...]]) -> None:
        self.initial = initial
        self.first: dict[tuple[str, tuple[object, ...]], int] = {}

    def appended(
        self,
        writes: Writes,
        variable: str,
        keys: tuple[object, ...],
        length: int,
        more: tuple[object, ...],
    ) -> None:
        """Note that the list at `keys`, which has `length` elements, grows by `more`."""
        end = self.first.get((variable, keys), 0) + length
        for position, element in enumerate(more, end):
            self.put(writes, variable, keys, position, (element,))

    def replaced(
        self,
        writes: Writes,
        variable: str,
        keys: tuple[object, ...],
        old: tuple[object, ...],
        new: tuple[_V, ...],
    ) -> tuple[_V, ...]:
        """Note the positions at which two values of the list at `keys` differ; return `new`."""
        first, dropped = self.first.pop((variable, keys), 0), self.dropped(old, new)
        for position in range(first, first + dropped):
            self.put(writes, variable, keys, position, ())
        first, old = first + dropped, old[dropped:]
        end = max(len(old), len(new))
        for start in range(0, end, 256):  # comparing slices is much faster than a loop
            if old[start : start + 256] != new[start : start + 256]:
                for index in range(start, min(start + 256, end)):
                    if old[index : index + 1] != new[index : index + 1]:
                        self.put(writes, variable, keys, first + index, new[index : index + 1])
        if first and new:
            self.first[variable, keys] = first
        return new

    def dropped(self, old: tuple[object, ...], new: tuple[object, ...]) -> int:
        """Guess how many elements have left the front. Any count is correct; some write less."""
        if old[: len(new)] == new[: len(old)]:
            return 0
        for count in (1, len(old) - len(new), old.index(new[0]) if new[0] in old else 0):
            kept = len(old) - count
            if count > 0 and kept >= min(count, len(new)) and old[count:][: len(new)] == new[:kept]:
                return count
        return 0

    def put(
        self,
        writes: Writes,
        variable: str,
        keys: tuple[object, ...],
        position: int,
        row: tuple[object, ...],
    ) -> None:
        """Note the write of one position."""
        initial = self.initial[variable][position : position + 1]
        note(writes, variable, (*keys, position), row, row == initial)

    def restore(self, durable: Iterable[Write]) -> Iterable[Write]:
        """Yield stored writes, with those of each list merged into a write of the whole list."""
        lists: dict[tuple[str, tuple[object, ...]], dict[int, tuple[object, ...]]] = {}
        for write in durable:
            if write.variable in self.initial:
                rows = lists.setdefault((write.variable, write.keys[:-1]), {})
                rows[cast(int, write.keys[-1])] = cast(tuple[object, ...], write.value)
            else:
                yield write
        for (variable, keys), rows in lists.items():
            for position, element in enumerate(self.initial[variable]):
                rows.setdefault(position, (element,))
            positions = sorted(position for position, row in rows.items() if row)
            if positions and positions[0]:
                self.first[variable, keys] = positions[0]
            yield Write(variable, keys, tuple(rows[position][0] for position in positions))
''',
    "_changes": '''\
def _changes(
    keys: tuple[object, ...], old: object, new: object, depth: int, default: _V
) -> Iterable[tuple[tuple[object, ...], _V, _V]]:
    """Yield the keys, old value and new value of each entry in which two maps differ.

    The maps are nested `depth` deep, and `default` is the value of their missing entries.
    """
    before, after = cast(Mapping[object, _V], old), cast(Mapping[object, _V], new)
    for key in sorted({*before, *after}, key=repr):
        if depth > 1:
            was, now = before.get(key), after.get(key)
            yield from _changes((*keys, key), was or {}, now or {}, depth - 1, default)
        elif before.get(key, default) != after.get(key, default):
            yield (*keys, key), before.get(key, default), after.get(key, default)
''',
}


def holds_lists(variable: checked.Variable) -> bool:
    """Whether a variable is a list, or a map whose innermost entries are lists."""
    return isinstance(types.entry_type(variable.type), ListType)
