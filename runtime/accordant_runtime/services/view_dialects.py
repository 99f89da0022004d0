"""How SQLite and PostgreSQL read typed values from JSON text, and keep views (views.py).

The SQL uses only built-in functions, so any client can query the views. It also avoids recent
syntax: an SQLite library that cannot parse one view refuses the whole file.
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
_UUID_PATTERN: Final = f"{_PACKED_UUID[:17]}[A-P]{'?' * 21}="
"""A packed UUID in base 64, as a glob: 13 fixed bytes, and then the UUID's 16."""


class Node(NamedTuple):
    """The part at a `path` of some JSON, which is the value of the SQL expression `document`."""

    document: str
    path: tuple[str | int, ...] = ()

    def at(self, *steps: str | int) -> Node:
        """Return a part of this part."""
        return Node(self.document, (*self.path, *steps))


class Dialect(Protocol):
    """SQL for a kind of database. Each expression is NULL where its node is missing or null."""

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
        is_rounded = f"{self._call('json_type', node)} = 'integer' AND typeof({value}) = 'real'"
        return f"CASE WHEN {is_rounded} THEN {exact} ELSE {value} END"

    def opaque(self, node: Node) -> str:
        """Return an opaque value. SQLite has no function for base 64, so this reads its digits."""
        encoded = self.text(node.at("bytes"))
        alphabet = self.literal(f"{ascii_uppercase}{ascii_lowercase}{digits}+/")
        # Two characters give three hexadecimal digits. The first two digits precede the UUID.
        sextets = [f"instr(a, substr(b, {place}, 1))" for place in range(17, 41)]
        pairs = zip(sextets[::2], sextets[1::2], strict=True)
        numbers = ", ".join(f"{high} * 64 + {low} - 65" for high, low in pairs)
        hexadecimal = f"printf('{'%03x' * 12}', {numbers})"
        groups = (3, 8), (11, 4), (15, 4), (19, 4), (23, 12)
        uuid = " || '-' || ".join(f"substr(h, {start}, {length})" for start, length in groups)
        decoded = (
            f"(SELECT {uuid} FROM (SELECT {hexadecimal} AS h "
            f"FROM (SELECT replace({encoded}, '=', 'A') AS b, {alphabet} AS a)))"
        )
        is_uuid = f"{encoded} GLOB '{_UUID_PATTERN}'"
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

    def preparation(self) -> list[Statement]:
        """Return no statement."""
        return []

    def replace(self, run: Run, view: str, query: str, mark: str, *, exists: bool) -> None:
        """Drop a view if it exists, and create it."""
        if exists:
            run([(f"DROP VIEW {self.name(view)}", ())])
        run([(f"CREATE VIEW {self.name(view)} AS /* {mark} */ {query}", ())])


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
        pattern = _UUID_PATTERN.replace("?", "_")
        uuid = f"encode(substr(decode({encoded}, 'base64'), 14), 'hex')::uuid::text"
        return f"CASE WHEN {encoded} SIMILAR TO '{pattern}' THEN {uuid} ELSE {self.text(node)} END"

    def json(self, node: Node) -> str:
        """Return a `jsonb`."""
        return f"nullif({self._part(node)}, 'null')"

    def case(self, node: Node) -> str:
        """Return a string, or the only key of an object."""
        part = self._part(node)
        key = f"(SELECT jsonb_object_keys({part}))"
        return f"CASE jsonb_typeof({part}) WHEN 'object' THEN {key} ELSE {self.text(node)} END"

    def marked(self, run: Run, mark: str) -> dict[str, str]:
        """Return the marks, which are the views' comments."""
        [rows] = run([(_MARKED, ())])
        return {name: own for name, own in rows if own.startswith(mark)}

    def preparation(self) -> list[Statement]:
        """Wait only briefly for those who read a view."""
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
