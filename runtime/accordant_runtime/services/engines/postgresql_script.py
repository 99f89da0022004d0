"""How statements travel to PostgreSQL.

Their text is constant, and values are parameters. The server keeps the text of a statement in its
statistics, in its log after an error, and with a prepared statement.

A paused client must not keep its locks. `idle_in_transaction_session_timeout` ends its session
until the server has the whole first message of a round trip, but not between that and the last.
And a statement with parameters takes several messages. So statements travel in one of three ways:

- Those without values are a `Script`: a single message.
- Those with values form `pipelines`. Each is so small that libpq hands it to the kernel at once, or
  else it is a single statement, whose values are its first message.
- The writes of a commit take the locks that all writers need, so they are a `Script` too. It reads
  their values from settings of the transaction, where the statement `UPLOAD` has put them.

A proxy or a network can still stop inside a pipeline. `END_PAUSED` is for that case.

The server logs every error that ends a statement. So the writes of a commit run in a block that
catches a conflict, undoes them all, and reports it as a result. The `COMMIT` then commits nothing.
If an earlier round trip has written, the block cannot undo that, and lets the error pass. The block
reads its statements from a setting too, or each combination would have its own statistics.
"""

import re
import struct
from collections.abc import Iterator, Mapping, Sequence, Set
from functools import lru_cache
from itertools import count
from typing import Final, NamedTuple

import msgspec

from accordant_runtime.services.engines.postgresql_session import identifier, literal
from accordant_runtime.services.sql.tables import digest
from accordant_runtime.services.sql.transaction import SQL, Statement

UNLOCK: Final = "SET LOCAL synchronous_commit = off"
"""The statement `unlock`; see postgresql.py."""

CHECK: Final = "SELECT /* whether it conflicts */"
"""The beginning of a query whose one value says that the transaction must be repeated."""

VERIFY: Final = "SELECT /* what is not as written */"
"""The beginning of a query whose row, if it has any, says why the transaction must be given up.

A commit with such a query writes to the application's tables. Its block also catches what their
constraints and triggers raise, since the server would log that with the row's values."""

REFUSED: Final = "refused "
"""The beginning of the report of such an error. A JSON array follows: the row of a `VERIFY` or
null, and the error's code, table, column, constraint and message."""

OVERLAPPED: Final = "the transaction has overlapped another one"

TURN: Final = "DO $turn$"
"""The beginning of the statement `turn`, which only takes a lock."""

WAITED: Final = "SELECT /* the locks have been taken */ 1"
"""The statement after some that only wait for locks. They run in the block, and have no results."""

LOCK_TIMEOUT: Final = "55P03"
CONFLICTS: Final = ("40001", "40P01", LOCK_TIMEOUT)
"""The codes of a serialization failure, a deadlock, and a lock that did not come in time."""

UPLOAD: Final = (
    "SELECT count(set_config('accordant.value_' || number, value, true)) "
    "FROM unnest($1::text[]) WITH ORDINALITY AS given (value, number)"
)

_MARK: Final = "/* accordant */"
"""The beginning of every text that a node sends."""

END_PAUSED: Final = f"""SELECT pg_terminate_backend(pid) FROM pg_catalog.pg_stat_activity
    WHERE usename = current_user AND datname = current_database() AND query LIKE '{_MARK}%'
    AND state = 'active' AND wait_event = 'ClientRead' AND clock_timestamp() - state_change
        > nullif(current_setting('idle_in_transaction_session_timeout'), '0')::interval"""
"""This ends the sessions of nodes that have been silent inside a pipeline for too long."""

_SENT_AT_ONCE: Final = 8000
"""libpq begins to send when it has 8,192 bytes."""

_FRAMING: Final = 50
"""The messages of a `Request` add at most so many bytes to its name, text and values."""

_WRITES: Final = ("INSERT", "UPDATE", "DELETE", "WITH")
_QUERIES: Final = ("SELECT", "(SELECT")
_PREPARABLE: Final = (*_QUERIES, *_WRITES)
_WITHOUT_WRITES: Final = (*_QUERIES, "BEGIN", "COMMIT", "LOCK", "SET", TURN)
_SCHEMA: Final = re.compile(r"""'[^']*'|"[^"]*"|(\$schema|\$literal)\b""")
_PARAMETER: Final = re.compile(r"""'[^']*'|"[^"]*"|\$(\d+)""")
_TEXT_TYPE: Final = 25

