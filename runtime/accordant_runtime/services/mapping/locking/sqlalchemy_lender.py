"""A session, a connection or an engine of SQLAlchemy.

An asynchronous one is used through its `run_sync`, which gives the synchronous object behind it.
"""

import asyncio
from collections.abc import Callable, Collection, Hashable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import lru_cache, partial
from importlib import import_module
from typing import Any, Final, cast
from weakref import WeakKeyDictionary

from accordant_runtime.services.mapping.declared import Tables
from accordant_runtime.services.mapping.layout import MappedTable, RowId
from accordant_runtime.services.mapping.locking.borrowed import Command, Rows, Written
from accordant_runtime.services.mapping.locking.deletions import Followed
from accordant_runtime.services.mapping.locking.own_transactions import own_transaction
from accordant_runtime.services.mapping.locking.sqlalchemy_commits import Outcome, outcome_of
from accordant_runtime.services.mapping.locking.sqlalchemy_objects import Objects
from accordant_runtime.services.mapping.models import Misfit
from accordant_runtime.services.mapping.orms.sqlalchemy_savepoints import release_would_commit
from accordant_runtime.services.mapping.orms.sqlalchemy_tables import mappers_of, table_of
lazy from accordant_runtime.services.mapping.locking import psycopg_pipelines

_sql: Final[Any] = import_module("sqlalchemy")
_orm: Final[Any] = import_module("sqlalchemy.orm")
_SYNCHRONOUS: Final = (_orm.Session, _orm.scoped_session, _sql.Connection, _sql.Engine)
_ASYNCHRONOUS: Final = ("AsyncSession", "async_scoped_session", "AsyncConnection", "AsyncEngine")
_IDLE: Final = 0
"""The status of a connection of psycopg's or psycopg2's that has no transaction."""

_turns: Final = WeakKeyDictionary[Any, asyncio.Lock]()
"""The calls on an asynchronous session or connection take turns."""


def is_async(source: object) -> bool | None:
    """Whether a source of connections is asynchronous; None if it is no such source."""
    if isinstance(source, _SYNCHRONOUS):
        return False
    return any(one.__name__ in _ASYNCHRONOUS for one in type(source).__mro__) or None


def lend[T](source: Any, tables: Tables, work: Callable[[SQLAlchemyLender], T]) -> T:
    """Do some work in the transaction of a source. For an engine, that is a new one."""
    if isinstance(source, _sql.Engine):
        with source.connect() as connection:
            return _commit_after(connection, tables, work)
    is_scoped = isinstance(source, _orm.scoped_session)
    return work(SQLAlchemyLender(source() if is_scoped else source, tables))


async def lend_async[T](source: Any, tables: Tables, work: Callable[[SQLAlchemyLender], T]) -> T:
    """Like `lend`, for an asynchronous source. Calls on the same one take turns."""
    if hasattr(source, "dispose"):  # an engine
        async with source.connect() as connection:
            return cast(T, await connection.run_sync(_commit_after, tables, work))
    present = source() if callable(source) else source
    async with _turns.setdefault(present, asyncio.Lock()):
        result: T = await present.run_sync(
            lambda own: work(SQLAlchemyLender(own, tables, eager=True))
        )
    return result


def _commit_after[T](connection: Any, tables: Tables, work: Callable[[SQLAlchemyLender], T]) -> T:
    with own_transaction(connection.begin()):
        return work(SQLAlchemyLender(connection, tables))


