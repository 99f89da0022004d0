"""A SQLAlchemy session as a participant, with a branch for each engine that it uses.

A session's listeners are on the class, since adding them to each would cost more than a statement.
They ignore a session that is not in one of our transactions.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Any, Final
from weakref import WeakSet

from sqlalchemy import Connection, Engine, event
from sqlalchemy.exc import DBAPIError
from sqlalchemy.orm import Session, SessionTransaction

from accordant_runtime.atomic.errors import Aborted, UsageError
from accordant_runtime.atomic.participants import REOPEN, Enlisted
from accordant_runtime.atomic.sites import EXAMINE, Login, Sites

_KEY: Final = "accordant_runtime.atomic"
"""In a session's `info` it has the participant, and in a connection's the `Login`."""

_ENDED: Final = "the block has ended a session's transaction; to roll back, raise an exception"
_COMMITS: Final = "a session cannot commit inside the block, which commits at its end"

_checked: Final = WeakSet[Engine]()


class SessionParticipant:
    """It enlists each connection when the session begins to use it."""

    def __init__(self, session: Session, transaction: Enlisted) -> None:
        if session.in_transaction():
            raise UsageError(
                "a session is in a transaction already; commit or roll back before the block"
            )
        if session.twophase:
            raise UsageError("a session has twophase=True; take that out, since the block prepares")
        if len(session.dispatch.before_commit) > 1:
            raise UsageError(
                "a session has a listener for before_commit, whose writes would come after the "
                "decision; listen for before_flush instead"
            )
        for bind in _binds(session):
            if isinstance(bind, Engine) and bind not in _checked:
                with bind.connect() as connection:
                    transaction.sites.reached_by(_login(connection, transaction.sites))
                _checked.add(bind)
            elif isinstance(bind, Connection) and bind.in_transaction():
                raise UsageError(
                    "a session's connection is in a transaction already; bind it to the engine"
                )
        self._session = session
        self._transaction = transaction
        self._refusal: Exception | None = None
        self._connections: list[Connection] = []
        self._root = session.begin()
        session.info[_KEY] = self

    def flush(self) -> bool:
        """Flush the session. Raises if the block has caught an error that leaves it incomplete."""
        session = self._session
        if self._refusal is not None:
            raise self._refusal
        if session.get_transaction() is not self._root:
            raise UsageError(_ENDED)
        if not session.is_active:  # if it could not even connect, no branch would refuse
            id = self._transaction.id
            raise Aborted(f"the transaction {id} is aborted, since a flush has failed", id)
        had_writes = bool(session.new or session.dirty or session.deleted)
        session.flush()
        return had_writes

    def release(self, *, committed: bool) -> None:
        """Let the session's objects and listeners know the outcome."""
        del self._session.info[_KEY]
        for connection in self._connections:
            event.remove(connection, "commit", self._refuse_commit)
        if committed:
            try:
                self._session.commit()
                return
            except DBAPIError:
                pass  # a connection has broken after its branch was prepared
            except Exception:
                self._session.close()  # after an error of a listener, it cannot roll back
                raise
        with suppress(DBAPIError):
            self._session.rollback()

    def enlist(self, connection: Connection) -> None:
        """Make a branch of a connection that the session has begun to use."""
        begun = connection.get_transaction()

        def execute(text: str) -> None:
            if connection.get_transaction() is not begun:
                raise UsageError(_ENDED)
            if connection.dialect.driver != "psycopg":  # it sees that the transaction has ended
                text += REOPEN
            connection.exec_driver_sql(text, execution_options={"no_parameters": True})

        try:
            if self._session.get_transaction() is not self._root:
                raise UsageError(_ENDED)
            self._transaction.enlist(_login(connection, self._transaction.sites), execute)
        except Exception as error:
            self._refusal = error
            raise
        event.listen(connection, "commit", self._refuse_commit)
        self._connections.append(connection)

    def _refuse_commit(self, connection: Connection) -> None:
        """Stop `session.connection().commit()`, of which the session's listeners hear nothing."""
        self._refusal = UsageError(_COMMITS)
        connection.connection.rollback()  # SQLAlchemy sends none after a commit that has failed
        raise self._refusal


def _binds(session: Session) -> set[Any]:
    """Return the engines and connections that a session is known to use."""
    # The attribute is public from SQLAlchemy 2.1 on.
    several = getattr(session, "binds", None) or getattr(session, "_Session__binds", {})
    return {session.bind, *several.values()}


def _login(connection: Connection, sites: Sites) -> Login:
    if connection.dialect.name != "postgresql":
        raise UsageError(f"a session uses {connection.dialect.name}; only PostgreSQL can take part")
    if getattr(connection.connection.dbapi_connection, "autocommit", False):
        raise UsageError(
            "a session has the isolation level AUTOCOMMIT, which cannot roll back; choose another"
        )
    if not sites.knows(connection.info.get(_KEY)):
        connection.info[_KEY] = Login.of(connection.exec_driver_sql(EXAMINE).one())
    login: Login = connection.info[_KEY]
    return login


def _after_begin(session: Session, begun: SessionTransaction, connection: Connection) -> None:
    if _KEY in session.info and not begun.nested:
        session.info[_KEY].enlist(connection)


def _before_commit(session: Session) -> None:
    if _KEY in session.info and not session.in_nested_transaction():
        raise UsageError(_COMMITS)


event.listen(Session, "after_begin", _after_begin)
event.listen(Session, "before_commit", _before_commit)
