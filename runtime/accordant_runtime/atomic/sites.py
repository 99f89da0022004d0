"""The databases that take part, which the spec calls sites, as our own connections reach them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from typing import Any, Final, NamedTuple

from accordant_runtime.atomic import names
from accordant_runtime.atomic.errors import Unavailable, UsageError
from accordant_runtime.atomic.log import Log
from accordant_runtime.atomic.pool import Pool
from accordant_runtime.atomic.results import Branch
from accordant_runtime.services.sql.transaction import Database

EXAMINE: Final = """SELECT
    (SELECT system_identifier FROM pg_catalog.pg_control_system())::text || '/' || oid::text,
    (extract(epoch FROM pg_catalog.pg_postmaster_start_time()) * 1000000)::bigint::text,
    datname::text, current_user::text,
    current_setting('is_superuser'), current_setting('max_prepared_transactions')
    FROM pg_catalog.pg_database WHERE datname = current_database()"""
"""The query for a `Login`. It has only texts, which all drivers return alike."""

_PREPARED: Final = """SELECT gid, extract(epoch FROM prepared), extract(epoch FROM now() - prepared)
    FROM pg_catalog.pg_prepared_xacts WHERE database = current_database() ORDER BY prepared"""
_OWNER: Final = "SELECT owner FROM pg_catalog.pg_prepared_xacts WHERE gid = $1"


class Login(NamedTuple):
    """Where a connection leads, and as whom.

    The `identity` of a database lasts through restarts and failovers. Servers that were cloned from
    one another share it, and differ in when they `started`.
    """

    identity: str
    started: str
    database: str
    role: str
    is_superuser: bool
    can_prepare: bool

    @classmethod
    def of(cls, row: Sequence[str]) -> Login:
        """Read the result of `EXAMINE`."""
        identity, started, database, role, superuser, slots = row
        return cls(identity, started, database, role, superuser == "on", slots != "0")


class Site:
    """The database of a `name`."""

    def __init__(self, name: str, place: object, log: Log) -> None:
        self.name = name
        self._log = log
        self._login: Login | None = None
        self._pool = Pool(f"the database `{name}`", place, ["prepared_commit"], self._check)

    def finish(self, tx: Any, commit: bool) -> None:
        """Commit or roll back a branch, unless it is not prepared."""
        name = names.branch_name(self._log.instance, tx, self.name)
        with self._pool.connection():  # if the server is down, it is not tried a second time
            pass
        try:
            self._pool.run((f"{'COMMIT' if commit else 'ROLLBACK'} PREPARED '{name}'", ()))
        except Unavailable:
            [owners] = self._pool.run((_OWNER, [name]))
            if owners:
                self.check_role(owners[0][0])
                raise

    def in_doubt(self) -> dict[Any, Branch]:
        """Return our prepared branches by the spec's `Tx`, the oldest first."""
        ours = self._log.instance
        return {tx: branch for log, tx, branch in self._branches() if log == ours}

    def count_foreign(self) -> int:
        """Return how many branches are prepared under this database's name for other logs."""
        ours = self._log.instance
        return sum(log != ours for log, _, _ in self._branches())

    def is_reached_by(self, login: Login) -> bool:
        """Whether a connection leads here, as far as our latest one has shown."""
        own = self._login
        return own is not None and (own.identity, own.started) == (login.identity, login.started)

    def check_role(self, role: str) -> None:
        """Raise `UsageError` unless we may finish what a role prepares."""
        own = self._login
        if own is not None and own.role != role and not own.is_superuser:
            raise UsageError(
                f"a transaction in `{self.name}` has the role {role}, but the URL has {own.role}, "
                "which may not finish it; use the same role in both"
            )

    def examine(self) -> None:
        """Find out again where the URL leads, since the server may have restarted."""
        with self._pool.connection() as database:
            self._check(database)

    def close(self) -> None:
        """Close the idle connections."""
        self._pool.close()

    def _branches(self) -> Iterator[tuple[str, Any, Branch]]:
        [rows] = self._pool.run((_PREPARED, ()))
        for name, prepared, age in rows:
            if (parts := names.read_branch_name(name)) is None:
                continue
            log, tx, database = parts
            if database == self.name:
                since = datetime.fromtimestamp(float(prepared), UTC)
                waited = timedelta(seconds=max(float(age), 0))
                yield log, tx, Branch(names.transaction_id(log, tx), database, since, waited)

    def _check(self, database: Database) -> None:
        [[row]] = database.run([(EXAMINE, ())])
        login = Login.of(row)
        if self._login is None or self._login.identity != login.identity:
            self._log.bind(self.name, login.identity)
        self._login = login


class Sites(dict[str, Site]):
    """All the databases, by name."""

    def __init__(self, places: Mapping[str, object], log: Log) -> None:
        if not isinstance(places, Mapping) or not places:
            raise UsageError('give the databases by name, as in {"east": URL, "west": URL}')
        for name, place in places.items():
            if not isinstance(name, str) or not names.DATABASE.fullmatch(name):
                raise UsageError("a database's name has at most 63 letters, digits, `_` and `-`")
            self[name] = Site(name, place, log)

    def knows(self, login: Login | None) -> bool:
        """Whether a remembered login is still good. After a restart of its server it is not."""
        return login is not None and any(site.is_reached_by(login) for site in self.values())

    def reached_by(self, login: Login) -> Site:
        """Return the site of an application's connection, if that can take part."""
        if not login.can_prepare:
            raise UsageError(
                f"the server of the database {login.database} has max_prepared_transactions = 0; "
                "set it to at least max_connections, and restart the server"
            )
        known = next((site for site in self.values() if site.is_reached_by(login)), None)
        site = known or self._search(login)
        site.check_role(login.role)
        return site

    def _search(self, login: Login) -> Site:
        failure = None
        for site in self.values():
            try:
                site.examine()
            except Unavailable as error:
                failure = error
            if site.is_reached_by(login):
                return site
        raise failure or UsageError(
            f"a connection leads to a database {login.database} that is none of "
            f"{', '.join(self)}, so no sweeper would look there; add its URL to `Databases`"
        )
