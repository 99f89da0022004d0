"""The caller's own connection as a `Database`, on which the caller's library runs the statements.

Nothing here ends the caller's transaction, or changes how it runs. So a deferred constraint is
checked by the caller's commit.
"""

import re
from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Hashable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from functools import lru_cache
from itertools import count
from typing import Any, Final, NamedTuple, Protocol

from accordant_runtime.services.engines.postgresql_session import identifier, literal
from accordant_runtime.services.mapping.declared import Tables
from accordant_runtime.services.mapping.dialect import WRITING_BLOCK, Dialect, Reference
from accordant_runtime.services.mapping.layout import MappedTable, RowId
from accordant_runtime.services.mapping.library import Library
from accordant_runtime.services.mapping.locking.deletions import Followed
from accordant_runtime.services.sql.transaction import Failure, Result, Statement, Violation
from accordant_runtime.services.sql_views.view_dialects import Dialect as Views

OMITTED: Final = dict.fromkeys(("setup", "changing", "give_way"), "")
"""The statements with which a node begins a transaction, or changes its settings."""

_TOKEN: Final = re.compile(r"""('[^']*'|"[^"]*"|\$schema\b|\$literal\b|\$\d+|\?\d*)""")
_WRITES: Final = ("INSERT", "UPDATE", "DELETE", WRITING_BLOCK)


type Rows = Sequence[Sequence[Any]]

type Written = Mapping[MappedTable, Mapping[RowId, bool]]
"""The rows that a call writes, each with whether it exists afterwards."""


class Command(NamedTuple):
    """A statement with one of the `values` between each two of its `pieces`."""

    pieces: tuple[str, ...]
    values: Sequence[Any]


class Duplicate(Violation):
    """A refusal that may not come again, as when other code has just created the row."""


class Lender(Protocol):
    """A connection of Django or SQLAlchemy, during one call.

    Connections with equal `key`s are configured alike. `table` is the name of some mapped one.
    `error` is the library's latest, which the code that has got its `Failure` may drop.
    """

    key: Hashable
    is_sqlite: bool
    table: str
    error: Exception | None

    @property
    def database(self) -> object:
        """What stands for it as the first argument of `Tables`."""

    @property
    def driver(self) -> Any:
        """The driver's connection."""

    def atomic(self) -> AbstractContextManager[object]:
        """Return a savepoint, or a transaction if there is none."""

    def execute(self, commands: Sequence[Command]) -> Iterator[Rows]:
        """Run some commands in order, and yield the rows of each."""

    def after_commit(
        self, key: object, note: Callable[[int], None], total: int, recount: Callable[[], int]
    ) -> bool:
        """Have a sum noted if the transaction commits, unless that is arranged for this key.

        Return whether it is new. `total` is right unless a savepoint is rolled back. A library
        that cannot tell uses `recount` after the commit.
        """

    def deleting(
        self, rows: Mapping[MappedTable, Collection[RowId]], models: Collection[Any]
    ) -> Followed:
        """See to what refers to rows before they are deleted, apart from the mapped `models`."""

    def will_write(self, rows: Written) -> None:
        """Note the rows that a call is about to write."""

    def has_written(self, rows: Written) -> None:
        """Note the rows that a call has written."""


class Borrowed(ABC):
    """The connection of the present `lender`. Earlier calls have left the locks in `held`."""

    sql: Mapping[str, str]
    views: Views
    entering: Statement

    def __init__(self, lender: Lender) -> None:
        self.lender = lender
        self.held = ""

    @abstractmethod
    def enter(self) -> str:
        """Begin a call, and return where its names of tables lead. Raises `Misfit`."""

    @abstractmethod
    def open(self, own: str, tables: Tables, library: Library) -> Dialect:
        """Find the place for the service's `own` table. Raises `Misfit` and `Failure`."""

    def restrict(self, tables: Collection[MappedTable]) -> None:
        """Note in some tables what this connection must not write."""
        return

    @abstractmethod
    def check_now(self, reference: Reference) -> None:
        """Raise `Violation` if the commit would fail because of a deferrable foreign key."""

    def hiding(self, tables: Sequence[str]) -> Statement:
        """Return a query for the first of some tables, named in SQL, whose rows may be hidden."""
        return "", ()

    def entered(self, result: Result) -> str:
        """Like `enter`, given the result of the query `entering`."""
        return ""

    def follow(self, lender: Lender) -> None:
        """Serve a call on another connection to the same place."""
        self.lender = lender

    def give_back(self) -> None:
        """Forget the connection, which may be closed only when nothing refers to it."""
        del self.lender

    def run(self, statements: Sequence[Statement]) -> list[Result]:
        """Run statements, in one round trip if the library can. Raises `Failure`."""
        groups = [self._commands(text, values) if text else [] for text, values in statements]
        commands = [command for group in groups for command in group]
        try:
            found = iter([*self.lender.execute(commands)] if commands else ())
        except Exception as error:
            self.lender.error = error
            writes = any(text.startswith(_WRITES) for text, _ in statements)
            raise self._failure(driver_error(error), is_write=writes) from error
        return [
            self._result(text, [row for _ in group for row in next(found)])
            for (text, _), group in zip(statements, groups, strict=True)
        ]

    @abstractmethod
    def _commands(self, text: str, values: Sequence[Any]) -> list[Command]: ...

    @abstractmethod
    def _result(self, text: str, rows: Rows) -> Result: ...

    @abstractmethod
    def _failure(self, error: Any, *, is_write: bool) -> Failure: ...

    def rollback(self) -> None:
        """Do nothing, since the lender's savepoint sees to that."""
        return

    def holds_locks(self) -> bool:
        """Return False."""
        return False

    def close(self) -> None:
        """Leave the connection to its owner."""
        return


def driver_error(error: Exception) -> object:
    """Return the error that one of Django or SQLAlchemy wraps."""
    return getattr(error, "orig", None) or error.__cause__


def error_fields(error: object) -> Mapping[str, str]:
    """Return the fields of PostgreSQL's message, if the driver is pg8000."""
    return next((one for one in getattr(error, "args", ()) if isinstance(one, dict)), {})


def sqlstate(error: object) -> str:
    """Return the code of a driver's error; nothing unless PostgreSQL has sent one."""
    code = getattr(error, "sqlstate", None) or getattr(error, "pgcode", None)
    return code or error_fields(error).get("C", "")


def is_about_names(error: Exception | None) -> bool:
    """Whether PostgreSQL has not found a table or a schema, or the user has no right to it."""
    return error is not None and sqlstate(driver_error(error)).startswith(("42", "3F"))


@lru_cache(maxsize=4096)
def split(text: str, sign: str, schema: str) -> tuple[tuple[str, ...], Sequence[int]]:
    """Return the pieces between the parameters, which begin with a `sign`, and their positions."""
    names = {"$schema": identifier(schema), "$literal": literal(schema)}
    pieces = [""]
    order = []
    unnumbered = count(1)
    for at, token in enumerate(_TOKEN.split(text)):
        if at % 2 and token.startswith(sign) and token not in names:
            order.append(int(token[1:] or next(unnumbered)) - 1)
            pieces.append("")
        else:
            pieces[-1] += names.get(token, token)
    return tuple(pieces), order
