"""How SQLite and PostgreSQL read typed values from JSON text, and keep views (views.py).

The SQL uses only built-in functions, so any client can query the views. It also avoids recent
syntax: an SQLite library that cannot parse one view refuses the whole file. It also keeps to the
functions that sqlite_schema.py allows.

Every write evaluates the expressions of an index. So those of `for_index` must not fail on any key,
even of another version of the spec, and must have the same value in every version of the database.
"""

from base64 import b64encode
from collections.abc import Callable, Sequence
from string import ascii_lowercase, ascii_uppercase, digits
from typing import Final, NamedTuple, Protocol
from uuid import UUID

from accordant_runtime.payloads import pack
from accordant_runtime.services.engines import sqlite_schema
from accordant_runtime.services.engines.postgresql_session import identifier, literal
from accordant_runtime.services.sql.transaction import Database, Result, Statement

type Run = Callable[[Sequence[Statement]], list[Result]]

_PACKED_UUID: Final = b64encode(pack(UUID(int=0))).decode()
_UUID_START: Final = f"{_PACKED_UUID[:17]}[A-P]"
"""A packed UUID has 13 fixed bytes, and then its own 16. In base 64, 21 digits and `=` follow."""
_UUID_PATTERN: Final = f"{_UUID_START}{'?' * 21}="

_UUID_GROUPS: Final = (104, 136), (136, 152), (152, 168), (168, 184), (184, 232)
"""The bits of a packed UUID that make each of its groups of digits."""

_LONG_KEY: Final = 400
"""PostgreSQL limits the size of an index entry, so keys of so many bytes get none."""

_MOST_INDEXED: Final = 4
"""So many columns of a key are in PostgreSQL's index."""


class Node(NamedTuple):
    """The part at a `path` of some JSON, which is the value of the SQL expression `document`."""

    document: str
    path: tuple[str | int, ...] = ()

    def at(self, *steps: str | int) -> Node:
        """Return a part of this part."""
        return Node(self.document, (*self.path, *steps))


class Coverage(NamedTuple):
    """Conditions on the column `key`: for the rows that an index finds by key, and the others."""

    indexed: str
    other: str


class Dialect(Protocol):
    """SQL for a kind of database. Each expression is NULL where its node is missing or null."""

    def for_index(self) -> Dialect:
        """Return the dialect for the columns of an index."""

    def most_indexed(self, *, has_group: bool) -> int:
        """Return how many columns of a key can have expressions of `for_index`."""

    def coverage(self, columns: Sequence[str]) -> Coverage:
        """Return for which rows these expressions of `for_index` have the view's values."""

    def index_definitions(self, columns: Sequence[str]) -> list[str]:
        """Return the indexes that find both kinds of rows, each as it follows the table's name."""

    def name(self, relation: str) -> str:
        """Return the name of a table or view."""

    def literal(self, text: str) -> str:
        """Return a string."""

    def parsed(self, text: str) -> str:
        """Return the document of an expression that has JSON as text."""

    def exists(self, node: Node) -> str:
        """Return the condition that a node is there, also as null."""

    def text(self, node: Node) -> str:
        """Return a string."""

    def integer(self, node: Node) -> str:
        """Return an integer of any size."""

    def boolean(self, node: Node) -> str:
        """Return a truth value."""

    def opaque(self, node: Node) -> str:
        """Return an opaque value: a string or a UUID as text, and what has no SQL type as JSON."""

    def json(self, node: Node) -> str:
        """Return an array or an object as JSON."""

    def case(self, node: Node) -> str:
        """Return the name of a union's case."""

    def marked(self, run: Run, mark: str) -> dict[str, str]:
        """Return the marks of the views whose marks begin with `mark`, by the views' names."""

    def indexes(self, run: Run) -> Result:
        """Return the name and the table of every index."""

    def by_hand(self, creation: str) -> str:
        """Return a `CREATE INDEX` as a person should run it on a large table."""

    def preparation(self) -> list[Statement]:
        """Return the statements that begin each transaction on the views."""

    def repairs(self, database: Database) -> list[Statement]:
        """Return the statements that undo harm which earlier nodes have done to the database."""

    def replace(self, run: Run, view: str, query: str, mark: str, *, exists: bool) -> None:
        """Create a view with a mark, in place of the one that `exists`."""


