"""How SQLite and PostgreSQL read typed values from JSON text, and keep views (views.py).

The SQL uses only built-in functions, so any client can query the views. It also avoids recent
syntax: an SQLite library that cannot parse one view refuses the whole file.

Every write evaluates the expressions of an index. So those of `for_index` must not fail on any key,
even of another version of the spec, and must have the same value in every version of the database.
"""

from __future__ import annotations

from base64 import b64encode
from collections.abc import Callable, Sequence
from string import ascii_lowercase, ascii_uppercase, digits
from typing import Final, NamedTuple, Protocol, TypeAlias
from uuid import UUID

from accordant_runtime.payloads import pack
from accordant_runtime.services.postgresql_session import identifier, literal
from accordant_runtime.services.transaction import Result, Statement

Run: TypeAlias = Callable[[Sequence[Statement]], list[Result]]

_PACKED_UUID: Final = b64encode(pack(UUID(int=0))).decode()
_UUID_START: Final = f"{_PACKED_UUID[:17]}[A-P]"
"""A packed UUID has 13 fixed bytes, and then its own 16. In base 64, 21 digits and `=` follow."""

_UUID_GROUPS: Final = (104, 136), (136, 152), (152, 168), (168, 184), (184, 232)
"""The bits of a packed UUID that make each of its groups of digits."""

_LONG_KEY: Final = 400
"""PostgreSQL limits the size of an index entry, so keys of so many bytes get none."""


class Node(NamedTuple):
    """The part at a `path` of some JSON, which is the value of the SQL expression `document`."""

    document: str
    path: tuple[str | int, ...] = ()

    def at(self, *steps: str | int) -> Node:
        """Return a part of this part."""
        return Node(self.document, (*self.path, *steps))


class Sizes(NamedTuple):
    """Conditions on the column `key`, of which exactly one holds."""

    short: str
    long: str


class Dialect(Protocol):
    """SQL for a kind of database. Each expression is NULL where its node is missing or null.

    If some rows cannot be in an index, `sizes` has the conditions for the others and for those.
    """

    sizes: Sizes | None

    def for_index(self) -> Dialect:
        """Return the dialect for the columns of an index."""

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

    sizes: Sizes | None = None

    def for_index(self) -> Dialect:
        """Return the dialect for the columns of an index."""
        return _SQLiteIndexes()

    def name(self, relation: str) -> str:
        """Return the name of a table or view."""
        return identifier(relation)

    def literal(self, text: str) -> str:
        """Return a string."""
        return "'" + text.replace("'", "''") + "'"

    def parsed(self, text: str) -> str:
        """Return the text, which the functions parse themselves."""
        return text

    def _call(self, function: str, node: Node, *more: str) -> str:
        steps = (f"[{step}]" if isinstance(step, int) else f'."{step}"' for step in node.path)
        arguments = node.document, self.literal("$" + "".join(steps)), *more
        return f"{function}({', '.join(arguments)})"

    def exists(self, node: Node) -> str:
        """Return the condition that a node is there."""
        return f"{self._call('json_type', node)} IS NOT NULL"

    def text(self, node: Node) -> str:
        """Return what SQLite makes of a node."""
        return self._call("json_extract", node)

    boolean = json = text

    def integer(self, node: Node) -> str:
        """Return an integer; beyond 64 bits its digits, since SQLite would round it."""
        value = self.text(node)
        # With two paths, the result is an array that has the digits as they are written.
        pair = self._call("json_extract", node, """'$."-"'""")
        exact = f"rtrim(ltrim({pair}, '['), ',nul]')"
        return f"CASE WHEN {self._is_rounded(node)} THEN {exact} ELSE {value} END"

    def _is_rounded(self, node: Node) -> str:
        is_real = f"typeof({self.text(node)}) = 'real'"
        return f"{self._call('json_type', node)} = 'integer' AND {is_real}"

    def opaque(self, node: Node) -> str:
        """Return an opaque value. SQLite has no function for base 64, so this reads its digits."""
        encoded = self.text(node.at("bytes"))
        alphabet = self.literal(f"{ascii_uppercase}{ascii_lowercase}{digits}+/")

        def number(start: int, stop: int) -> str:
            end = (stop + 5) // 6
            sextets = (
                f"((instr({alphabet}, substr({encoded}, {at + 1}, 1)) - 1) << {6 * (end - at - 1)})"
                for at in range(start // 6, end)
            )
            return f"(({' + '.join(sextets)}) >> {6 * end - stop}) & {2 ** (stop - start) - 1}"

        numbers = ", ".join(number(*bits) for bits in _UUID_GROUPS)
        decoded = f"printf('%08x-%04x-%04x-%04x-%012llx', {numbers})"
        is_uuid = f"{encoded} GLOB '{_UUID_START}{'?' * 21}='"
        return f"CASE WHEN {is_uuid} THEN {decoded} ELSE {self.integer(node)} END"

    def case(self, node: Node) -> str:
        """Return a string, or the only key of an object."""
        value = self.text(node)
        key = f"""substr({value}, 3, instr({value}, '":') - 3)"""
        return f"CASE {self._call('json_type', node)} WHEN 'object' THEN {key} ELSE {value} END"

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

    def replace(self, run: Run, view: str, query: str, mark: str, *, exists: bool) -> None:
        """Drop a view if it exists, and create it."""
        if exists:
            run([(f"DROP VIEW {self.name(view)}", ())])
        run([(f"CREATE VIEW {self.name(view)} AS /* {mark} */ {query}", ())])


class _SQLiteIndexes(SQLiteViews):
    """Leaves every float as text. Versions of SQLite round differently, which corrupts an index."""

    def _is_rounded(self, node: Node) -> str:
        return f"typeof({self.text(node)}) = 'real'"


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

    # The planner expects few rows to meet an equation, but a third to meet an inequality.
    sizes: Sizes | None = Sizes(
        short=f"least(octet_length(key), {_LONG_KEY}) <> {_LONG_KEY}",
        long=f"least(octet_length(key), {_LONG_KEY}) = {_LONG_KEY}",
    )

    def for_index(self) -> Dialect:
        """Return the dialect for the columns of an index."""
        return _PostgreSQLIndexes()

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
