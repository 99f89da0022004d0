"""Connections to SQLite that the application's library opens, with its functions and pragmas."""

import sqlite3
from collections.abc import Callable
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path
from typing import Final

from accordant_runtime import threads
from accordant_runtime.services.engines.fork_guard import ForkGuard
from accordant_runtime.services.mapping.library import Library, connection_problem
from accordant_runtime.services.sql.database_urls import ApplicationURL, sqlite_url
from accordant_runtime.services.sql.transaction import Unusable

_FILE: Final = "SELECT file FROM pragma_database_list WHERE name = 'main'"


def url_through(library: Library) -> str:
    """Return the URL of the file that the library opens. Raises `Unusable`."""
    try:
        with ForkGuard(lambda: True, lambda: None).using():
            file, _ = _opened(library, keeps=False)
    except sqlite3.Error as error:
        raise Unusable(connection_problem(error)) from None
    return ApplicationURL(sqlite_url(file or ":memory:"), partial(_connection, library, file))


def _connection(library: Library, file: str) -> sqlite3.Connection | None:
    """Return None for another driver, and for a connection that only one thread may use.

    A thread that forks must be able to close it (fork_guard.py).
    """
    found, connection = _opened(library, keeps=True)
    with ExitStack() as stack:
        if connection is not None:
            stack.callback(connection.close)
        if Path(found) != Path(file):
            raise Unusable(
                f"the application now opens {found}, and no longer {file}; give it an absolute path"
            )
        if connection is not None:
            _reset(connection)
        stack.pop_all()
    return connection


def _reset(connection: sqlite3.Connection) -> None:
    connection.commit()
    connection.autocommit = sqlite3.LEGACY_TRANSACTION_CONTROL
    connection.commit()
    connection.isolation_level = None
    connection.row_factory = None
    connection.text_factory = str
    # The node would lock the other files too, in each call.
    for _, name, _ in connection.execute("PRAGMA database_list").fetchall():
        if name not in ("main", "temp"):
            connection.execute("DETACH ?", [name])


def _opened(library: Library, *, keeps: bool) -> tuple[str, sqlite3.Connection | None]:
    """Return the file, and the connection if it is kept. Raises `Unusable` and `sqlite3.Error`."""

    def connect() -> tuple[str, sqlite3.Connection | None]:
        with library.session({}) as session:
            file = session.ask(_FILE)
            # One that is bound to this thread could not be closed later.
            session.is_kept = keeps and _works_in_any_thread(session.driver)
            return file, session.driver if session.is_kept else None

    try:
        return _in_new_thread(connect)
    except Exception as error:
        for cause in error, error.__cause__:  # the libraries wrap the driver's errors
            if isinstance(cause, sqlite3.Error):
                raise cause from None
        raise Unusable(connection_problem(error)) from None


def _works_in_any_thread(driver: object) -> bool:
    if isinstance(driver, sqlite3.Connection):
        with suppress(sqlite3.ProgrammingError):
            _in_new_thread(lambda: driver.cursor().close())
            return True
    return False


def _in_new_thread[Result](function: Callable[[], Result]) -> Result:
    result = threads.Future[Result]()
    threads.start(partial(threads.settle, result, function), "mapping")
    return result.result()
