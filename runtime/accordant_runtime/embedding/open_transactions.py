"""Notices a thread that is inside a transaction of Django or SQLAlchemy.

A node has connections of its own. So it waits for that transaction's locks, does not see its rows,
and keeps what it has written when the transaction rolls back.

A session of SQLAlchemy begins by itself at any read, even at that of an attribute after a commit.
Such a transaction counts only once it has something to write.
"""

import sys
from contextvars import ContextVar
from functools import cache
from importlib import import_module
from typing import Any, Final
from weakref import WeakSet, ref

_used: Final = ContextVar[tuple[ref[Any], ...]]("accordant.transactions", default=())
"""The sessions and connections that were used here. A pool's thread serves many contexts."""
_reading: Final = WeakSet[Any]()
"""The connections of sessions, until they send more than queries."""


class _DialectImports:
    """A finder of no module. SQLAlchemy imports a dialect for its first engine at the latest."""

    def find_spec(self, name: str, *_: object) -> None:
        if name.startswith("sqlalchemy.dialects."):
            _listen()


def is_in_transaction() -> bool:
    """Whether this thread has a transaction that may still write or roll back."""
    used = filter(None, (reference() for reference in _used.get()))
    return _has_atomic_block() or any(map(_may_write, used))


def _has_atomic_block() -> bool:
    """The block around a `TestCase` does not count, as for Django's `durable`."""
    db = sys.modules.get("django.db")
    if db is None or not sys.modules["django.conf"].settings.configured:
        return False
    for one in db.connections.all(initialized_only=True):
        if one.atomic_blocks:
            if not one.atomic_blocks[-1]._from_testcase:
                return True
        elif one.connection is not None and not one.autocommit:
            return True
    return False


def _may_write(source: Any) -> bool:
    transaction = source.get_transaction()
    if transaction is None or not transaction.is_active:
        return False
    if not hasattr(source, "dirty"):  # a connection
        return source not in _reading and not source._is_autocommit_isolation()
    is_explicit = transaction.origin.name != "AUTOBEGIN"
    return bool(is_explicit or source.new or source.dirty or source.deleted)


def _note(source: Any, *_: object) -> None:
    if ref(source) not in (used := _used.get()):
        still_open = (one for one in used if (found := one()) and found.in_transaction())
        _used.set((*still_open, ref(source)))


def _note_statement(connection: Any, _cursor: object, statement: str, *_: object) -> None:
    _note(connection)
    if statement.lstrip()[:6].upper() != "SELECT":
        _reading.discard(connection)


def _note_reading(session: Any, transaction: Any, connection: Any) -> None:
    _note(session)
    if not transaction.nested and session.bind is not connection:
        _reading.add(connection)


@cache
def _listen() -> None:
    sql = import_module("sqlalchemy")
    session = import_module("sqlalchemy.orm").Session
    sql.event.listen(sql.Engine, "begin", _note)
    sql.event.listen(sql.Engine, "before_cursor_execute", _note_statement)
    sql.event.listen(session, "after_transaction_create", _note)
    sql.event.listen(session, "after_attach", _note)
    sql.event.listen(session, "after_begin", _note_reading)


# A node may be created inside a transaction, so listening begins before any does.
if sys.modules.get("sqlalchemy"):
    _listen()
else:
    sys.meta_path.insert(0, _DialectImports())
