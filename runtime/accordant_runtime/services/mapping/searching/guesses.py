"""Guesses which keys a loop will look up next. A wrong guess only reads and locks too much.

Two lookups in one table show which parts of the key change. If a row that was read earlier has the
values of those parts, the loop probably goes over the rows that were read with it. After
`votes[1][7]` and `votes[2][7]`, the guess is `votes[p][7]` for each post `p` of a scan.
"""

from collections import defaultdict, deque
from collections.abc import Callable, Hashable, Iterator, Sequence
from functools import cache, partial
from itertools import product
from typing import Any, Final

from accordant_runtime.services.sql.tables import Keys
from accordant_runtime.types import Shape

_KEPT: Final = 8
"""So many groups are remembered, and so many lookups in each table."""

type Columns = Callable[[Shape], Sequence[Sequence[Any]]]
"""Returns the columns of some rows that have a shape. An unknown value is None."""


class Guesses:
    """Those of one transaction. `seen_with` returns the values of a shape that go with one."""

    def __init__(self, seen_with: Callable[[object, Shape], list[Any]]) -> None:
        self._seen_with = seen_with
        self._groups: deque[Columns] = deque(maxlen=_KEPT)
        self._missed: dict[Hashable, deque[Keys]] = defaultdict(partial(deque, maxlen=_KEPT))

    def see(self, columns: Columns, rows: int) -> None:
        """Note so many rows that belong together."""
        if rows > 1:
            self._groups.appendleft(cache(columns))

    def after(self, table: Hashable, shapes: Sequence[Shape], keys: Keys) -> list[Keys]:
        """Note the lookup of some keys that have not been read, and return the likely next ones."""
        missed = self._missed[table, len(keys)]
        # A round may have several lookups, so the latest need not be the one to compare with.
        changes = [tuple(at for at, key in enumerate(keys) if key != one[at]) for one in missed]
        missed.appendleft(keys)
        for changing in filter(None, dict.fromkeys(changes)):
            values = tuple([keys[at] for at in changing])
            for rows in self._having([shapes[at] for at in changing], values):
                parts = (dict(zip(changing, row, strict=True)) for row in rows if None not in row)
                return [tuple(map(one.get, range(len(keys)), keys)) for one in parts]
        return []

    def _having(self, shapes: Sequence[Shape], values: Keys) -> Iterator[set[Keys]]:
        """Yield the rows of a group, in columns of some shapes where one row has some values."""
        wanted = [*zip(shapes, values, strict=True)]
        for columns in self._groups:
            choices = [[one for one in columns(shape) if value in one] for shape, value in wanted]
            for chosen in product(*choices):
                if values in (rows := set(zip(*chosen, strict=True))) and len(rows) > 1:
                    yield rows
        if len(values) == 1 and (near := self._seen_with(values[0], shapes[0])):
            yield set(zip(near))
