"""What the stored rows say about a queue's jobs."""

import math
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, NamedTuple

from accordant_runtime.job_queue.rows import Queue, Row, Rows
from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.snapshots import UNREADABLE


class Job(NamedTuple):
    """A job's `value`, as operations take it, and when it is `due`, if that is known."""

    value: Any
    attempts: int
    due: datetime | None


@dataclass
class Status:
    """The numbers of jobs at the time `now`, and the waiting job that has been due the longest.

    A `running` job has a lease, and its worker has reported nothing. A `delayed` one has failed,
    and waits for the end of its lease. If `now` is unknown, both also stand for jobs whose lease
    has ended.
    """

    now: datetime | None
    waiting: int = 0
    running: int = 0
    delayed: int = 0
    dead: int = 0
    finished: int = 0
    oldest: Job | None = None


def status(queue: Queue, report: Callable[[int], object]) -> Status:
    """Count the jobs in one snapshot. `report` gets the number that has been read."""
    maps = [name for name in ("leased", "attempts", "reported") if name in queue.tables]
    read = 0
    with _decoding(), queue.rows() as rows:
        now = rows.now
        found = Status(None if now is None else _time(now), finished=rows.finished())
        earliest = math.inf
        for page in _pages(rows, "open", maps):
            for row in page:
                due = _number(row, "leased")
                if _number(row, "attempts") == 0 or (now is not None and due <= now):
                    found.waiting += 1
                    if due < earliest:
                        earliest = due
                        found.oldest = _job(queue, rows, "open", row)
                elif _number(row, "attempts") > _number(row, "reported"):
                    found.running += 1
                else:
                    found.delayed += 1
            read += len(page)
            report(read)
        for page in _pages(rows, "dead", ["result"]):
            found.dead += sum(map(_lacks_result, page))
            read += len(page)
            report(read)
    return found


def dead_letters(queue: Queue) -> Iterator[Job]:
    """Yield each dead letter at most once, and all that stay dead letters meanwhile.

    Each page has a snapshot of its own, so a slow reader keeps no transaction open.
    """
    after = ""
    while True:
        with _decoding(), queue.rows() as rows:
            page = rows.page("dead", ["leased", "attempts", "result"], after)
            jobs = [_job(queue, rows, "dead", row) for row in page if _lacks_result(row)]
        if not page:
            return
        yield from jobs
        after = page[-1].id


def _pages(rows: Rows, variable: str, maps: Sequence[str]) -> Iterator[list[Row]]:
    after = ""
    while page := rows.page(variable, maps, after):
        yield page
        after = page[-1].id


def _lacks_result(row: Row) -> bool:
    """The spec's second version can finish a job without taking it out of `dead`."""
    return row.entries["result"] in ("", "null")


def _number(row: Row, name: str) -> int:
    return int(row.entries.get(name) or 0)


def _job(queue: Queue, rows: Rows, variable: str, row: Row) -> Job:
    (value,) = queue.tables[variable].decode_keys(row.key)
    due = _number(row, "leased")  # the spec's first version left it at 0 until the first claim
    is_known = due != 0 and rows.now is not None
    return Job(value, _number(row, "attempts"), _time(due) if is_known else None)


def _time(milliseconds: int) -> datetime:
    return datetime.fromtimestamp(milliseconds / 1000, UTC)


@contextmanager
def _decoding() -> Iterator[None]:
    try:
        yield
    except (*UNREADABLE, OverflowError) as error:
        raise ServiceError(f"a row of the queue is damaged ({error}); restore it") from None
