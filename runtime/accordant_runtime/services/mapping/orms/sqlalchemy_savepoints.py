"""Notices a savepoint whose release would commit in SQLite.

Python's sqlite3 sends BEGIN only before a write. An earlier savepoint begins the transaction
itself, and SQLite cannot be asked whether it has. So this follows the statements of all engines.
"""

from importlib import import_module
from typing import Any, Final

_sql: Final[Any] = import_module("sqlalchemy")
_BEGINNING: Final = "accordant.beginning"
"""The key in a connection's `info` of the savepoint that has begun its transaction, if one has."""


def release_would_commit(connection: Any) -> bool:
    """Whether an open transaction ends with a savepoint. One that we have not seen set may."""
    return bool(connection.info.get(_BEGINNING, connection.in_nested_transaction()))


def _note_statement(connection: Any, _cursor: object, statement: str, *_: object) -> None:
    if connection.dialect.name != "sqlite":
        return
    info = connection.info
    first = info.get(_BEGINNING, "")
    if not getattr(connection.connection.driver_connection, "in_transaction", True):
        info[_BEGINNING] = statement if statement.lstrip()[:9].upper() == "SAVEPOINT" else ""
    elif first.startswith("SAVEPOINT sa_") and statement == f"ROLLBACK TO {first}":
        info[_BEGINNING] = ""  # SQLAlchemy never releases it after that
    elif not connection.in_nested_transaction():
        info[_BEGINNING] = first


_sql.event.listen(_sql.Engine, "before_cursor_execute", _note_statement)
