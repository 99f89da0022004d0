"""The statements of one round trip to PostgreSQL, as the text of a single message.

Between two messages of a pipeline, no timeout of a server before 17 ends a session, so a client
that paused there would keep its locks. The server begins a message only once it has all of it, and
until then `idle_in_transaction_session_timeout` applies. Such a message has no parameters, so the
values are literals.

The server logs every error that ends a statement. So the writes of a commit run in a block that
catches a conflict, undoes them all, and reports it as a result. The `COMMIT` then commits nothing.
If an earlier round trip has written, the block cannot undo that, and lets the error pass.
"""

from __future__ import annotations

import re
from collections.abc import Sequence, Set
from dataclasses import dataclass
from functools import lru_cache
from random import randrange
from typing import Final

import msgspec

from accordant_runtime.services.postgresql_session import identifier, literal
from accordant_runtime.services.tables import digest
from accordant_runtime.services.transaction import SQL, Conflict, Result, Statement

UNLOCK: Final = "SET LOCAL synchronous_commit = off"
"""The statement `unlock`; see postgresql.py."""

CHECK: Final = "SELECT /* whether it conflicts */"
"""The beginning of a query whose one value says that the transaction must be repeated."""

TURN: Final = "DO $turn$"
"""The beginning of the statement `turn`, which only takes a lock."""

CONFLICTS: Final = ("40001", "40P01", "55P03")
"""The codes of a serialization failure, a deadlock, and a lock that did not come in time."""

_WRITES: Final = ("INSERT", "UPDATE", "DELETE", "WITH")
_QUERIES: Final = ("SELECT", "(SELECT")
_PREPARABLE: Final = (*_QUERIES, *_WRITES)
_WITHOUT_WRITES: Final = (*_QUERIES, "BEGIN", "COMMIT", "LOCK", "SET", TURN)
_SCHEMA: Final = re.compile(r"\$schema\b|\$literal\b")
_PARAMETER: Final = re.compile(r"""'[^']*'|"[^"]*"|\$(\d+)""")

_OUTCOME: Final = "accordant.conflict"
_REPORT: Final = f"SELECT current_setting('{_OUTCOME}')"
_RAISE: Final = (
    "IF conflicts THEN RAISE serialization_failure "
    "USING MESSAGE = 'the transaction has overlapped another one'; END IF;"
)
_BEGIN: Final = f"DECLARE conflicts bool; BEGIN PERFORM set_config('{_OUTCOME}', '', true); "
_CATCH: Final = (
    " EXCEPTION WHEN "
    + " OR ".join(f"SQLSTATE '{code}'" for code in CONFLICTS)
    + f" THEN PERFORM set_config('{_OUTCOME}', SQLERRM || ' (' || SQLSTATE || ')', true);"
)


@dataclass(frozen=True, slots=True)
class Command:
    """A part of a script, for which the server sends one result.

    It `prepares` a statement, `answers` for the one at a position, or `reports` a conflict.
    """

    text: str
    prepares: str | None = None
    answers: int | None = None
    reports: bool = False


class Script:
    """The `commands` for some statements on the tables of a `schema`.

    `prepared` are the statements that the session has; None if it must be left without any.
    `has_written` is whether an earlier script of the open transaction `may_write`.
    """

    def __init__(
        self,
        statements: Sequence[Statement],
        schema: str,
        prepared: Set[str] | None,
        *,
        has_written: bool,
    ) -> None:
        self.commands: list[Command] = []
        self._schema = schema
        self._prepared = prepared
        self._new: set[str] = set()
        self._count = len(statements)
        self._catch = "" if has_written else _CATCH
        self.may_write = not all(
            text.lstrip().startswith(_WITHOUT_WRITES) for text, _ in statements
        )
        guarded = _guarded(statements)
        if guarded:
            self._add_block(statements[:guarded])
        for position in range(guarded, len(statements)):
            text = self._running(*statements[position])
            self.commands.append(Command(text, answers=position))

    @property
    def message(self) -> bytes:
        """The text to send."""
        return "\n;".join(command.text for command in self.commands).encode()

    def results(self, received: Sequence[Result]) -> list[Result]:
        """Return the statements' results, given the commands'. Raises `Conflict`.

        The statements that are sent with a commit have empty ones.
        """
        results: list[Result] = [[] for _ in range(self._count)]
        for command, rows in zip(self.commands, received, strict=True):
            if command.reports and (reason := rows[0][0]):
                raise Conflict(reason)
            if command.answers is not None:
                results[command.answers] = rows
        return results

    def _add_block(self, statements: Sequence[Statement]) -> None:
        lines = []
        for text, values in statements:
            line = f"EXECUTE {_quoted(self._running(text, values))}"
            lines.append(f"{line} INTO STRICT conflicts; {_RAISE}" if _checks(text) else f"{line};")
        block = f"{_BEGIN}{' '.join(lines)}{self._catch} END"
        self.commands.append(Command(f"DO {_quoted(block)}"))
        self.commands.append(Command(_REPORT, reports=True))

    def _running(self, text: str, values: Sequence[str | list[str]]) -> str:
        """Return the SQL that runs a statement. If that must be prepared, add a command for it."""
        given = [_quoted(one if isinstance(one, str) else _array(one)) for one in values]
        if self._prepared is None or not text.lstrip().startswith(_PREPARABLE):
            return _with_values(self._with_schema(text), given)
        name = _name(text)
        if text not in self._prepared and text not in self._new:
            self._new.add(text)
            prepare = f"PREPARE {name} AS {self._with_schema(text)}"
            self.commands.append(Command(prepare, prepares=text))
        return f"EXECUTE {name}({', '.join(given)})" if given else f"EXECUTE {name}"

    def _with_schema(self, text: str) -> str:
        forms = {"$schema": identifier, "$literal": literal}
        return _SCHEMA.sub(lambda found: forms[found[0]](self._schema), text)


@lru_cache(maxsize=1024)
def _name(text: str) -> str:
    """Return the name of a prepared statement, which shows its kind in the server's views."""
    return f"accordant_{text.split()[0].strip('(')}_{digest(text):.32}"


def _array(texts: list[str]) -> str:
    """The texts are JSON, so only quotes and backslashes are escaped, as arrays need it."""
    return f"{{{msgspec.json.encode(texts)[1:-1].decode()}}}"


def _checks(text: str) -> bool:
    return text.startswith(CHECK)


def _guarded(statements: Sequence[Statement]) -> int:
    """Return how many of the first statements run in the block that catches conflicts."""
    texts = [text for text, _ in statements]
    end = next((at for at, one in enumerate(texts) if one in (UNLOCK, SQL["commit"])), len(texts))
    first = texts[:end]
    if any(map(_checks, first)):
        return end
    commits_writes = end < len(texts) and any(one.startswith(_WRITES) for one in first)
    return end if commits_writes and not any(one.startswith("BEGIN") for one in first) else 0


def _with_values(text: str, literals: Sequence[str]) -> str:
    if not literals:
        return text
    return _PARAMETER.sub(lambda found: literals[int(found[1]) - 1] if found[1] else found[0], text)


def _quoted(text: str) -> str:
    """Return a string as SQL. Unlike escapes, these quotes do not grow when they are nested."""
    number = 0
    while (tag := f"$q{number}") in text:
        number += randrange(1, 2**32)  # so that no text can have all tags that are tried
    return f"{tag}${text}{tag}$"
