"""The databases that take part, which the spec calls sites, as our own connections reach them."""

import math
import os
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Any, Final, NamedTuple

from accordant_runtime.atomic import names
from accordant_runtime.atomic.errors import Unavailable, UsageError
from accordant_runtime.atomic.log import Log, Mismatch
from accordant_runtime.atomic.pool import Pool
from accordant_runtime.atomic.results import Branch
from accordant_runtime.atomic.signals import Signals
from accordant_runtime.services.copies.postgresql import PostgreSQLSource
from accordant_runtime.services.copies.sources import Member
from accordant_runtime.services.engines.postgresql import Server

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
_FRESH_SECONDS: Final = 1.0
_NO_TABLE: Final = "prepared_commit"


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
    """The database of a `name`, which is one of the `sites`."""

    def __init__(self, name: str, place: object, log: Log, sites: Mapping[str, Site]) -> None:
        self.name = name
        self._log = log
        self._sites = sites
        self._login: Login | None = None
        self._bound_identity: str | None = None
        self._fresh_until = math.inf
        self._mismatch: str | None = None
        self._pool = Pool(_title(name), place, [_NO_TABLE], self._check)
        self._source = PostgreSQLSource(self._pool.url, _NO_TABLE, None)

    def confirm(self, tx: Any) -> None:
        """Wait until the standbys have a prepared branch. Raises `Unavailable`."""
        name = names.branch_name(self._log.instance, tx, self.name)
        [owners] = self._pool.transact((_OWNER, [name]))
        if not owners:
            raise Unavailable("a failover has lost the branch, or a sweeper has rolled it back")

    def finish(self, tx: Any, commit: bool, *, may_have_standbys: bool = True) -> None:
        """Commit or roll back a branch, unless it is not prepared.

        A rollback is not confirmed: if a failover undoes it, a sweeper can only repeat it.
        """
        name = names.branch_name(self._log.instance, tx, self.name)
        owner = (_OWNER, [name])
        self._pool.connect()  # if the server is down, it is not tried a second time
        if not commit and not self._pool.read(owner)[0]:
            return  # an error would cost the connection, and with it our place in a pooler
        try:
            self._pool.run((f"{'COMMIT' if commit else 'ROLLBACK'} PREPARED '{name}'", ()))
        except Unavailable:
            [owners] = self._pool.transact(owner) if commit else self._pool.read(owner)
            if owners:
                self.check_role(owners[0][0])
                raise
            return
        is_unconfirmed = commit and may_have_standbys and self._pool.may_be_pooled
        if is_unconfirmed and self._pool.transact(owner)[0]:
            raise Unavailable(f"the database `{self.name}`: a failover has undone a commit")

    def in_doubt(self, *, confirmed: bool = False) -> list[tuple[Any, Branch]]:
        """Return our log's branches under any name, with the spec's `Tx`, the oldest first.

        If the list is `confirmed`, no failover brings back a branch that it lacks.
        """
        ours = self._log.instance
        return [
            (tx, branch)
            for log, tx, branch in self._branches(confirmed=confirmed)
            if log == ours and not self._is_also_given_as(branch.database)
        ]

    def count_foreign(self) -> int:
        """Return how many branches are prepared in this database for other logs."""
        ours = self._log.instance
        return sum(log != ours for log, _, _ in self._branches(confirmed=False))

    def is_bound(self) -> bool:
        """Whether the log has recorded the name for this database. Raises `UsageError`."""
        if self._bound_identity is None:
            self.examine()
        return self._bound_identity is not None

    def bind(self) -> None:
        """Record the name. Only a block does, so a mistyped command leaves nothing behind."""
        if not self.is_bound():
            assert self._login is not None
            self._log.bind(self.name, self._login.identity)
            self.examine()  # another process may have been first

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
        self._pool.use(self._check)

    def compare(self) -> None:
        """Raise `Mismatch` unless the log may decide for this database."""
        mismatch = None
        try:
            self.examine()
            self._log.require_original(self._pool.use(partial(_member, self.name, self._source)))
        except Mismatch as error:
            mismatch = str(error)
            self.close()  # a new connection may reach the successor
            raise
        finally:
            self._mismatch = mismatch

    def require_no_mismatch(self) -> None:
        """Raise the `Mismatch` of any site, since the URLs may then be those of two systems."""
        for site in self._sites.values():
            if (mismatch := site._mismatch) is not None:
                raise Mismatch(mismatch)

    def refresh(self) -> None:
        """Notice a restart behind a pooler now, while the caller holds no server connection."""
        if self._pool.may_be_pooled and time.monotonic() > self._fresh_until:
            try:
                self.examine()
            except Unavailable:  # it must not delay every block, since some may not need it
                self._fresh_until = math.inf

    def close(self) -> None:
        """Close the idle connections."""
        self._pool.close()

    def _is_also_given_as(self, name: str) -> bool:
        other = self._sites.get(name)
        if other is None or other is self or self._login is None:
            return False
        with suppress(Unavailable, UsageError):
            other.examine()
        return other.is_reached_by(self._login)

    def _branches(self, *, confirmed: bool) -> Iterator[tuple[str, Any, Branch]]:
        run = self._pool.transact if confirmed else self._pool.read
        [rows] = run((_PREPARED, ()))
        for name, prepared, age in rows:
            if (parts := names.read_branch_name(name)) is None:
                continue
            log, tx, database = parts
            since = datetime.fromtimestamp(float(prepared), UTC)
            waited = timedelta(seconds=max(float(age), 0))
            yield log, tx, Branch(names.transaction_id(log, tx), database, since, waited)

    def _check(self, database: Server) -> None:
        [[row]] = database.run([(EXAMINE, ())])
        login = Login.of(row)
        identity = login.identity
        if self._bound_identity != identity:
            is_bound = self._log.is_bound(self.name, identity, self._sites)
            self._bound_identity = identity if is_bound else None
        if not self.is_reached_by(login):
            self._log.admit(_member(self.name, self._source, database))
        self._login = login
        self._fresh_until = time.monotonic() + _FRESH_SECONDS


