"""Waiting until the standbys of a group on PostgreSQL have a page that has moved there.

The source deletes the page next. A failover to an asynchronous standby that lacks it would lose
keys that were written long ago.
"""

import threading
from contextlib import closing
from time import monotonic
from typing import Final

import psycopg

from accordant_runtime.services.engines.postgresql import open_database, parse_url
from accordant_runtime.services.engines.postgresql_hosts import each_host
from accordant_runtime.services.engines.postgresql_link import Link
from accordant_runtime.services.sql.transaction import Failure
from accordant_runtime.sharded.errors import Unavailable, UsageError

_AWAITED: Final = 60.0
"""Seconds for which a standby that has disconnected still counts, since it may be restarting."""

_END: Final = "SELECT pg_catalog.pg_current_wal_flush_lsn() - '0/0'"
_SENDERS: Final = """SELECT
    coalesce(flush_lsn, restart_lsn, CASE WHEN state <> '' THEN '0/0'::pg_lsn END) - '0/0'
    FROM pg_catalog.pg_stat_replication
    LEFT JOIN pg_catalog.pg_replication_slots ON active_pid = pid
    WHERE pid IN (SELECT pid FROM pg_catalog.pg_stat_activity WHERE datid IS NULL)
        AND coalesce(state, '') NOT IN ('startup', 'backup')
        AND (write_lsn IS NULL OR replay_lsn IS NOT NULL)
        AND application_name !~ '^(pg_basebackup|pg_receivewal|barman_.*)$'"""
"""How much each standby has. Without `pg_read_all_stats`, only a replication slot shows that.

Other clients of replication may never confirm a position, and no failover leads to them. A logical
one has a database, and an archiver replays nothing. Without that role, only its name shows this.
"""

_RECEIVED: Final = """SELECT
    greatest(pg_catalog.pg_last_wal_receive_lsn(), pg_catalog.pg_last_wal_replay_lsn()) - '0/0'
    WHERE pg_catalog.pg_is_in_recovery() AND EXISTS (SELECT FROM pg_catalog.pg_stat_wal_receiver)"""


class Standbys:
    """The standbys of the `group` at a `url`. Its methods block, and raise `StoreError`."""

    def __init__(self, group: str, url: str) -> None:
        self._group = group
        self._url = url
        self._server = open_database(url, ["accordant"])
        self._lock = threading.Lock()
        self._seen: dict[int, float] = {}  # when so many were last connected

    def position(self) -> int | None:
        """Return the end of the primary's write-ahead log, unless it has no standbys."""
        with self._lock:
            return int(self._query(_END)[0]) if self._positions() else None

    def require(self, position: int) -> None:
        """Raise unless all standbys have the log up to a position."""
        with self._lock:
            if any(received < position for received in self._positions()):
                raise Unavailable(
                    f"a standby of the group {self._group} lags or has just disconnected, so a "
                    "failover would lose the keys that move there"
                )

    def close(self) -> None:
        """Disconnect, unless a thread is still waiting for the server."""
        if self._lock.acquire(blocking=False):
            self._server.close()
            self._lock.release()

    def _positions(self) -> list[int]:
        """Return how much each standby has. One that has disconnected has nothing."""
        senders = self._query(_SENDERS)
        positions = [int(position) for position in senders if position]
        if len(positions) < len(senders):
            # A listed host may be one whose slot shows it too, so the two lists cannot be added up.
            positions = self._of_listed_hosts(len(senders))
        if len(positions) < len(senders):
            raise UsageError(
                f"the group {self._group} has a standby that its user cannot see, so a failover "
                "could lose the keys that move there. Run `GRANT pg_read_all_stats TO` that user, "
                "or list all standbys in the group's URL; then repeat the command"
            )
        now = monotonic()
        self._seen[len(senders)] = now
        most = max(count for count, seen in self._seen.items() if now < seen + _AWAITED)
        return positions + [0] * (most - len(senders))

    def _of_listed_hosts(self, unknown: int) -> list[int]:
        """A silent host may be one of the `unknown` standbys, and then has nothing."""
        options = parse_url(self._url) | {"connect_timeout": 2}
        del options["schema"]
        positions, silent = [], 0
        for single in each_host(options).values():
            try:
                with closing(Link(psycopg.connect(autocommit=True, **single))) as link:
                    positions += [int(position) for (position,) in link.run([(_RECEIVED, ())])[0]]
            except psycopg.errors.ConnectionTimeout:
                silent += 1
            except psycopg.Error, Failure:
                continue
        return positions + [0] * min(silent, unknown - len(positions))

    def _query(self, text: str) -> list[str]:
        try:
            return [value for (value,) in self._server.run([(text, ())])[0]]
        except Failure as error:
            raise Unavailable(f"cannot reach the group {self._group} ({error})") from None
