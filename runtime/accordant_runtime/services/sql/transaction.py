"""One serializable transaction on a service's tables, in few round trips.

Reading more rows than an operation needs never changes its result, so the guesses here affect only
speed. A row that cannot be decoded may be a newer version's, so it is an error only once an
operation needs it. Writes are collected, and sent with the commit.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from itertools import product
from typing import Any, Final, NamedTuple, Protocol
from uuid import uuid4

from accordant_runtime.calls import Values
from accordant_runtime.codec import CodecError
from accordant_runtime.services.indexing.index_positions import beginning_with
from accordant_runtime.services.lazy_variables import ABSENT
from accordant_runtime.services.sql.argument_parts import ArgumentParts
from accordant_runtime.services.sql.tables import Keys, Table
from accordant_runtime.types import Shape, components, inside

type Statement = tuple[str, Sequence[str | list[str]]]
"""SQL and its parameters."""

type Result = list[tuple[str, ...]]

type Changes = dict[str, dict[str, tuple[str, str] | None]]
"""By table and id, the key and value of a row; None deletes it."""


SQL: Final = {
    "commit": "COMMIT",
    "heartbeat": "SELECT 1",
    "scan": 'SELECT key, value FROM "{0}" WHERE id >= $1 AND id < $2 ORDER BY id',
    "ends": 'SELECT (SELECT id FROM "{0}" WHERE id >= $1 AND id < $2 ORDER BY id LIMIT 1), '
    '(SELECT id FROM "{0}" WHERE id >= $3 AND id < $4 ORDER BY id DESC LIMIT 1)',
    # The table of the indexes.
    "some": 'SELECT id, key, value FROM "{0}" WHERE id >= $1 AND id < $2 ORDER BY id '
    "LIMIT CAST($3 AS bigint)",
    "page": 'SELECT id, key, value FROM "{0}" WHERE key >= $1 AND key < $2 ORDER BY key LIMIT $3',
    "beyond": 'SELECT id FROM "{0}" WHERE id >= $1 AND id < $2 ORDER BY id LIMIT 1 '
    "OFFSET CAST($3 AS bigint)",
    "delete_range": 'DELETE FROM "{0}" WHERE id >= $1 AND id < $2',
    "create_positions": 'CREATE INDEX IF NOT EXISTS "key${1}" ON "{0}" (key)',
}
"""The statements that all dialects share."""


class Failure(Exception):
    """The database has failed, or cannot be reached. The message has no password.

    It `is_about_data` if a value that a statement was given or has read is the cause. If it
    `is_about_statement`, the database is intact, but cannot run that text.
    """

    is_about_data = False
    is_about_statement = False


class Conflict(Failure):
    """Another transaction was in the way. This one has had no effect."""


class NoConnection(Failure):
    """No server has answered an attempt to connect."""


class Unusable(Failure):
    """Trying again will not help."""


class Unreadable(Unusable):
    """A row cannot be decoded. The transaction is intact."""


class Violation(Failure):
    """The data rules a transaction out, as by a constraint. It has had no effect.

    The message has none of the user's values, so it can be logged. The `detail` may have some.
    """

    def __init__(self, message: str, detail: str = "") -> None:
        super().__init__(message)
        self.detail = detail


class Locked(Violation):
    """A row of the application's stays locked by another transaction, to which we give way."""


class Database(Protocol):
    """A connection that one thread uses. `sql` has its dialect, as templates for tables' names."""

    sql: Mapping[str, str]

    def run(self, statements: Sequence[Statement]) -> list[Result]:
        """Connect if necessary, and run statements in one round trip. Raises `Failure`."""

    def rollback(self) -> None:
        """End the open transaction, if there is one. It never raises."""

    def holds_locks(self) -> bool:
        """Whether a lock has outlasted its transaction. `rollback` tries to release it."""

    def close(self) -> None:
        """Disconnect. It never raises."""


def statement(database: Database, kind: str, table: str, *values: str | list[str]) -> Statement:
    """Return a statement in a database's dialect."""
    return _with_table(database.sql[kind], table), values


@lru_cache(maxsize=4096)
def _with_table(template: str, table: str) -> str:
    """Returning the same object also spares those who look a text up from hashing it again."""
    return template.format(table)


def pages(database: Database, table: str, size: int) -> Iterator[Result]:
    """Yield the ids, keys and values of all rows of a table, in an open transaction."""
    start = ""
    while rows := database.run([statement(database, "some", table, start, "~", str(size))])[0]:
        yield rows
        start = f"{rows[-1][0]} "  # no id has a character below the space


class Read(NamedTuple):
    """A row, or all rows whose keys begin so, or those at the keys of the table `along`.

    With `ends`, it is only the first and the last position of the list at those keys.
    """

    table: Table
    keys: Keys
    along: Table | None = None
    ends: bool = False


