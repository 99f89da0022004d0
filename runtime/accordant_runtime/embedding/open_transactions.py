"""Notices a thread or task that is inside a transaction of Django or SQLAlchemy.

A node has connections of its own. So it waits for that transaction's locks, does not see its rows,
and keeps what it has written when the transaction rolls back.

A session of SQLAlchemy begins by itself at any read, even at that of an attribute after a commit.
Such a transaction counts only once it has something to write.

A task that is created inside a transaction is a part of it, as with `asyncio.gather`. It is no part
of a later transaction of the same session.
"""

import asyncio
import sys
from contextvars import ContextVar
from functools import cache
from importlib import import_module
from typing import Any, Final, NamedTuple
from weakref import WeakKeyDictionary, WeakSet, ref

from accordant_runtime.contract import NodeId
from accordant_runtime.host.application import RequestError


class _Transaction(NamedTuple):
    """The transaction with a `number`, of a session or connection."""

    source: ref[Any]
    number: int

    def open_source(self) -> Any:
        """Return the session or connection, or None if the transaction has ended."""
        source = self.source()
        if source is None or _begun.get(source, 0) != self.number:
            return None
        return source if source.in_transaction() else None


_used: Final = ContextVar[tuple[_Transaction, ...]]("accordant.transactions", default=())
"""The transactions that were used here. A thread of a pool or a loop serves many contexts."""
_begun: Final = WeakKeyDictionary[Any, int]()
"""How many transactions each session or connection has begun."""
_reading: Final = WeakSet[Any]()
"""The connections of sessions, until they send more than queries."""


class _DialectImports:
    """A finder of no module. SQLAlchemy imports a dialect for its first engine at the latest."""

    def find_spec(self, name: str, *_: object) -> None:
        if name.startswith("sqlalchemy.dialects."):
            _listen()


def refusal(node: NodeId) -> RequestError:
    """Return the error for a request to a node with services, from inside a transaction."""
    return RequestError(
        f"{node} cannot join your open transaction, so nothing was sent. Use `submit` or "
        "`operations`, call it after the commit, or pass independent=True if its effects may "
        "outlast a rollback"
    )


def is_in_transaction() -> bool:
    """Whether this thread or task has a transaction that may still write or roll back."""
    used = filter(None, (transaction.open_source() for transaction in _used.get()))
    return _has_atomic_block() or _has_block_around_loop() or any(map(_may_write, used))


async def is_awaited_in_transaction() -> bool:
    """Like `is_in_transaction`, but also asks a thread that waits in asgiref's `async_to_sync`.

    That is how a synchronous view of Django awaits, and only its thread can see its connections.
    """
    if is_in_transaction():
        return True
    sync = sys.modules.get("asgiref.sync")
    waiting = sync and getattr(sync.AsyncToSync.executors, "current", None)
    if waiting is None:
        return False
    try:
        answer = waiting.submit(_has_atomic_block)
    except RuntimeError:  # this task has outlived that wait
        return False
    return bool(await asyncio.wrap_future(answer))


def _has_block_around_loop() -> bool:
    """While an event loop runs, Django hides the connections of the code that has started it."""
    if (loop := asyncio._get_running_loop()) is None:
        return False
    asyncio._set_running_loop(None)
    try:
        return _has_atomic_block()
    finally:
        asyncio._set_running_loop(loop)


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
    transaction = _Transaction(ref(source), _begun.get(source, 0))
    if transaction not in (used := _used.get()):
        _used.set((*filter(_Transaction.open_source, used), transaction))


def _note_begin(source: Any, transaction: Any = None) -> None:
    if transaction is None or transaction.parent is None:  # not a session's savepoint or flush
        _begun[source] = _begun.get(source, 0) + 1
    _note(source)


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
    sql.event.listen(sql.Engine, "begin", _note_begin)
    sql.event.listen(sql.Engine, "before_cursor_execute", _note_statement)
    sql.event.listen(session, "after_transaction_create", _note_begin)
    sql.event.listen(session, "after_attach", _note)
    sql.event.listen(session, "after_begin", _note_reading)


# A node may be created inside a transaction, so listening begins before any does.
if sys.modules.get("sqlalchemy"):
    _listen()
else:
    sys.meta_path.insert(0, _DialectImports())
