"""The query of a variable's view: a typed column for each key and field.

A record, tuple or union has a column for each part, such as `key_1`, `address_city`, or `gift` with
the name of the case and `gift_card_worth`. The fields of a record in `value` have no prefix.
`none`, and the fields of another case, are NULL. Names are in lower case and cut to 63 bytes, and a
repeated one gets `_2`. If the sets or lists in a map are not empty at first, the view lists only
the differences, with a column `present`.

The columns have these types:

- An `int`, a counter or an ordered value is `numeric` in PostgreSQL. In SQLite it is an integer, or
  beyond 64 bits its JSON as text. An owner has the column `…_owner`.
- A `bool` is `boolean` in PostgreSQL, and 0 or 1 in SQLite.
- An enum member, a node, and an opaque string or UUID are text.
- An opaque number or `bool` is text in PostgreSQL. In SQLite it is like an `int` or a `bool`.
- Bytes and other payloads are their stored JSON, as text.
- A collection inside a value is its stored JSON: `jsonb` in PostgreSQL, and text in SQLite.

SQL text cannot hold NUL or a surrogate, so these read as `\\u0000` and `\\ud800`.

See docs/reference/runtime/databases.md.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import takewhile
from typing import Any, Final, NamedTuple

from accordant_runtime.groups import grouped_services
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.engines.postgresql_session import identifier
from accordant_runtime.services.sql.tables import Keys, Table, dumps
from accordant_runtime.services.sql_views.view_dialects import Dialect, Node, document
from accordant_runtime.services.stored_identity import Fields
from accordant_runtime.services.stored_values import by_class, field_names
from accordant_runtime.types import (
    BoolShape,
    ClassShape,
    EnumShape,
    IntegerShape,
    IntShape,
    ListShape,
    MapShape,
    NodeShape,
    OpaqueShape,
    OptionShape,
    SetShape,
    Shape,
    TupleShape,
    UnionShape,
    inside,
)

_LONGEST_NAME: Final = 63
"""The bytes of a name that PostgreSQL keeps."""

_MOST_COLUMNS: Final = 250
"""A key or value with more parts is one column of JSON."""


class _Column(NamedTuple):
    """An expression, and the fields and positions that lead to it."""

    words: tuple[str, ...]
    sql: str
    is_json: bool = False


def view_query(
    declaration: Declaration, table: Table, recorded: Mapping[str, Fields], dialect: Dialect
) -> str:
    """Return the query that shows a table. `recorded` are the changed records of its variable."""
    shape = declaration.variables[table.variable]
    flattener = _Flattener(dialect, by_class(shape, recorded))
    initial = _initial_rows(declaration, table)
    # Every key of a map has the initial elements, so only the differences can be listed.
    lists_differences = table.depth > 0 and bool(initial)
    value = document(dialect, "t.value")
    columns = _key_columns(table, flattener, document(dialect, "t.key"))
    indexed = index_columns(declaration, table, recorded, dialect)
    exact = _key_columns(table, flattener, document(dialect, "key"))[: len(indexed)]
    unstored = {} if table.depth else initial
    source = _source(table, dialect, unstored, indexed, [column.sql for column in exact])
    for at in range(len(indexed)):
        columns[at] = _Column(columns[at].words, f"t.part_{at}")
    is_present = None
    if isinstance(table.leaf, ListShape):
        position = dialect.integer(_keys(table, document(dialect, "t.key"))[-1])
        if not lists_differences:
            position = _rank(columns, position)
        columns.append(_Column(("position",), position))
        columns += _value_columns(flattener, table.leaf.element, value.at(0))
        is_present = "t.value <> '[]'"
    elif isinstance(table.leaf, SetShape):
        is_present = "t.value = 'true'"
    else:
        columns += _value_columns(flattener, table.leaf, value)
    condition = "t.shown"
    if is_present and lists_differences:
        columns.append(_Column(("present",), is_present))
    elif is_present:
        condition = f"t.shown AND {is_present}"
    names = _distinct(["_".join(column.words) for column in columns])
    selected = (f"{one.sql} AS {identifier(n)}" for one, n in zip(columns, names, strict=True))
    return f"SELECT {', '.join(selected)} FROM ({source}) AS t WHERE {condition}"


def index_columns(
    declaration: Declaration, table: Table, recorded: Mapping[str, Fields], dialect: Dialect
) -> list[str]:
    """Return the expressions of the view's first columns, on which a table should have an index."""
    own = dialect.for_index()
    flattener = _Flattener(own, by_class(declaration.variables[table.variable], recorded))
    most = dialect.most_indexed(has_group=declaration.name in grouped_services(declaration.module))
    columns = _key_columns(table, flattener, document(own, "key"))[:most]
    return [column.sql for column in takewhile(lambda column: not column.is_json, columns)]


