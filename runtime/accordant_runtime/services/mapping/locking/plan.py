"""The locks that a call may wait for, and why calls neither deadlock nor restart for ever.

An attempt first takes the locks of its plan, and waits for those. The order is the same for all:
the service's own table, the advisory locks by rank (advisory.py), and the rows by table and key
(row_locks.py). After that it only tries. It also only tries an entry, even a planned one, and the
test for another's entry (advisory.py). If a lock is `Busy`, the call rolls back to its savepoint,
which frees all that the attempt has locked. It adds what it has needed to the plan, and starts
again. A node's calls share a plan, and roll their transaction back.

No deadlock. A call that waits for a lock has only earlier ones. So whoever has that lock either
waits for a later one, or for none. The order has no cycle, so some call can always go on. This
assumes that its transaction has no locks from before the call, and that the writes do not wait. A
write can wait for a constraint, as when two calls insert the same value into a unique column.

Entries. If a planned lock was busy because of an entry, the next attempt first waits for that
entry, before it takes any lock. That wait lasts as long as the owner's transaction, even if the
owner restarts and then needs the whole service, which the waiting call shares. So it is brief at
first, and ends in a restart. Only if the entry is then still there, as that of an import is, does
the call wait without a limit. The server can thus find a real deadlock between two imports. It can
also find one with an owner that has just restarted, but rarely, and the call is then tried again.
A node gives way to another's entry instead. After taking one of its own, it waits for those who
have that lock in memory, which keeps to the order.

A call ends. Each restart adds the busy lock to the plan, and a later attempt can find that one busy
only because of an entry. While the rows stay the same, an operation needs the same finitely many
locks. But other calls may keep changing what it needs, or keep making entries. So after `RESTARTS`
restarts the plan is the whole service: that waits for all other calls and keeps new ones out, so
none of them has a lock any more. The call then waits for any row that other code has locked, and
does not restart for that either. A call whose locks change with `now` ends in the same way
(service.py).

An earlier call leaves its transaction with a shared lock on the service's own table. So two such
transactions deadlock if both need the whole service, even if they have no row in common.
"""

from collections import defaultdict
from collections.abc import Iterable
from typing import Any, Final, NamedTuple

from accordant_runtime.services.mapping.layout import Guard, MappedTable, RowId
from accordant_runtime.services.mapping.locking.locks import Scope
from accordant_runtime.services.sql.tables import Keys
from accordant_runtime.services.sql.transaction import Conflict

RESTARTS: Final = 16

MOST_RESTARTS: Final = RESTARTS + 4
"""A call that has the whole service restarts only if other code has changed a row that the call has
read without a lock. If that keeps happening, the call is refused."""

type Rank = tuple[int, int]
"""How many values an advisory lock is on, and its number."""


class Busy(Conflict):
    """Another transaction has a lock that was not planned."""

    def __init__(self) -> None:
        super().__init__("other code keeps changing the rows that it needs")


class Need(NamedTuple):
    """The row with some `values` as its key, the row that guards them, or their lock in a scope."""

    subject: MappedTable | Guard | Scope
    values: Keys
    is_exclusive: bool = True


class Plan:
    """Advisory `locks`, each exclusive or not, the keys of `rows`, and the values of `guards`.

    The last two are by the SQL name of a mapped table, so a plan outlasts a new start of the
    service. It `has_met_entry` once a planned lock was busy, and `is_behind_entry` if a brief wait
    for that was in vain.
    """

    def __init__(self, needs: Iterable[Need] = ()) -> None:
        self.locks: dict[Rank, bool] = {}
        self.rows: dict[str, set[RowId]] = defaultdict(set)
        self.guards: dict[str, set[Any]] = defaultdict(set)
        self.restarts = 0
        self.has_met_entry = self.is_behind_entry = False
        self.add(needs)

    @property
    def is_whole_service(self) -> bool:
        """Whether the next attempt keeps all other calls out."""
        return self.restarts >= RESTARTS

    def add(self, needs: Iterable[Need]) -> None:
        """Add some needs. A lock that is needed in both modes is taken once, exclusively."""
        for subject, values, is_exclusive in needs:
            if isinstance(subject, Scope):
                rank = len(values), subject.number(values)
                self.locks[rank] = is_exclusive or self.locks.get(rank, False)
            elif isinstance(subject, Guard):
                self.guards[subject.guarded].update(values)
            else:
                self.rows[subject.stored.sql].add(values)
