"""Finishing the transactions of dead processes, as nodes of the spec's role `Sweeper`."""

import logging
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, Final

from accordant_common.errors import AccordantError

from accordant_runtime.atomic.errors import UsageError
from accordant_runtime.atomic.log import Log
from accordant_runtime.atomic.protocol import Node, spec
from accordant_runtime.atomic.results import Branch, Outcome
from accordant_runtime.atomic.sites import Site

type Report = Callable[[Branch, Outcome], object]

_logger: Final = logging.getLogger("accordant_runtime.atomic")


class Sweeper:
    """The sweeper of one site, and its node's adapter for `Db`. Times are in seconds."""

    def __init__(
        self, site: Site, log: Log, grace: float, retention: float, report: Report | None = None
    ) -> None:
        self._site = site
        self._log = log
        self._grace = grace
        self._retention = retention
        self._report = report
        self._found: dict[Any, Branch] = {}
        self._misnamed: list[Branch] = []
        self._is_purging = False
        self._node = Node("Sweeper", {"Db": self, "Log": log}, self._is_overdue)

    def compare(self) -> None:
        """Raise `Mismatch` if the site or the log may be a copy. That stops all sweepers."""
        self._site.compare()

    def sweep(self) -> None:
        """Finish the overdue branches, and purge. Raises the first failure, after the rest."""
        self.finish_overdue()
        if self._log.is_recorded():  # as with names, only a block makes the first record
            self._log.store_news()
        # A name that is not recorded yet may come to stand for another database.
        if self._site.is_bound():
            self._is_purging = True
            self._purge()
        if self._node.failures:
            raise self._node.failures[0]

    def finish_overdue(self) -> None:
        """Do the first half of `sweep`."""
        failures = self._node.failures
        failures.clear()
        self._is_purging = False
        self._node.request(spec.Sweep(self._site.name))
        if failures:
            raise failures[0]
        if self._misnamed:
            branch = self._misnamed[0]
            raise UsageError(
                f"the database given as `{self._site.name}` has {branch.id} in doubt under the "
                f"name `{branch.database}`; sweep it under that name"
            )

    def in_doubt(self, site: str) -> frozenset[Any]:
        """Return the transactions that have a prepared branch."""
        # A branch that a failover brings back would need its decision.
        found = self._site.in_doubt(confirmed=self._is_purging)
        # A copy of the site would lack branches, and a copy of the log their decisions.
        self._site.compare()
        self._site.require_no_mismatch()
        for tx, _ in found:
            self._log.require_knowledge(tx)
        self._found = {tx: branch for tx, branch in found if branch.database == site}
        self._misnamed = [branch for _, branch in found if branch.database != site]
        return frozenset(self._found)

    def finish(self, site: str, tx: Any, commit: bool) -> None:
        """Finish a branch that was found."""
        self._site.finish(tx, commit)
        outcome = "committed" if commit else "rolled back"
        _logger.info("%s: %s is %s", site, self._found[tx].id, outcome)
        if self._report:
            self._report(self._found[tx], Outcome.COMMITTED if commit else Outcome.ABORTED)

    def _is_overdue(self, site: str, tx: Any) -> bool:
        return self._found[tx].age.total_seconds() >= self._grace

    def _purge(self) -> None:
        # The horizon never goes back, so a single clock that is ahead must not move it.
        now = min(self._log.clock(), time.time_ns() // 1_000_000)
        limit = now - round(self._retention * 1000)
        reached = 0
        # A branch that is left, or a failure, keeps the end of the batch where it was.
        while reached < (end := self._log.batch_end(self._site.name, limit)):
            self._node.request(spec.Purge(self._site.name, end))
            reached = end


@contextmanager
def in_background(sweepers: list[Sweeper], interval: float) -> Iterator[None]:
    """Run each sweeper in a thread of its own, so that a silent server holds up no other."""
    stopped = threading.Event()

    def run(sweeper: Sweeper) -> None:
        while not stopped.is_set():
            try:
                sweeper.compare()
                sweeper.sweep()
            except AccordantError as error:
                _logger.warning("a sweep has failed, and will be repeated: %s", error)
            except Exception:
                _logger.exception("a sweep has failed, and will be repeated")
            stopped.wait(interval)

    threads = [
        threading.Thread(target=run, args=[sweeper], name="accordant sweeper", daemon=True)
        for sweeper in sweepers
    ]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        stopped.set()
        for thread in threads:
            thread.join()
