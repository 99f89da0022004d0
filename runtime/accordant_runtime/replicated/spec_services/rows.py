"""The rows of a service on Raft, and how the code of a version runs on them.

The rows have the types of the newest version. The previous version's code reads them one by one,
as it does in a database, and what it reads and writes is converted.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from accordant_runtime.calls import Values
from accordant_runtime.codec import Json
from accordant_runtime.contract import Role, Write
from accordant_runtime.conversion import Conversion, Convert, Unrepresentable, same
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.lazy_variables import ABSENT, Loader
from accordant_runtime.services.sql.tables import Keys, Table, by_variable, tables_of
from accordant_runtime.types import BoolShape, IntegerShape, MapShape, SetShape, Shape

type Rows = dict[tuple[str, Values], object]
"""The latest write to each variable and keys, unless it has restored the initial value."""


def encoded(declaration: Declaration, rows: Rows) -> Iterator[Json]:
    """Yield each row as `[variable, keys, value]`."""
    encode = declaration.codec.encode
    return ([name, encode(keys), encode(value)] for (name, keys), value in rows.items())


def decoded(declaration: Declaration, name: str, keys: list[Json], value: Json) -> Write:
    """Return the write that an encoded row stands for."""
    decode, shape, found = declaration.codec.decode, declaration.variables[name], []
    for key in keys:
        part: Shape
        if isinstance(shape, MapShape):
            part, shape = shape.key, shape.value
        elif isinstance(shape, SetShape):
            part, shape = shape.element, BoolShape()
        else:  # a position of a list holds a list of at most one element
            part = IntegerShape()
        found.append(decode(part, key))
    write: Write = declaration.module.Write(name, tuple(found), decode(shape, value))
    return write


class NewerValue(Exception):
    """A call has met a row that its version cannot represent."""


class _Converter(NamedTuple):
    """Converts the keys and the values of a variable's rows in one direction."""

    of_keys: Sequence[Convert]
    value: Convert

    def keys(self, keys: Keys) -> Keys:
        return tuple(convert(key) for convert, key in zip(self.of_keys, keys, strict=False))


class _Variable(NamedTuple):
    """Where a variable's rows are, and the conversions to and from their types."""

    rows: Rows
    up: _Converter
    down: _Converter


class View:
    """The `rows` of the version `newest`, as the version `declaration` reads and writes them.

    `own` has the rows of the variables that the newest version lacks.
    """

    def __init__(self, declaration: Declaration, newest: Declaration, rows: Rows) -> None:
        self.declaration = declaration
        self.own: Rows = {}
        self._tables, theirs = tables_of(declaration), tables_of(newest)
        up = Conversion(declaration.module, newest.module)
        down = Conversion(newest.module, declaration.module)
        self._variables: dict[str, _Variable] = {}
        for name, table in self._tables.items():
            if name in theirs and declaration is not newest:
                both = _converter(up, table, theirs[name]), _converter(down, theirs[name], table)
                self._variables[name] = _Variable(rows, *both)
            else:
                unchanged = _Converter([same for _ in table.keys], same)
                place = rows if name in theirs else self.own
                self._variables[name] = _Variable(place, unchanged, unchanged)

    def code(self) -> Role:
        """Return the version's code for one call.

        It reads whole lists, as in all releases, since servers must agree on each `NewerValue`.
        """
        tables = by_variable(self.declaration, self._tables)
        return Loader(self.declaration, tables, self, whole_lists=True).code

    def store(self, writes: Iterable[Write]) -> list[Write]:
        """Apply the writes of a call; return them with the keys that the rows have."""
        stored = []
        for write in writes:
            if (variable := self._variables.get(write.variable)) is None:
                continue  # the keys of a bucket follow from its objects
            at = write.variable, variable.up.keys(write.keys)
            if write.initial:
                variable.rows.pop(at, None)
            else:
                variable.rows[at] = variable.up.value(write.value)
            stored.append(self.declaration.module.Write(*at, write.value, write.initial))
        return stored

    def entry(self, table: Table, keys: Keys) -> Any:
        """Return the value of a row, or `ABSENT`."""
        rows, up, down = self._variables[table.variable]
        value = rows.get((table.variable, up.keys(keys)), ABSENT)
        return value if value is ABSENT else _exactly(table, value, down.value, up.value)

    def fetch(self, table: Table, keys: Iterable[Keys]) -> None:
        """Do nothing, since all rows are in memory."""

    def scan(self, table: Table, prefix: Keys) -> Mapping[Keys, Any]:
        """Return all rows whose keys begin so."""
        rows, up, down = self._variables[table.variable]
        start = up.keys(prefix)
        return {
            _exactly(table, keys, down.keys, up.keys): _exactly(table, value, down.value, up.value)
            for (name, keys), value in rows.items()
            if name == table.variable and keys[: len(start)] == start
        }

    def span(self, table: Table, keys: Keys) -> range:
        """Return the positions of the list at some keys."""
        rows, up, _ = self._variables[table.variable]
        own = table.variable, up.keys(keys)
        positions: list[Any] = [row[-1] for name, row in rows if (name, row[:-1]) == own]
        return range(min(positions), max(positions) + 1) if positions else range(0)

    def elements(self, table: Table, keys: Keys, positions: range) -> list[Any]:
        """Return the value of the row at each of some positions in that span, or `ABSENT`."""
        return [self.entry(table, (*keys, position)) for position in positions]


def _converter(conversion: Conversion, source: Table, target: Table) -> _Converter:
    keys = list(map(conversion.of, source.keys, target.keys))
    return _Converter(keys, conversion.of(source.value, target.value))


def _exactly(table: Table, value: Any, down: Convert, up: Convert) -> Any:
    """Return a value in the older version, unless that would lose a part of it."""
    try:
        if up(older := down(value)) == value:
            return older
    except Unrepresentable:
        pass
    raise NewerValue(f"`{table.variable}` has a value of a newer version; use that version")