_OUTCOME: Final = "accordant.conflict"
_REPORT: Final = f"SELECT current_setting('{_OUTCOME}')"
_IS_CHECK: Final = "/* check */"
_STEPS: Final = f"""DECLARE step text; conflicts bool; BEGIN
    PERFORM set_config('{_OUTCOME}', '', true);
    FOREACH step IN ARRAY current_setting('accordant.value_1')::text[] LOOP
        IF starts_with(step, '{_IS_CHECK}') THEN
            EXECUTE step INTO STRICT conflicts;
            IF conflicts THEN RAISE serialization_failure USING MESSAGE = '{OVERLAPPED}'; END IF;
        ELSE
            EXECUTE step;
        END IF;
    END LOOP;"""
_BLOCK: Final = f"DO $commit$ {_STEPS} END $commit$"
_CATCHING_BLOCK: Final = f"""DO $commit$ {_STEPS}
    EXCEPTION WHEN {" OR ".join(f"SQLSTATE '{code}'" for code in CONFLICTS)} THEN
        PERFORM set_config('{_OUTCOME}', SQLERRM || ' (' || SQLSTATE || ')', true);
    END $commit$"""
_IS_VERIFY: Final = "/* verify */"
_IS_OWN: Final = "/* own */"
"""The mark of a statement after the last `VERIFY`, which writes the service's own tables."""
_FOR_EACH: Final = "/* for each in "
"""The mark of a statement whose value is a `ForEach`. The name of that setting follows."""
_OF_SERVER: Final = "'08', '25', '53', '57', '58', 'XX'"
"""The classes of errors that say nothing about a row. A trigger may raise any other."""
_OF_VALUES: Final = "'22', '23', '54'"
_REFUSING_BLOCK: Final = f"""DO $commit$
    DECLARE step text; setting text; element text; problem text;
        its_table text; its_column text; its_constraint text; BEGIN
    PERFORM set_config('{_OUTCOME}', '', true);
    FOREACH step IN ARRAY current_setting('accordant.value_1')::text[] LOOP
        IF starts_with(step, '{_IS_VERIFY}') THEN
            EXECUTE step INTO problem;
            IF problem IS NOT NULL THEN
                RAISE integrity_constraint_violation;
            END IF;
        ELSIF starts_with(step, '{_FOR_EACH}') THEN
            setting := split_part(substr(step, {len(_FOR_EACH) + 1}), ' ', 1);
            FOR element IN SELECT * FROM json_array_elements(current_setting(setting)::json) LOOP
                element := set_config(setting, element, true);
                EXECUTE step;
            END LOOP;
        ELSE
            EXECUTE step;
        END IF;
    END LOOP;
    EXCEPTION WHEN {" OR ".join(f"SQLSTATE '{code}'" for code in CONFLICTS)} THEN
        PERFORM set_config('{_OUTCOME}', '{OVERLAPPED} (' || SQLSTATE || ')', true);
    WHEN OTHERS OR assert_failure THEN
        IF left(SQLSTATE, 2) IN ({_OF_SERVER})
            OR starts_with(step, '{_IS_OWN}') AND left(SQLSTATE, 2) NOT IN ({_OF_VALUES}) THEN
            RAISE;
        END IF;
        GET STACKED DIAGNOSTICS
            its_table = TABLE_NAME, its_column = COLUMN_NAME, its_constraint = CONSTRAINT_NAME;
        PERFORM set_config('{_OUTCOME}', '{REFUSED}' || json_build_array(
            problem, SQLSTATE, its_table, its_column, its_constraint, SQLERRM), true);
    END $commit$"""


class Json(str):
    """A value that a statement in the block gets as `jsonb`, so that it is parsed only once."""


class ForEach(str):
    """A JSON array, which is the only value of a write before a `VERIFY`.

    The block runs that statement for each element, as if it were its `Json`.
    """


_TYPES: Final[Mapping[type, str]] = {list: "text[]", Json: "jsonb", ForEach: "jsonb"}

type Form = tuple[str, tuple[type, ...]]
"""A statement's text, and the class of each of its values."""


