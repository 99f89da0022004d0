"""How transactions overlap in PostgreSQL, and stay serializable.

The server's own serializability does not suffice for `now`: a transaction must also take effect at
the moment whose time it uses. And it reports some conflicts at `COMMIT`, as errors that no block
can keep out of its log. So a service compares transactions itself. Each reads committed rows
without locking them. It then stores its writes, takes the lock for commits, and compares its
`Footprint` with those of all transactions that have committed since it began. It is repeated if

1. one of them has written a row that it has read or written, or a position in a range that it has
   read, or
2. it reads `now`, and has written such a row or position of one of them.

Otherwise it adds its footprint to theirs and commits. Why the model allows every such history:

Give a transaction that reads `now` the moment at which it has read the clock, and any other that
of its commit. Both lie within its calls. Take two transactions of which A commits first, and of
which one writes what the other reads or writes. If A has committed before B began, its moment
precedes B's, and B has seen its writes. Otherwise B does not read `now`, by 1 and 2, so its moment
is the later one again; and by 1 it has only written what A has read. So running all transactions
at their moments gives each the rows that it has read. One that is repeated or lost has no effect,
and nobody has relied on it.

An example of rule 2. A renewal reads the clock just before its lease ends, and is then delayed.
After the end, another transaction reads the lease, reports that it has expired, and commits. It
has written nothing that the renewal reads, so rule 1 would let the renewal commit. But the renewal
would have to come first by its time, and second by what the other has seen. So it is repeated, and
then finds the lease expired.

`now` is the clock when it is read. If the clock steps back, `now` is the stored one, which each
commit raises. A transaction that must follow one with `now`, directly or through others, and reads
`now` itself, has begun after that one's commit. So some valid order has `now` ascending even then.

A search reads the entry that it finds. `first`, `min` and `max` also read the range before it, and
a search that finds nothing, or counts, reads its whole range. So nobody skips the least entry:
two transactions that want it conflict. Reservations and turns only make conflicts rarer.

Each statement sees the commits before it, also those after the moment of its transaction. So
whatever is concluded from several statements needs all its reasons in the footprint. And a search
can miss an entry that was there at its moment, so the position that an entry leaves is written too.
Without `now` that is needless, since the entry is still gone when the search commits.

The lock for commits is released before the commit is durable, so nobody waits for another's disk
or standby. No call is answered before all that it has seen is durable (postgresql.py).

A transaction that locks the whole service overlaps no other, and needs none of this. One that only
reads needs no footprint, and no lock, unless rule 2 can apply to it.
"""

import time
from collections.abc import Set
from dataclasses import dataclass, field
from enum import Enum
from typing import Final

from accordant_runtime.services.indexing.index_positions import END, Range, beginning_with
from accordant_runtime.services.sql.transaction import (
    Changes,
    Database,
    Statement,
    Transaction,
    statement,
)

KEPT = 256
"""So many footprints are kept. A transaction that has overlapped more is repeated."""

LONGEST: Final = 400
"""Positions are cut to so many characters, since PostgreSQL limits the size of a key."""

_MOST_ATTEMPTS: Final = 8
_SLOW: Final = 1.0
_SLOW_FOR: Final = 60.0
_LEAST_TURNS: Final = 8
_MOST_TURNS: Final = 64
_WITHOUT_TURNS: Final = 5.0


def widened(within: Range) -> Range:
    """Return a range that has the positions of another, also after they are cut.

    A range that is too wide only causes a needless repetition. One that is too narrow would miss a
    conflict.
    """
    start, stop = within
    if start[LONGEST:] != END:  # which is above all positions that are cut to the same text
        start = start[:LONGEST]
    return Range(start, stop if len(stop) < LONGEST else stop[:LONGEST] + END)


@dataclass(slots=True)
class Footprint:
    """The names of the rows and positions that a transaction has read and written.

    `replaced` has the ids of the entries that it moves or removes, from positions it may not know.

    `ranges` guard against phantoms. A search that finds no due job has read no row, but it must
    conflict with a transaction that adds a due job.
    """

    reads: set[str] = field(default_factory=set)
    ranges: set[Range] = field(default_factory=set)
    writes: set[str] = field(default_factory=set)
    replaced: set[str] = field(default_factory=set)

    def add_variables(self, rows: Transaction, changes: Changes) -> None:
        """Add what has been read and changed in the tables of the variables."""
        for table, at, is_row in rows.needed_rows():
            if is_row:
                self.reads.add(f"{table.name} {at}")
            else:
                self.ranges.add(beginning_with(f"{table.name} {at}"))
        self.writes.update(f"{table} {at}" for table, rows in changes.items() for at in rows)

    def merged_ranges(self) -> list[Range]:
        """Return few ranges that have all that were read."""
        merged: list[Range] = []
        for start, stop in sorted(map(widened, self.ranges)):
            if merged and start <= merged[-1].stop:
                merged[-1] = Range(merged[-1].start, max(stop, merged[-1].stop))
            else:
                merged.append(Range(start, stop))
        return merged