def document(dialect: Dialect, text: str) -> Node:
    r"""Return the JSON in a column, in which NUL and surrogates read as `\u0000` and `\ud800`.

    SQL text cannot have those characters. Escaped backslashes are first taken out of the way.
    """
    for old, new in (r"\\", r"\u005c"), (r"\u0000", r"\u005cu0000"), (r"\ud", r"\u005cud"):
        text = f"replace({text}, {dialect.literal(old)}, {dialect.literal(new)})"
    return Node(dialect.parsed(text))


class SQLiteViews:
    """The `Dialect` of SQLite, whose columns can have values of several types."""

    def for_index(self) -> Dialect:
        """Return the dialect for the columns of an index."""
        return _SQLiteIndexes()

    def most_indexed(self, *, has_group: bool) -> int:
        """Count the first column that differs between rows, and the group before it."""
        return 2 if has_group else 1

    def coverage(self, columns: Sequence[str]) -> Coverage:
        """Test the last column. If that could be read, so could a group before it."""
        return Coverage(f"({columns[-1]}) IS NOT NULL", f"({columns[-1]}) IS NULL")

    def index_definitions(self, columns: Sequence[str]) -> list[str]:
        """Return one index, in which the other rows are under NULL."""
        return [f"(({columns[-1]}))"]

    def name(self, relation: str) -> str:
        """Return the name of a table or view."""
        return identifier(relation)

    def literal(self, text: str) -> str:
        """Return a string."""
        return "'" + text.replace("'", "''") + "'"

    def parsed(self, text: str) -> str:
        """Return the text, which the functions parse themselves."""
        return text

    def _path(self, node: Node) -> str:
        steps = (f"[{step}]" if isinstance(step, int) else f'."{step}"' for step in node.path)
        return self.literal("$" + "".join(steps))

    def _select(self, expression: str, node: Node) -> str:
        """Return an expression of the node's `type` and `value`, and of its whole `document`."""
        # The first row is the node itself. The inner query hides `json_tree`'s own column `key`.
        rows = f"(SELECT {node.document} AS document), json_tree(document, {self._path(node)})"
        return f"(SELECT {expression} FROM {rows} LIMIT 1)"

    def exists(self, node: Node) -> str:
        """Return the condition that a node is there."""
        return f"{self._select('type', node)} IS NOT NULL"

    def text(self, node: Node) -> str:
        """Return what SQLite makes of a node."""
        # The sign removes the column's affinity, with which a join on a view would use no index.
        return self._select("+value", node)

    boolean = json = text

    def integer(self, node: Node) -> str:
        """Return an integer; beyond 64 bits its digits, since SQLite would round it."""
        is_rounded = "type = 'integer' AND typeof(value) = 'real'"
        return self._select(
            f"CASE WHEN {is_rounded} THEN {self._digits(node)} ELSE value END", node
        )

    def _digits(self, node: Node) -> str:
        """Return a rounded integer as the `document` has it.

        Of all numbers that follow the right separator, it is the one whose replacement by 0 gives
        the node an exact value.
        """
        if not node.path:
            return "trim(document)"
        step = node.path[-1]
        separator = "[" if step == 0 else "," if isinstance(step, int) else f'"{step}":'
        found = f"instr(tail, {self.literal(separator)})"
        splits = (
            "SELECT '', (SELECT value FROM json_tree(document) LIMIT 1) UNION ALL "
            f"SELECT head || substr(tail, 1, {found} + {len(separator) - 1}), "
            f"substr(tail, {found} + {len(separator)}) FROM splits WHERE {found}"
        )
        after = "ltrim(tail, '-0123456789')"
        replaced = f"json_tree(head || '0' || {after}, {self._path(node)})"
        is_exact = f"(SELECT typeof(value) = 'integer' FROM {replaced} LIMIT 1)"
        return (
            f"(WITH RECURSIVE splits (head, tail) AS ({splits}) "
            f"SELECT substr(tail, 1, length(tail) - length({after})) FROM splits "
            f"WHERE CASE WHEN tail <> {after} THEN {is_exact} END LIMIT 1)"
        )

    def opaque(self, node: Node) -> str:
        """Return an opaque value."""
        uuid = f"CASE WHEN value GLOB '{_UUID_PATTERN}' THEN {_decoded_uuid('value')} END"
        return f"coalesce({self._select(uuid, node.at('bytes'))}, {self.integer(node)})"

    def case(self, node: Node) -> str:
        """Return a string, or the only key of an object."""
        return self._select(
            f"CASE type WHEN 'object' THEN {_first_key('value')} ELSE value END", node
        )

    def marked(self, run: Run, mark: str) -> dict[str, str]:
        """Return the marks, which are in comments."""
        [rows] = run([("SELECT name, sql FROM sqlite_master WHERE type = 'view'", ())])
        marks = {name: text.partition("/* ")[2].partition(" */")[0] for name, text in rows}
        return {name: own for name, own in marks.items() if own.startswith(mark)}

    def indexes(self, run: Run) -> Result:
        """Return the name and the table of every index."""
        return run([("SELECT name, tbl_name FROM sqlite_master WHERE type = 'index'", ())])[0]

    def by_hand(self, creation: str) -> str:
        """Return the same statement."""
        return creation

    def preparation(self) -> list[Statement]:
        """Return no statement."""
        return []

    def repairs(self, database: Database) -> list[Statement]:
        """Return the statements for the whole file."""
        return sqlite_schema.repairs(database)

    def replace(self, run: Run, view: str, query: str, mark: str, *, exists: bool) -> None:
        """Drop a view if it exists, and create it."""
        if exists:
            run([(f"DROP VIEW {self.name(view)}", ())])
        run([(f"CREATE VIEW {self.name(view)} AS /* {mark} */ {query}", ())])