class Command(NamedTuple):
    """Something for which the server sends one result.

    It `prepares` the statement of a name, `answers` for the one at a position, or `reports` a
    conflict.
    """

    prepares: bytes | None = None
    answers: int | None = None
    reports: bool = False


class Request(NamedTuple):
    """A statement in a pipeline, which `answers` for a position. The `name` may be empty."""

    name: bytes
    text: bytes
    values: Sequence[bytes]
    answers: int | None
    is_binary: bool = False

    def size(self, prepared: Set[bytes]) -> int:
        """Return an upper bound on the bytes that are sent for it."""
        size = _FRAMING + len(self.name) + sum(map(len, self.values)) + 4 * len(self.values)
        return size if self.name in prepared else size + len(self.name) + len(self.text)

    def is_large(self, prepared: Set[bytes]) -> bool:
        """Whether libpq may send it in parts."""
        return self.size(prepared) > _SENT_AT_ONCE


def pipelines(
    statements: Sequence[Statement], schema: str, prepared: Set[bytes] | None
) -> Iterator[list[Request]]:
    """Yield the requests of each round trip; see `Script` for the arguments."""
    requests: list[Request] = []
    size = 0
    for position, (text, values) in enumerate(statements):
        name, full = _named(text, schema)
        request = Request(
            b"" if prepared is None else name, full, [*map(_encode, values)], position
        )
        own_size = request.size(prepared or frozenset())
        if requests and size + own_size > _SENT_AT_ONCE:
            yield requests
            requests = []
            size = 0
        requests.append(request)
        size += own_size
    yield requests


class Script:
    """One `message` for statements on the tables of a `schema`, with its `commands`.

    It depends only on their `forms`. The first ones are `guarded` by the block, and have empty
    results. No other has values. `prepared` has the names of the session's statements; None if it
    must be left without any. `has_written` is whether an earlier round trip of the open transaction
    `may_write`. A script that `prepares` statements can run only once.
    """

    def __init__(
        self,
        forms: Sequence[Form],
        schema: str,
        prepared: Set[bytes] | None,
        *,
        guarded: int,
        has_written: bool,
    ) -> None:
        self.commands: list[Command] = []
        self.prepares: set[bytes] = set()
        self._texts: list[str] = []
        self._schema = schema
        self._prepared = prepared
        self._steps = self._steps_of(forms[:guarded])
        if guarded:
            self._add(_block(forms, has_written=has_written), Command())
            self._add(_REPORT, Command(reports=True))
        for position in range(guarded, len(forms)):
            text, types = forms[position]
            if types:
                raise ValueError("a statement with values follows a commit")
            self._add(self._running(text, []), Command(answers=position))
        self.message = (_MARK + "\n;".join(self._texts)).encode()

    def upload(self, statements: Sequence[Statement]) -> Request:
        """Return what must precede the message if any statements are guarded."""
        name, text = _named(UPLOAD, self._schema)
        values = [_encode(value) for _, values in statements for value in values]
        array = _binary_array([self._steps, *values])
        name = b"" if self._prepared is None else name
        return Request(name, text, [array], answers=None, is_binary=True)

    def _add(self, text: str, command: Command) -> None:
        self._texts.append(text)
        self.commands.append(command)

    def _steps_of(self, forms: Sequence[Form]) -> bytes:
        """Return the first setting: the array of the block's statements. The others have values."""
        numbers = count(2)
        steps = []
        verifying = [at for at, (text, _) in enumerate(forms) if text.startswith(VERIFY)]
        for at, (text, types) in enumerate(forms):
            settings = [(next(numbers), _TYPES.get(one, "text")) for one in types]
            step = self._running(text, settings).replace("\\", "\\\\").replace('"', '\\"')
            if text.startswith(VERIFY):
                step = f"{_IS_VERIFY} {step}"
            elif ForEach in types:
                step = f"{_FOR_EACH}accordant.value_{settings[0][0]} */ {step}"
            elif verifying and at > verifying[-1]:
                step = f"{_IS_OWN} {step}"
            steps.append(f'"{_IS_CHECK} {step}"' if text.startswith(CHECK) else f'"{step}"')
        return f"{{{','.join(steps)}}}".encode()

    def _running(self, text: str, settings: Sequence[tuple[int, str]]) -> str:
        """Return the SQL that runs a statement, given the number and type of each value's setting.

        If the statement must be prepared, add a command for that.
        """
        types = [kind for _, kind in settings]
        values = [f"current_setting('accordant.value_{n}')::{kind}" for n, kind in settings]
        if self._prepared is None or not text.lstrip().startswith(_PREPARABLE):
            # A subquery reads its setting once, and not for each row.
            once = [f"(SELECT {value})::{kind}" for value, kind in zip(values, types, strict=True)]
            return _with_schema(_with_parameters(text, once), self._schema)
        name = _name(text, _listed(types))
        if name.encode() not in self._prepared and name.encode() not in self.prepares:
            self.prepares.add(name.encode())
            prepare = f'PREPARE "{name}"{_listed(types)} AS {_with_schema(text, self._schema)}'
            self._add(prepare, Command(prepares=name.encode()))
        return f'EXECUTE "{name}"{_listed(values)}'


