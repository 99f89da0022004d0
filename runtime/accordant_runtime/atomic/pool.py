"""Our own connections to one database, for any number of threads.

Behind a pooler the threads take turns on one connection. In session mode, a second one could wait
for ever for a server connection that the application holds, and a client cannot find out the mode.
"""

import os
import select
import threading
import time
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Final

from accordant_runtime.atomic.errors import Unavailable, UsageError
from accordant_runtime.services.sql.database import PATIENCE
from accordant_runtime.services.sql.database_urls import as_url, scheme
from accordant_runtime.services.sql.transaction import (
    Failure,
    Result,
    Statement,
    Unusable,
)

try:
    from accordant_runtime.services.engines.postgresql import Server, open_database
    from accordant_runtime.services.engines.postgresql_standbys import CONFIRM
except ImportError as missing:
    raise ImportError(
        f"atomic commit needs psycopg ({missing}): pip install 'psycopg[binary]'", name="psycopg"
    ) from None


_TRUSTED_SECONDS: Final = 1.0
"""A connection that was idle for longer is tested, since a failed call has an unknown outcome."""


class Pool:
    """Connections to the database that errors call `title`. `check` examines each new one."""

    def __init__(
        self, title: str, place: object, tables: list[str], check: Callable[[Server], object]
    ) -> None:
        url = as_url(place)
        if not isinstance(url, str) or scheme(url) not in ("postgresql", "postgres"):
            raise UsageError(f"{title}: give a URL like postgresql://USER@HOST:PORT/DATABASE")
        self.may_be_pooled = True
        self._title = title
        self.url = url
        self._tables = tables
        self._check = check
        # By process: after a fork, the parent's connections must be neither used nor closed.
        self._idle: dict[int, deque[tuple[Server, float]]] = {}
        self._turns: dict[int, threading.RLock] = {}
        with self._translating():
            open_database(url, tables)  # this only reads the URL

    def run(self, *statements: Statement) -> list[Result]:
        """Run statements once, in one round trip. Raises `Unavailable` and `UsageError`."""
        return self.use(lambda database: database.run(statements))

    def read(self, *statements: Statement) -> Sequence[Result]:
        """Run statements in one transaction, in which each sees all earlier commits."""
        begin = ("BEGIN ISOLATION LEVEL READ COMMITTED", ())
        return self.run(begin, *statements, ("COMMIT", ()))[1:-1]

    def transact(self, *statements: Statement) -> Sequence[Result]:
        """Like `read`, but the standbys then have all that the statements have seen or written."""
        return self.read(*statements, *CONFIRM)[: len(statements)]

    def connect(self) -> None:
        """Have a connection ready."""
        self.run()

    def use[T](self, work: Callable[[Server], T]) -> T:
        """Lend a connection. After an error it is dropped, so it never reconnects unchecked."""
        turn = self._turns.setdefault(os.getpid(), threading.RLock())
        try:
            with self._translating():
                if self.may_be_pooled and not turn.acquire(timeout=PATIENCE):
                    raise Failure("the server does not answer")
                return self._lend(work)
        finally:
            # The lock knows whether we have it. A signal could interrupt a flag, or `suppress`.
            try:  # noqa: SIM105
                turn.release()
            except RuntimeError:
                pass

    def _lend[T](self, work: Callable[[Server], T]) -> T:
        database = self._take() or self._open()
        try:
            result = work(database)
        except BaseException:
            database.close()
            self.close()  # the others have probably broken too
            raise
        self._own().append((database, time.monotonic()))
        return result

    def close(self) -> None:
        """Close the idle connections."""
        with suppress(IndexError):
            while True:
                self._own().pop()[0].close()

    def _own(self) -> deque[tuple[Server, float]]:
        return self._idle.setdefault(os.getpid(), deque())

    def _take(self) -> Server | None:
        try:
            database, used = self._own().pop()
        except IndexError:
            return None
        try:
            if time.monotonic() - used > _TRUSTED_SECONDS or _has_input(database):
                database.run([("SELECT 1", ())])
        except Failure:
            database.close()
            self.close()
            return None
        return database

    def _open(self) -> Server:
        database = open_database(self.url, self._tables)
        try:
            self._check(database)
        except BaseException:
            database.close()
            raise
        self.may_be_pooled = database.is_pooled()
        return database

    @contextmanager
    def _translating(self) -> Iterator[None]:
        try:
            yield
        except Unusable as error:
            raise UsageError(f"{self._title}: {error}") from None
        except Failure as error:
            raise Unavailable(f"{self._title}: {error}") from None


def _has_input(database: Server) -> bool:
    """Whether an idle connection can be read, as when its server has closed it."""
    poll = select.poll()
    poll.register(database.info().pgconn.socket, select.POLLIN)
    return bool(poll.poll(0))