def _keys(table: Table, key: Node) -> list[Node]:
    return [key] if len(table.keys) == 1 else [key.at(at) for at in range(len(table.keys))]


def _key_columns(table: Table, flattener: _Flattener, key: Node) -> list[_Column]:
    """Return the columns of all keys but the position in a list."""
    keys = _keys(table, key)
    named = len(keys) - 1 if table.is_list else len(keys)
    columns: list[_Column] = []
    for at in range(named):
        words = ("key",) if named == 1 else ("key", str(at + 1))
        columns += flattener.whole(table.keys[at], keys[at], words)
    return columns


def _value_columns(flattener: _Flattener, shape: Shape, node: Node) -> list[_Column]:
    """Return the columns of a value. The fields of a record have no prefix."""
    columns = flattener.whole(shape, node, ("value",))
    content = shape.content if isinstance(shape, OptionShape) else shape
    if not isinstance(content, ClassShape) or content.ordered:
        return columns
    return [_Column(column.words[1:] or column.words, column.sql) for column in columns]


def _rank(keys: Sequence[_Column], position: str) -> str:
    """Return a position in a list counted from 0. The stored ones start anywhere."""
    partition = f"PARTITION BY {', '.join(column.sql for column in keys)} " if keys else ""
    return f"row_number() OVER ({partition}ORDER BY {position}) - 1"


def _initial_rows(declaration: Declaration, table: Table) -> dict[Keys, Any]:
    """Return the rows that the initial value stands for; of a map, those of an entry."""
    code: Any = declaration.code()
    if table.depth == 0:
        value = getattr(code, code.VARIABLES[table.variable])
    elif isinstance(table.leaf, SetShape):
        value = code._sets.initial[table.variable]
    elif isinstance(table.leaf, ListShape):
        value = code._lists.initial[table.variable]
    else:
        return {}
    if isinstance(table.leaf, SetShape):
        return {(element,): True for element in value}
    if isinstance(table.leaf, ListShape):
        return {(position,): (element,) for position, element in enumerate(value)}
    return {(): value}


def _source(
    table: Table,
    dialect: Dialect,
    initial: Mapping[Keys, Any],
    indexed: Sequence[str],
    exact: Sequence[str],
) -> str:
    """Return a query for a table, with those `initial` rows that it has not replaced.

    Each row is `shown` once, with the first parts of its key: the `indexed` expressions, or the
    `exact` ones if the index does not cover it. PostgreSQL would not use an index for a join if a
    part of the union had a `WHERE`.
    """

    def select(parts: Sequence[str], is_shown: str, rows: str) -> str:
        named = "".join(f", {part} AS part_{at}" for at, part in enumerate(parts))
        return f"SELECT key, value, {is_shown} AS shown{named} FROM {rows}"

    name = dialect.name(table.name)
    coverage = dialect.coverage(indexed) if indexed else None
    queries = [select(indexed, coverage.indexed if coverage else "1 = 1", name)]
    if coverage:
        queries.append(select(exact, coverage.other, name))
    if initial:
        rows = sorted((table.id(keys), *table.encode(keys, one)) for keys, one in initial.items())
        values = ", ".join(f"({', '.join(map(dialect.literal, row))})" for row in rows)
        unreplaced = (
            f"(SELECT column2 AS key, column3 AS value FROM (VALUES {values}) AS i "
            f"WHERE column1 NOT IN (SELECT id FROM {name})) AS i"
        )
        queries.append(select(exact, "1 = 1", unreplaced))
    return " UNION ALL ".join(queries)