def _block(forms: Sequence[Form], *, has_written: bool) -> str:
    if not any(text.startswith(VERIFY) for text, _ in forms):
        return _BLOCK if has_written else _CATCHING_BLOCK
    if has_written:
        raise ValueError("the block could not undo the writes of an earlier round trip")
    return _REFUSING_BLOCK


def forms_of(statements: Sequence[Statement]) -> tuple[Form, ...]:
    """Return all about some statements but their values."""
    return tuple([(text, tuple(map(type, values))) for text, values in statements])


def may_write(statements: Sequence[Statement]) -> bool:
    """Whether a commit after some statements may store anything."""
    return not all(text.lstrip().startswith(_WITHOUT_WRITES) for text, _ in statements)


def count_guarded(statements: Sequence[Statement]) -> int:
    """Return how many of the first statements run in the block, if the transaction may write."""
    texts = [text for text, _ in statements]
    end = next((at for at, one in enumerate(texts) if one in (UNLOCK, SQL["commit"])), len(texts))
    first = texts[:end]
    if any(one.startswith((CHECK, WAITED)) for one in first):
        return end
    commits_writes = end < len(texts) and any(one.startswith(_WRITES) for one in first)
    return end if commits_writes and not any(one.startswith("BEGIN") for one in first) else 0


@lru_cache(maxsize=1024)
def _named(text: str, schema: str) -> tuple[bytes, bytes]:
    """Return the name and the text of a `Request`."""
    name = _name(text, "") if text.lstrip().startswith(_PREPARABLE) else ""
    return name.encode(), f"{_MARK} {_with_schema(text, schema)}".encode()


def _listed(texts: Sequence[str]) -> str:
    return f"({', '.join(texts)})" if texts else ""


def _with_parameters(text: str, terms: Sequence[str]) -> str:
    if not terms:
        return text
    return _PARAMETER.sub(lambda found: terms[int(found[1]) - 1] if found[1] else found[0], text)


def _with_schema(text: str, schema: str) -> str:
    """A name or a string stays as it is, since it may be the application's."""
    forms = {"$schema": identifier, "$literal": literal}
    return _SCHEMA.sub(lambda found: forms[found[1]](schema) if found[1] else found[0], text)


def _name(text: str, signature: str) -> str:
    """Return the name of a prepared statement, which shows its kind in the server's views."""
    return f"accordant_{text.split()[0].strip('(')}_{digest(signature + text):.32}"


def _encode(value: str | list[str]) -> bytes:
    """The texts in a list are JSON, so only quotes and backslashes are escaped, as arrays need."""
    if isinstance(value, str):
        if "\0" in value:  # libpq would cut the value there
            raise ValueError("a value has a NUL character")
        return value.encode()
    return b"{%b}" % msgspec.json.encode(value)[1:-1]


def _binary_array(texts: Sequence[bytes]) -> bytes:
    """Return a `text[]` in the binary format, in which large values need no second escaping."""
    # The dimensions, whether it has NULL, the elements' type, the length, and the first index.
    parts = [struct.pack("!5i", 1, 0, _TEXT_TYPE, len(texts), 1)]
    for text in texts:
        parts += len(text).to_bytes(4), text
    return b"".join(parts)
