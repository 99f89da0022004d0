"""The entries of a module's indexes in an SQL table, as one transaction reads and changes them.

The rows of the indexes have ids that begin with their name, and are of four kinds:

- An entry. Its `key` is its position, on which the database has an index of its own.
- A counter, with the number of entries whose positions begin with a group, or with a group and some
  digits of a key. A range is counted from at most 15 of them for each digit of its ends.
- Work that remains: a row that somebody has written who could not update the entries, or how far
  they have been built. No search is answered before all of it is done (index_upkeep.py).
- The stamp, which says for which tables they were built (index_upkeep.py).
"""

from bisect import bisect_left, insort
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from accordant_runtime.services.engines.overlaps import LONGEST, Footprint, widened
from accordant_runtime.services.indexing import index_positions as positions
from accordant_runtime.services.indexing.index_positions import DIGITS, END, Range
from accordant_runtime.services.indexing.indexes import Change, Entry, Index, Indexes
from accordant_runtime.services.sql.tables import Keys, Table, digest, dumps, loads
from accordant_runtime.services.sql.transaction import (
    Database,
    Failure,
    Read,
    Result,
    Statement,
    Transaction,
    statement,
)

WORK_AT_ONCE = 1000
"""So many rows of remaining work are done in one transaction."""

_LARGEST_PAGE: Final = 1024


class Behind(Failure):
    """The indexes need more work than a call's transaction should do."""


@dataclass(slots=True)
class Layout:
    """Where a connection finds `indexes`: in `table`, beside the `tables` of the variables.

    `watched` are the names of the tables that they read. `usual` has, for each index, the
    tables that were last read at the keys of its entries. Like all guesses about what to read, it
    affects only speed.
    """

    database: Database
    table: str
    indexes: Indexes
    tables: Mapping[str, Table]
    watched: list[str] = field(default_factory=list)
    usual: dict[int, set[Table]] = field(default_factory=dict)

    def sql(self, kind: str, *values: str | list[str]) -> Statement:
        """Return a statement on the table."""
        return statement(self.database, kind, self.table, *values)

    def work_query(self, kind: str) -> Statement:
        """Return the statement that reads the remaining work, and one row more than is done."""
        return self.sql(kind, *work_of(self.indexes.name), str(WORK_AT_ONCE + 1))

    def search_query(self) -> Statement:
        """Return the `work_query` of a search. It adds a `building_row` if the stamp is wrong."""
        _, values = self.work_query("some")
        return self.sql("work", *values, self.stamp_id, self.watched)

    @property
    def stamp_id(self) -> str:
        """The id of the stamp."""
        return stamp_of(self.indexes.name)

    def entry_id(self, index: Index, row: Keys) -> str:
        """Return the id of a row's entry."""
        return f"{self.indexes.name}:{index.number} {self.tables[index.source].id(row)}"

    def encoded(self, index: Index, at: str, entry: Entry) -> tuple[str, str, str]:
        """Return the columns of an entry."""
        row = self.tables[index.source].encode_keys(entry.row)
        value = [len(entry.group), len(entry.key), entry.position[LONGEST:], row]
        return at, entry.position[:LONGEST], dumps(value)

    def decoded(self, index: Index, _: str, key: str, value: str) -> Entry:
        """Undo `encoded`."""
        parts: Any = loads(value)
        group, length, rest, row = parts
        position = key + rest
        keys = self.tables[index.source].decode_keys(row)
        return Entry(keys, position, position[:group], position[group : group + length])

    def counter(self, prefix: str) -> str:
        """Return the id of the counter of the positions that begin with a prefix."""
        return f"{self.indexes.name}#{digest(prefix):.32}"

    def counters(self, index: Index, entry: Entry) -> list[str]:
        """Return the ids of the counters that count an entry of a counted index."""
        digits = len(entry.key) if index.counts == "ranges" else 0
        return [self.counter(entry.group + entry.key[:length]) for length in range(digits + 1)]


def work_of(name: str) -> Range:
    """Return the ids of the work that remains for the indexes of a name."""
    return positions.beginning_with(f"{name}?")


