"""The caller's connection to PostgreSQL.

Drivers differ in how they send and return values, so those travel as text, as for a node.
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from decimal import Decimal
from functools import lru_cache
from typing import Any, Final

from accordant_runtime.services.engines.postgresql import TEMPLATES
from accordant_runtime.services.engines.postgresql_script import VERIFY
from accordant_runtime.services.engines.postgresql_session import (
    Session,
    choose_schema,
    literal,
    parse_path,
)
from accordant_runtime.services.mapping.connection import Outdated
from accordant_runtime.services.mapping.declared import Tables
from accordant_runtime.services.mapping.dialect import (
    WRITING_BLOCK,
    Dialect,
    Reference,
    not_as_written,
)
from accordant_runtime.services.mapping.library import Library
from accordant_runtime.services.mapping.locking.advisory import HELD
from accordant_runtime.services.mapping.locking.borrowed import (
    OMITTED,
    Borrowed,
    Command,
    Duplicate,
    Lender,
    Rows,
    error_fields,
    split,
    sqlstate,
)
from accordant_runtime.services.mapping.locking.row_locks import array
from accordant_runtime.services.mapping.models import Misfit
from accordant_runtime.services.mapping.place import sessions_of
from accordant_runtime.services.mapping.postgresql import RETURNED, PostgreSQL
from accordant_runtime.services.mapping.sessions import FACTS, Sessions
from accordant_runtime.services.mapping.triggers.postgresql import ENDING
from accordant_runtime.services.sql.transaction import (
    Conflict,
    Failure,
    Result,
    Statement,
    Violation,
)
from accordant_runtime.services.sql_views.view_dialects import PostgreSQLViews

_SQL: Final = {**TEMPLATES, **OMITTED}

_ENTER: Final = f"""SELECT current_setting('transaction_isolation'),
    ROW(current_database(), current_user, current_schemas(false), current_setting('datestyle'),
        current_setting('intervalstyle'), current_setting('extra_float_digits'))::text,
    {HELD}"""
_SESSION: Final = """SELECT current_user, current_setting('search_path'),
    starts_with(current_setting('datestyle'), 'ISO') AND current_setting('intervalstyle')
        = 'postgres' AND current_setting('extra_float_digits')::int > 0"""

_CONFLICTS: Final = ("40001", "40P01")
_NOT_OF_ROWS: Final = ("08", "25", "3F", "42", "53", "55", "57", "58", "XX")
"""The classes of errors that say nothing about a row. A trigger may raise any other."""
_DENIED: Final = "42501"
_DUPLICATE: Final = "23505"


class BorrowedPostgreSQL(Borrowed):
    """A `Server`, once it is open."""

    sql: Mapping[str, str] = _SQL
    views = PostgreSQLViews()
    entering = _ENTER, ()
    path: Sequence[str] = ()
    schema: str | None = None
    _sessions: Sessions | None = None
    _adapters: Any = None
    _dialect: PostgreSQL

    def enter(self) -> str:
        """Check the transaction, and return all that a tenant's connections may differ in."""
        return self.entered(*self.run([self.entering]))

    def entered(self, result: Result) -> str:
        """Like `enter`, given the result of the query `entering`."""
        [(level, place, self.held)] = result
        if level not in ("read committed", "read uncommitted"):  # which mean the same
            raise Misfit(
                f"the caller's transaction is {level.upper()}, so it would not see what others "
                "have committed while it waited for a lock; call operations at READ COMMITTED"
            )
        return place

    def open(self, own: str, tables: Tables, library: Library) -> Dialect:
        """Choose the schema that a node on this connection would choose."""
        [(user, path, has_forms)], [(facts,)] = self.run([(_SESSION, ()), (FACTS, ())])
        if has_forms != "t":
            raise Misfit(
                "the caller's session must have PostgreSQL's defaults for the forms of values: "
                "DateStyle ISO, IntervalStyle postgres, and extra_float_digits above 0"
            )
        self.path = parse_path(path, user)
        self._adapters = library.adapters()
        self._sessions = sessions = sessions_of(tables, library)
        sessions.learn_facts(json.loads(facts))
        session = Session(False, {}, self.path, self.path, False, user)
        schema = sessions.schema(self.run, self.path, own) or choose_schema(self.run, session, own)
        self.schema = schema
        self.follow(self.lender)
        self._dialect = PostgreSQL(self, sessions, library.adapters, locks=True, is_borrowed=True)
        return self._dialect

    def check_now(self, reference: Reference) -> None:
        """The block undoes itself, so the constraint stays deferred for the caller."""
        body = f"""BEGIN SET CONSTRAINTS {reference.deferrable} IMMEDIATE; RAISE no_data_found;
            EXCEPTION WHEN no_data_found THEN END"""
        self.run([(f"{WRITING_BLOCK} {literal(body)}", ())])

    def hiding(self, tables: Sequence[str]) -> Statement:
        """Return a query for the first of some tables whose rows a policy may hide."""
        case = "WHEN row_security_active({0}) THEN to_regclass({0})::text "
        return f"SELECT CASE {''.join(case.format(literal(one)) for one in tables)}END", ()

    def follow(self, lender: Lender) -> None:
        """Also convert values as the new connection does."""
        super().follow(lender)
        if self._sessions is not None:
            driver = self.lender.driver
            self._sessions.context = driver if hasattr(driver, "pgconn") else self._adapters

    def give_back(self) -> None:
        """Also forget how it converts values."""
        super().give_back()
        assert self._sessions is not None
        self._sessions.context = None
        self._dialect.forget_context()

    def is_pooled(self) -> bool:
        """Return False, since each call checks the search path of its own transaction."""
        return False

    def info(self) -> Any:
        """Return None; only a pooled connection is asked."""

    def _commands(self, text: str, values: Sequence[Any]) -> list[Command]:
        if text.startswith("SET "):
            return []
        lists = tuple([at for at, one in enumerate(values) if isinstance(one, list)])
        pieces, order = _typed(text, self.schema or "", lists)
        given = [array(one) if isinstance(one, list) else one for one in values]
        return [Command(pieces, [given[at] for at in order])]

    def _result(self, text: str, rows: Rows) -> Result:
        if text.startswith(VERIFY) or text.endswith(RETURNED):
            [(problem,)] = rows or [(not_as_written("a mapped table"),)]
            if problem:
                raise Violation(problem)
        elif text.startswith(ENDING) and any(left != "0" for left in rows[0][::2]):
            raise Outdated(
                "its triggers do not fire in this session; call it with the default of "
                "session_replication_role"
            )
        return [tuple([one if type(one) is str else _text(one) for one in row]) for row in rows]

    def _failure(self, error: Any, *, is_write: bool) -> Failure:
        code = sqlstate(error)
        text = str(error_fields(error).get("M", error)).partition("\n")[0]
        if code in _CONFLICTS:
            return Conflict(text)
        if is_write and code and not code.startswith(_NOT_OF_ROWS):
            kind = Duplicate if code == _DUPLICATE else Violation
            return kind(f"a constraint or a trigger has refused a row (SQLSTATE {code})", text)
        failure = Failure(text)
        failure.is_about_data = code.startswith("22")
        failure.is_about_statement = code.startswith(("42", "3F")) and code != _DENIED
        return failure


@lru_cache(maxsize=4096)
def _typed(text: str, schema: str, lists: Sequence[int]) -> tuple[tuple[str, ...], Sequence[int]]:
    """Like `split`, with each parameter cast to a text or to an array of them."""
    pieces, order = split(text, "$", schema)

    def typed() -> Iterator[str]:
        piece = pieces[0]
        for at, following in zip(order, pieces[1:], strict=True):
            yield f"{piece}CAST("
            piece = f" AS text){'::text[]' if at in lists else ''}{following}"
        yield piece

    return tuple(typed()), order


def _text(value: object) -> str:
    """Return what the server has sent for a value that the driver has converted."""
    match value:
        case None:
            return ""
        case bool():
            return "t" if value else "f"
        case list() | dict():
            return json.dumps(value)
        case bytes():  # asyncpg's form of a "char"
            return value.decode()
        case Decimal():
            return f"{value:f}"
        case _:
            return str(value)
