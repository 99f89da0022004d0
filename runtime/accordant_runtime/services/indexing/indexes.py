"""A service's indexes, on any kind of place: keeping them right, and answering searches.

The module describes each index (compiler/accordant/emit/indexing/indexes.py). Its `entry` method
says whether a row of the source belongs to it, and under which group and key. That reads only the
entries listed in `reads`, so an index stays right if the method runs again for the rows that each
write affects. An entry's position is its group, its key, and then its element in the order in which
the code breaks ties. So `min`, `max` and `first` return what a scan does.

For `first job in open where owner[job] = who and due[job] <= now by due[job]`, the source is
`open`, the group is a job's owner, and the key its due time. A position is a text that sorts as
these values do. The search is thus one lookup of the least text in a range, which a database's
B-tree and a sorted list in memory can both answer.

Where an index cannot be kept right, because its method raises, the code scans instead.

The validator checks the description and the code against the contract of `Searcher.find`, which
compiler/accordant/validation/indexing/searches.py states. Change both together.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from typing import Any, Final, Literal, NamedTuple, Protocol

import msgspec

from accordant_runtime.contract import Role, Write
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.indexing import index_positions as positions
from accordant_runtime.services.indexing.index_positions import Range
from accordant_runtime.services.sql.tables import Keys, digest, dumps, normal
from accordant_runtime.services.sql.transaction import Failure, Unreadable

type Change = tuple[str, Keys]
"""The variable and keys of a row that was written."""

type Query = tuple[int, list[Any], int, list[tuple[str, Any]]]
"""An index, a group, how many parts of the key precede the bounds, and those."""

UNKEPT: Final = ("sum", "rows")

_MIRRORED: Final = {"<": ">", "<=": ">=", ">": "<", ">=": "<=", "!=": "!="}


class _Dependency(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A variable that an index reads.

    A write affects the `row` that has these places among its keys, or else the rows that another
    `index` has in the group of its first `keys`. An index that nobody keeps may name neither.
    """

    variable: str
    row: list[Any] | None = None
    index: int | None = None
    keys: int = 0