def unchecked_member(name: str, place: object, identity: str) -> Member:
    """Return where a URL leads. A database without the recorded `identity` is not the original."""
    with closing(Pool(_title(name), place, [_NO_TABLE], lambda _: None)) as pool:
        member = pool.use(partial(_member, name, PostgreSQLSource(pool.url, _NO_TABLE, None)))
    return replace(member, is_created=member.sighting.instance != identity)


def _member(name: str, source: PostgreSQLSource, server: Server) -> Member:
    view = source.look_through(server)
    return Member(name, _title(name), source, view, is_hub=False, keeps_record=False)


def _title(name: str) -> str:
    return f"the database `{name}`"


class Sites(dict[str, Site]):
    """All the databases, by name."""

    def __init__(self, places: Mapping[str, object], log: Log) -> None:
        if not isinstance(places, Mapping) or not places:
            raise UsageError('give the databases by name, as in {"east": URL, "west": URL}')
        for name, place in places.items():
            if not isinstance(name, str) or not names.DATABASE.fullmatch(name):
                raise UsageError("a database's name has at most 63 letters, digits, `_` and `-`")
            self[name] = Site(name, place, log, self)
        self._log = log
        self._connected_in: int | None = None

    def connect(self) -> None:
        """Open our own connections, once in a process, before its blocks can fill a pooler."""
        if self._connected_in != os.getpid():
            self._log.connect()
            for site in self.values():
                with suppress(Unavailable, UsageError):  # a block that uses the site reports it
                    site.examine()
                    site.bind()
            self._connected_in = os.getpid()
        self._log.store_news()

    def close(self) -> None:
        """Close the idle connections."""
        self._connected_in = None
        for site in self.values():
            site.close()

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
        site = known or Signals().watch(lambda: self._search(login))
        site.check_role(login.role)
        site.bind()
        return site

    def _search(self, login: Login) -> Site:
        failure: Exception | None = None
        for site in self.values():
            try:
                site.examine()
            except Unavailable as error:
                failure = error
            if site.is_reached_by(login):
                return site
            if site._login is not None and site._login.identity == login.identity:
                failure = UsageError(
                    f"a connection leads to another server than the URL of `{site.name}`, so no "
                    "sweeper would look there. If that is an old primary, stop it. If it is a "
                    "further database, add its URL to `Databases`"
                )
        raise failure or UsageError(
            f"a connection leads to a database {login.database} that is none of "
            f"{', '.join(self)}, so no sweeper would look there; add its URL to `Databases`"
        )
