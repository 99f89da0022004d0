"""One transaction of the application, as a node of the spec's role `Writer`.

Behind a pooler, each open transaction holds a server connection, and blocks can hold them all. So
our own connections are used only before the first branch begins, and after the last has ended.
"""

import logging
import sys
import time
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from typing import Any, Final

import psycopg
from accordant_common.errors import AccordantError

from accordant_runtime.atomic import names
from accordant_runtime.atomic.branches import Driver, OpenBranch
from accordant_runtime.atomic.errors import Aborted, OutcomeUnknown, SplitTransaction, UsageError
from accordant_runtime.atomic.log import Log
from accordant_runtime.atomic.participants import Participant
from accordant_runtime.atomic.protocol import Node, spec
from accordant_runtime.atomic.psycopg_connections import ConnectionParticipant
from accordant_runtime.atomic.results import Transaction
from accordant_runtime.atomic.signals import Signals
from accordant_runtime.atomic.sites import Login, Sites
from accordant_runtime.libraries import require_supported
lazy from accordant_runtime.atomic.django_connections import WRAPPER, DjangoParticipant
lazy from accordant_runtime.atomic.sqlalchemy_sessions import SessionParticipant

_logger: Final = logging.getLogger("accordant_runtime.atomic")
_FLUSHES: Final = 100