def _distinct(names: Sequence[str]) -> Iterator[str]:
    """Yield the names in lower case, shortened and numbered as far as necessary."""
    taken: set[str] = set()
    for whole in names:
        number = 1
        name = _shortened(whole, "")
        while name in taken:
            number += 1
            name = _shortened(whole, f"_{number}")
        taken.add(name)
        yield name


def _shortened(name: str, suffix: str) -> str:
    return name.lower().encode()[: _LONGEST_NAME - len(suffix)].decode(errors="ignore") + suffix


class _Flattener:
    """Takes values apart. `changed` are the records that have gained fields, by their classes."""

    def __init__(self, dialect: Dialect, changed: Mapping[type, Fields]) -> None:
        self._dialect = dialect
        self._changed = changed

    def whole(self, shape: Shape, node: Node, words: tuple[str, ...]) -> list[_Column]:
        """Return the columns of a key or a value; there is at least one."""
        records = (field_names(one) for one in inside(shape) if isinstance(one, ClassShape))
        # With two fields of one stored name, a value may be stored in positional form.
        has_names = all(len(set(names)) == len(names) for names in records)
        columns = list(self._columns(shape, node, words)) if has_names else []
        if 0 < len(columns) <= _MOST_COLUMNS:
            return columns
        return [_Column(words, self._dialect.json(node), is_json=True)]

    def _columns(self, shape: Shape, node: Node, words: tuple[str, ...]) -> Iterator[_Column]:
        dialect = self._dialect
        match shape:
            case BoolShape():
                yield _Column(words, dialect.boolean(node))
            case IntShape() | IntegerShape() | ClassShape(ordered=True, parts=(_,)):
                yield _Column(words, dialect.integer(node))
            case NodeShape() | EnumShape():
                yield _Column(words, dialect.text(node))
            case OpaqueShape():
                yield _Column(words, dialect.opaque(node))
            case SetShape() | ListShape() | MapShape():
                yield _Column(words, dialect.json(node), is_json=True)
            case OptionShape(content=content):
                yield from self._columns(content, node, words)
            case TupleShape(parts=parts):
                for at, part in enumerate(parts):
                    yield from self._columns(part, node.at(at), (*words, str(at + 1)))
            case ClassShape(ordered=True):  # `zero` is a number, and has no owner
                has_owner = dialect.exists(node.at(1))
                number = f"CASE WHEN {has_owner} THEN {dialect.integer(node.at(0))}"
                yield _Column(words, f"{number} ELSE {dialect.integer(node)} END")
                yield _Column((*words, "owner"), dialect.text(node.at(1)))
            case ClassShape():
                yield from self._fields(shape, node, words, f"{dialect.json(node)} IS NOT NULL")
            case UnionShape(names=names, cases=cases):
                yield _Column(words, dialect.case(node))
                for name, case in zip(names, cases, strict=True):
                    is_case = f"{dialect.case(node)} = {dialect.literal(name)}"
                    yield from self._fields(case, node.at(name), (*words, name), is_case)

    def _fields(
        self, record: ClassShape, node: Node, words: tuple[str, ...], is_present: str
    ) -> Iterator[_Column]:
        """Yield the columns of a record. Added fields come last, and may have their defaults."""
        dialect = self._dialect
        parts = dict(zip(field_names(record), record.parts, strict=True))
        fields = self._changed.get(record.make) or Fields(tuple(parts), {})
        for name in fields.first:
            yield from self._columns(parts[name], node.at(name), (*words, name))
        for name, value in fields.added.items():
            default = document(dialect, dialect.literal(dumps(value)))
            stored = self._columns(parts[name], node.at(name), (*words, name))
            for one, other in zip(stored, self._columns(parts[name], default, ()), strict=True):
                sql = (
                    f"CASE WHEN {dialect.exists(node.at(name))} THEN {one.sql} "
                    f"WHEN {is_present} THEN {other.sql} END"
                )
                yield one._replace(sql=sql)