def stamp_of(name: str) -> str:
    """Return the id of the stamp of the indexes of a name."""
    return f"{name}="


def written_row(name: str, table: Table, keys: Keys) -> tuple[str, str, str]:
    """Return the row of work that stands for a write."""
    at = f"{name}?write {digest(f'{table.name} {table.id(keys)}'):.32}"
    return at, "", dumps([table.variable, table.encode_keys(keys)])


def building_row(name: str, variable: str, start: str) -> tuple[str, str, str]:
    """Return the row of work that stands for all rows of a variable from the id `start` on."""
    return f"{name}?build {digest(variable):.32}", "", dumps([variable, start])


def is_building(row: Sequence[str]) -> bool:
    """Whether a row of work is a `building_row`."""
    return "?build " in row[0]


def is_behind(work: Result) -> bool:
    """Whether the result of a `work_query` is more than a call's transaction should do."""
    return len(work) > WORK_AT_ONCE or any(map(is_building, work))


class IndexRows:
    """A `Store` for one run of a transaction's calls. `work` is its `search_query`, if it has run.

    If it `reserves`, it prefers entries that no other open transaction is about to pick. `page` is
    how many entries it reads at once. It adds to the transaction's `footprint`.
    """

    def __init__(
        self,
        layout: Layout,
        rows: Transaction,
        work: Result | None,
        footprint: Footprint,
        *,
        reserves: bool,
    ) -> None:
        self._layout = layout
        self._rows = rows
        self._work = work
        self._reserves = reserves
        self.page = 1
        self.searches = 0
        self.footprint = footprint
        self._done: list[str] | None = None
        self._stored: dict[str, Entry | None] = {}
        self._changed: dict[str, tuple[Index, Entry | None]] = {}
        self._present: dict[str, tuple[str, Entry]] = {}  # by position, with the id
        self._sorted: list[str] = []
        self._complete: list[Range] = []
        self._reserved: list[str] = []
        self._reserved_up_to: dict[Range, str] = {}
        self._counters: dict[str, int] = {}
        self._totals: dict[Range, int] = {}
        self._loads = Counter[str]()
        self._groups = defaultdict[tuple[int, bool], set[str]](set)
        self._found = defaultdict[int, set[Keys]](set)

    def outdated(self) -> Collection[Change]:
        """Return the writes that others have left as work. Raises `Behind` if there is more."""
        self.searches += 1
        if self._done is not None:
            return ()
        layout = self._layout
        work = self._run(layout.search_query()) if self._work is None else self._work
        if is_behind(work):
            raise Behind("its indexes are being built")
        self.footprint.ranges.add(work_of(layout.indexes.name))
        self._done = [row[0] for row in work]
        return written_changes(layout.tables, work)

    def affected(self, index: Index, rows: Sequence[Keys]) -> Sequence[Keys]:
        """Read together what the entries of some rows are computed from."""
        if len(rows) > 1:
            self._fetch(index, rows, {self._layout.tables[one.variable] for one in index.reads})
        return rows

    def put(self, index: Index, row: Keys, entry: Entry | None) -> None:
        """Replace or remove the entry of a row."""
        at = self._layout.entry_id(index, row)
        old = self._changed[at][1] if at in self._changed else self._stored.get(at)
        self._changed[at] = index, entry
        if old is not None:
            self._present.pop(old.position, None)
            del self._sorted[bisect_left(self._sorted, old.position)]
        self._show(at, entry)

    def expect(self, index: Index, values: Sequence[Any], *, counting: bool) -> None:
        """From the second group of an index on, guess the next ones, and read them together."""
        if not values:
            return
        indexes = self._layout.indexes
        asked = self._groups[index.number, counting]
        if (own := indexes.group_text(index, values)) in asked:
            return
        guesses = [
            indexes.group_text(index, [*values[:at], other, *values[at + 1 :]])
            for at, value in enumerate(values if asked else ())
            for other in self._rows.seen_with(value)
        ]
        groups = [one for one in dict.fromkeys(guesses) if one not in asked]
        asked.update((own, *groups))
        if counting:
            self._read_counters([*map(self._layout.counter, groups)])
        elif groups:
            self._load(index, [*map(positions.beginning_with, groups)], 1)

    def first(self, index: Index, within: Range) -> Entry | None:
        """Return the entry with the least position in a range."""
        known = within.start
        while True:
            for complete in self._complete:
                if complete.start <= known < complete.stop:
                    known = complete.stop
            at = bisect_left(self._sorted, within.start)
            if at < len(self._sorted) and self._sorted[at] < min(known, within.stop):
                self.footprint.ranges.add(Range(within.start, self._sorted[at]))
                return self._taken(index, self._sorted[at])
            if known >= within.stop:
                self.footprint.ranges.add(within)
                return None
            limit = min(self.page << (self._loads[within.stop] // 2), _LARGEST_PAGE)
            self._loads[within.stop] += 1
            self._load(index, [Range(known, within.stop)], limit)

    def some(self, index: Index, within: Range) -> Entry | None:
        """Return any entry in a range; if possible, one that this transaction has reserved."""
        while self._reserves:
            for position in self._reserved:
                if within.start <= position < within.stop and position in self._present:
                    return self._taken(index, position)
            rest = Range(self._reserved_up_to.get(within, within.start), within.stop)
            if rest.start >= rest.stop:
                break
            result = self._run(self._layout.sql("reserve", *widened(rest), str(self.page)))
            is_last = len(result) < self.page or len(result[-1][1]) == LONGEST
            self._reserved_up_to[within] = rest.stop if is_last else positions.after(result[-1][1])
            self._reserved = [entry.position for entry in self._keep(index, result)]
        return self.first(index, within)

    def count(self, index: Index, group: str, within: Range) -> int:
        """Return the number of entries in a range of one group."""
        self.footprint.ranges.add(within)
        if within not in self._totals:
            self._totals[within] = self._stored_count(group, within)
        total = self._totals[within]
        moves = self._moves()
        return total + sum(n for _, one, n in moves if within.start <= one.position < within.stop)

    def statements(self) -> tuple[list[Statement], list[Statement]]:
        """Return the statements that store the entries, and those that change the counters.

        It also completes the `footprint`.
        """
        steps = Counter[str]()
        for index, moved, step in self._moves():
            self.footprint.writes.add(moved.position)
            for counter in self._layout.counters(index, moved):
                steps[counter] += step
        gone = list(self._done or ())
        kept: list[tuple[str, str, str]] = []
        for at, (index, entry) in sorted(self._changed.items()):
            if at in self._stored and self._stored[at] == entry:
                self.footprint.reads.add(at)
            elif entry is None:
                gone.append(at)
                self.footprint.replaced.add(at)
            else:
                kept.append(self._layout.encoded(index, at, entry))
                self.footprint.writes.update((at, entry.position))
                self.footprint.replaced.add(at)
        self.footprint.writes.update(gone)
        sql = self._layout.sql
        entries = [sql("delete", gone)] if gone else []
        entries += [sql("replace", *columns(kept))] if kept else []
        added = [(at, "", str(step)) for at, step in steps.items() if step]
        if not added:
            return entries, []
        return entries, [sql("add", *columns(added)), sql("delete_zero", columns(added)[0])]

    def learn(self) -> None:
        """Note which tables the calls have read at the keys of the entries that they found."""
        for number, rows in self._found.items():
            found = rows | {row[-1:] for row in rows}
            asked = self._rows.asked()
            self._layout.usual[number] = {one.table for one in asked if one.keys in found}

    # --- reading ---

    def _run(self, query: Statement) -> Result:
        return self._layout.database.run([query])[0]

    def _taken(self, index: Index, position: str) -> Entry:
        at, entry = self._present[position]
        self.footprint.reads.add(at)
        self._found[index.number].add(entry.row)
        return entry

    def _show(self, at: str, entry: Entry | None) -> None:
        if entry is not None:
            self._present[entry.position] = at, entry
            insort(self._sorted, entry.position)

    def _load(self, index: Index, ranges: Sequence[Range], limit: int) -> None:
        """Read the first entries of some ranges, and all whose positions are cut like the last."""
        sql = self._layout.sql
        ranges = [*map(widened, ranges)]
        results = self._layout.database.run([sql("page", *one, str(limit)) for one in ranges])
        for (start, stop), result in zip(ranges, results, strict=True):
            if len(result) < limit:
                self._complete.append(Range(start, stop))
            elif len(last := result[-1][1]) < LONGEST:
                self._complete.append(Range(start, positions.after(last)))
            else:
                result.extend(self._run(sql("page", last, positions.after(last), str(2**62))))
                self._complete.append(Range(start, last + END))
        self._keep(index, [row for result in results for row in result])

    def _keep(self, index: Index, result: Result) -> list[Entry]:
        entries = [self._layout.decoded(index, *row) for row in result]
        for (at, *_), entry in zip(result, entries, strict=True):
            if at not in self._stored:
                self._stored[at] = entry
                self._show(at, None if at in self._changed else entry)
        self._fetch(index, [one.row for one in entries], self._layout.usual.get(index.number, ()))
        return entries

    def _fetch(self, index: Index, rows: Sequence[Keys], tables: Iterable[Table]) -> None:
        shapes = self._layout.tables[index.source].keys
        alike = [one for one in tables if one.keys and one.keys == shapes[-len(one.keys) :]]
        self._rows.read(Read(one, row[-len(one.keys) :]) for one in alike for row in rows)
        self._rows.see(shapes, rows)

    # --- counting ---

    def _read_counters(self, counters: Sequence[str]) -> None:
        if wanted := [at for at in counters if at not in self._counters]:
            self._counters |= dict.fromkeys(wanted, 0)
            for at, _, value in self._run(self._layout.sql("entries", wanted)):
                self._counters[at] = int(value)

    def _stored_count(self, group: str, within: Range) -> int:
        weights = Counter(self._counters_below(group, within.stop))
        weights.subtract(self._counters_below(group, within.start))
        needed = [at for at, weight in weights.items() if weight]
        if any(weight < 0 for weight in weights.values()):
            # Entries outside the range cancel out only among counters that one statement has read.
            for at in needed:
                self._counters.pop(at, None)
        self._read_counters(needed)
        return sum(weights[at] * self._counters[at] for at in needed)

    def _counters_below(self, group: str, position: str) -> Iterator[str]:
        """Yield the counters that add up to the entries of a group before a position."""
        for at in range(len(group), len(position)):
            if position[at] == END:
                yield self._layout.counter(position[:at])
            else:
                smaller = DIGITS[: DIGITS.index(position[at])]
                yield from (self._layout.counter(position[:at] + digit) for digit in smaller)

    def _moves(self) -> Iterator[tuple[Index, Entry, int]]:
        """Yield each entry of a counted index that this transaction adds, with 1, or removes."""
        counted = {at: one for at, one in self._changed.items() if one[0].counts != "nothing"}
        if unknown := [at for at in counted if at not in self._stored]:
            self._stored |= dict.fromkeys(unknown)
            for row in self._run(self._layout.sql("entries", unknown)):
                self._stored[row[0]] = self._layout.decoded(counted[row[0]][0], *row)
        for at, (index, new) in counted.items():
            if (old := self._stored[at]) != new:
                if old is not None:
                    yield index, old, -1
                if new is not None:
                    yield index, new, 1


def written_changes(tables: Mapping[str, Table], work: Result) -> list[Change]:
    """Undo `written_row`. Raises `CodecError` or `ValueError` for the key of a newer version."""
    rows: list[Any] = [loads(row[2]) for row in work]
    return [(variable, tables[variable].decode_keys(keys)) for variable, keys in rows]


def columns(rows: Iterable[tuple[str, str, str]]) -> list[list[str]]:
    """Return rows as the parameters of a statement that stores them."""
    return [list(column) for column in zip(*rows, strict=True)]
