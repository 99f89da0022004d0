"""The SQL that runs on an application's connection, which is the same for every driver.

A setting marks the transaction, since after COMMIT or ROLLBACK in the block a driver may silently
begin another. Unlike a query or a savepoint, it lets the block still choose its isolation level.
The local value ends with the transaction. The session's value appears only if that has committed,
which can be seen even after a later transaction has failed.
"""

import os
import secrets
from collections.abc import Sequence
from contextlib import suppress
from typing import ClassVar, Final, Protocol

from accordant_runtime.services.engines.postgresql_session import identifier
from accordant_runtime.services.engines.postgresql_standbys import CONFIRMED_LATER, HAS_STANDBYS

REOPEN: Final = "; BEGIN"
"""For a driver that will send COMMIT anyway, which outside a transaction logs a warning."""

_MARK: Final = "accordant.block"
_OPEN: Final = "open"


class Driver(Protocol):
    """Runs SQL in the open transaction of an application's connection."""

    def execute(self, text: str) -> None:
        """Run statements, and fail as the application's own would."""

    def query(self, text: str) -> Sequence[str]:
        """Run one statement, even if a framework expects a rollback. Return its row, if any."""

    def prepare(self, text: str) -> None:
        """Run statements that end the transaction, and leave no other open."""


class OpenBranch:
    """A branch of the transaction `id`, until it is prepared.

    After `inspect`, it `is_split` if the block has ended its transaction, and has a `failure` if it
    cannot be prepared for another reason.
    """

    # This changes only when a session may have kept it. A value for each block would fill
    # pg_stat_statements.
    _token: ClassVar[str] = secrets.token_hex(8)

    def __init__(self, id: str, role: str, driver: Driver) -> None:
        self.is_split = False
        self.failure: Exception | None = None
        self.has_standbys = True
        self._id = id
        self._role = role
        self._driver = driver
        self._is_inspected = False
        self._committed = f"committed {os.getpid()} {self._token}"
        driver.execute(f"SET {_MARK} = '{self._committed}'; SET LOCAL {_MARK} = '{_OPEN}'")

    def inspect(self) -> None:
        """Find out, once, what the block has left of the transaction."""
        if self._is_inspected:
            return
        self._is_inspected = True
        # The comment keeps psycopg from preparing the statement, which a pooler may not support.
        query = f"SELECT current_setting('{_MARK}', true), ({HAS_STANDBYS})::text /* {self._id} */"
        try:
            mark, has_standbys = self._driver.query(query)
            self.is_split = mark != _OPEN
            self.has_standbys = has_standbys != "false"
        except Exception as error:
            self.failure = error
            with suppress(Exception):  # the connection may have broken
                self._driver.query("ROLLBACK AND CHAIN")
                self.is_split = self._driver.query(query)[0] == self._committed
        if self.is_split:
            OpenBranch._token = secrets.token_hex(8)

    def prepare(self, name: str) -> None:
        """Prepare it. If the server `has_standbys`, that is no vote until it is confirmed.

        If the transaction has failed or ended, PREPARE alone would roll back without an error. The
        savepoint raises one. Only the branch's owner may finish it, so SET ROLE is undone, after
        the deferred triggers have run under it.
        """
        statements = [
            "SAVEPOINT accordant",
            "SET CONSTRAINTS ALL IMMEDIATE",
            f"SET LOCAL ROLE {identifier(self._role)}",
            f"RESET {_MARK}",
        ]
        if self.has_standbys:
            statements.append(CONFIRMED_LATER)
        self._driver.prepare("; ".join([*statements, f"PREPARE TRANSACTION '{name}'"]))