class _Cache:
    """What has been read of one table. `below` has the rows under each prefix of a scanned one.

    `along` has the tables at whose keys its rows were read.
    """

    def __init__(self) -> None:
        self.values: dict[Keys, Any] = {}
        self.scanned: set[Keys] = set()
        self.below: dict[Keys, dict[Keys, Any]] = defaultdict(dict)
        self.along: set[Table] = set()
        self.asked = self.guessed = 0
        self.unreadable: Unreadable | None = None

    def has(self, keys: Keys) -> bool:
        return keys in self.values or any(keys[:n] in self.scanned for n in range(len(keys) + 1))


class Transaction:
    """The rows that a transaction has read."""

    def __init__(self, database: Database) -> None:
        self._database = database
        self._caches: dict[Table, _Cache] = defaultdict(_Cache)
        self._seen: list[tuple[Sequence[Shape], Sequence[Values], dict[Shape, set[Any]]]] = []
        self._spans: dict[Table, _Cache] = defaultdict(_Cache)  # whose values are ranges
        self._sliced: set[Read] = set()  # the lists that were read whole for a slice
        self._used: set[Read] = set()
        self._used_earlier: list[set[Read]] = []

    def entry(self, table: Table, keys: Keys) -> Any:
        """Return the value of a row, or `ABSENT`."""
        return self._need(Read(table, keys)).values.get(keys, ABSENT)

    def scan(self, table: Table, prefix: Keys) -> Mapping[Keys, Any]:
        """Return all rows whose keys begin so."""
        return self._need(Read(table, prefix)).below[prefix]

    def fetch(self, table: Table, keys: Iterable[Keys]) -> None:
        """Read rows that are about to be needed."""
        self.read(Read(table, one) for one in keys)

    def span(self, table: Table, keys: Keys) -> range:
        """Return the positions of the list at some keys."""
        span: range = self._need(Read(table, keys, ends=True)).values[keys]
        return span

    def elements(self, table: Table, keys: Keys, positions: range) -> list[Any]:
        """Return the value of the row at each of some positions in that span, or `ABSENT`."""
        rows = [(*keys, position) for position in positions]
        cache = self._caches[table]
        # A scan is cheaper for most of a list. It must not become a habit: the next may be long.
        if 2 * len(rows) > len(self.span(table, keys)):
            self.fetch(table, [keys])
            if cache.has(keys):
                self._sliced.add(Read(table, keys))
                return [cache.values.get(row, ABSENT) for row in rows]
        self.fetch(table, rows)
        return [self.entry(table, row) for row in rows]

    def fresh(self, *question: object) -> object:
        """Return a value for `fresh`."""
        return str(uuid4())

    def known(self, table: Table) -> list[tuple[Keys, Any]]:
        """Return the rows of a table that have been read."""
        if error := self._caches[table].unreadable:
            raise error
        return [row for row in self._caches[table].values.items() if row[1] is not ABSENT]

    def asked(self) -> set[Read]:
        """Return the rows, and the beginnings of keys, that calls have asked for."""
        return self._used.union(*self._used_earlier)

    def needed_rows(self) -> Iterator[tuple[Table, str, bool]]:
        """Yield the id of each row that calls depend on, with True, or the beginning of many."""
        for table, keys, _, ends in self.asked() | self._sliced:
            if ends and (span := self._spans[table].values[keys]):
                # Positions are consecutive, so an end moves only if one of these rows is written.
                for position in span.start - 1, span.start, span.stop - 1, span.stop:
                    yield table, table.id((*keys, position)), True
                continue
            yield table, table.id(keys), len(keys) == len(table.keys)
            cache = self._caches[table]
            if cache.values.get(keys) is ABSENT:
                # The row was looked for only if the other table had its key in that statement too.
                yield from ((other, other.id(keys), True) for other in cache.along)

    def habits(self, arguments: Values) -> set[Read]:
        """Return what to read at once for the next such call, and forget what this one has used.

        The keys are positions in its `ArgumentParts`.
        """
        used, self._used = self._used, set()
        self._used_earlier.append(used)
        scanned = [one.table for one in used if not one.keys and len(one.table.keys) == 1]
        found = set()
        parts = ArgumentParts(arguments)
        for table, keys, _, ends in used:
            if (positions := parts.positions(keys)) is not None:
                found.add(Read(table, positions, ends=ends))
            elif not table.is_list:
                alike = (one for one in scanned if one.keys == table.keys and not one.is_list)
                found.update(Read(table, (), t) for t in alike if keys in self._caches[t].values)
        return found

    def see(self, shapes: Sequence[Shape], rows: Sequence[Values]) -> None:
        """Note values that belong together: code that looks up one may look up all."""
        self._seen.append((shapes, rows, {}))

    def read(self, reads: Iterable[Read], first: Sequence[Statement] = ()) -> list[Result]:
        """Read what is not known yet, in one round trip with `first`; return their results."""
        database, statements = self._database, [*first]
        wide, points = list[Read](), defaultdict[Table, list[Keys]](list)
        for read in dict.fromkeys(reads):
            table, keys, along, ends = read
            if self._has(read):
                continue
            if ends:
                bounds = beginning_with(table.id(keys))
                statements.append(statement(database, "ends", table.name, *bounds, *bounds))
            elif along is not None:
                statements.append((database.sql["along"].format(table.name, along.name), ()))
            elif len(keys) < len(table.keys):
                prefix = table.id(keys)
                statements.append(statement(database, "scan", table.name, prefix, f"{prefix}~"))
            else:
                points[table].append(keys)
                continue
            wide.append(read)
        for table, wanted in points.items():
            statements.append(statement(database, "get", table.name, [*map(table.id, wanted)]))
        results = database.run(statements) if statements else []
        rest = iter(results[len(first) :])
        incomplete = set()
        for table, keys, along, ends in wide:
            result = next(rest)
            if ends:
                positions = [int(id.removeprefix(table.id(keys))) for id in result[0] if id]
                self._spans[table].values[keys] = _span_of(positions)
                continue
            cache, rows = self._caches[table], self._keep(table, result)
            if len(rows) < len(result):
                incomplete.add(table)
            elif along is None:
                cache.scanned.add(keys)
                for (row, value), length in product(rows, range(len(keys), len(table.keys))):
                    cache.below[row[:length]][row] = value
        for table, result in zip(points, rest, strict=True):
            if len(self._keep(table, result)) < len(result):
                incomplete.add(table)
        for table, _, along, _ in wide:
            if along is not None:
                points[table] += self._caches[along].below[()]
                self._caches[table].along.add(along)
        for table in points.keys() - incomplete:
            for keys in points[table]:
                self._caches[table].values.setdefault(keys, ABSENT)
        return results[: len(first)]

    def _has(self, read: Read) -> bool:
        """Whether something is known. The ends of a list follow from a scan."""
        table, keys, _, ends = read
        cache = self._caches[table]
        if not ends:
            return cache.has(keys)
        spans = self._spans[table].values
        if keys not in spans and cache.has(keys):
            spans[keys] = _span_of([row[-1] for row in cache.below[keys]])
        return keys in spans

    def _keep(self, table: Table, result: Result) -> list[tuple[Keys, Any]]:
        """Cache and return the rows that can be decoded."""
        rows = []
        for key, value in result:
            try:
                rows.append(table.decode(key, value))
            except (CodecError, ValueError, TypeError) as error:
                self._caches[table].unreadable = Unreadable(
                    f"a row of {table.name} is damaged ({error}); restore it, or use the newer "
                    "version of the spec if one has written it"
                )
        self._caches[table].values.update(rows)
        self.see((*table.keys, table.value), [(*keys, value) for keys, value in rows])
        return rows

    def _need(self, read: Read) -> _Cache:
        table, keys, _, ends = read
        cache = (self._spans if ends else self._caches)[table]
        cache.asked += 1
        self._used.add(read)
        if not self._has(read):
            # Guessing stops while less than half of it has been of use.
            others = self._likely(table, keys, cache) if cache.guessed <= 2 * cache.asked else []
            cache.guessed += len(others)
            self.read(Read(table, one, ends=ends) for one in (keys, *others))
        if cache.unreadable and not cache.has(keys):
            self.fetch(table, (keys,))
            if not cache.has(keys):
                raise cache.unreadable
        return cache

    def seen_with(self, value: object, shape: Shape | None = None) -> list[Any]:
        """Return the largest group of values of a shape, or of any, that a value was seen in."""
        near: list[Any] = []
        for shapes, rows, found in reversed(self._seen[-16:]):
            for one in [shape] if shape else {part for own in shapes for part in inside(own)}:
                if one not in found:
                    parts = (part for row in rows for part in zip(shapes, row, strict=True))
                    found[one] = set(_within(parts, one))
                if value in found[one] and len(found[one]) > max(len(near), 1):
                    near = list(found[one])
        return near

    def _likely(self, table: Table, keys: Keys, cache: _Cache) -> list[Keys]:
        """Guess what a loop will look up next: values seen with a key, or the next integers."""
        for at in reversed(range(len(keys))):
            key = keys[at]
            near = self.seen_with(key, table.keys[at])
            if type(key) is int and not near and cache.has((*keys[:at], key - 1, *keys[at + 1 :])):
                near = list(range(key, key + cache.asked))
            if near:
                return [(*keys[:at], other, *keys[at + 1 :]) for other in near]
        return []


def _span_of(positions: Sequence[int]) -> range:
    return range(min(positions), max(positions) + 1) if positions else range(0)


def _within(parts: Iterable[tuple[Shape, Any]], wanted: Shape) -> Iterator[Any]:
    for shape, value in parts:
        if shape == wanted:
            yield value
        else:
            yield from _within(components(shape, value), wanted)
