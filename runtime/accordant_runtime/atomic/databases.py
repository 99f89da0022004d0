"""The public class of atomic commit."""

import logging
import os
from collections.abc import Mapping
from contextlib import AbstractContextManager, ExitStack, suppress
from functools import partial
from itertools import product
from typing import Final, Self

from accordant_common.errors import AccordantError

from accordant_runtime.atomic import names
from accordant_runtime.atomic.defaults import GRACE, INTERVAL, RETENTION
from accordant_runtime.atomic.errors import Unavailable, UsageError
from accordant_runtime.atomic.log import Log
from accordant_runtime.atomic.protocol import Node, spec
from accordant_runtime.atomic.results import Branch, Outcome, Transaction
from accordant_runtime.atomic.signals import Signals
from accordant_runtime.atomic.sites import Sites
from accordant_runtime.atomic.sweeping import Report, Sweeper, in_background
from accordant_runtime.atomic.writing import Writer

_LONGEST: Final = 1e9
_logger: Final = logging.getLogger("accordant_runtime.atomic")
_OUTCOMES: Final = {
    spec.Verdict.COMMIT: Outcome.COMMITTED,
    spec.Verdict.ABORT: Outcome.ABORTED,
    spec.Verdict.FORGOTTEN: Outcome.FORGOTTEN,
}


