"""The spec's service `Log`, in three tables of PostgreSQL. This is version 1 of their format.

- `prepared_commit__horizon` has one row: the `format`, the log's random `instance`, and `horizon`.
- `prepared_commit__decisions` has a row for each key of `decisions`, with its `branches`.
- `prepared_commit__sites` has `settled`, and the `identity` of the database that a name stands for.

The row of the decisions whose `began` is -1 is no decision. It says where the log and the sites
were seen (services/copies/records.py). There it needs no further right, and earlier versions, which
read and purge only rows from 0 on, leave it alone.

Times are milliseconds since 1970. Each operation is one transaction, sent in one message, so a
paused client holds no lock. A proposal keeps the horizon still with a shared lock on its table. A
lock on its row would not do, since overlapping proposals could keep `advance` waiting for ever.
`purge` needs no such lock: it deletes only below the horizon, where proposals only read.
"""

import secrets
from collections.abc import Collection, Mapping
from contextlib import suppress
from typing import Any, Final

import msgspec
from accordant_common.command_line.spelling import spelled

from accordant_runtime.atomic import names
from accordant_runtime.atomic.errors import Unavailable, UsageError
from accordant_runtime.atomic.pool import Pool
from accordant_runtime.atomic.protocol import spec
from accordant_runtime.services.copies.partners import Mixed, Partners
from accordant_runtime.services.copies.postgresql import PostgreSQLSource
from accordant_runtime.services.copies.records import KEY, Entry, Record, Sighting, parse_record
from accordant_runtime.services.copies.rule import Found, Standing
from accordant_runtime.services.copies.sources import Change, Member
from accordant_runtime.services.engines.postgresql import Server
from accordant_runtime.services.engines.postgresql_session import Run
from accordant_runtime.services.sql import markers
from accordant_runtime.services.sql.transaction import Database, Statement, Unusable

FORMAT: Final = "1"
PURGED_AT_ONCE = 10_000

DECISIONS: Final = "(decisions)"
"""The log's label among its partners. No site has such a name."""

_TITLE: Final = "the database of the decisions"

_TABLES: Final = [f"prepared_commit__{name}" for name in ("horizon", "decisions", "sites")]
_HORIZON, _DECISIONS, _SITES = (f"$schema.{table}" for table in _TABLES)

_EXISTS: Final = "SELECT FROM pg_catalog.pg_tables WHERE schemaname = $literal AND tablename = $1"
_CREATING: Final = "SELECT pg_advisory_xact_lock(hashtext('accordant'), hashtext($1))"
_CREATE: Final = (
    f"""CREATE TABLE {_HORIZON} (
        instance text PRIMARY KEY, format integer NOT NULL, horizon bigint NOT NULL)""",
    f"""CREATE TABLE {_DECISIONS} (
        began bigint, id text, committed boolean NOT NULL, branches text[] NOT NULL,
        PRIMARY KEY (began, id))""",
    f"""CREATE TABLE {_SITES} (
        name text PRIMARY KEY, identity text NOT NULL, settled bigint NOT NULL)""",
)
_PROPOSE: Final = f"""INSERT INTO {_DECISIONS}
    SELECT $1::bigint, $2::text, $3::boolean, $4::text[] FROM {_HORIZON} WHERE horizon <= $1::bigint
    ON CONFLICT (began, id) DO NOTHING"""
_VERDICT: Final = f"SELECT committed FROM {_DECISIONS} WHERE began = $1::bigint AND id = $2"
_ADVANCE: Final = f"UPDATE {_HORIZON} SET horizon = greatest(horizon, $1::bigint)"
_SETTLE: Final = f"UPDATE {_SITES} SET settled = greatest(settled, $2::bigint) WHERE name = $1"
# A row that the site had passed before is gone, or waits for a site that deletes it in passing. So
# this reads only the new range, and its cost does not grow while another site is down.
_PURGE: Final = f"""DELETE FROM {_DECISIONS}
    WHERE began >= (SELECT settled FROM {_SITES} WHERE name = $1) AND began < $2::bigint
    AND branches <@ ARRAY(SELECT name FROM {_SITES} WHERE began < settled OR name = $1)"""
_CLOCK: Final = "SELECT (extract(epoch FROM clock_timestamp()) * 1000)::bigint"
_BATCH_END: Final = f"""SELECT began + 1 FROM {_DECISIONS}
    WHERE began >= (SELECT settled FROM {_SITES} WHERE name = $1) AND began < $2::bigint
    ORDER BY began OFFSET $3::bigint LIMIT 1"""