class Index(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """An entry of the module's table. `ties` names the function by which the code sorts a set.

    That is `none` for an index that nobody keeps.
    """

    entry: str
    source: str
    reads: list[_Dependency]
    order: Literal["ascending", "descending", "equality"]
    ties: Literal["repr", "_order", "none"]
    picks: bool
    counts: Literal["nothing", "groups", "ranges"]
    number: int = 0


class Entry(NamedTuple):
    """A row in an index. Its `position` begins with `group`, and goes on with `key`."""

    row: Keys
    position: str
    group: str
    key: str


class Store(Protocol):
    """The entries of all indexes of a module."""

    def outdated(self) -> Collection[Change]:
        """Return the writes that the entries do not reflect yet, each only once."""

    def affected(self, index: Index, rows: Sequence[Keys]) -> Sequence[Keys]:
        """Prepare for computing the entries of rows, and return them as their source has them."""

    def put(self, index: Index, row: Keys, entry: Entry | None) -> None:
        """Replace or remove the entry of a row."""

    def expect(self, index: Index, values: Sequence[Any], *, counting: bool) -> None:
        """Prepare for a search of the group with these values."""

    def first(self, index: Index, within: Range) -> Entry | None:
        """Return the entry with the least position in a range."""

    def some(self, index: Index, within: Range) -> Entry | None:
        """Return the entry of a range that a `pick` should take."""

    def count(self, index: Index, group: str, within: Range) -> int:
        """Return the number of entries in a range of one group."""


class Indexes(Sequence[Index]):
    """The indexes of a module's service. Their positions begin with `name` (index_names.py).

    Those that read a `mapped` variable are left out, since other code writes to it unnoticed. They
    can still be looked up by their numbers. So can the `sums`, which no place keeps, and whose
    numbers are negative. They serve both sums and the searches for `rows`.
    """

    def __init__(
        self, declaration: Declaration, name: str = "", mapped: Collection[str] = ()
    ) -> None:
        module = declaration.module
        table: Any = getattr(module.ROLES[declaration.name], "_INDEXES", {"indexes": []})
        self.name = name
        self._all = [
            msgspec.convert({**one, "number": number}, Index)
            for number, one in enumerate(table["indexes"])
        ]
        self.sums = [
            msgspec.convert({**one, "number": -1 - at}, Index)
            for at, one in enumerate(table.get("sums", ()))
        ]
        self._codec = declaration.codec
        self._ties = {"repr": repr, "_order": getattr(module, "_order", repr)}
        self._is_bucket = declaration.is_bucket
        self._kept = [
            one for one in self._all if not any(read.variable in mapped for read in one.reads)
        ]
        self.helpers_first = sorted(self._kept, key=lambda one: bool(self.helpers(one)))

    def __len__(self) -> int:
        return len(self._kept)

    def __iter__(self) -> Iterator[Index]:
        return iter(self._kept)

    def __getitem__(self, number: Any) -> Any:
        return self._all[number] if number >= 0 else self.sums[-1 - number]

    def stored(self, variable: str) -> str:
        """Return the variable whose rows stand for those of another; a bucket's keys have none."""
        return "objects" if self._is_bucket else variable

    def helpers(self, index: Index) -> list[Index]:
        """Return the indexes that find the rows which a write affects; they need none."""
        return [self._all[one.index] for one in index.reads if one.index is not None]

    def group_text(self, index: Index, values: Sequence[Any]) -> str:
        """Return the beginning of the positions in a group."""
        return f"{self.name}:{index.number}{self._canonical(values)}"

    def key_text(self, index: Index, parts: Sequence[Any]) -> str:
        """Return the text of a key, or of some of its parts."""
        text = positions.key_text(self._canonical(parts) if index.order == "equality" else parts)
        return positions.reverse(text) if index.order == "descending" else text

    def entry(self, code: Role, index: Index, row: Keys) -> Entry | None:
        """Return the entry that a row has in the state of some code."""
        if (found := getattr(code, index.entry)(*row)) is None:
            return None
        group = self.group_text(index, found[0])
        key = self.key_text(index, found[1])
        tie = positions.tie_text(self._ties[index.ties](row[-1]))
        outer = positions.key_text(self._canonical(row[:-1])) if len(row) > 1 else ""
        return Entry(row, group + key + tie + outer, group, key)

    def _canonical(self, values: Sequence[Any]) -> str:
        """Return a short text that is equal exactly for equal values, and no other's beginning."""
        if not values:
            return "[]"
        text = dumps([self._codec.encode(normal(value)) for value in values])
        return text if len(text) < 66 and text.isascii() else f"#{digest(text)}"


class _Tracked:
    """Stands for the `writes` of an operation, and lists the changes that the code notes there."""

    def __init__(self, writes: dict[Change, Write], changes: list[Change]) -> None:
        self._writes = writes
        self._changes = changes

    def __setitem__(self, change: Change, write: Write) -> None:
        self._writes[change] = write
        self._changes.append(change)


class Searcher:
    """Answers the searches of some `code`, which runs operations, from a `store`.

    Once it has `failed`, the code scans, and what it has put into the store must be discarded.
    """

    def __init__(self, indexes: Indexes, store: Store, code: Role) -> None:
        self._indexes = indexes
        self._store = store
        self.failed = False
        self.found: object = None
        self.attach(code)

    def attach(self, code: Role) -> None:
        """Serve other code from now on."""
        self._code = code
        self._forget_writes()
        vars(code)["_index"] = self

    def _forget_writes(self) -> None:
        self.open_writes: list[Change] = []  # those of the running operation
        self._applied = Counter[int]()  # how many of them each index has

    def tracked(self, writes: dict[Change, Write] | _Tracked) -> _Tracked:
        """Return where an operation notes its writes, since its searches must see them."""
        if isinstance(writes, _Tracked):
            return writes
        self.open_writes += writes
        return _Tracked(writes, self.open_writes)

    def find(self, kind: str, queries: Callable[[], Any], summand: object = None) -> bool:
        """Return False if the code must scan. Otherwise `found` has the answer.

        That is the size of a set, or those of its elements that decide the search. Only
        the application's tables answer the kinds `UNKEPT`: a sum, which has a `summand`, and the
        search for all matching rows.
        """
        if kind in UNKEPT:
            return False
        try:
            if not self.failed and (outdated := self._store.outdated()):
                self.update(outdated)
        except Exception as error:
            _reraise_if_fatal(error)
            self.failed = True
        if self.failed:
            return False
        try:
            wanted: list[Query] = [one for one in queries() if one is not None]
        except Exception as error:
            _reraise_if_fatal(error)
            return False  # a scan may not evaluate the term that has raised
        # An operation that assigns `due[job]` and then searches must see its own write. Helper
        # indexes come first, because they tell which rows of the others a write affects.
        for number, *_ in wanted if self.open_writes else ():
            index = self._indexes[number]
            for one in (*self._indexes.helpers(index), index):
                self.update(self.open_writes[self._applied[one.number] :], [one])
                self._applied[one.number] = len(self.open_writes)
        if self.failed:
            return False
        for number, values, *_ in wanted:
            self._store.expect(self._indexes[number], values, counting=kind == "size")
        if kind == "size":
            self.found = sum(self._count(*one) for one in wanted)
        else:
            self.found = {entry.row[-1] for one in wanted for entry in self._entries(kind, *one)}
        return True

    def finish(self, writes: Iterable[Write]) -> None:
        """Update the indexes after an operation has returned."""
        # A search may have seen a tracked write, so those count even if they are not stored.
        changes = dict.fromkeys((*((one.variable, one.keys) for one in writes), *self.open_writes))
        self._forget_writes()
        if changes:
            self.update(changes)

    def update(self, changes: Collection[Change], only: Iterable[Index] | None = None) -> None:
        """Bring the indexes up to date with the state of the code, given the rows that differ."""
        if self.failed:
            return
        indexes = self._indexes
        store = self._store
        try:
            for index in indexes.helpers_first if only is None else only:
                if rows := list(dict.fromkeys(self.affected(index, changes))):
                    for row in store.affected(index, rows):
                        store.put(index, row, indexes.entry(self._code, index, row))
        except Exception as error:
            _reraise_if_fatal(error)
            self.failed = True

    def affected(self, index: Index, changes: Collection[Change]) -> Iterator[Keys]:
        """Yield the rows whose entries in an index depend on some writes."""
        for read in index.reads:
            names = read.variable, self._indexes.stored(read.variable)
            for keys in (keys for variable, keys in changes if variable in names):
                if read.row is not None:
                    yield tuple([_at(keys, place) for place in read.row])
                    continue
                helper = self._indexes[read.index]
                group = self._indexes.group_text(helper, keys[: read.keys])
                yield from (
                    one.row for one in self._all_in(helper, positions.beginning_with(group))
                )

    def _all_in(self, index: Index, within: Range) -> Iterator[Entry]:
        start = within.start
        while entry := self._store.first(index, Range(start, within.stop)):
            yield entry
            start = positions.after(entry.position)

    def _ranges(self, index: Index, prefix: str, bounds: list[tuple[str, Any]]) -> list[Range]:
        is_reversed = index.order == "descending"
        texts = (
            (_MIRRORED[sign] if is_reversed else sign, self._indexes.key_text(index, [value]))
            for sign, value in bounds
        )
        return positions.within(prefix, texts)

    def _count(self, number: int, values: list[Any], _: int, bounds: list[tuple[str, Any]]) -> int:
        index = self._indexes[number]
        group = self._indexes.group_text(index, values)
        ranges = self._ranges(index, group, bounds)
        return sum(self._store.count(index, group, one) for one in ranges)

    def _entries(
        self, kind: str, number: int, values: list[Any], skipped: int, bounds: list[tuple[str, Any]]
    ) -> Iterator[Entry]:
        index = self._indexes[number]
        group = self._indexes.group_text(index, values)
        look_up = self._store.some if index.picks and kind != "first" else self._store.first
        for prefix in self._prefixes(index, group, skipped):
            entries = (look_up(index, one) for one in self._ranges(index, prefix, bounds))
            if found := [entry for entry in entries if entry is not None]:
                yield from found
                return

    def _prefixes(self, index: Index, group: str, parts: int) -> Iterator[str]:
        """Yield a group's text, followed by each value that the first parts of its keys have.

        This is a skip scan. With `where due[job] <= now by (priority[job], due[job])`, the due jobs
        do not form one range, but one for each priority. The search visits the priorities that
        occur, in order, and stops at the first that has a due job.
        """
        if not parts:
            yield group
            return
        start, stop = positions.beginning_with(group)
        while entry := self._store.first(index, Range(start, stop)):
            _, key = getattr(self._code, index.entry)(*entry.row)
            prefix = group + self._indexes.key_text(index, key[:parts])
            yield prefix
            start = max(prefix + positions.END, positions.after(entry.position))


def _at(keys: Any, place: Any) -> Any:
    if isinstance(place, dict):
        return tuple([_at(keys, part) for part in place["parts"]])
    for position in place:
        keys = keys[position]
    return keys


def _reraise_if_fatal(error: Exception) -> None:
    """Raise an error again unless it follows from the state alone.

    An entry method may raise for a row that a scan would never look at, so the code falls back to
    scanning. A lost connection or a lack of memory says nothing about the index, and must fail the
    call instead.
    """
    is_of_database = isinstance(error, Failure) and not isinstance(error, Unreadable)
    if is_of_database or isinstance(error, MemoryError | RecursionError):
        raise error
