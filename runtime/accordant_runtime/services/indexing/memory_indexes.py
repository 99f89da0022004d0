"""The indexes of a service on Raft or in the simulator. They are in memory, and are never stored.

A search returns exactly what a scan does, also for a `pick`. So replicas with and without indexes
stay equal, and an old log gives the same state.
"""

import json
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Any

from accordant_runtime.codec import Codec
from accordant_runtime.contract import Role, Write
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.indexing.counted_tree import CountedTree
from accordant_runtime.services.indexing.index_positions import Range
from accordant_runtime.services.indexing.indexes import Change, Entry, Index, Indexes, Searcher
from accordant_runtime.services.sql.tables import Keys


def pick_rank(codec: Codec, candidate: object) -> str:
    """Return the text by which a `pick` takes the least candidate."""
    return candidate if type(candidate) is str else json.dumps(codec.encode(candidate))


class MemoryIndexes:
    """A `Store` with the indexes of the version whose `code` holds the `rows`."""

    def __init__(
        self,
        declaration: Declaration,
        code: Role,
        rows: Iterable[Change],
        searcher: type[Searcher] = Searcher,
        name: str = "",
    ) -> None:
        self._indexes = Indexes(declaration, name)
        self._codec = declaration.codec
        self._sources = {self._indexes.stored(one.source) for one in self._indexes}
        self._trees = [CountedTree() for _ in self._indexes]
        self._by_row: dict[tuple[int, Keys], Entry] = {}
        self._by_position: dict[str, Entry] = {}
        # Equal keys can differ, like 1 and 1.0. A scan sees the one that the source got first.
        self._spelled: dict[Change, Keys] = {at: at[1] for at in rows if at[0] in self._sources}
        self._searcher = searcher(self._indexes, self, code)
        sets = getattr(code, "_sets", None)
        initial = [
            (variable, (element,))
            for variable in self._sources
            for element in (sets.initial.get(variable, ()) if sets else ())
        ]
        self._searcher.update([*self._spelled, *initial])

    def attach(self, code: Role) -> None:
        """Answer the searches of some code from now on, which has the present state."""
        self._searcher.attach(code)

    def finish(self, writes: Sequence[Write]) -> None:
        """Follow the writes of a call, whose result the attached code has."""
        own = [one for one in writes if one.variable in self._sources]
        for write in own:
            self._spelled.setdefault((write.variable, write.keys), write.keys)
        self._searcher.finish(writes)
        for write in own:
            if write.initial:
                self._spelled.pop((write.variable, write.keys), None)

    def undo(self, code: Role) -> None:
        """Go back to the state of some code, after a call has raised."""
        changes: Iterable[Change] = self._searcher.open_writes
        self.attach(code)
        self._searcher.update([*changes])

    def entries(self) -> Iterator[tuple[Index, Entry]]:
        """Yield all entries."""
        return ((self._indexes[number], entry) for (number, _), entry in self._by_row.items())

    def affected_by(self, changes: Collection[Change]) -> Iterator[tuple[Index, Keys]]:
        """Yield the rows whose entries some writes may have changed."""
        for index in self._indexes:
            yield from ((index, row) for row in self._searcher.affected(index, changes))

    def outdated(self) -> Collection[Change]:
        """Return nothing, since every write is followed at once."""
        return ()

    def affected(self, index: Index, rows: Sequence[Keys]) -> Sequence[Keys]:
        """Return rows as their source has them."""
        source = self._indexes.stored(index.source)
        return [self._spelled.get((source, row), row) for row in rows]

    def put(self, index: Index, row: Keys, entry: Entry | None) -> None:
        """Replace or remove the entry of a row."""
        tree = self._trees[index.number]
        if (old := self._by_row.pop((index.number, row), None)) is not None:
            tree.remove(old.position)
            del self._by_position[old.position]
        if entry is not None:
            tree.add(entry.position, pick_rank(self._codec, row[-1]) if index.picks else "")
            self._by_row[index.number, row] = self._by_position[entry.position] = entry

    def expect(self, index: Index, values: Sequence[Any], *, counting: bool) -> None:
        """Do nothing, since all entries are in memory."""

    def first(self, index: Index, within: Range) -> Entry | None:
        """Return the entry with the least position in a range."""
        return self._by_position.get(self._trees[index.number].first(*within) or "")

    def some(self, index: Index, within: Range) -> Entry | None:
        """Return the entry of a range with the least `pick_rank`."""
        return self._by_position.get(self._trees[index.number].best(*within) or "")

    def count(self, index: Index, group: str, within: Range) -> int:
        """Return the number of entries in a range."""
        return self._trees[index.number].count(*within)