_RECORD: Final = f"SELECT branches[1] FROM {_DECISIONS} WHERE began = -1 AND id = '{KEY}'"
_STORE_RECORD: Final = f"""INSERT INTO {_DECISIONS} VALUES (-1, '{KEY}', false, ARRAY[$1::text])
    ON CONFLICT (began, id) DO UPDATE SET branches = excluded.branches"""
_AMEND_RECORD: Final = f"""UPDATE {_DECISIONS} SET branches = ARRAY[$1::text]
    WHERE began = -1 AND id = '{KEY}' AND branches[1] = $2"""
_REBIND: Final = f"UPDATE {_SITES} SET identity = $2 WHERE name = $1"
_UNUSED: Final = f"""SELECT 1 FROM {_HORIZON} WHERE horizon <= $1::bigint
    AND NOT EXISTS (SELECT FROM {_DECISIONS} WHERE began >= $1::bigint)"""
_AT_ONCE: Final = "SET LOCAL synchronous_commit = local"


class Mismatch(UsageError):
    """A database is or may be a copy."""


class Log:
    """The log at a URL. Its tables are created at the first use, if it `may_create` them.

    If it `compares`, it and its sites are admitted as `partners`. An operator has `accepted` these
    doubts about them, by label.
    """

    def __init__(self, place: object, *, may_create: bool, compares: bool = True) -> None:
        self._may_create = may_create
        self._instance: str | None = None
        self._pool = Pool(_TITLE, place, _TABLES, self._check)
        self._source = PostgreSQLSource(self._pool.url, _TABLES[0], _InDecisions())
        self._compares = compares
        self._pinned: Mapping[str, str] = {}
        self._is_recorded = False
        self._sighting: Sighting | None = None
        self.partners = Partners()
        self.accepted: Mapping[str, str] = {}

    # --- the operations of the spec ---

    def commit(self, tx: Any, sites: Collection[str]) -> Any:
        """Propose to commit, and return the verdict."""
        return self._propose(tx, "true", sorted(sites))

    def abort(self, tx: Any) -> Any:
        """Propose to abort, and return the verdict."""
        return self._propose(tx, "false", [])

    def advance(self, time: int) -> None:
        """Take no more proposals for transactions that began before a time."""
        self._pool.transact((f"LOCK {_HORIZON} IN EXCLUSIVE MODE", ()), (_ADVANCE, [str(time)]))

    def purge(self, site: str, time: int) -> None:
        """Note that a site is settled up to a time, and delete what no site needs any more."""
        self._pool.transact(
            (f"LOCK {_SITES} IN EXCLUSIVE MODE", ()),
            (_PURGE, [site, str(time)]),
            (_SETTLE, [site, str(time)]),
        )

    def _propose(self, tx: Any, commit: str, sites: list[str]) -> Any:
        key = [str(tx.began), tx.id]
        *_, rows = self._pool.transact(
            (f"LOCK {_HORIZON} IN ROW SHARE MODE", ()),
            (_PROPOSE, [*key, commit, sites]),
            (_VERDICT, key),
        )
        if not rows:
            return spec.Verdict.FORGOTTEN
        return spec.Verdict.COMMIT if rows == [("t",)] else spec.Verdict.ABORT

    # --- copies ---

    def admit(self, member: Member) -> None:
        """Refuse a connection that would mix copies with originals.

        Raises `UsageError` for that, and `Unusable` if it is not the pinned one.
        """
        incarnation = member.sighting.incarnation
        if self._pinned.get(member.label, incarnation) != incarnation:
            raise Unusable("it has moved or restarted; repeat the command")
        try:
            if self._compares:
                self.partners.admit(member)
        except Mixed as error:
            raise Mismatch(f"{error}. {_advice()}") from None

    def require_original(self, *sites: Member) -> None:
        """Raise `Mismatch` unless the log may decide for some sites, or else for anybody.

        An open connection outlasts a move, and through a pooler it can come to lead elsewhere.
        """
        hub = self._pool.use(self._check)
        if not self._compares:
            return
        try:
            assessment = self.partners.compare_afresh(hub, *sites)
        except Mixed as error:
            self.close()  # a new connection may reach the successor
            raise Mismatch(f"{error}. {_advice()}") from None
        for member in assessment.members:
            standing = assessment.findings[member.label].standing
            if member.view.state is not Found.WRITABLE:
                raise Mismatch(
                    f"{member.title} at {member.sighting.address} has been made read-only, so it "
                    "may have moved; give its new URL, or let it take writes again"
                )
            if standing < Standing.UNCLEAR or (sites and assessment.are_all_on_one_copy):
                continue
            doubt = assessment.doubt(member)
            if standing.is_copy or self.accepted.get(member.label) != doubt:
                raise Mismatch(f"{doubt}. {_advice()}")

    def require_no_doubts(self) -> None:
        """Raise `Mismatch` if a database that is connected may be a copy."""
        try:
            doubts = self.partners.remaining_doubts(self.accepted)
        except Mixed as error:
            doubts = [str(error)]
        if doubts:
            raise Mismatch(f"{doubts[0]}. {_advice()}")

    def require_knowledge(self, tx: Any) -> None:
        """Raise `Mismatch` if a transaction's id shows that it began with a later log."""
        id = names.transaction_id(self.instance, tx)
        if names.is_of_successor(tx, self.sighting):
            self.close()  # as above
            raise Mismatch(
                f"{_TITLE} at {self.sighting.address} is an old primary, which was replaced before "
                f"{id} began; stop it, and give the URL of the new primary. If that is lost for "
                "good, finish the branches of this transaction yourself"
            )
        if names.is_of_recorded_log(tx) and not self.is_recorded(afresh=True):
            raise Mismatch(
                f"the decisions are a copy from before {id} began, so they cannot say how it ends; "
                "give the URL of the original. If they are the original, and a failover has lost "
                f"their record, run `{spelled('commit confirm')}`"
            )

    @property
    def sighting(self) -> Sighting:
        """Where the log was at the latest connection."""
        if self._sighting is None:
            self.connect()
        assert self._sighting is not None
        return self._sighting

    def member(self) -> Member:
        """Return where the log is now."""
        return self._pool.use(self._member)

    def is_recorded(self, *, afresh: bool = False) -> bool:
        """Whether the log has a record of its place."""
        if afresh and not self._is_recorded:
            self._is_recorded = bool(self._pool.read((_RECORD, ()))[0])
        return self._is_recorded

    def store_news(self) -> None:
        """Bring the record up to date. If that fails, the next process that connects will."""
        news = self.partners.take_news(DECISIONS)
        if news is None:
            return
        with suppress(Unavailable, UsageError):
            bound = {DECISIONS, *self.identities()}
            entries = {label: entry for label, entry in news.entries.items() if label in bound}
            # Whoever overwrites another's news has seen the same places.
            record = self._record().updated(Record(entries, news.system))
            self._pool.read((_AT_ONCE, ()), (_STORE_RECORD, [record.text]))
            self._is_recorded = True

    def store(self, record: Record, identities: Mapping[str, str]) -> None:
        """Replace the record, and let names stand for the databases with these identities."""
        self._pool.transact(*_storing(record, identities))

    def is_unused_since(self, time: int) -> bool:
        """Whether it is certain that no transaction that began after a time has been decided."""
        [rows] = self._pool.read((_UNUSED, [str(time)]))
        return bool(rows)

    def pin(self, incarnations: Mapping[str, str]) -> None:
        """Refuse any later connection that does not lead to these incarnations, by label."""
        self._pinned = incarnations

    def renew(self, record: Record, identities: Mapping[str, str]) -> None:
        """Take a new instance, together with what `store` does. The log can no longer be used."""
        instance = _new_instance()
        own = record.entries[DECISIONS].original
        assert own is not None
        entry = Entry(msgspec.structs.replace(own, instance=instance))
        record = msgspec.structs.replace(record, entries={**record.entries, DECISIONS: entry})
        update: Statement = (f"UPDATE {_HORIZON} SET instance = $1", [instance])
        self._pool.transact(update, *_storing(record, identities))

    def _record(self) -> Record:
        [rows] = self._pool.read((_RECORD, ()))
        return parse_record(rows[0][0] if rows else None)

    def _member(self, server: Server) -> Member:
        return Member(DECISIONS, _TITLE, self._source, self._source.look_through(server), True)

    # --- the rest ---

    @property
    def instance(self) -> str:
        """The random name that the log got when it was created."""
        if self._instance is None:
            self.connect()
        assert self._instance is not None
        return self._instance

    def connect(self) -> None:
        """Have a connection ready. Raises `Unavailable` and `UsageError`."""
        self._pool.connect()

    def clock(self) -> int:
        """Return the time on the server."""
        [[(now,)]] = self._pool.run((_CLOCK, ()))
        return int(now)

    def batch_end(self, site: str, limit: int) -> int:
        """Return a time up to `limit` for which the next `purge` is a short transaction."""
        [rows] = self._pool.read((_BATCH_END, [site, str(limit), str(PURGED_AT_ONCE)]))
        return int(rows[0][0]) if rows else limit

    def identities(self) -> dict[str, str]:
        """Return the identity of the database that each recorded name stands for."""
        [rows] = self._pool.read((f"SELECT name, identity FROM {_SITES} ORDER BY name", ()))
        return {row[0]: row[1] for row in rows}

    def bind(self, site: str, identity: str) -> None:
        """Record which database a name stands for, unless the name is taken."""
        insert = f"INSERT INTO {_SITES} VALUES ($1, $2, 0) ON CONFLICT DO NOTHING"
        self._pool.transact((insert, [site, identity]))

    def is_bound(self, site: str, identity: str, given: Collection[str]) -> bool:
        """Whether a name is recorded. Raises `UsageError` if it is wrong for this database.

        In another one, a sweeper would find no branch left, and purge decisions that are needed.
        Clones share an identity, so it can get a second name if the first is `given` too.
        """
        recorded = self.identities()
        known = [name for name in recorded if recorded[name] == identity]
        if site in known:
            return True
        called = " or ".join(f"`{name}`" for name in known)
        if site in recorded:
            head = f"the URL of `{site}` leads to another database than before"
            if known:
                raise UsageError(f"{head}, which is recorded as {called}; correct it")
            record = self._record()
            if identity in record.entries.get(site, Entry()).former:
                raise Mismatch(f"{head}, which has been replaced; use its successor's URL")
            origin = record.origin
            if origin is not None and identity in origin.instances:
                raise Mismatch(
                    f"{_TITLE} has been detached, and not together with the database that is given "
                    f"as `{site}`; give the URL of its copy"
                )
            raise Mismatch(f"{head}, perhaps a copy. {_advice()}")
        if known and not any(name in given for name in known):
            raise UsageError(
                f"the database given as `{site}` is recorded as {called}; use the name that the "
                f"application uses. If `{site}` is right, as for a clone of that server, run this "
                f"beside the decisions: INSERT INTO {_TABLES[2]} VALUES ('{site}', '{identity}', 0)"
            )
        return False

    def close(self) -> None:
        """Close the idle connections."""
        self._pool.close()

    def _check(self, database: Server) -> Member:
        [exists] = database.run([(_EXISTS, _TABLES[:1])])
        if self._may_create and self._instance is None:
            if not (exists and markers.is_marked(database, _TABLES[0])):
                _create(database)
        elif not exists:
            raise Unusable(
                f"it has no table {_TABLES[0]}; give the URL that the application uses for its "
                "decisions, with the same schema"
            )
        [rows] = database.run([(f"SELECT instance, format FROM {_HORIZON}", ())])
        if len(rows) != 1:
            raise Unusable(f"the table {_TABLES[0]} must have one row; restore it")
        [(instance, format)] = rows
        if format != FORMAT:
            raise Unusable(f"its tables have the format {format}, which needs a later Accordant")
        if self._instance not in (None, instance):
            raise Unusable("its tables were replaced while this process ran; restore them")
        member = self._member(database)
        self.admit(member)
        self._is_recorded = bool(member.view.record.entries)
        self._sighting = member.sighting
        self._instance = instance
        return member