class _SQLiteIndexes(SQLiteViews):
    """Reads the start of the column `key` as text, without JSON functions.

    An expression is either that of the view or NULL. It is NULL for a key with an escape, for a
    value that is not a string, a UUID, a truth value or an integer of 64 bits, and for a node that
    follows another one, unless that is the first string of the outermost array.
    """

    def _read(self, node: Node, value: Callable[[str], str]) -> str:
        """Return the `value` of the text that begins at a node."""
        conditions = [r"instr(key, '\') = 0"]
        start = "1"
        steps = node.path
        if steps[:1] == (1,):
            comma = """instr(substr(key, 3), '"') + 3"""
            conditions += ["""substr(key, 1, 2) = '["'""", f"substr(key, {comma}, 1) = ','"]
            start = f"{comma} + 1"
            steps = steps[1:]
        if any(isinstance(step, int) and step > 0 for step in steps):
            return "NULL"
        if prefix := "".join("[" if step == 0 else f'{{"{step}":' for step in steps):
            conditions.append(f"substr(key, {start}, {len(prefix)}) = {self.literal(prefix)}")
            start += f" + {len(prefix)}"
        text = "key" if start == "1" else f"substr(key, {start})"
        return f"CASE WHEN {' AND '.join(conditions)} THEN {value(text)} END"

    def exists(self, node: Node) -> str:
        """Only an ordered value's owner matters, which is there if that value is an array."""
        if node.path[-1] != 1:
            return "NULL"
        return self._read(Node(node.document, node.path[:-1]), lambda text: f"{text} GLOB '[[]*'")

    def text(self, node: Node) -> str:
        return self._read(node, _scalar)

    boolean = integer = text

    def json(self, node: Node) -> str:
        return "NULL"

    def opaque(self, node: Node) -> str:
        start = '{"bytes":"'

        def value(text: str) -> str:
            is_uuid = f"""{text} GLOB '{start}{_UUID_PATTERN}"*'"""
            uuid = _decoded_uuid(text, len(start))
            return f"CASE WHEN {is_uuid} THEN {uuid} ELSE {_scalar(text)} END"

        return self._read(node, value)

    def case(self, node: Node) -> str:
        def value(text: str) -> str:
            is_object = f"""{text} GLOB '{{"*'"""
            return f"CASE WHEN {is_object} THEN {_first_key(text)} ELSE {_scalar(text)} END"

        return self._read(node, value)


def _scalar(text: str) -> str:
    """Return the string, truth value or small integer with which some JSON in SQLite begins."""
    number = f"CAST({text} AS integer)"
    return (
        f"""CASE WHEN {text} GLOB '"*' THEN substr({text}, 2, instr(substr({text}, 2), '"') - 1) """
        f"WHEN {text} || ',' GLOB {number} || '[],}}]*' THEN {number} "
        f"WHEN {text} GLOB 'true*' THEN 1 WHEN {text} GLOB 'false*' THEN 0 END"
    )


