"""A SQLAlchemy session as a participant, with a branch for each engine that it uses.

A session's listeners are on the class, since adding them to each would cost more than a statement.
They ignore a session that is not in one of our transactions.
"""

from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from typing import Any, Final
from weakref import WeakKeyDictionary

from sqlalchemy import Connection, Engine, event
from sqlalchemy.exc import DBAPIError
from sqlalchemy.orm import Session, SessionTransaction

from accordant_runtime.atomic.branches import REOPEN, OpenBranch
from accordant_runtime.atomic.errors import Aborted, UsageError
from accordant_runtime.atomic.participants import Enlisted, Participant
from accordant_runtime.atomic.signals import Signals
from accordant_runtime.atomic.sites import EXAMINE, Login, Sites

_KEY: Final = "accordant_runtime.atomic"
"""In a session's `info` it has the participant, and in a connection's the `Login`."""

_ENDED: Final = "the block has ended a session's transaction; to roll back, raise an exception"
_COMMITS: Final = "a session cannot commit inside the block, which commits at its end"

_checked: Final = WeakKeyDictionary[Engine, str]()
"""The name of the site to which each engine has led."""


class SessionParticipant(Participant):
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
            if isinstance(bind, Engine):
                _check(bind, transaction.sites)
            elif isinstance(bind, Connection) and bind.in_transaction():
                raise UsageError(
                    "a session's connection is in a transaction already; bind it to the engine"
                )
        self._session = session
        self._transaction = transaction
        self._refusal: BaseException | None = None
        self._branches: dict[Connection, OpenBranch] = {}
        self._root: SessionTransaction | None = None

    def begin(self) -> None:
        """Open the session's transaction, which connects only when it is used."""
        if self._session.in_transaction():
            raise UsageError("a session is given twice; give it once")
        self._transaction.signals.defer(self._enter)

    def _enter(self) -> None:
        self._root = self._session.begin()
        self._session.info[_KEY] = self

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
        if self._root is None:
            return
        del self._session.info[_KEY]
        for connection in self._branches:
            for name, listener in (("commit", self._refuse_commit), ("rollback", self._inspect)):
                if event.contains(connection, name, listener):
                    event.remove(connection, name, listener)
        if committed:
            try:
                for connection in self._branches:
                    if connection.dialect.driver == "pg8000":
                        event.listen(connection, "commit", _reopen, once=True)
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
        try:
            if self._session.get_transaction() is not self._root:
                raise UsageError(_ENDED)
            login = _login(connection, self._transaction.sites)
            self._branches[connection] = self._transaction.enlist(login, _Driver(connection))
        except BaseException as error:
            self._refusal = error
            raise
        event.listen(connection, "commit", self._refuse_commit)
        event.listen(connection, "rollback", self._inspect)

    def _inspect(self, connection: Connection) -> None:
        """Look before SQLAlchemy rolls back and returns the connection, as after a failed flush."""
        Signals().watch(self._branches[connection].inspect)

    def _refuse_commit(self, connection: Connection) -> None:
        """Stop `session.connection().commit()`, of which the session's listeners hear nothing."""
        self._refusal = UsageError(_COMMITS)
        self._inspect(connection)
        connection.connection.rollback()  # SQLAlchemy sends none after a commit that has failed
        raise self._refusal


class _Driver:
    """Runs SQL in the transaction that a connection has now."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._begun = connection.get_transaction()

    def execute(self, text: str) -> None:
        with self._using() as connection:
            connection.exec_driver_sql(text, execution_options={"no_parameters": True})

    def query(self, text: str) -> Sequence[str]:
        with self._using() as connection, closing(connection.connection.cursor()) as cursor:
            cursor.execute(text)
            return tuple(cursor.fetchall()[0]) if cursor.description else ()

    def prepare(self, text: str) -> None:
        if self._connection.dialect.driver in ("psycopg", "pg8000"):
            self.execute(text)  # these see that the transaction has ended
        else:
            self.execute(text + REOPEN)
            self._connection.connection.commit()

    @contextmanager
    def _using(self) -> Iterator[Connection]:
        connection = self._connection
        if connection.get_transaction() is not self._begun:
            raise UsageError(_ENDED)
        try:
            yield connection
        except DBAPIError, connection.dialect.loaded_dbapi.Error, GeneratorExit:
            raise
        except BaseException:
            connection.invalidate()  # an unread answer must not pass for that of a later statement
            raise


def _reopen(connection: Connection) -> None:
    """pg8000 sends COMMIT even outside a transaction, where the server would log a warning."""
    connection.exec_driver_sql("SELECT 1")


def _check(engine: Engine, sites: Sites) -> None:
    """Find an engine's site before the block, so that `enlist` needs no connection of ours."""
    if site := sites.get(_checked.get(engine, "")):
        site.refresh()
        return
    with engine.connect() as connection:
        login = _login(connection, sites)
    _checked[engine] = sites.reached_by(login).name


def _binds(session: Session) -> set[Any]:
    """Return the engines and connections that a session is known to use."""
    return {session.bind, *session.binds.values()}


def _login(connection: Connection, sites: Sites) -> Login:
    if connection.dialect.name != "postgresql":
        raise UsageError(f"a session uses {connection.dialect.name}; only PostgreSQL can take part")
    if connection.dialect.driver == "asyncpg":
        raise UsageError("a session uses asyncpg; give one with psycopg, psycopg2 or pg8000")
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