class Writer:
    """It is also its node's adapter, since it has the connections that can prepare."""

    def __init__(self, sites: Sites, log: Log, on_connected: Callable[[], None]) -> None:
        self._on_connected = on_connected
        self.id = ""
        self.sites = sites
        self.signals = Signals()
        self._log = log
        self._participants: list[Participant] = []
        self._releases = ExitStack()
        self._branches: dict[str, OpenBranch] = {}
        self._attempted: set[str] = set()
        self._refusal: Exception | None = None
        self._may_commit = False
        self._committed = False
        self._node = Node("Writer", {"Db": self, "Log": self}, fresh=self._fresh)

    @contextmanager
    def block(self, connections: Sequence[object]) -> Iterator[Transaction]:
        """Open a transaction on each connection, and commit all or none after the block."""
        try:
            try:
                self.signals.watch(lambda: self._begin(connections))
                yield Transaction(self.id)
                self.signals.watch(self._end)
            except GeneratorExit:  # nobody is left to hear of a split
                self.signals.watch(self._release_all)
                raise
            except BaseException:
                try:
                    self.signals.watch(self._inspect)
                finally:
                    self.signals.watch(self._release_all)
                raise
        except OutcomeUnknown, SplitTransaction:
            raise
        except BaseException as error:
            correction = self._correction(error)
            if correction is None:
                raise
            if isinstance(error, Exception):
                raise correction from error
            error.add_note(str(correction))  # it must still end the program or the task
            raise

    def enlist(self, login: Login, driver: Driver) -> OpenBranch:
        """Make a connection's open transaction a branch."""
        site = self.sites.reached_by(login).name
        self._on_connected()  # the site may just have been found elsewhere
        self._refuse_second(site)
        self._branches[site] = OpenBranch(self.id, login.role, driver)
        return self._branches[site]

    # --- the operations of the spec ---

    def prepare(self, site: str, tx: Any) -> bool:
        """Prepare a branch. Even after an error it may be prepared, so that is no answer.

        The last call confirms all branches. That is soon enough, since the spec does nothing with
        an earlier vote but ask for the next.
        """
        self._attempted.add(site)
        try:
            with self._voting(site):
                self._branches[site].prepare(names.branch_name(self._log.instance, tx, site))
            if len(self._attempted) == len(self._branches):
                self._confirm(tx)
                self._log.connect()  # once a proposal has failed, we can no longer roll back
            self.signals.check()
        except Exception as error:
            self._refusal = error
            raise
        return True

    def commit(self, tx: Any, sites: Collection[str]) -> Any:
        """Propose to commit, and return the verdict."""
        self._may_commit = True
        verdict = self._log.commit(tx, sites)
        self.signals.check()  # it may have interrupted the warning about a cancelled wait
        self._committed = verdict == spec.Verdict.COMMIT
        self._may_commit = self._committed
        return verdict

    def finish(self, site: str, tx: Any, commit: bool) -> None:
        """Finish a branch, if it may be prepared."""
        if not commit:
            self._release_all()  # the branches that are not prepared still hold server connections
        if site in self._attempted:
            has_standbys = self._branches[site].has_standbys
            self.sites[site].finish(tx, commit, may_have_standbys=has_standbys)

    # --- the rest ---

    def _begin(self, connections: Sequence[object]) -> None:
        self.sites.connect()
        self._on_connected()
        [begun] = self._node.request(spec.Begin(time.time_ns() // 1_000_000))
        self.id = names.transaction_id(self._log.instance, begun.tx)
        self._participants = [self._participant(connection) for connection in connections]
        # In different orders, blocks could each hold the server connection that another needs.
        for participant in sorted(self._participants, key=lambda one: one.site):
            self._refuse_second(participant.site)
            self._releases.callback(self._release, participant)
            participant.begin()

    def _fresh(self) -> str:
        return names.random_part(self._log.sighting, is_recorded=self._log.is_recorded())

    def _refuse_second(self, site: str) -> None:
        if site in self._branches:
            raise UsageError(f"two connections lead to `{site}`; use one for each database")

    def _end(self) -> None:
        _flush(self._participants)
        self._inspect()
        if split := self._split():
            raise split
        for site, branch in self._branches.items():
            if branch.failure is not None:
                with self._voting(site):
                    raise branch.failure
        if not any(participant.wants_rollback() for participant in self._participants):
            self._decide()
        self._release_all()
        if self._committed:
            self._run_callbacks()

    def _inspect(self) -> None:
        for branch in self._branches.values():
            branch.inspect()

    def _confirm(self, tx: Any) -> None:
        for site, branch in self._branches.items():
            if branch.has_standbys:
                with self._voting(site):
                    self.sites[site].confirm(tx)

    @contextmanager
    def _voting(self, site: str) -> Iterator[None]:
        try:
            yield
        except Exception as error:
            reason = f"`{site}` did not prepare it: {error}"
            raise Aborted(
                f"the transaction {self.id} is aborted, since {reason}", self.id
            ) from error

    def _decide(self) -> None:
        outputs = self._node.request(spec.End(frozenset(self._branches)))
        failures = self._node.failures
        if not outputs:
            raise self._unknown(str(failures[0])) from failures[0]
        for failure in failures:
            if not isinstance(failure, AccordantError):
                raise failure
            if failure is not self._refusal:
                _logger.warning("a sweeper must finish the transaction %s: %s", self.id, failure)
        if self._refusal is not None:
            raise self._refusal
        if not self._committed:
            raise Aborted(
                f"the transaction {self.id} was aborted before it could commit: it was prepared "
                "for longer than a sweeper's `grace`, somebody asked for its outcome, or by this "
                "machine's clock it began more than `retention` ago",
                self.id,
            )

    def _correction(self, error: BaseException) -> AccordantError | None:
        """Return what the caller must know, if it would be wrong to assume a rollback."""
        if self._may_commit:
            return self._unknown(f"{type(error).__name__} has interrupted its commit")
        return self._split()

    def _unknown(self, reason: str) -> OutcomeUnknown:
        return OutcomeUnknown(
            f"the outcome of the transaction {self.id} is unknown: {reason}. A sweeper will finish "
            "it, and `outcome` says how",
            self.id,
        )

    def _split(self) -> SplitTransaction | None:
        sites = [f"`{site}`" for site, branch in self._branches.items() if branch.is_split]
        if not sites:
            return None
        return SplitTransaction(
            f"the block of {self.id} has ended its transaction in {' and '.join(sites)}, as with "
            "COMMIT or ROLLBACK in SQL, or has hidden it with RESET ALL. Its writes there, before "
            "and after that statement, may have been committed; those to other databases are "
            "rolled back. Check the data, and take the statement out. To roll back, raise an "
            "exception",
            self.id,
        )

    def _participant(self, connection: Any) -> Participant:
        if isinstance(connection, psycopg.Connection):
            return ConnectionParticipant(connection, self)
        if orm := sys.modules.get("sqlalchemy.orm"):
            if isinstance(connection, orm.scoped_session):
                connection = connection()
            if isinstance(connection, orm.Session):
                require_supported("sqlalchemy", UsageError)
                return SessionParticipant(connection, self)
        if django := sys.modules.get("django.db"):
            if connection is django.connection:
                connection = django.connections[django.DEFAULT_DB_ALIAS]
            if isinstance(connection, WRAPPER):
                return DjangoParticipant(connection, self)
        kind = type(connection)
        raise UsageError(
            f"a {kind.__module__}.{kind.__qualname__} cannot take part; give a `Connection` of "
            "psycopg 3, a `Session` of SQLAlchemy, or Django's `connections[ALIAS]`"
        )

    def _release_all(self) -> None:
        self.signals.defer(self._releases.close)

    def _release(self, participant: Participant) -> None:
        if self._committed:
            self._after_commit(lambda: participant.release(committed=True))
        else:
            participant.release(committed=False)

    def _run_callbacks(self) -> None:
        for participant in self._participants:
            for callback in participant.callbacks:
                self.signals.check()
                self._after_commit(callback)

    def _after_commit(self, work: Callable[[], object]) -> None:
        try:
            work()
        except Exception:
            # The caller would take an exception for a rollback, and might run the block again.
            _logger.exception("the transaction %s is committed, despite this error", self.id)


def _flush(participants: Sequence[Participant]) -> None:
    """Flush until nothing is pending, since a session's listeners can add writes to any session."""
    for _ in range(_FLUSHES):
        had_writes = [participant.flush() for participant in participants]
        if not any(had_writes):
            return
    raise UsageError(f"a session still has writes after {_FLUSHES} flushes; check its listeners")
