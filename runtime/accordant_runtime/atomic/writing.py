"""One transaction of the application, as a node of the spec's role `Writer`."""

from __future__ import annotations

import logging
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from typing import Any, Final

import psycopg

from accordant_runtime.atomic import names
from accordant_runtime.atomic.errors import Aborted, OutcomeUnknown, UsageError
from accordant_runtime.atomic.log import Log
from accordant_runtime.atomic.participants import Execute, Participant, preparing
from accordant_runtime.atomic.protocol import Node, spec
from accordant_runtime.atomic.psycopg_connections import ConnectionParticipant
from accordant_runtime.atomic.results import Transaction
from accordant_runtime.atomic.sites import Login, Sites

_logger: Final = logging.getLogger("accordant_runtime.atomic")
_FLUSHES: Final = 100


class Writer:
    """It is also its node's adapter for `Db`, since it has the connections that can prepare."""

    def __init__(self, sites: Sites, log: Log) -> None:
        self.sites = sites
        self._log = log
        self._branches: dict[str, tuple[Login, Execute]] = {}
        self._attempted: set[str] = set()
        self._refusal: tuple[str, Exception] | None = None
        self._committed = False
        self._node = Node("Writer", {"Db": self, "Log": log})
        [begun] = self._node.request(spec.Begin(time.time_ns() // 1_000_000))
        self.id = names.transaction_id(log.instance, begun.tx)

    @contextmanager
    def block(self, connections: Sequence[object]) -> Iterator[Transaction]:
        """Open a transaction on each connection, and commit all or none after the block."""
        with ExitStack() as stack:
            participants = []
            for connection in connections:
                participants.append(self._participant(connection))
                stack.callback(self._release, participants[-1])
            yield Transaction(self.id)
            _flush(participants)
            self._log.connect()  # without the log, prepared branches would only hold their locks
            self._end()

    def enlist(self, login: Login, execute: Execute) -> None:
        """Make a connection's open transaction a branch."""
        site = self.sites.reached_by(login).name
        if site in self._branches:
            raise UsageError(f"two connections lead to `{site}`; use one for each database")
        self._branches[site] = (login, execute)

    def prepare(self, site: str, tx: Any) -> bool:
        """Prepare a branch. Even after an error it may be prepared, so that is no answer."""
        login, execute = self._branches[site]
        self._attempted.add(site)
        try:
            execute(preparing(names.branch_name(self._log.instance, tx, site), login.role))
        except Exception as error:
            self._refusal = (site, error)
            raise
        return True

    def finish(self, site: str, tx: Any, commit: bool) -> None:
        """Finish a branch, if it may be prepared."""
        if site in self._attempted:
            self.sites[site].finish(tx, commit)

    def _end(self) -> None:
        outputs = self._node.request(spec.End(frozenset(self._branches)))
        failures = self._node.failures
        if not outputs:
            raise OutcomeUnknown(
                f"the outcome of the transaction {self.id} is unknown: {failures[0]}. A sweeper "
                "will finish it, and `outcome` says how",
                self.id,
            ) from failures[0]
        self._committed = outputs[0].committed
        for failure in failures:
            if self._refusal is None or failure is not self._refusal[1]:
                _logger.warning("a sweeper must finish the transaction %s: %s", self.id, failure)
        if self._refusal is not None:
            site, error = self._refusal
            reason = f"`{site}` did not prepare it: {error}"
            raise Aborted(
                f"the transaction {self.id} is aborted, since {reason}", self.id
            ) from error
        if not self._committed:
            raise Aborted(
                f"the transaction {self.id} was aborted before it could commit: it was prepared "
                "for longer than a sweeper's `grace`, somebody asked for its outcome, or by this "
                "machine's clock it began more than `retention` ago",
                self.id,
            )

    def _participant(self, connection: Any) -> Participant:
        if isinstance(connection, psycopg.Connection):
            return ConnectionParticipant(connection, self)
        if orm := sys.modules.get("sqlalchemy.orm"):
            from accordant_runtime.atomic.sqlalchemy_sessions import SessionParticipant

            if isinstance(connection, orm.scoped_session):
                connection = connection()
            if isinstance(connection, orm.Session):
                return SessionParticipant(connection, self)
        kind = type(connection)
        raise UsageError(
            f"a {kind.__module__}.{kind.__qualname__} cannot take part; give a `Connection` of "
            "psycopg 3 or a `Session` of SQLAlchemy"
        )

    def _release(self, participant: Participant) -> None:
        try:
            participant.release(committed=self._committed)
        except Exception:
            if not self._committed:
                raise
            # The caller would take an exception for a rollback, and might run the block again.
            _logger.exception("the transaction %s is committed, despite this error", self.id)


def _flush(participants: Sequence[Participant]) -> None:
    """Flush until nothing is pending, since a session's listeners can add writes to any session."""
    for _ in range(_FLUSHES):
        had_writes = [participant.flush() for participant in participants]
        if not any(had_writes):
            return
    raise UsageError(f"a session still has writes after {_FLUSHES} flushes; check its listeners")
