"""Makes the triggers part of a `MetaData`, and lifts them in tests."""

import re
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from functools import cache, partial
from importlib import import_module
from typing import Any, Final

from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.mapping.declared import Tables, waived_services
from accordant_runtime.services.mapping.dialect import folded
from accordant_runtime.services.mapping.models import Misfit
from accordant_runtime.services.mapping.orms.sqlalchemy_tables import table_of
from accordant_runtime.services.mapping.triggers import waivers
from accordant_runtime.services.mapping.triggers.sqlite import SQLiteTriggers
from accordant_runtime.services.sql.transaction import Statement
lazy from accordant_runtime.services.mapping.locking.sqlalchemy_lender import SQLAlchemyLender
lazy from accordant_runtime.services.mapping.triggers import creating

_sql: Final[Any] = import_module("sqlalchemy")
_DROPPED: Final = "accordant.dropped"
"""The key in a connection's `info` of the policies that dropped tables have had."""
_COPYING: Final = re.compile(r'\s*(DROP TABLE|ALTER TABLE .* RENAME TO) (?:main\.)?"?(.*?)"?\s*')


def add(declaration: Declaration, tables: Tables, own: Any) -> None:
    """Add the triggers of a service, given its `own` table.

    That comes after the mapped ones in `sorted_tables`. So a copy in this order loads, and the
    tables can be emptied in the opposite one.
    """

    def created(_metadata: object, connection: Any, **_: object) -> None:
        is_real = isinstance(connection, _sql.Connection)  # a mock only prints the statements
        if is_real and connection.dialect.name in ("sqlite", "postgresql"):
            _run(creating.create, declaration, tables, connection)

    schemas = {own.metadata}
    with suppress(Misfit):  # the start reports it
        for table in (table_of(rows.model) for rows in tables.variables.values()):
            schemas.add(table.metadata)
            if table.metadata is own.metadata:
                own.add_is_dependent_on(table)
    for metadata in schemas:
        _sql.event.listen(metadata, "after_create", created)


def create(declaration: Declaration, tables: Tables, source: object) -> None:
    """Create or update a service's triggers. Raises `ServiceError`."""
    _run(creating.create, declaration, tables, source)


def drop(declaration: Declaration, tables: Tables, source: object) -> None:
    """Drop a service's triggers. Raises `ServiceError`."""
    _run(creating.drop, declaration, tables, source)


def _run(step: creating.Step, declaration: Declaration, tables: Tables, source: Any) -> object:
    """Take a step in a connection's transaction, or else in a new one. Raises `ServiceError`."""
    source = tables.database if source is None else source
    with ExitStack() as stack:
        if isinstance(source, str | _sql.URL):
            source = _sql.create_engine(source)
            stack.callback(source.dispose)
        if isinstance(source, _sql.Engine):
            source = stack.enter_context(source.connect())
        if not isinstance(source, _sql.Connection):
            raise ServiceError(
                f"{declaration.name}: changing its triggers needs an `Engine` or a `Connection` as "
                "the last argument. With an asynchronous one, make the call in `run_sync`"
            )
        if not source.in_transaction():
            stack.enter_context(source.begin())
        return step(declaration, tables, SQLAlchemyLender(source, tables))


def _around_copy(
    connection: Any, _cursor: object, statement: str, *_: object, is_after: bool
) -> None:
    """To change a table in SQLite, Alembic drops it with its triggers, and renames a copy.

    The same revision may go on to write its rows.
    """
    found = connection.dialect.name == "sqlite" and _COPYING.fullmatch(statement)
    if not found or is_after == (found[1] == "DROP TABLE"):
        return

    def run_all(statements: Sequence[Statement]) -> list[Any]:
        done = (connection.exec_driver_sql(text, tuple(values)) for text, values in statements)
        return [[*map(tuple, one)] if one.returns_rows else [] for one in done]

    triggers, name = SQLiteTriggers(run_all), folded(found[2])
    dropped = connection.info.setdefault(_DROPPED, {})
    if is_after:
        for policy in dropped.pop(name, ()):
            run_all(triggers.restoring(policy))
    else:
        dropped[name] = [one.policy for one in triggers.found() if folded(one.policy.table) == name]


@cache
def waive() -> None:
    """Lift the waived triggers for the statements of this process."""
    for name in "do_execute", "do_executemany", "do_execute_no_params":
        _sql.event.listen(_sql.Engine, name, partial(_execute, name))


def _execute(method: str, cursor: object, statement: str, *rest: Any) -> bool:
    """Return whether the statement has been executed here."""
    connection = getattr(rest[-1], "root_connection", None)
    if connection is None or not (owns := waived_services(partial(_may_be, connection.engine))):
        return False
    with waivers.lifted(owns, statement, connection.connection.cursor, connection.dialect.name):
        getattr(connection.dialect, method)(cursor, statement, *rest)
    return True


def _may_be(engine: Any, database: Any) -> bool:
    """Whether an engine may lead to the database of a `Tables`."""
    url = getattr(database, "url", database)
    return url is None or _sql.make_url(url).database == engine.url.database


_sql.event.listen(_sql.Engine, "before_cursor_execute", partial(_around_copy, is_after=False))
_sql.event.listen(_sql.Engine, "after_cursor_execute", partial(_around_copy, is_after=True))