class _InDecisions:
    """The log's `Keeper`."""

    def read(self, run: Run) -> tuple[str, Record]:
        instances, records = run([(f"SELECT instance FROM {_HORIZON}", ()), (_RECORD, ())])
        return instances[0][0] if instances else "", parse_record(
            records[0][0] if records else None
        )

    def amend(self, database: Database, change: Change) -> None:
        for (text,) in database.run([(_RECORD, ())])[0]:
            database.run([(_AMEND_RECORD, [change(parse_record(text)).text, text])])


def _storing(record: Record, identities: Mapping[str, str]) -> list[Statement]:
    rebinding: list[Statement] = [(_REBIND, [name, one]) for name, one in identities.items()]
    return [*rebinding, (_STORE_RECORD, [record.text])]


def _advice() -> str:
    return (
        "Give the URLs of only the originals, or of only their copies, also for the decisions; "
        f"`{spelled('commit detach')}` makes copies independent. If an original has failed over, "
        "or has moved while nothing was in doubt, see that the old one takes no writes, and run "
        f"`{spelled('commit confirm')}`"
    )


def _new_instance() -> str:
    return secrets.token_hex(8)


def _create(database: Database) -> None:
    begin = ("BEGIN ISOLATION LEVEL READ COMMITTED", ())
    *_, exists = database.run([begin, (_CREATING, _TABLES[:1]), (_EXISTS, _TABLES[:1])])
    markers.mark(database, _TABLES[0], _TABLES[1:])
    if not exists:
        first_row = (f"INSERT INTO {_HORIZON} VALUES ($1, {FORMAT}, 0)", [_new_instance()])
        database.run([*((text, ()) for text in _CREATE), first_row])
    database.run([("COMMIT", ())])
