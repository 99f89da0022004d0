"""The table into which applications insert requests, in their own transactions.

It belongs to one role, and is no part of a service's state. No request is lost, because:

- Only `_finish` deletes a row, and only by the random `claim` under which a node has read it. An id
  that is used again, as by SQLite or after a restore, therefore deletes nothing else.
- Every other change keeps the row, and either sets it aside or gives it a time at which it is `due`
  again. A claim is such a time, which its node keeps postponing. So no cleanup after a crash is
  needed, and a transaction whose outcome is unknown can be repeated or forgotten.
- Rows are found by that time alone, and not by a position. So it does not matter in which order the
  transactions that insert them commit.

A request is run only after the commit of its claim, which is synced like that of a service's call.
That also makes the application's earlier commit durable, even if it was asynchronous.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from secrets import token_hex
from typing import Final, NamedTuple, TypeVar

from accordant_runtime.services.identity import OtherState
from accordant_runtime.services.sql.database_urls import scheme
from accordant_runtime.services.sql.outcomes import Committed, Draft, commit
from accordant_runtime.services.sql.tables import digest
from accordant_runtime.services.sql.transaction import Database, Result, Statement, Unusable

T = TypeVar("T")

_PATIENCE: Final = 5.0
"""Seconds for which a transaction is repeated while the database is locked."""

_ERROR_LENGTH: Final = 1000

_SUSPECT: Final = "(claim IS NOT NULL AND attempts >= 3)"
"""Selects requests whose latest attempt was cut short, and which may be what ends their nodes."""

_COLUMNS: Final = """
    request text NOT NULL,
    fields text NOT NULL DEFAULT '{{}}',
    submitted bigint NOT NULL DEFAULT ({now}),
    due bigint NOT NULL DEFAULT ({now}),
    attempts integer NOT NULL DEFAULT 0,
    claim text,
    set_aside boolean NOT NULL DEFAULT false,
    error text,
    instance text NOT NULL DEFAULT '{instance}' CHECK (instance = '{instance}')
"""


@dataclass(frozen=True, slots=True)
class _Dialect:
    """`now` is in milliseconds since 1970. `instance` reads the default of that column."""

    prefix: str
    id: str
    now: str
    lock: str
    instance: str
    schema: str
    parameter: str


_SQLITE: Final = _Dialect(
    prefix="",
    id="integer PRIMARY KEY",
    now="CAST((julianday('now') - 2440587.5) * 86400000 AS integer)",
    lock="",
    instance="SELECT dflt_value FROM pragma_table_info($1) WHERE name = 'instance'",
    schema="SELECT 'main'",
    parameter="?",
)
_POSTGRESQL: Final = _Dialect(
    prefix="$schema.",
    id="bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY",
    now="(date_part('epoch', statement_timestamp()) * 1000)::bigint",
    lock="FOR UPDATE SKIP LOCKED",
    instance="""
        SELECT pg_get_expr(adbin, adrelid) FROM pg_catalog.pg_attrdef
        JOIN pg_catalog.pg_attribute ON attrelid = adrelid AND attnum = adnum
        JOIN pg_catalog.pg_class AS c ON c.oid = adrelid
        JOIN pg_catalog.pg_namespace AS n ON n.oid = relnamespace
        WHERE nspname = $literal AND relname = $1 AND attname = 'instance'
    """,
    schema="SELECT $literal",
    parameter="$",
)


class Target(NamedTuple):
    """Where to insert: a quoted `table` with its schema, and that table's random `instance`.

    The table refuses any other instance, so no row goes to its namesake in another database.
    """

    table: str
    instance: str


@dataclass(frozen=True, slots=True)
class Claim:
    """A row that this node may run. `attempt` counts from 1."""

    id: int
    token: str
    attempt: int
    request: str
    fields: str = field(repr=False)


@dataclass(frozen=True, slots=True)
class Release:
    """A claim whose request has not ended normally. It is due after `delay` seconds.

    Without an `error`, the node has stopped, and the attempt does not count.
    """

    claim: Claim
    error: str | None = None
    delay: float = 0.0
    set_aside: bool = False


@dataclass(frozen=True, slots=True)
class Round:
    """What one transaction does.

    It deletes the `finished` rows, and keeps the `renewed` ones for `lease` seconds. It claims as
    many as are `wanted`, and one more if it `takes_suspect`, but no `skipped` requests.
    """

    finished: Sequence[Claim]
    released: Sequence[Release]
    renewed: Sequence[Claim]
    lease: float
    wanted: int
    takes_suspect: bool
    skipped: Sequence[str] = ()


class Counts(NamedTuple):
    """The rows that are `open`, the age of the `oldest` of these in seconds, and the others."""

    open: int = 0
    oldest: float = 0.0
    set_aside: int = 0


def is_database(place: object) -> bool:
    """Whether a service's place can have such a table."""
    schemes = "sqlite", "postgresql", "postgres"
    return isinstance(place, str) and scheme(place) in schemes


