"""The records of calls that an SQL database keeps for `check-trace`, and their order.

Keeping them must not change how transactions lock, or a traced run would test something else than
production. Where transactions take turns anyway, a counter numbers the records. Where they overlap,
each one stores a `Footprint` that no other transaction reads, and the order is worked out when the
state is read. It has two rules:

- A transaction follows all those whose commits its snapshot includes.
- Of two that overlap, one that has read a row which the other has written comes first.

If the database is serializable, the rules have no cycle, and any order that obeys them gives each
call its real result and agrees with real time. `check-trace` does not trust the order: it repeats
the calls in it.

From the format 3 on, a transaction in PostgreSQL knows its moment (overlaps.py), and stores its
records under that. One that takes no lock for commits may not see a commit whose moment has passed,
so its records go directly after the last ones that it sees.

A record is `[operation, arguments, now, picked values, fresh values]`. A database keeps the records
with the service's outputs. On Raft a record is a kept output with an empty name.

A stored footprint is a row whose id begins with `~~`, with these columns:

- `key`: the transaction's `id` and `snapshot`, and as `server` the time at which the server
  started.
- `value`: its `records`; the rows that it `reads` and `writes`; its `clock` in microseconds; how
  many `numbered` records precede it.

If the identity has `indexes`, the id begins with `~~~` and the transaction's moment, which gives
the order.
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Sequence
from graphlib import CycleError, TopologicalSorter
from typing import Any, NamedTuple, cast
from uuid import uuid4

from accordant_runtime.codec import Json
from accordant_runtime.services.sql.tables import dumps, loads
from accordant_runtime.services.sql.transaction import (
    Changes,
    Database,
    Result,
    Statement,
    Transaction,
    statement,
)


class Footprint(NamedTuple):
    """What a transaction has done. It began at `clock`, after `numbered` records had numbers.

    A row is its table's name, a space and its id. An entry of `reads` stands for all that begin so.
    """

    numbered: int
    clock: int
    records: Sequence[Json]
    reads: Sequence[str]
    writes: Sequence[str]


class _Stored(NamedTuple):
    """A footprint with PostgreSQL's id of its transaction, and its snapshot."""

    footprint: Footprint
    id: int
    horizon: int
    running: frozenset[int]

    def sees(self, other: _Stored) -> bool:
        return other.id < self.horizon and other.id not in self.running

    def missed_write_of(self, other: _Stored) -> bool:
        reads = tuple(self.footprint.reads)
        return any(row.startswith(reads) for row in other.footprint.writes)


def numbered_rows(records: Sequence[Json], before: int) -> dict[str, tuple[str, str]]:
    """Return the rows of records that follow so many others."""
    return {f"~{n:019}": ("null", dumps(one)) for n, one in enumerate(records, before + 1)}


def touched(
    database: Database, transaction: Transaction, changes: Changes
) -> tuple[list[str], list[str]]:
    """Return the reads and writes of a footprint, given the changes of the variables' tables.

    Deleting a row reads it, and writes it only if it exists. Asking for that locks no more than the
    deletion will.
    """
    reads = [f"{table.name} {prefix}" for table, prefix, _ in transaction.needed_rows()]
    writes = []
    for table, rows in changes.items():
        writes += [f"{table} {id}" for id, row in rows.items() if row is not None]
        if deleted := [id for id, row in rows.items() if row is None]:
            [existing] = database.run([statement(database, "rows", table, deleted)])
            reads += [f"{table} {id}" for id in deleted]
            writes += [f"{table} {id}" for id, *_ in existing]
    return sorted(set(reads)), writes


def store(database: Database, table: str, footprint: Footprint) -> Statement:
    """Return the statement that stores a footprint. The database adds the snapshot."""
    return statement(database, "footprint", table, f"~~{uuid4().hex}", dumps(footprint._asdict()))


def store_at(
    database: Database, table: str, records: Sequence[Json], clock: int | None
) -> Statement:
    """Return the statement that stores records under their moment; None is that of the commit."""
    moment = "" if clock is None else str(clock)
    return statement(database, "moment", table, moment, uuid4().hex, dumps([*records]))


def store_after_last(database: Database, table: str, records: Sequence[Json]) -> Statement:
    """Return the statement that stores records after those that it sees, and before all others.

    It must run before the transaction is compared with others, while what that has read is valid.
    """
    return statement(database, "last_moment", table, uuid4().hex, dumps([*records]))


def queries(database: Database, table: str) -> list[Statement]:
    """Return the statements whose results `ordered` needs."""
    ranges = ("~", "~~"), ("~~", "~~~"), ("~~~", "~~~~")
    return [statement(database, "scan", table, *ids) for ids in ranges]


def ordered(numbered: Result, footprints: Result, by_moment: Result) -> list[Any]:
    """Return all records, in an order in which their calls can have taken effect."""
    # Ids of transactions can be compared only within one run of a server.
    runs = defaultdict[int, dict[object, list[_Stored]]](lambda: defaultdict(list))
    for server, one in sorted(map(_parse, footprints), key=lambda pair: pair[1].footprint.clock):
        runs[one.footprint.numbered][server].append(one)
    records: list[Any] = []
    for count in range(len(numbered) + 1):
        for run in runs[count].values():
            records += [record for one in _serialize(run) for record in one.footprint.records]
        if count < len(numbered):
            records.append(loads(numbered[count][1]))
    for _, value in by_moment:
        records += cast(list[Any], loads(value))
    return records


def _parse(row: tuple[str, ...]) -> tuple[object, _Stored]:
    key: Any = loads(row[0])
    value: Any = loads(row[1])
    _, horizon, running = key["snapshot"].split(":")
    others = frozenset(int(id) for id in running.split(",") if id)
    return key["server"], _Stored(Footprint(**value), key["id"], int(horizon), others)


def _serialize(run: Sequence[_Stored]) -> list[_Stored]:
    """Order transactions by the two rules; by their snapshots if that is impossible."""
    # In this order, each snapshot includes all commits that an earlier one does.
    by_snapshot = sorted(run, key=lambda one: (one.horizon, -len(one.running)))
    graph = TopologicalSorter[tuple[str, int]]()
    for at, one in enumerate(by_snapshot):
        seen_at = bisect_left(by_snapshot, True, at + 1, key=lambda later: later.sees(one))
        graph.add(("snapshot", at + 1), ("snapshot", at))
        graph.add(("effect", at), ("snapshot", at))
        graph.add(("snapshot", seen_at), ("effect", at))
        for other in range(at + 1, seen_at):
            if one.missed_write_of(by_snapshot[other]):
                graph.add(("effect", other), ("effect", at))
            if by_snapshot[other].missed_write_of(one):
                graph.add(("effect", at), ("effect", other))
    try:
        return [by_snapshot[at] for kind, at in graph.static_order() if kind == "effect"]
    except CycleError:
        return by_snapshot