class SQLAlchemyLender:
    """A `Lender` for a session or a connection. Raises `Misfit`.

    If it is `eager`, it loads outdated attributes again, since asynchronous code cannot do that.
    """

    def __init__(self, source: Any, tables: Tables, *, eager: bool = False) -> None:
        models = [rows.model for rows in tables.variables.values()]
        self._objects: Objects | None = None
        if isinstance(session := source, _orm.Session):
            bind = _bind_of(session, models)
            session.flush()
            source = session.connection({"bind": bind})
            self._objects = Objects(session, source, eager=eager)
        self._connection = source
        if source.dialect.name not in ("sqlite", "postgresql"):
            raise Misfit("its tables must be in PostgreSQL or SQLite")
        self._schemas = source.get_execution_options().get("schema_translate_map") or {}
        self.key: Hashable = (source.dialect, *self._schemas.items())
        self.is_sqlite: bool = source.dialect.name == "sqlite"
        self.table = str(table_of(models[0]).name)
        self.error: Exception | None = None

    @property
    def database(self) -> object:
        """The engine, with the connection's translation of schemas."""
        return self._connection.engine.execution_options(schema_translate_map=self._schemas)

    @property
    def driver(self) -> Any:
        """The driver's connection."""
        return self._connection.connection.driver_connection

    @contextmanager
    def atomic(self) -> Iterator[None]:
        """Have a savepoint during a block, or a transaction if the connection commits by itself."""
        connection = self._connection
        if not connection.in_transaction():
            connection.begin()
        adapter = connection.connection.dbapi_connection
        commits_itself = getattr(adapter, "autocommit", None) is True
        if self.is_sqlite:
            commits_itself |= adapter.isolation_level is None
            is_open = self.driver.in_transaction
            if is_open and not commits_itself and release_would_commit(connection):
                raise Misfit(
                    "no BEGIN has preceded the caller's savepoint, so SQLite would commit the call "
                    "with that savepoint, and a later rollback would not undo it. Where you create "
                    'the engine, add sqlalchemy.event.listen(engine, "begin", lambda connection: '
                    'connection.exec_driver_sql("BEGIN IMMEDIATE")); for an AsyncEngine, give its '
                    "`sync_engine`"
                )
        else:
            is_open = not commits_itself or _has_begun(connection)
        self._outcome = outcome_of(connection) if is_open or not commits_itself else Outcome()
        if not is_open:
            # Python's sqlite3 begins only at a write. Until then, releasing a savepoint commits.
            connection.exec_driver_sql("BEGIN IMMEDIATE" if self.is_sqlite else "BEGIN")
        if commits_itself and not is_open:
            block = own_transaction(self._ending_by_sql())
        elif getattr(getattr(self.driver, "info", None), "transaction_status", None) == _IDLE:
            block = self._from_the_beginning(adapter)
        else:
            block = connection.begin_nested()
        with block:
            yield

    @contextmanager
    def _from_the_beginning(self, adapter: Any) -> Iterator[None]:
        """The driver has not begun the transaction yet, so its rollback undoes only the block."""
        try:
            yield
        except BaseException:
            self._outcome.hooks.clear()
            if not self._connection.invalidated:
                adapter.rollback()
            raise

    @contextmanager
    def _ending_by_sql(self) -> Iterator[None]:
        try:
            yield
            self._connection.exec_driver_sql("COMMIT")
            self._outcome.has_committed()
        except BaseException:
            with suppress(_sql.exc.SQLAlchemyError):  # the transaction or the connection has ended
                self._connection.exec_driver_sql("ROLLBACK")
            raise

    def execute(self, commands: Sequence[Command]) -> Iterator[Rows]:
        """Run some commands in order, and yield the rows of each."""
        is_batch = self._connection.dialect.driver == "psycopg" and len(commands) > 1
        if is_batch and (found := psycopg_pipelines.execute(self._connection, commands)):
            yield from found
            return
        for pieces, values in commands:
            named = {f"value{at}": value for at, value in enumerate(values)}
            result = self._connection.execute(_statement(pieces), named)
            yield result.all() if result.returns_rows else []

    def after_commit(
        self, key: object, note: Callable[[int], None], total: int, recount: Callable[[], int]
    ) -> bool:
        """Have a sum noted if the transaction commits, unless a part of it is rolled back first."""
        hook = partial(note, total)
        return self._outcome.hooks.setdefault(key, hook) is hook

    def deleting(
        self, rows: Mapping[MappedTable, Collection[RowId]], models: Collection[Any]
    ) -> Followed:
        """Leave all to the database's foreign keys, as a `delete` of SQLAlchemy Core does."""
        return Followed({table.stored.own_name.lower() for table in rows})

    def will_write(self, rows: Written) -> None:
        """Find the session's objects that depend on what those rows have now."""
        if self._objects is not None:
            self._objects.find(rows)

    def has_written(self, rows: Written) -> None:
        """Expire the session's objects for those rows, and its relationships to them."""
        if self._objects is not None and rows:
            self._objects.find(rows)
            self._objects.expire(rows)


def _bind_of(session: Any, models: Sequence[Any]) -> Any:
    """Return the engine or the connection that a session has for some models. Raises `Misfit`."""
    binds = set()
    for table in map(table_of, models):
        by_class = {session.get_bind(mapper=mapper) for mapper in mappers_of(table)}
        binds |= by_class or {session.get_bind(clause=table)}
    if len(binds) > 1:
        raise Misfit(
            "the session binds its models to several engines, and one transaction cannot span "
            "those; bind them to one, or use a service for each"
        )
    return binds.pop()


def _has_begun(connection: Any) -> bool:
    """Whether the caller has sent BEGIN itself. Only then does a local setting last."""
    connection.exec_driver_sql("SELECT set_config('accordant.begun', 'on', true)")
    found = connection.exec_driver_sql("SELECT current_setting('accordant.begun', true)")
    return bool(found.scalar() == "on")


@lru_cache(maxsize=4096)
def _statement(pieces: tuple[str, ...]) -> Any:
    first, *others = (piece.replace(":", "\\:") for piece in pieces)
    return _sql.text(first + "".join(f" :value{at} {piece}" for at, piece in enumerate(others)))