def takes_lock(own: Footprint, *, announced: bool) -> bool:
    """Whether a transaction takes the lock for commits; see `comparison`."""
    return bool(own.writes) or announced


def comparison(
    database: Database, table: str, since: str, own: Footprint, *, timed: bool, announced: bool
) -> list[Statement]:
    """Return the statements that fail with a `Conflict` unless a transaction may commit.

    `since` is the number of the last commit before it began. It is `timed` if it reads `now`, and
    `announced` if it must leave its footprint even without writes.
    """
    ranges = own.merged_ranges()
    starts = [one.start for one in ranges]
    stops = [one.stop for one in ranges]
    writes = {name[:LONGEST] for name in own.writes}
    reads = [*({name[:LONGEST] for name in own.reads} - writes)]
    given = reads, [*writes], starts, stops
    compare = statement(database, "compare", table, *given, since, str(timed), str(KEPT))
    if not takes_lock(own, announced=announced):
        return [compare]
    announce = statement(database, "announce", table, *given, str(KEPT))
    return [statement(database, "commit_lock", table), compare, announce]


class Way(Enum):
    """How a transaction begins."""

    FREELY = "beside any others"
    IN_TURN = "after the others that take turns"
    SHARING_WORK = "beside the others that do the indexes' remaining work"
    FINISHING_WORK = "after the others that do that work"
    ALONE = "with the service locked"


class Turns:
    """Chooses how a connection's transactions begin, by their recent conflicts.

    Transactions that keep wanting the same rows waste less if they take turns. Nobody waits long
    for a turn, so a paused client does not hold up the others. Repeating ends with `Way.ALONE`.
    """

    def __init__(self) -> None:
        self._attempts = 0
        self._last = Way.FREELY
        self._contended: set[str] = set()  # the operations of transactions that were repeated
        self._turns = 0  # how many to take after the next conflict
        self._left = 0
        self._resume_at = 0.0

    def next(self, *, again: bool, changing: Set[str]) -> Way:
        """Return the way of an attempt, given those of its operations that may change the state."""
        now = time.monotonic()
        if again:
            self._attempts += 1
            self._contended |= changing
            if self._last is Way.FREELY:
                self._left = self._turns = min(2 * self._turns + _LEAST_TURNS, _MOST_TURNS)
            way = Way.IN_TURN
        else:
            self._attempts = 1
            contends = not self._contended.isdisjoint(changing)
            way = Way.IN_TURN if contends and self._left else Way.FREELY
            if way is Way.IN_TURN:
                self._left -= 1
            elif contends:
                self._turns = max(self._turns - 1, 0)
        if now < self._resume_at:
            way = Way.FREELY
        if self._attempts > _MOST_ATTEMPTS:
            way = Way.ALONE
        self._last = way
        return way

    def missed(self) -> None:
        """Note that the turn did not come in time."""
        self._resume_at = time.monotonic() + _WITHOUT_TURNS


class SlowOperations:
    """The operations that lock the service from their first attempt on.

    A slow transaction is likely to conflict again, and its caller may give up before a second
    attempt ends. So that one locks the service, and so do the next calls of its operations.
    """

    def __init__(self) -> None:
        self._began = 0.0
        self._until: dict[str, float] = {}

    def need_lock(self, operations: Set[str], *, again: bool) -> bool:
        """Whether an attempt that begins now must lock the service."""
        now = time.monotonic()
        if not again:
            self._began = now
        elif now > self._began + _SLOW:
            self._until |= dict.fromkeys(operations, now + _SLOW_FOR)
        return any(self._until.get(name, now) > now for name in operations)

    def ran(self, operation: str, seconds: float) -> None:
        """Note how long the calls of an operation took together in one attempt."""
        if seconds < _SLOW / 4:
            self._until.pop(operation, None)