class Databases:
    """PostgreSQL databases that commit together. Threads can share it, and it survives a fork.

    - `urls` has the URL of each database, under a name that all processes use for it.
    - `decisions` is the URL of the database that records whether each transaction commits. It can
      be one of the others.
    - `grace` is the number of seconds that a sweeper waits before it finishes a prepared branch. A
      branch is the part of a transaction in one database. A sweeper is any process that calls
      `sweep` or `sweeping`.
    - `retention` is the number of seconds for which a sweeper keeps a decision, counted from the
      start of the transaction's `with` block. A block that takes longer may be aborted.
    - With `create=False`, the tables of the decisions must already exist, or using the object
      raises `UsageError`. By default they are created.
    - From its first `transaction` until `close`, each process sweeps in the background. With
      `sweep=False` it does not, and you must run a sweeper yourself.
    - With `accept_unclear=True`, transactions run even if a database may be a copy.

    The object connects at its first use. `close`, or the end of a `with`, closes its connections.
    """

    def __init__(
        self,
        urls: Mapping[str, object],
        *,
        decisions: object,
        grace: float = GRACE,
        retention: float = RETENTION,
        create: bool = True,
        sweep: bool = True,
        accept_unclear: bool = False,
    ) -> None:
        self._grace = _seconds("grace", grace)
        self._retention = _seconds("retention", retention)
        self._log = Log(decisions, may_create=create)
        self._sites = Sites(urls, self._log)
        self._sweeps = sweep
        self._accepts_unclear = accept_unclear
        self._sweeping: dict[int, ExitStack] = {}  # by process, since no thread survives a fork

    def transaction(self, *connections: object) -> AbstractContextManager[Transaction]:
        """Return a block whose work on these connections commits in all databases, or in none.

        Each connection is a `Connection` of psycopg 3, a `Session` of SQLAlchemy or one of Django's
        `connections`, outside a transaction. An exception in the block rolls back all of them.
        Leaving the block can raise `Aborted`, `OutcomeUnknown` or `SplitTransaction`. After any
        other `UsageError`, and after `Unavailable`, nothing has committed.
        """
        if not connections:
            raise UsageError("give `transaction` the connections or sessions that the block uses")
        return Writer(self._sites, self._log, self._connected).block(connections)

    def _connected(self) -> None:
        """Prepare for a block, which may need rows that a dead process has left locked."""
        if not self._accepts_unclear:
            self._log.require_no_doubts()
        stack = ExitStack()
        if self._sweeps and self._sweeping.setdefault(os.getpid(), stack) is stack:
            stack.enter_context(self.sweeping())

    def outcome(self, id: str) -> Outcome:
        """Return the final outcome of a transaction. If it is still undecided, this aborts it.

        Raises `Unavailable` if the decisions cannot be reached, and `UsageError` for an id that is
        not from these databases, or if the decisions may be a copy.
        """
        return Signals().watch(lambda: self._outcome(id))

    def _outcome(self, id: str) -> Outcome:
        parts = names.read_id(id) if isinstance(id, str) else None
        if parts is None:
            raise UsageError(f"{id!r:.100} is not the id of a transaction")
        log, tx = parts
        if log != self._log.instance:
            raise UsageError(
                f"the transaction {id} was decided elsewhere; give the URL of its decisions"
            )
        self._log.require_original()
        self._log.require_knowledge(tx)
        node = Node("Sweeper", {"Log": self._log})
        outputs = node.request(spec.Resolve(tx))
        if not outputs:
            raise node.failures[0]
        return _OUTCOMES[outputs[0].verdict]

    def in_doubt(self, database: str | None = None) -> list[Branch]:
        """Return the branches that are prepared and not finished, in all databases or in one.

        The oldest is first. Each has the name under which it was prepared. Raises `Unavailable`.
        """
        return Signals().watch(lambda: self._in_doubt(database))

    def _in_doubt(self, database: str | None) -> list[Branch]:
        if database is not None and database not in self._sites:
            raise UsageError(
                f"no database is called {database!r}; there are {', '.join(self._sites)}"
            )
        branches: list[Branch] = []
        for site in self._sites.values() if database is None else [self._sites[database]]:
            branches += [branch for _, branch in site.in_doubt()]
            if foreign := site.count_foreign():
                _logger.warning(
                    "%s: %d other prepared transactions have their decisions elsewhere; to list or "
                    "finish them, give the URL of those decisions",
                    site.name,
                    foreign,
                )
        return sorted(branches, key=lambda branch: branch.age, reverse=True)

    def sweep(self, *, report: Report | None = None) -> None:
        """Finish the branches that are older than `grace`, and purge old decisions.

        If a database fails, this sweeps the others and then raises `Unavailable` or `UsageError`.
        If one may be a copy, it raises `UsageError` and changes nothing.
        `report` is called with each `Branch` that has been finished, and its `Outcome`.
        """
        failures: dict[Sweeper, AccordantError] = {}
        sweepers = self._sweepers(report)
        for step, sweeper in product((Sweeper.compare, Sweeper.sweep), sweepers):
            try:
                if sweeper not in failures:
                    Signals().watch(partial(step, sweeper))
            except AccordantError as error:
                failures[sweeper] = error
        if errors := [failures[sweeper] for sweeper in sweepers if sweeper in failures]:
            raise type(errors[0])("\n".join(dict.fromkeys(map(str, errors))))

    def sweeping(
        self, interval: float = INTERVAL, *, report: Report | None = None
    ) -> AbstractContextManager[None]:
        """Return a block during which threads sweep, with a pause of `interval` seconds.

        They log to `accordant_runtime.atomic`, and call `report` as `sweep` does. Start them after
        any fork.
        """
        return in_background(self._sweepers(report), _seconds("interval", interval))

    def doubts(self) -> list[str]:
        """Connect, and say of which databases it is unclear whether they are copies."""
        for site in self._sites.values():
            with suppress(Unavailable, UsageError):  # whatever uses the site reports it
                Signals().watch(site.examine)
        return list(self._log.partners.doubts.copy().values())

    def accept_doubts(self) -> None:
        """Sweep and answer despite the `doubts` found so far, as `--accept-unclear` does."""
        self._log.accepted = self._log.partners.doubts.copy()

    def close(self) -> None:
        """End the sweeping that a transaction has started, and close this object's connections."""
        self._sweeping.pop(os.getpid(), ExitStack()).close()
        self._log.close()
        self._sites.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _sweepers(self, report: Report | None = None) -> list[Sweeper]:
        return [
            Sweeper(site, self._log, self._grace, self._retention, report)
            for site in self._sites.values()
        ]


def _seconds(name: str, value: object) -> float:
    if not isinstance(value, int | float) or not 0 <= value <= _LONGEST:
        raise UsageError(f"{name} must be a number of seconds from 0 to {_LONGEST:,.0f}")
    return value