class SubmissionTable:
    """A table in the database at a URL, for one thread. Its methods raise `Failure`.

    Once its instance is `known`, from an earlier run or from `open`, it is never created again.
    Opening a database that lacks that instance raises `OtherState`.
    """

    def __init__(self, name: str, url: str, directory: Path, known: str | None = None) -> None:
        self._name = name
        self._known = known
        self._database: Database
        if scheme(url) == "sqlite":
            from accordant_runtime.services.engines import sqlite

            if not sqlite.has_file(url, directory):
                self._check(None)  # before the file is created
            self._database = sqlite.open_database(url, directory)
            self._dialect = _SQLITE
        else:
            from accordant_runtime.services.engines import postgresql

            self._database = postgresql.open_database(url, [name])
            self._dialect = _POSTGRESQL
        self._table = f'{self._dialect.prefix}"{name}"'

    def open(self) -> Target:
        """Create the table unless it exists or is known, and return how to insert into it."""
        found = self._instance()
        self._check(found)
        instance = found or self._transaction(self._create)
        [(schema,)] = self._query(self._dialect.schema)
        quoted = schema.replace('"', '""')
        self._known = instance
        return Target(f'"{quoted}"."{self._name}"', instance)

    def _check(self, found: str | None) -> None:
        if self._known not in (None, found):
            has = "no such table" if found is None else f"the instance {found}"
            raise OtherState(
                f"submitted requests: this node has used the instance {self._known} of the table "
                f"{self._name}, in which requests may have waited, but its database has {has}"
            )

    def _instance(self) -> str | None:
        for (default,) in self._query(self._dialect.instance, self._name):
            if found := re.search("'([0-9a-f]+)'", default or ""):
                return found[1]
            raise Unusable(f"the column `instance` of {self._name} has lost its default")
        return None

    def _create(self) -> str:
        self._database.run([(self._database.sql["alone"].format(self._name), ())])
        if instance := self._instance():
            return instance
        instance = token_hex(8)
        columns = _COLUMNS.format(now=self._dialect.now, instance=instance)
        self._query(f"CREATE TABLE {self._table} (id {self._dialect.id}, {columns})")
        index = f"due${digest(self._name):.32}"
        self._query(f'CREATE INDEX "{index}" ON {self._table} (due) WHERE NOT set_aside')
        return instance

    def exchange(self, work: Round) -> list[Claim]:
        """Commit a round, and return its claims. After a `Failure` it can be repeated."""
        if not (work.finished or work.released or work.renewed):
            # An idle node only reads, which holds up no writer in SQLite.
            condition = f"{self._is_due()} AND {_is_none_of(work.skipped)}"
            due = f"SELECT 1 FROM {self._table} WHERE {condition} ORDER BY due LIMIT 1"
            if not (work.wanted and self._query(due)):
                return []
        return self._transaction(lambda: self._exchange(work))

    def _exchange(self, work: Round) -> list[Claim]:
        statements = [self._finish(claim) for claim in work.finished]
        statements += [self._release(release) for release in work.released]
        statements += [self._renew(claim, work.lease) for claim in work.renewed]
        if statements:
            self._database.run(statements)
        is_wanted = _is_none_of(work.skipped)
        rows = self._due(f"NOT {_SUSPECT} AND {is_wanted}", work.wanted) if work.wanted else []
        if work.wanted and work.takes_suspect:
            # In a backlog, only rows before those just found are searched, and not all of it.
            is_backlog = len(rows) == work.wanted
            latest = int(rows[-1][-1]) - 1 if is_backlog else None
            rows += self._due(f"{_SUSPECT} AND {is_wanted}", 1, latest)
        claims = [
            Claim(int(id), token_hex(8), int(attempts) + 1, request, fields)
            for id, attempts, request, fields, _ in rows
        ]
        if claims:
            self._database.run([self._claim(claim, work.lease) for claim in claims])
        return claims

    def _is_due(self, latest: str | None = None) -> str:
        return f"NOT set_aside AND due <= {latest or self._dialect.now}"

    def _due(self, condition: str, limit: int, latest: int | None = None) -> Result:
        """Return rows that are due now, or that were at the earlier time `latest`."""
        is_due = self._is_due()
        values = [limit]
        if latest is not None:
            is_due = self._is_due("CAST($2 AS bigint)")
            values.append(latest)
        # SQLite lets any value into any column, and a row must not keep others from being read.
        texts = "request, fields"
        if self._dialect is _SQLITE:
            texts = "CAST(request AS blob), CAST(fields AS blob)"
        rows = self._query(
            f"SELECT id, CAST(attempts AS integer), {texts}, CAST(due AS bigint) AS since "
            f"FROM {self._table} WHERE {is_due} AND {condition} "
            f"ORDER BY due LIMIT CAST($1 AS integer) {self._dialect.lock}",
            *values,
        )
        return [tuple(map(_text, row)) for row in rows]

    def _claim(self, claim: Claim, lease: float) -> Statement:
        return self._statement(
            f"UPDATE {self._table} SET claim = $2, attempts = attempts + 1, "
            f"due = {self._dialect.now} + $3 WHERE id = $1",
            claim.id,
            claim.token,
            round(lease * 1000),
        )

    def _renew(self, claim: Claim, lease: float) -> Statement:
        return self._statement(
            f"UPDATE {self._table} SET due = {self._dialect.now} + $3 WHERE id = $1 AND claim = $2",
            claim.id,
            claim.token,
            round(lease * 1000),
        )

    def _finish(self, claim: Claim) -> Statement:
        return self._statement(
            f"DELETE FROM {self._table} WHERE id = $1 AND claim = $2", claim.id, claim.token
        )

    def _release(self, release: Release) -> Statement:
        claim = release.claim
        values: list[object] = [claim.id, claim.token, round(release.delay * 1000)]
        if release.error is None:
            change = "attempts = attempts - 1"
        else:
            change = f"error = $4, set_aside = {'true' if release.set_aside else 'false'}"
            text = release.error[:_ERROR_LENGTH].replace("\0", "\\x00")
            values.append(text.encode("ascii", "backslashreplace").decode())
        return self._statement(
            f"UPDATE {self._table} SET claim = NULL, due = {self._dialect.now} + $3, {change} "
            "WHERE id = $1 AND claim = $2",
            *values,
        )

    def count(self) -> Counts:
        """Count the rows."""
        [(open_, oldest, set_aside)] = self._query(
            "SELECT count(*) FILTER (WHERE NOT set_aside), "
            f"coalesce({self._dialect.now} - min(submitted) FILTER (WHERE NOT set_aside), 0), "
            f"count(*) FILTER (WHERE set_aside) FROM {self._table}"
        )
        return Counts(int(open_), max(0.0, float(oldest) / 1000), int(set_aside))

    def _statement(self, text: str, *values: object) -> Statement:
        numbered = re.sub(r"(?<=[ (])\$(?=\d)", self._dialect.parameter, text)
        return numbered, [str(value) for value in values]

    def _query(self, text: str, *values: object) -> Result:
        return self._database.run([self._statement(text, *values)])[0]

    def _transaction(self, body: Callable[[], T]) -> T:
        def draft(is_repeated: bool) -> Draft[T]:
            self._database.run([(self._database.sql["setup"], ())])
            return Draft(body())

        outcome = commit(self._database, draft, _PATIENCE)
        if not isinstance(outcome, Committed):
            raise outcome.cause
        return outcome.value

    def close(self) -> None:
        """Disconnect."""
        self._database.close()


def _is_none_of(requests: Sequence[str]) -> str:
    """Return the condition that leaves out some requests, whose names are those of a spec."""
    return " AND ".join(f"request <> '{name}'" for name in requests) or "true"


def _text(value: object) -> str:
    """Return a column as text. Bytes that are not UTF-8 give a text that is no name and no JSON."""
    if not isinstance(value, bytes):
        return str(value)
    try:
        return value.decode()
    except UnicodeDecodeError:
        return "(not UTF-8)"