def _first_key(text: str) -> str:
    """Return the first key of the object with which some JSON in SQLite begins."""
    return f"""substr({text}, 3, instr({text}, '":') - 3)"""


def _decoded_uuid(text: str, offset: int = 0) -> str:
    """Return the packed UUID at an offset. SQLite has no function for base 64."""
    alphabet = f"'{ascii_uppercase}{ascii_lowercase}{digits}+/'"

    def digit(at: int) -> str:
        return f"(instr({alphabet}, substr({text}, {offset + at + 1}, 1)) - 1)"

    def number(start: int, stop: int) -> str:
        end = (stop + 5) // 6
        sextets = (f"({digit(at)} << {6 * (end - at - 1)})" for at in range(start // 6, end))
        return f"(({' + '.join(sextets)}) >> {6 * end - stop}) & {2 ** (stop - start) - 1}"

    numbers = ", ".join(number(*bits) for bits in _UUID_GROUPS)
    return f"printf('%08x-%04x-%04x-%04x-%012llx', {numbers})"


_INDEXES: Final = (
    "SELECT indexname, tablename FROM pg_catalog.pg_indexes WHERE schemaname = $literal"
)
_MARKED: Final = """
    SELECT relname, obj_description(c.oid, 'pg_class')
    FROM pg_catalog.pg_class AS c JOIN pg_catalog.pg_namespace AS n ON relnamespace = n.oid
    WHERE nspname = $literal AND relkind = 'v'
"""
_READERS: Final = """
    SELECT CASE grantee WHEN 0 THEN '' ELSE pg_get_userbyid(grantee) END
    FROM pg_catalog.pg_class JOIN pg_catalog.pg_namespace AS n ON relnamespace = n.oid,
        aclexplode(relacl)
    WHERE nspname = $literal AND relname = $1 AND privilege_type = 'SELECT'
"""
_COLUMNS: Final = """
    SELECT attname, atttypid FROM pg_catalog.pg_attribute
    JOIN pg_catalog.pg_class AS c ON attrelid = c.oid
    JOIN pg_catalog.pg_namespace AS n ON relnamespace = n.oid
    WHERE nspname = $literal AND relname = $1 ORDER BY attnum
"""


class PostgreSQLViews:
    """The `Dialect` of PostgreSQL. `$schema` and `$literal` are as in postgresql.py."""

    def for_index(self) -> Dialect:
        """Return the dialect for the columns of an index."""
        return _PostgreSQLIndexes()

    def most_indexed(self, *, has_group: bool) -> int:
        """Return the same number for all services."""
        return _MOST_INDEXED

    def coverage(self, columns: Sequence[str]) -> Coverage:
        """Tell short keys from long ones."""
        # The planner expects few rows to meet an equation, but a third to meet an inequality.
        size = f"least(octet_length(key), {_LONG_KEY})"
        return Coverage(f"{size} <> {_LONG_KEY}", f"{size} = {_LONG_KEY}")

    def index_definitions(self, columns: Sequence[str]) -> list[str]:
        """Return two indexes. The second shows quickly that there are no long keys."""
        keys = ", ".join(f"({column})" for column in columns)
        short, long = self.coverage(columns)
        return [f"({keys}) WHERE {short}", f"(id) WHERE {long}"]

    def name(self, relation: str) -> str:
        """Return the name of a table or view, with its schema."""
        return f"$schema.{identifier(relation)}"

    def literal(self, text: str) -> str:
        """Return a string, in which nothing can be taken for a placeholder."""
        return literal(text).replace("$", r"\x24")

    def parsed(self, text: str) -> str:
        """Return the text as `jsonb`."""
        return f"{text}::jsonb"

    def _part(self, node: Node) -> str:
        steps = (str(step) if isinstance(step, int) else self.literal(step) for step in node.path)
        return f"({' -> '.join((node.document, *steps))})"

    def exists(self, node: Node) -> str:
        """Return the condition that a node is there."""
        return f"{self._part(node)} IS NOT NULL"

    def text(self, node: Node) -> str:
        """Return a string, or any other value as JSON."""
        return f"({self._part(node)} #>> '{{}}')"

    def integer(self, node: Node) -> str:
        """Return a `numeric`. The largest integers are stored in hexadecimal."""
        hexadecimal = self.text(node.at("hex"))
        digit = "(strpos('0123456789abcdef', d) - 1)"
        places = f"unnest(string_to_array(reverse(ltrim({hexadecimal}, '-')), NULL))"
        magnitude = (
            f"(SELECT sum({digit} * trunc(16::numeric ^ (n - 1))) "
            f"FROM {places} WITH ORDINALITY AS places (d, n))"
        )
        return (
            f"CASE WHEN {hexadecimal} IS NULL THEN {self.text(node)}::numeric "
            f"WHEN {hexadecimal} LIKE '-%' THEN -{magnitude} ELSE {magnitude} END"
        )

    def boolean(self, node: Node) -> str:
        """Return a `boolean`."""
        return f"{self.text(node)}::boolean"

    def opaque(self, node: Node) -> str:
        """Return `text`, since the spec does not say what the values are."""
        encoded = self.text(node.at("bytes"))
        pattern = f"{_UUID_START}[A-Za-z0-9+/]{{21}}="
        uuid = f"encode(substr(decode({encoded}, 'base64'), 14), 'hex')::uuid::text"
        return f"CASE WHEN {encoded} SIMILAR TO '{pattern}' THEN {uuid} ELSE {self.text(node)} END"

    def json(self, node: Node) -> str:
        """Return a `jsonb`."""
        return f"nullif({self._part(node)}, 'null')"

    def case(self, node: Node) -> str:
        """Return a string, or the only key of an object."""
        part = self._part(node)
        key = f"""split_part({part}::text, '"', 2)"""
        return f"CASE jsonb_typeof({part}) WHEN 'object' THEN {key} ELSE {self.text(node)} END"

    def marked(self, run: Run, mark: str) -> dict[str, str]:
        """Return the marks, which are the views' comments."""
        [rows] = run([(_MARKED, ())])
        return {name: own for name, own in rows if own.startswith(mark)}

    def indexes(self, run: Run) -> Result:
        """Return the name and the table of every index."""
        return run([(_INDEXES, ())])[0]

    def by_hand(self, creation: str) -> str:
        """Return a statement for the service's search path that lets calls continue."""
        return creation.replace("INDEX", "INDEX CONCURRENTLY", 1).replace("$schema.", "")

    def preparation(self) -> list[Statement]:
        """Wait only briefly for those who read a view or write a table."""
        return [("SET LOCAL lock_timeout = '500ms'", ())]

    def repairs(self, database: Database) -> list[Statement]:
        """Return no statement."""
        return []

    def replace(self, run: Run, view: str, query: str, mark: str, *, exists: bool) -> None:
        """Keep the view if it only gains columns, since others may depend on it.

        Otherwise it is dropped, and those who could read it can read the new one.
        """
        name = self.name(view)
        if not exists:
            run([(f"CREATE VIEW {name} AS {query}", ())])
        elif self._only_gains_columns(run, view, query):
            run([(f"CREATE OR REPLACE VIEW {name} AS {query}", ())])
        else:
            [readers] = run([(_READERS, [view])])
            run([(f"DROP VIEW {name}", ()), (f"CREATE VIEW {name} AS {query}", ())])
            for (reader,) in readers:
                grantee = identifier(reader) if reader else "PUBLIC"
                run([(f"GRANT SELECT ON {name} TO {grantee}", ())])
        run([(f"COMMENT ON VIEW {name} IS {self.literal(mark)}", ())])

    def _only_gains_columns(self, run: Run, view: str, query: str) -> bool:
        trial = f"{view[:50]}$trial"
        run([(f"CREATE VIEW {self.name(trial)} AS {query}", ())])
        old, new = run([(_COLUMNS, [view]), (_COLUMNS, [trial])])
        run([(f"DROP VIEW {self.name(trial)}", ())])
        return new[: len(old)] == old


class _PostgreSQLIndexes(PostgreSQLViews):
    """Casts only what has the right type. A short key has no integer in hexadecimal."""

    def integer(self, node: Node) -> str:
        return self._cast(node, "number", "numeric")

    def boolean(self, node: Node) -> str:
        return self._cast(node, "boolean", "boolean")

    def _cast(self, node: Node, json_type: str, sql_type: str) -> str:
        part = self._part(node)
        return f"CASE jsonb_typeof({part}) WHEN '{json_type}' THEN {part}::{sql_type} END"
